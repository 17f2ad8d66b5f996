//! The volume of a `Directory` app, which its sidecar snapshots and restores.
//!
//! The app mounts only a subdirectory. The volume's root is not state: it holds `lost+found` and
//! displaced files, and its owner and mode depend on the storage driver.

use std::path::{Path, PathBuf};

use byzantine_config::{StateDirectory, StateRoot};
use byzantine_resource::Application;
use serde_json::{Value, json};

use super::{append, launcher};

/// Where the sidecar mounts the whole volume.
const MOUNT: &str = "/var/lib/byzantine-app";

/// The subdirectory that the app mounts. The sidecar creates it before the app's container starts,
/// because the kubelet would create it as root.
const STATE: &str = "state";

/// Adds the paths to the sidecar's configuration. `base` has the files before the app's first start.
pub(super) fn configure(directory: &mut StateDirectory, base: Option<PathBuf>) {
    directory.control = launcher::CONTROL.into();
    directory.displaced = Path::new(MOUNT).join("displaced");
    directory.roots = vec![StateRoot::new("data", Path::new(MOUNT).join(STATE), base)];
}

/// Changes a pod so that both containers share the app's directory.
pub(super) fn add(pod: &mut Value, app: &Application) {
    let sidecar = &mut pod["initContainers"][0];
    let mount = json!({"name": "app", "mountPath": MOUNT});
    append(&mut sidecar["volumeMounts"], mount);
    // Without capabilities, only a file's owner can read it whatever its mode, and recreate it with
    // that mode and its times. The containers share no process namespace, so the common user gives
    // the app no access to the sidecar's mounts.
    let identity = &app.security_context;
    for (key, id) in [
        ("runAsUser", identity.run_as_user),
        ("runAsGroup", identity.run_as_group),
    ] {
        if let Some(id) = id {
            sidecar["securityContext"][key] = json!(id);
        }
    }

    let container = &mut pod["containers"][0];
    let mount = json!({"name": "app", "mountPath": app.state.path, "subPath": STATE});
    append(&mut container["volumeMounts"], mount);
    // The sidecar restarts this app itself, through the launcher.
    if let Some(container) = container.as_object_mut() {
        container.remove("livenessProbe");
    }
}
