//! The launcher as the entrypoint of the app's container.
//!
//! The sidecar installs it on a volume that the app mounts read-only, so that the app can neither
//! replace it nor redirect what the sidecar writes there.

use byzantine_resource::{Application, StateType};

use super::specs::{self, ReplicaPod, mount, push, read_only_mount};

const VOLUME: &str = "launcher";
const DIRECTORY: &str = "/byzantine/launcher";

/// The launcher, in both containers.
pub(super) const PROGRAM: &str = "/byzantine/launcher/byz-launch";

/// The socket through which the sidecar starts and stops a `Directory` app.
pub(super) const CONTROL: &str = "/byzantine/launcher/control.sock";

/// Changes a pod so that the launcher starts the app's command.
pub(super) fn add(pod: &mut ReplicaPod, app: &Application, command: &[String]) {
    pod.volumes.push(specs::memory_volume(VOLUME, "8Mi"));
    push(&mut pod.sidecar.volume_mounts, mount(VOLUME, DIRECTORY));
    push(
        &mut pod.app.volume_mounts,
        read_only_mount(VOLUME, DIRECTORY),
    );
    let mut words = vec![PROGRAM];
    if app.state.kind == StateType::Directory {
        words.extend(["--control", CONTROL]);
    }
    words.push("--");
    words.extend(command.iter().map(String::as_str));
    pod.app.command = Some(specs::strings(&words));
    // The status of the resource quotes why the launcher gave up.
    pod.app.termination_message_policy = Some(specs::QUOTE_LOG.to_owned());
}
