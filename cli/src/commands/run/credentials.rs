//! Finds the upstreams' credentials for the relay, and keeps them out of the app's environment.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_host::credential::Credential;
use byzantine_resource::{ByzantineService, Outbound};

use crate::commands::relay::credential_file;
use crate::error::CliError;

/// `spec.outbound` with the absolute paths of its credentials, if it has upstreams.
pub(super) fn locate(
    service: &ByzantineService,
    manifest: Option<&Path>,
) -> Result<Option<Outbound>, CliError> {
    let mut outbound = service.spec.outbound.clone();
    let beside = manifest.and_then(Path::parent).unwrap_or(Path::new(""));
    for (upstream, given) in outbound
        .upstreams
        .iter_mut()
        .zip(&service.spec.outbound.upstreams)
    {
        let Some(credential) = &mut upstream.credential else {
            continue;
        };
        let path = beside.join(credential_file(given, credential)?);
        let path = std::path::absolute(&path).map_err(files::read_error(&path))?;
        credential.file = Some(path.display().to_string());
        check(service, &given.name, &path)?;
    }
    Ok(Some(outbound).filter(|it| !it.upstreams.is_empty()))
}

/// The files of the credentials that [`locate`] has found.
pub(super) fn files(outbound: Option<&Outbound>) -> Vec<PathBuf> {
    let upstreams = outbound.iter().flat_map(|it| &it.upstreams);
    let files = upstreams.filter_map(|it| it.credential.as_ref()?.file.as_ref());
    files.map(PathBuf::from).collect()
}

fn check(service: &ByzantineService, upstream: &str, file: &Path) -> Result<(), CliError> {
    let refuse = |why: &str, next| {
        let file = file.display();
        let problem = format!("the credential of the upstream {upstream}, {file}, {why}");
        Err(CliError::Usage { problem, next })
    };
    // Reading a pipe would wait, and would leave nothing for the relay.
    if !file.is_file() {
        let next = "write the header's whole value, such as `Bearer KEY`, to a file outside the \
                    project, and name it in credential.file; a relative path starts at the \
                    manifest's directory";
        return refuse("is missing, or is not a regular file", next);
    }
    let Some(name) = holder(service, &Credential::read(file)?) else {
        return Ok(());
    };
    let why = format!("is also in the variable {name}, which every replica's app would get");
    refuse(
        &why,
        "unset that variable, or give it a placeholder: the relay adds the credential",
    )
}

/// A variable of the manifest or of this process that contains the credential.
fn holder(service: &ByzantineService, credential: &Credential) -> Option<String> {
    let spec = &service.spec;
    let given = (spec.app.env.iter()).chain(spec.overrides.iter().flat_map(|it| &it.env));
    let given = given.filter_map(|it| Some((it.name.clone().into(), it.value.clone()?.into())));
    let mut all = given.chain(std::env::vars_os());
    let (name, _) = all.find(|(_, value)| credential.is_in_text(value.as_encoded_bytes()))?;
    Some(name.display().to_string())
}
