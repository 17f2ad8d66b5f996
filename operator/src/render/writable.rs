//! What an ordinary image expects: directories that it may write, and perhaps to be root.

use byzantine_resource::{Application, Determinism, StateType};
use serde_json::{Value, json};

use super::specs::{self, ReplicaPod, mount, push};
use super::{Subject, append};
use crate::shared::containers::{self, APP};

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

/// Tells the preloaded library to empty `/tmp` at each start of a `Memory` app's container, unless the
/// launcher does that. A volume that another container mounts too may hold that container's files.
pub(super) fn renew_tmp(pod: &mut Value, app: &Application) {
    let mounts = containers::all(pod).filter_map(|it| it["volumeMounts"].as_array());
    let is_private = mounts.flatten().filter(|it| it["name"] == "tmp").count() == 1;
    let is_replayed = app.state.kind == StateType::Memory;
    if is_private
        && is_replayed
        && app.determinism() == Determinism::Provided
        && !app.uses_launcher()
    {
        let variable = json!(specs::variable("BYZANTINE_FRESH_TMP", "/tmp"));
        append(&mut containers::named_mut(pod, APP)["env"], variable);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_tmp_that_a_replayed_app_has_to_itself_is_renewed() {
        let is_renewed = |change: fn(&mut Application), other_volume: &str| {
            let container =
                |name, volume| json!({"name": name, "volumeMounts": [{"name": volume}]});
            let mut pod = json!({
                "containers": [container(APP, "tmp")],
                "initContainers": [container("setup", other_volume)],
            });
            let mut app = Application::new("shop");
            app.state.kind = StateType::Memory;
            change(&mut app);
            renew_tmp(&mut pod, &app);
            pod["containers"][0]["env"] == json!([{"name": "BYZANTINE_FRESH_TMP", "value": "/tmp"}])
        };
        assert!(is_renewed(|_| {}, "other"));
        assert!(!is_renewed(|_| {}, "tmp"));
        assert!(!is_renewed(|it| it.launcher = true, "other"));
        assert!(!is_renewed(
            |it| it.state.kind = StateType::Durable,
            "other"
        ));
    }
}
