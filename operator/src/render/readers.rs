//! The readers of a replica: further containers that are copies of the app's.
//!
//! A reader has the app's mounts at the same paths. It gets its own copy of each directory that is
//! private to a process, and sees all others read-only.

use std::path::Path;

use byzantine_config::Reader;
use byzantine_resource::{Application, Determinism};
use serde_json::{Value, json};

use super::{append, launcher, specs};
use crate::shared::containers::{self, APP, SIDECAR};
use crate::shared::names;
use crate::shared::object::items;

/// The real port of the first reader.
const FIRST_PORT: u32 = 15100;

/// Where the sidecar mounts the readers' own volumes.
const MOUNTS: &str = "/var/run/byzantine";

/// The volumes that the sidecar shares with one process.
const WITH_SIDECAR: [&str; 2] = ["inputs", launcher::CONTROL_VOLUME];

/// All containers of a pod share it by default. The size is that of container runtimes.
const SHARED_MEMORY: (&str, &str) = ("/dev/shm", "64Mi");

/// How the sidecar reaches each reader.
pub(super) fn processes(app: &Application, count: u32) -> Vec<Reader> {
    let process = |index| {
        let [inputs, control] = WITH_SIDECAR.map(|it| Path::new(MOUNTS).join(own(index, it)));
        let page = (app.determinism() == Determinism::Provided).then(|| inputs.join("page"));
        let address = format!("127.0.0.1:{}", port(app, index));
        Reader::new(address, control.join(launcher::SOCKET), page)
    };
    (0..count).map(process).collect()
}

/// Adds them to a pod spec that is otherwise complete.
pub(super) fn add(pod: &mut Value, app: &Application, count: u32) {
    let original = pod.clone();
    for index in 0..count {
        let mut reader = containers::named(&original, APP).clone();
        reader["name"] = json!(names::reader(index));
        if let Some(fields) = reader.as_object_mut() {
            fields.remove("ports");
        }
        // The launcher's options precede the app's own words.
        if let Some(option) = items_mut(&mut reader["command"]).find(|it| *it == "--control") {
            *option = json!("--reader");
        }
        for (name, value) in variables(app, index) {
            set_variable(&mut reader["env"], name, &value);
        }
        for mount in items_mut(&mut reader["volumeMounts"]) {
            match private_volume(&original, &mount["name"]) {
                Some(volume) => mount["name"] = json!(add_copy(pod, volume, index)),
                None => mount["readOnly"] = json!(true),
            }
        }
        let (path, size) = SHARED_MEMORY;
        if mounts(&reader).all(|it| it["mountPath"] != path) {
            let name = add_copy(pod, &json!(specs::memory_volume("shm", size)), index);
            append(
                &mut reader["volumeMounts"],
                json!(specs::mount(&name, path)),
            );
        }
        append(&mut pod["containers"], reader);
    }
}

/// All processes of a pod share its network.
fn port(app: &Application, index: u32) -> u32 {
    let port = FIRST_PORT + index;
    port + u32::from((FIRST_PORT..=port).contains(&app.port))
}

/// Only the preloaded library and the launcher can let a reader see the app's port.
fn variables(app: &Application, index: u32) -> [(&'static str, String); 2] {
    let real = port(app, index);
    let port = match app.determinism() {
        Determinism::Provided => ("BYZANTINE_PORT", format!("{}:{real}", app.port)),
        Determinism::Own => ("PORT", real.to_string()),
    };
    [port, ("BYZANTINE_READER", "1".to_owned())]
}

/// It keeps the place of a namesake, because later variables can refer to it.
fn set_variable(env: &mut Value, name: &str, value: &str) {
    let variable = json!(specs::variable(name, value));
    let namesake = items_mut(env).find(|it| it["name"] == name);
    match namesake {
        Some(namesake) => *namesake = variable,
        None => append(env, variable),
    }
}

/// The volume of that name, if each process needs its own: one that starts empty, and that no other
/// container fills for the app.
fn private_volume<'a>(pod: &'a Value, name: &Value) -> Option<&'a Value> {
    let volume = items(&pod["volumes"])
        .iter()
        .find(|it| it["name"] == *name)?;
    let others = containers::all(pod).filter(|it| it["name"] != APP);
    let mut others = others.flat_map(mounts);
    let is_private = name == "tmp"
        || WITH_SIDECAR.iter().any(|it| name == it)
        || others.all(|it| it["name"] != *name);
    (is_private && volume.get("emptyDir").is_some()).then_some(volume)
}

/// Gives a reader its own copy of a volume, unless it has one, and returns the copy's name.
fn add_copy(pod: &mut Value, volume: &Value, index: u32) -> String {
    let original = volume["name"].as_str().unwrap_or_default();
    let name = own(index, original);
    if items(&pod["volumes"]).iter().any(|it| it["name"] == name) {
        return name;
    }
    let mut copy = volume.clone();
    copy["name"] = json!(name);
    append(&mut pod["volumes"], copy);
    if WITH_SIDECAR.contains(&original) {
        let mount = specs::mount(&name, &format!("{MOUNTS}/{name}"));
        let sidecar = containers::named_mut(pod, SIDECAR);
        append(&mut sidecar["volumeMounts"], json!(mount));
    }
    name
}

fn own(index: u32, volume: &str) -> String {
    format!("{}-{volume}", names::reader(index))
}

fn mounts(container: &Value) -> impl Iterator<Item = &Value> {
    items(&container["volumeMounts"]).iter()
}

fn items_mut(list: &mut Value) -> impl Iterator<Item = &mut Value> {
    list.as_array_mut().into_iter().flatten()
}
