//! Checks the volumes of a pod template, and renames them so that none has the name of a sidecar's
//! volume.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::Folding;
use super::container::place_of;
use crate::shared::names;
use crate::shared::object::items;

/// Sources that are read-only, or that each pod has to itself.
const ALLOWED: [&str; 7] = [
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "image",
    "projected",
    "secret",
];

/// The volume that every replica's app has at `/tmp`.
const SCRATCH: &str = "tmp";

impl Folding<'_> {
    /// Checks the volumes and their mounts. `app` is the index of the app's container.
    pub(super) fn volumes(
        &mut self,
        volumes: Vec<Value>,
        app: Option<usize>,
        containers: &mut [Value],
        init_containers: &mut [Value],
    ) {
        let mounts = app.map_or(&[][..], |index| items(&containers[index]["volumeMounts"]));
        let scratch = mounts.iter().find(|it| it["mountPath"] == "/tmp");
        let mut names = BTreeMap::new();
        for (index, mut volume) in volumes.into_iter().enumerate() {
            self.check_source(&volume);
            let name = volume["name"].as_str().unwrap_or_default().to_owned();
            if volume.get("emptyDir").is_some() && scratch.is_some_and(|it| it["name"] == name) {
                names.insert(name, SCRATCH.to_owned());
            } else if volume.is_object() {
                let new = format!("template-{index}");
                volume["name"] = json!(new);
                names.insert(name, new);
                self.parts.extras.volumes.push(volume);
            }
        }
        let helpers = init_containers.iter_mut().map(|it| (false, it));
        let all = containers.iter_mut().enumerate();
        for (is_app, container) in all.map(|(i, it)| (Some(i) == app, it)).chain(helpers) {
            let place = place_of("containers", container);
            if let Some(Value::Array(mounts)) = container.get_mut("volumeMounts") {
                mounts.retain_mut(|mount| self.mount(mount, &place, is_app, &names));
            }
        }
    }

    fn check_source(&mut self, volume: &Value) {
        let place = place_of("volumes", volume);
        let mut sources = volume.as_object().into_iter().flatten().map(|(key, _)| key);
        let refused = sources.find(|key| *key != "name" && !ALLOWED.contains(&key.as_str()));
        let is_writable = volume.get("csi").is_some_and(|it| it["readOnly"] != true);
        if let Some(source) = refused.map(String::as_str).or(is_writable.then_some("csi")) {
            let why = "its data cannot be replicated, and replicas must not share it";
            let next = "remove it and its mounts. Replicas keep state in the one directory of \
                        spec.app.state, which spec.workloadRef fills from a Deployment's claim; put \
                        other files in a ConfigMap, a Secret or the image";
            self.refuse(&place, format!("a {source} volume"), why, next);
        }
        let tokens = items(&volume["projected"]["sources"]).iter();
        let mut audiences = tokens.map(|it| &it["serviceAccountToken"]["audience"]);
        if audiences.any(|it| it == names::TOKEN_AUDIENCE) {
            let why = "with that token, the app could register keys for its replica";
            let given = format!("a token for {}", names::TOKEN_AUDIENCE);
            self.refuse(&place, given, why, "use another audience");
        }
    }

    /// Checks a mount, and gives it the new name of its volume. Returns false if the mount must be
    /// dropped, because its volume is unknown or a replica has it already.
    fn mount(
        &mut self,
        mount: &mut Value,
        container: &str,
        is_app: bool,
        names: &BTreeMap<String, String>,
    ) -> bool {
        let place = format!("{container}.{}", place_of("volumeMounts", mount));
        let path = mount["mountPath"].as_str().unwrap_or_default().to_owned();
        let Some(name) = mount["name"].as_str().and_then(|it| names.get(it)) else {
            let why = "the template has no volume of that name";
            self.refuse(&place, path, why, "remove the mount, or correct the name");
            return false;
        };
        mount["name"] = json!(name);
        if is_app && name == SCRATCH && path == "/tmp" {
            return false;
        }
        let app = &self.spec.app;
        let taken = [
            Some("/byzantine"),
            app.state.path.as_deref(),
            app.scratch_directory(),
            Some("/tmp").filter(|it| *it == path),
            app.state.mount_path.as_deref().filter(|it| *it == path),
        ];
        let covers = |directory: &&str| is_app && Path::new(&path).starts_with(directory);
        let directory = taken.into_iter().flatten().find(covers);
        if let Some(directory) = directory {
            let why = format!("a replica manages the content of {directory}");
            self.refuse(
                &place,
                path,
                &why,
                "remove the mount, or choose another path",
            );
        }
        true
    }
}
