//! What an ordinary image expects: directories that it may write, and perhaps to be root.

use byzantine_resource::{Application, StateType};
use serde_json::Value;

use super::Subject;
use super::specs::{self, ReplicaPod, mount, push};

/// Where the launcher finds the volumes that it empties. At the app's own path, a symbolic link of
/// the image could lead it into the state directory.
const EMPTIED: &str = "/byzantine/writable";

/// The start of the name of each path's volume.
const VOLUME: &str = "writable-";

/// With these, root can hand files and processes to other users. The `baseline` Pod Security
/// Standard allows them.
const USER_CAPABILITIES: [&str; 7] = [
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "SETGID",
    "SETUID",
];

/// Makes the listed paths writable, so that a replay finds nothing there that it is about to write.
pub(super) fn add_paths(pod: &mut ReplicaPod, subject: Subject<'_>) {
    let app = &subject.service.spec.app;
    let paths = &subject.service.spec.app.writable_paths;
    let is_emptied = app.scratch_directory().is_some();
    if !is_emptied && app.state.kind != StateType::None {
        // An `emptyDir` would survive a restart of the container. Its own files do not.
        if !paths.is_empty() {
            let security = pod.app.security_context.get_or_insert_default();
            security.read_only_root_filesystem = Some(false);
        }
        return;
    }
    for (index, path) in paths.iter().enumerate() {
        let name = format!("{VOLUME}{index}");
        pod.volumes.push(specs::empty_volume(&name));
        push(&mut pod.app.volume_mounts, mount(&name, path));
        if is_emptied {
            let second = format!("{EMPTIED}/{index}");
            push(&mut pod.app.volume_mounts, mount(&name, &second));
            // A launcher of an earlier release refuses the option, where it would ignore a variable.
            if let Some(command) = &mut pod.app.command {
                command.splice(1..1, ["--empty".to_owned(), second]);
            }
        }
    }
}

/// The paths for which [`add_paths`] has given this container volumes, in their order.
pub(crate) fn mounted_paths(container: &Value) -> Vec<String> {
    let mounts = container["volumeMounts"].as_array().into_iter().flatten();
    let own = mounts.filter(|it| it["name"].as_str().is_some_and(|it| it.starts_with(VOLUME)));
    let paths = own.filter_map(|it| it["mountPath"].as_str());
    paths
        .filter(|it| !it.starts_with(EMPTIED))
        .map(str::to_owned)
        .collect()
}

/// Lets an app whose user is 0 start, with the capabilities that common entrypoints need.
pub(super) fn allow_root(pod: &mut ReplicaPod, app: &Application) {
    if app.security_context.run_as_user != Some(0) {
        return;
    }
    let mut capabilities = vec!["NET_BIND_SERVICE"];
    // Snapshots and backups record no owners, so all files on a volume must have the same one.
    if !app.state.kind.has_volume() {
        capabilities.extend(USER_CAPABILITIES);
    }
    let security = pod.app.security_context.get_or_insert_default();
    security.run_as_non_root = Some(false);
    security.run_as_group = Some(app.security_context.run_as_group.unwrap_or(0).into());
    security.capabilities.get_or_insert_default().add = Some(specs::strings(&capabilities));
    if app.state.kind == StateType::Directory {
        let security = pod.sidecar.security_context.get_or_insert_default();
        security.run_as_non_root = Some(false);
    }
}
