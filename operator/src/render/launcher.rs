//! The launcher as the entrypoint of the app's container.
//!
//! The sidecar installs it on a volume that the app mounts read-only, so that the app can neither
//! replace it nor redirect what the sidecar writes there.

use byzantine_resource::{Application, StateType};
use serde_json::{Value, json};

use super::append;

const VOLUME: &str = "launcher";
const DIRECTORY: &str = "/byzantine/launcher";

/// The launcher, in both containers.
pub(super) const PROGRAM: &str = "/byzantine/launcher/byz-launch";

/// The socket through which the sidecar starts and stops a `Directory` app.
pub(super) const CONTROL: &str = "/byzantine/launcher/control.sock";

/// Changes a pod so that the launcher starts the app's command.
pub(super) fn add(pod: &mut Value, app: &Application, command: &[String]) {
    let source = json!({"medium": "Memory", "sizeLimit": "8Mi"});
    let volume = json!({"name": VOLUME, "emptyDir": source});
    append(&mut pod["volumes"], volume);
    let mut mount = json!({"name": VOLUME, "mountPath": DIRECTORY});
    append(&mut pod["initContainers"][0]["volumeMounts"], mount.clone());

    let container = &mut pod["containers"][0];
    mount["readOnly"] = json!(true);
    append(&mut container["volumeMounts"], mount);
    let mut words = vec![PROGRAM];
    if app.state.kind == StateType::Directory {
        words.extend(["--control", CONTROL]);
    }
    words.push("--");
    words.extend(command.iter().map(String::as_str));
    container["command"] = json!(words);
    // The status of the resource quotes why the launcher gave up.
    container["terminationMessagePolicy"] = json!("FallbackToLogsOnError");
}
