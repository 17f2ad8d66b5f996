//! Builds the recommended manifest, and formats it as YAML.

use byzantine_cli_base::output::printable;
use byzantine_host::app::options::StateOption;
use byzantine_resource::{API_VERSION, Application, Determinism, KIND};
use serde_json::{Value, json};

/// What `{data}` becomes in a pod.
const DATA: &str = "/data";

/// The fields that only the user can fill in, with what to put there.
const COMMENTS: [(&str, &str); 2] = [
    ("image", "replace with the app's image"),
    (
        "path",
        "must be where the app keeps its files in the container",
    ),
];

/// The smallest manifest that `byz run` accepts.
pub(super) fn local() -> Value {
    json!({
        "apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": "app"},
        "spec": {"app": {"image": "registry.invalid/app"}},
    })
}

/// The manifest of [`local`], with what a pod needs to run the command `words`.
pub(super) fn for_pods(words: &[String], state: StateOption, determinism: Determinism) -> Value {
    let mut manifest = local();
    let app = &mut manifest["spec"]["app"];
    app["command"] = words.iter().map(|word| in_a_pod(word)).collect();
    if state == StateOption::Directory {
        app["state"]["path"] = json!(DATA);
    } else if determinism == Determinism::Provided {
        // The doctor ran the app with the launcher, and Go programs need it.
        app["launcher"] = json!(true);
    }
    manifest
}

/// Fills in the placeholders. Kubernetes expands `$(NAME)`, and reads `$$` as `$`.
fn in_a_pod(word: &str) -> String {
    let port = Application::new("").port.to_string();
    let replacements = [
        ("{{", "{"),
        ("}}", "}"),
        ("{port}", &port),
        ("{data}", DATA),
        ("{replica}", "$(BYZANTINE_REPLICA)"),
        ("$$", "$$$$"),
        ("$(", "$$("),
    ];
    let (mut filled, mut rest) = (String::new(), word);
    while let Some(letter) = rest.chars().next() {
        let same = &rest[..letter.len_utf8()];
        let known = replacements.iter().find(|(from, _)| rest.starts_with(from));
        let (from, to) = known.copied().unwrap_or((same, same));
        filled.push_str(to);
        rest = &rest[from.len()..];
    }
    filled
}

/// Why `byz run` would refuse this manifest, if it would.
pub(super) fn check(text: &str) -> Result<(), String> {
    let read = byzantine_resource::read(text);
    read.map(drop).map_err(|error| error.to_string())
}

/// Formats objects in block style, and all other values as JSON.
pub(super) fn yaml(manifest: &Value) -> String {
    printable(block(manifest, "").join("\n") + "\n")
}

fn block(object: &Value, indent: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, value) in object.as_object().into_iter().flatten() {
        if value.is_object() {
            lines.push(format!("{indent}{name}:"));
            lines.extend(block(value, &format!("{indent}  ")));
        } else if let Some((_, comment)) = COMMENTS.iter().find(|(field, _)| field == name) {
            lines.push(format!("{indent}{name}: {value}  # {comment}"));
        } else {
            lines.push(format!("{indent}{name}: {value}"));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_and_the_rest_is_kept_from_kubernetes() {
        let filled = in_a_pod("é:{port} {data}/{replica} {{port}} $(date) $$ $A");
        let expected = "é:8080 /data/$(BYZANTINE_REPLICA) {port} $$(date) $$$$ $A";
        assert_eq!(filled, expected);
    }
}
