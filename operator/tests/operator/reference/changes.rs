//! The table "Which fields can change". Whether the API server accepts a change is read from the
//! CRD's validation rules.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use byzantine_operator::render::AppVersion;
use byzantine_resource::Application;
use serde_json::{Value, json};

use super::Field;

/// The fields that the operator applies by a reconfiguration. The API server does not know this.
const RECONFIGURED: [&str; 17] = [
    "consensus.replyQuorum",
    "faultTolerance",
    "http.clientSignatures",
    "http.dropRequestHeaders",
    "http.dropResponseHeaders",
    "http.hosts",
    "http.keyRetention",
    "http.maxBodyBytes",
    "keyGeneration",
    "members[].incarnation",
    "members[].keys",
    "outbound.paths",
    "outbound.relay.publicKey",
    "outbound.upstreams[].name",
    "overrides[].incarnation",
    "replicas",
    "schedules",
];

/// The settings of an app version that are no fields of its `AppVersion`, and the operations.
const SEALED: [&str; 11] = [
    "app.agreedTiming",
    "app.connections",
    "app.readers",
    "app.secretGeneration",
    "app.state.restartAtMost",
    "app.state.restartEvery",
    "app.state.type",
    "exec",
    "outbound.direct",
    "outbound.upstreams[].env",
    "purge",
];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Never,
    ByReconfiguration,
    BySwitch,
    Conditional,
    Free,
}

/// How a field can change, and the message of each rule that restricts it.
type Verdict = (Change, Vec<String>);

/// The messages of the rules that compare a field with its stored value, by its path below `spec`.
pub(super) struct Restrictions(BTreeMap<String, Vec<String>>);

impl Restrictions {
    /// Reads them from the schema of the whole resource.
    pub(super) fn of(root: &Value) -> Self {
        let spec = &root["properties"]["spec"];
        let top = Field::all_of("", spec, &Value::Null).into_iter();
        let fields: Vec<Field<'_>> = top.flat_map(Field::with_descendants).collect();
        let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut add = |place: &str, schema: &Value, variable: &str| {
            for (path, message) in mentions(schema, variable) {
                let path = format!("{place}{path}.");
                let is_named = |it: &&Field<'_>| path.starts_with(&format!(".{}.", it.path));
                let field = fields.iter().rfind(is_named);
                let field = field.unwrap_or_else(|| panic!("{path} is no field: {message}"));
                let messages = found.entry(field.path.clone()).or_default();
                if !messages.contains(&message) {
                    messages.push(message);
                }
            }
        };
        // Rules at the root compare the spec with the status, which records what it was.
        add("", root, "self.spec");
        add("", root, "oldSelf.spec");
        add("", spec, "oldSelf");
        for field in &fields {
            add(&format!(".{}", field.path), field.schema, "oldSelf");
            let items = &field.schema["items"];
            add(&format!(".{}[]", field.path), items, "oldSelf");
        }
        Self(found)
    }

    pub(super) fn is_immutable(&self, path: &str) -> bool {
        let mut messages = self.0.get(path).into_iter().flatten();
        messages.any(|it| it.contains(" immutable"))
    }

    /// One row for each group of fields that can change in the same way.
    pub(super) fn table(&self, spec: &Value) -> String {
        let mut groups: BTreeMap<Verdict, Vec<String>> = BTreeMap::new();
        for field in Field::all_of("", spec, &Value::Null) {
            for (path, verdict) in self.rows(&field) {
                groups.entry(verdict).or_default().push(format!("`{path}`"));
            }
        }
        let mut table = "| Fields under `spec` | Can change | The API server's rule |\n\
                         |---|---|---|\n"
            .to_owned();
        for ((change, rules), paths) in groups {
            let (paths, rules) = (paths.join(", "), rules.join("; "));
            writeln!(table, "| {paths} | {} | {rules} |", change.text()).unwrap();
        }
        for path in RECONFIGURED {
            let is_listed = table.contains(&format!("`{path}`"));
            assert!(is_listed && !self.is_immutable(path), "{path}");
        }
        table
    }

    /// A field stands for its descendants if it is reconfigured, or if none of them is restricted.
    fn rows(&self, field: &Field<'_>) -> Vec<(String, Verdict)> {
        let own = self.verdict(&field.path);
        let children = field.children(&field.prefix());
        let mut rows: Vec<_> = children.iter().flat_map(|it| self.rows(it)).collect();
        let are_free = rows.iter().all(|(_, (change, _))| *change == Change::Free);
        if are_free || own.0 == Change::ByReconfiguration {
            return vec![(field.path.clone(), own)];
        }
        if own.0 != Change::Free {
            rows.push((field.path.clone(), own));
        }
        rows
    }

    fn verdict(&self, path: &str) -> Verdict {
        let rules = self.0.get(path).cloned().unwrap_or_default();
        let change = if self.is_immutable(path) {
            Change::Never
        } else if RECONFIGURED.contains(&path) {
            Change::ByReconfiguration
        } else if is_part_of_version(path) || SEALED.contains(&path) {
            Change::BySwitch
        } else if rules.is_empty() {
            Change::Free
        } else {
            Change::Conditional
        };
        (change, rules)
    }
}

impl Change {
    fn text(self) -> &'static str {
        match self {
            Self::Never => "No, immutable",
            Self::ByReconfiguration => "By a [reconfiguration](../operations/reconfiguration.md)",
            Self::BySwitch => "By a [switch](../guides/switching.md)",
            Self::Conditional => "Under a condition",
            Self::Free => "Yes",
        }
    }
}

/// Each path after `variable` in the rules of a schema, with the rule's message up to its advice.
fn mentions(schema: &Value, variable: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let rules = schema["x-kubernetes-validations"].as_array();
    for rule in rules.into_iter().flatten() {
        let message = rule["message"].as_str().unwrap().split(';').next().unwrap();
        for rest in rule["rule"].as_str().unwrap().split(variable).skip(1) {
            let ends = |it: char| !it.is_alphanumeric() && !"._".contains(it);
            // CEL escapes its keywords, as in `__namespace__`.
            let path = rest.split(ends).next().unwrap().replace("__", "");
            found.push((path, message.to_owned()));
        }
    }
    found
}

fn is_part_of_version(path: &str) -> bool {
    let version = json!(AppVersion::common(&Application::new("app")));
    let field = path.strip_prefix("app.");
    let field = field.or_else(|| path.strip_prefix("overrides[]."));
    field.is_some_and(|it| version.get(it).is_some())
}

#[test]
fn a_new_rule_changes_the_table() {
    let definition = byzantine_operator::crd::schema::definition();
    let mut root = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone();
    let table = |root: &Value| Restrictions::of(root).table(&root["properties"]["spec"]);
    let row = "| `service.port` | No, immutable | port is immutable |";
    assert!(!table(&root).contains(row));
    let rule = json!({"rule": "self.port == oldSelf.port", "message": "port is immutable; undo"});
    root["properties"]["spec"]["properties"]["service"]["x-kubernetes-validations"] = json!([rule]);
    assert!(table(&root).contains(row));
}
