//! Finds the upstreams' credentials for the relay, and keeps them out of the app's environment.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_resource::{ByzantineService, Outbound};

use crate::error::CliError;

/// More than any header's value.
const MAX_BYTES: u64 = 64 << 10;

/// A shorter text may be part of a variable by chance.
const MIN_SECRET_BYTES: usize = 12;

/// `spec.outbound` with the absolute paths of its credentials, if it has upstreams.
pub(super) fn locate(
    service: &ByzantineService,
    manifest: Option<&Path>,
) -> Result<Option<Outbound>, CliError> {
    let mut outbound = service.spec.outbound.clone();
    let beside = manifest.and_then(Path::parent).unwrap_or(Path::new(""));
    for upstream in &mut outbound.upstreams {
        let Some(credential) = &mut upstream.credential else {
            continue;
        };
        let path = beside.join(&credential.file);
        let path = std::path::absolute(&path).map_err(files::read_error(&path))?;
        credential.file = path.display().to_string();
        check(service, &path).map_err(|(why, next)| CliError::Usage {
            problem: format!(
                "the credential of the upstream {}, {}, {why}",
                upstream.name, credential.file
            ),
            next,
        })?;
    }
    Ok(Some(outbound).filter(|it| !it.upstreams.is_empty()))
}

/// The files of the credentials that [`locate`] has found.
pub(super) fn files(outbound: Option<&Outbound>) -> Vec<PathBuf> {
    let upstreams = outbound.iter().flat_map(|it| &it.upstreams);
    let credentials = upstreams.filter_map(|it| it.credential.as_ref());
    credentials.map(|it| PathBuf::from(&it.file)).collect()
}

/// The error has the cause and the next step.
fn check(service: &ByzantineService, file: &Path) -> Result<(), (String, &'static str)> {
    const WRITE: &str = "write the header's whole value, such as `Bearer KEY`, to a file outside \
        the project, and name it in credential.file; a relative path starts at the manifest's \
        directory";
    let unusable = |why: &str| (why.to_owned(), WRITE);
    // Reading a pipe would wait, and would leave nothing for the relay.
    if !file.is_file() {
        return Err(unusable("is missing, or is not a regular file"));
    }
    let bytes = files::read_start(file, MAX_BYTES).map_err(|_| unusable("cannot be read"))?;
    let text = String::from_utf8_lossy(&bytes);
    // What precedes it is a scheme, such as `Bearer`.
    let secret = text.split_whitespace().next_back();
    let secret = secret.ok_or_else(|| unusable("is empty"))?;
    match holder(service, secret).filter(|_| secret.len() >= MIN_SECRET_BYTES) {
        None => Ok(()),
        Some(name) => Err((
            format!("is also in the variable {name}, which every replica's app would get"),
            "unset that variable, or give it a placeholder: the relay adds the credential",
        )),
    }
}

/// A variable of the manifest or of this process that contains `secret`.
fn holder(service: &ByzantineService, secret: &str) -> Option<String> {
    let (spec, text) = (&service.spec, |it: OsString| {
        it.to_string_lossy().into_owned()
    });
    let given = (spec.app.env.iter()).chain(spec.overrides.iter().flat_map(|it| &it.env));
    let given = given.filter_map(|it| Some((it.name.clone(), it.value.clone()?)));
    let mut all = given.chain(std::env::vars_os().map(|(name, it)| (text(name), text(it))));
    all.find(|(_, value)| value.contains(secret)).map(|it| it.0)
}
