//! Finds the policy of a `byz run` in the working directory.
//!
//! It is used only for that service's own loopback addresses, so a directory that somebody else
//! has prepared never decides whose signatures count at another host.

use std::path::PathBuf;

use byzantine_cli_base::output;
use http::Uri;

use super::data::{self, ServiceRecord};
use crate::client::ClientOptions;
use crate::error::CliError;

/// The options, with the policy of the local service that has all `gateways`, unless they
/// name a policy.
pub(crate) fn add(options: ClientOptions, gateways: &[Uri]) -> Result<ClientOptions, CliError> {
    if options.names_policy() {
        return Ok(options);
    }
    let has_all = |directory: &PathBuf| {
        let own = ServiceRecord::read(directory).map(|it| it.gateways());
        own.is_ok_and(|own| gateways.iter().all(|it| own.contains(&address(it))))
    };
    let directories = data::all().into_iter().filter(has_all);
    let policies: Vec<_> = directories.map(|it| it.join("policy")).collect();
    let names: Vec<_> = policies.iter().map(|it| it.display()).collect();
    let names = output::summary(&names);
    match &policies[..] {
        [] => Ok(options),
        [policy] => {
            if !options.quiet {
                output::note(format_args!("using the policy {names}"));
            }
            Ok(options.or_policy(policy.clone()))
        }
        _ => Err(CliError::Usage {
            problem: format!("several services here use that address; policies: {names}"),
            next: "add --policy with the one of the service that is running",
        }),
    }
}

/// The scheme, host and port, as a service's record writes them.
fn address(url: &Uri) -> String {
    let host = url.host().unwrap_or_default();
    let host = if host == "localhost" {
        "127.0.0.1"
    } else {
        host
    };
    let (scheme, port) = (url.scheme_str().unwrap_or_default(), url.port_u16());
    format!("{scheme}://{host}:{}", port.unwrap_or(80))
}
