//! Folds the app's container of a pod template into the spec, and restricts the other containers.

use byzantine_resource::{Application, EnvironmentVariable};
use serde_json::{Value, json};

use super::{Fields, Folding, default_to};
use crate::render::seed;
use crate::shared::object::{is_empty, items};

/// The fields of the app's container that apply to replicas as they are. The sidecar replaces its
/// probes and its `preStop` hook.
const KEPT: [&str; 4] = ["envFrom", "imagePullPolicy", "volumeMounts", "workingDir"];

impl Folding<'_> {
    pub(super) fn app(&mut self, mut container: Fields) {
        let whole = Value::Object(container.clone());
        let place = place_of("containers", &whole);
        self.check_privileges(&whole, &place);
        if !whole["lifecycle"]["postStart"].is_null() {
            let why = "it would not run again when a replica rebuilds its app";
            let field = format!("{place}.lifecycle.postStart");
            self.refuse(&field, "set", why, "move it into the command");
        }
        let mut app = self.spec.app.clone();
        default_to(&mut app.image, self.take(&mut container, "image"));
        default_to(&mut app.command, self.take(&mut container, "command"));
        default_to(&mut app.args, self.take(&mut container, "args"));
        default_to(&mut app.resources, self.take(&mut container, "resources"));
        let mut env: Vec<EnvironmentVariable> = self.take(&mut container, "env");
        env.retain(|given| app.env.iter().all(|own| own.name != given.name));
        app.env.splice(0..0, env);
        listening(&mut app, &whole);
        let mut security: Fields = self.take(&mut container, "securityContext");
        let read_only = self.take(&mut security, "readOnlyRootFilesystem");
        let own = &mut app.security_context.read_only_root_filesystem;
        default_to(own, Some(read_only));
        self.spec.app = app;
        self.identity(&mut security, &format!("{place}.securityContext"));
        container.retain(|key, value| KEPT.contains(&key.as_str()) && !is_empty(value));
        self.parts.extras.app = container;
    }

    /// Checks and restricts the containers other than the app's, and adds them to the pod.
    pub(super) fn helpers(&mut self, mut containers: Vec<Value>, mut init_containers: Vec<Value>) {
        for (list, all) in [
            ("containers", &mut containers),
            ("initContainers", &mut init_containers),
        ] {
            for container in all {
                let place = place_of(list, container);
                self.restrict(container, &place);
                let name = &container["name"];
                if ["app", "sidecar", seed::CONTAINER]
                    .iter()
                    .any(|it| name == it)
                {
                    let why = "a replica's pod has a container of that name";
                    self.refuse(&format!("{place}.name"), name, why, "rename it");
                }
            }
        }
        self.parts.extras.containers = containers;
        self.parts.extras.init_containers = init_containers;
    }

    /// Makes a helper meet the `restricted` Pod Security Standard, as the rest of the pod does.
    fn restrict(&mut self, container: &mut Value, place: &str) {
        self.check_privileges(container, place);
        let Some(container) = container.as_object_mut() else {
            return;
        };
        let mut security: Fields = self.take(container, "securityContext");
        let place = format!("{place}.securityContext");
        self.check_profiles(&security, &place);
        for (field, root) in [("runAsUser", json!(0)), ("runAsNonRoot", json!(false))] {
            if security.get(field) == Some(&root) {
                let why = "containers beside a replica's keys do not run as root";
                self.refuse(&format!("{place}.{field}"), root, why, "remove it");
            }
        }
        security.insert("allowPrivilegeEscalation".to_owned(), false.into());
        security.insert("capabilities".to_owned(), json!({"drop": ["ALL"]}));
        container.insert("securityContext".to_owned(), security.into());
    }

    fn check_privileges(&mut self, container: &Value, place: &str) {
        let security = &container["securityContext"];
        let why = "containers beside a replica's keys get no privileges";
        for field in ["privileged", "allowPrivilegeEscalation"] {
            if security[field] == true {
                let field = format!("{place}.securityContext.{field}");
                self.refuse(&field, true, why, "remove it");
            }
        }
        if let Some(added) = items(&security["capabilities"]["add"]).first() {
            let field = format!("{place}.securityContext.capabilities.add");
            let next = "remove it, and listen on a port above 1023";
            self.refuse(&field, added, why, next);
        }
    }
}

pub(super) fn place_of(list: &str, item: &Value) -> String {
    format!("{list}[{}]", item["name"].as_str().unwrap_or_default())
}

/// Takes the port from the declared ones, and the health path from the readiness probe.
fn listening(app: &mut Application, container: &Value) {
    let ports = items(&container["ports"]);
    let declared = ports.iter().find(|it| it["containerPort"] == app.port);
    let is_default = app.port == Application::new("").port;
    let port = declared.or(ports.first().filter(|_| is_default));
    let number = port.and_then(|it| u32::try_from(it["containerPort"].as_u64()?).ok());
    app.port = number.unwrap_or(app.port);

    let probe = &container["readinessProbe"]["httpGet"];
    let name = port.and_then(|it| it.get("name"));
    let is_app = probe["port"] == app.port || name == Some(&probe["port"]);
    let is_plain = probe["scheme"] != "HTTPS" && probe.get("httpHeaders").is_none();
    let path = probe["path"].as_str().filter(|_| is_app && is_plain);
    let path = path.filter(|it| it.starts_with('/') && !it.contains('?'));
    default_to(&mut app.health_path, path.map(str::to_owned));
}
