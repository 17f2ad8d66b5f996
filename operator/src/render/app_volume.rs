//! Lets the sidecar of a `Durable` app see how full the app's volume is.
//!
//! Sidecars of earlier releases ignore the mount and the variable.

use byzantine_resource::{Application, StateType};
use serde_json::json;

use super::{Revision, append};

const MOUNT: &str = "/var/lib/byzantine-app";

impl Revision {
    /// The same with a read-only mount of a `Durable` app's volume in the sidecar.
    pub(crate) fn watching_volume_of(mut self, app: &Application) -> Self {
        if app.state.kind == StateType::Durable {
            let sidecar = &mut self.template["spec"]["initContainers"][0];
            let mount = json!({"name": "app", "mountPath": MOUNT, "readOnly": true});
            append(&mut sidecar["volumeMounts"], mount);
            let variable = json!({"name": "BYZANTINE_APP_VOLUME", "value": MOUNT});
            append(&mut sidecar["env"], variable);
        }
        self
    }
}
