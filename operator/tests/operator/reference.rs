//! Generates `docs/reference/crd.md` from the CRD and fails on drift; `BYZANTINE_REWRITE=1`
//! rewrites the page.

mod changes;

use std::fmt::Write as _;

use byzantine_operator::crd::schema;
use byzantine_resource::format::{DurationRange, Format};
use byzantine_resource::{Application, MAX_FAULTS, Spec};
use serde_json::Value;

use changes::Restrictions;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/crd.md");

/// The text around the generated tables.
const TEMPLATE: &str = include_str!("../reference.md.in");

const KUBERNETES: &str = "https://pkg.go.dev/k8s.io";

/// Fields whose type Kubernetes defines: name, Go package and type.
const EMBEDDED: [(&str, &str, &str); 7] = [
    ("affinity", "api/core/v1", "Affinity"),
    ("conditions", "apimachinery/pkg/apis/meta/v1", "Condition"),
    ("imagePullSecrets", "api/core/v1", "LocalObjectReference"),
    ("resources", "api/core/v1", "ResourceRequirements"),
    ("tolerations", "api/core/v1", "Toleration"),
    (
        "topologySpreadConstraints",
        "api/core/v1",
        "TopologySpreadConstraint",
    ),
    ("valueFrom", "api/core/v1", "EnvVarSource"),
];

/// A property of an object in the CRD.
struct Field<'a> {
    name: &'a str,
    /// Its path within its section.
    path: String,
    schema: &'a Value,
    parent: &'a Value,
    /// The same property in the schema of the Rust types, which names string formats.
    source: &'a Value,
}

impl<'a> Field<'a> {
    /// The properties of an object, required ones first.
    fn all_of(prefix: &str, parent: &'a Value, source: &'a Value) -> Vec<Self> {
        let properties = parent["properties"].as_object().into_iter().flatten();
        let mut fields: Vec<Self> = properties
            .map(|(name, schema)| Self {
                name,
                path: format!("{prefix}{name}"),
                schema,
                parent,
                source: &source["properties"][name],
            })
            .collect();
        fields.sort_by_key(|field| !field.is_required());
        fields
    }

    fn children(&self, prefix: &str) -> Vec<Self> {
        if self.embedded().is_some() {
            Vec::new()
        } else if self.schema["type"] == "array" {
            Self::all_of(prefix, &self.schema["items"], &self.source["items"])
        } else {
            Self::all_of(prefix, self.schema, self.source)
        }
    }

    /// What the paths of its children start with.
    fn prefix(&self) -> String {
        let separator = if self.schema["type"] == "array" {
            "[]."
        } else {
            "."
        };
        format!("{}{separator}", self.path)
    }

    fn with_descendants(self) -> Vec<Self> {
        let children = self.children(&self.prefix());
        let descendants = children.into_iter().flat_map(Self::with_descendants);
        std::iter::once(self).chain(descendants).collect()
    }

    fn embedded(&self) -> Option<String> {
        let (_, package, name) = EMBEDDED.iter().find(|(field, ..)| *field == self.name)?;
        Some(format!("[{name}]({KUBERNETES}/{package}#{name})"))
    }

    fn is_required(&self) -> bool {
        let required = self.parent["required"].as_array();
        required.is_some_and(|names| names.contains(&self.name.into()))
    }

    fn type_name(&self) -> String {
        let element = |schema: &Value, source: &Value| {
            let format = source["format"].as_str().unwrap_or_default();
            let is_duration = DurationRange::named(format).is_some();
            let name = if is_duration { "duration" } else { format };
            match schema["type"].as_str().unwrap() {
                "string" if !name.is_empty() => format!("[{name}](#string-formats)"),
                "object" if schema["additionalProperties"].is_object() => "map of string".into(),
                other => self.embedded().unwrap_or_else(|| other.to_owned()),
            }
        };
        if self.schema["type"] == "array" {
            let items = element(&self.schema["items"], &self.source["items"]);
            format!("list of {items}")
        } else {
            element(self.schema, self.source)
        }
    }

    fn default(&self) -> String {
        match &self.schema["default"] {
            _ if self.is_required() => "required".to_owned(),
            Value::Null => String::new(),
            Value::Object(map) if map.is_empty() || self.embedded().is_none() => String::new(),
            Value::String(text) => format!("`{text}`"),
            other => format!("`{other}`"),
        }
    }

    fn allowed(&self) -> String {
        let schema = self.schema;
        let format = self.source["format"].as_str().unwrap_or_default();
        if let Some(values) = schema["enum"].as_array() {
            let values = values.iter().filter_map(Value::as_str);
            let values: Vec<String> = values.map(|value| format!("`{value}`")).collect();
            values.join(", ")
        } else if let Some(DurationRange { shortest, longest }) = DurationRange::named(format) {
            format!("`{shortest}` to `{longest}`")
        } else if let Some(highest) = schema["maximum"].as_f64() {
            format!("{} to {highest}", schema["minimum"].as_f64().unwrap())
        } else if let Some(most) = schema["maxItems"].as_u64() {
            format!("up to {most} items")
        } else if let Some(most) = schema["maxLength"].as_u64().filter(|_| format.is_empty()) {
            format!("up to {most} characters")
        } else {
            String::new()
        }
    }

    fn description(&self) -> String {
        let description = self.schema["description"].as_str();
        let description = description.unwrap_or_else(|| panic!("{} is not described", self.path));
        description.replace('\n', " ")
    }
}

/// The fields of one section, whose paths below `spec` start with `prefix`.
fn spec_table<'a>(
    prefix: &str,
    fields: impl IntoIterator<Item = Field<'a>>,
    restrictions: &Restrictions,
) -> String {
    let mut table = "| Field | Type | Default | Allowed | Immutable | Description |\n\
                     |---|---|---|---|---|---|\n"
        .to_owned();
    for field in fields {
        let is_immutable = restrictions.is_immutable(&format!("{prefix}{}", field.path));
        let immutable = if is_immutable { "yes" } else { "" };
        let cells = [field.type_name(), field.default(), field.allowed()].join(" | ");
        let (path, description) = (&field.path, field.description());
        writeln!(
            table,
            "| `{path}` | {cells} | {immutable} | {description} |"
        )
        .unwrap();
    }
    table
}

/// A table of the scalar fields of `spec`, then a section for each of the others.
fn spec(schema: &Value, source: &Value, restrictions: &Restrictions) -> String {
    let fields = Field::all_of("", schema, source).into_iter();
    let (scalars, sections): (Vec<_>, Vec<_>) = fields.partition(|it| it.children("").is_empty());
    let mut text = spec_table("", scalars, restrictions);
    for section in sections {
        let (name, description) = (section.name, section.description());
        let note = match section.allowed() {
            _ if section.is_required() => " Required.".to_owned(),
            limit if limit.is_empty() => limit,
            limit => format!(" A list of {limit}, each with these fields."),
        };
        let fields = section.children("").into_iter();
        let fields = fields.flat_map(Field::with_descendants);
        let table = spec_table(&section.prefix(), fields, restrictions);
        write!(text, "\n### spec.{name}\n\n{description}{note}\n\n{table}").unwrap();
    }
    text
}

fn status(schema: &Value) -> String {
    let mut table = "| Field | Type | Values | Description |\n|---|---|---|---|\n".to_owned();
    let fields = Field::all_of("", schema, &Value::Null).into_iter();
    for field in fields.flat_map(Field::with_descendants) {
        let cells = [field.type_name(), field.allowed(), field.description()].join(" | ");
        writeln!(table, "| `{}` | {cells} |", field.path).unwrap();
    }
    table
}

fn sizes() -> String {
    let mut table =
        "| `faultTolerance` | Replicas | Signatures in a proof |\n|---|---|---|\n".to_owned();
    let mut spec = Spec::new(Application::new("app"));
    for faults in 1..=MAX_FAULTS {
        spec.fault_tolerance = faults;
        let (replicas, signatures) = (spec.replica_count(), spec.reply_quorum());
        writeln!(table, "| {faults} | {replicas} | {signatures} |").unwrap();
    }
    table
}

fn page() -> String {
    let definition = schema::definition();
    let root = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let (restrictions, root) = (Restrictions::of(root), &root["properties"]);
    let settings = schemars::generate::SchemaSettings::default();
    let generator = settings
        .with(|it| it.inline_subschemas = true)
        .into_generator();
    let source = generator.into_root_schema_for::<Spec>().to_value();
    let mut page = TEMPLATE
        .replace("{sizes}\n", &sizes())
        .replace("{changes}\n", &restrictions.table(&root["spec"]))
        .replace("{spec}\n", &spec(&root["spec"], &source, &restrictions))
        .replace("{status}\n", &status(&root["status"]));
    for name in [
        "address",
        "claim",
        "cron",
        "job",
        "key",
        "label",
        "directory",
        "pattern",
        "domain",
        "header",
        "host",
        "image",
        "name",
        "origin",
        "path",
        "prefix",
        "variable",
    ] {
        let longest = Format::named(name).unwrap().longest;
        page = page.replace(&format!("{{{name}}}"), &longest.to_string());
    }
    page
}

#[test]
fn the_reference_matches_the_crd() {
    let page = page();
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(PAGE, &page).unwrap();
    }
    assert!(
        std::fs::read_to_string(PAGE).is_ok_and(|committed| committed == page),
        "run `BYZANTINE_REWRITE=1 cargo test -p byzantine-operator reference::`"
    );
}

#[test]
fn the_example_is_a_valid_manifest_for_seven_replicas() {
    let (_, example) = TEMPLATE.split_once("```yaml\n").unwrap();
    let (example, _) = example.split_once("```").unwrap();
    let service = byzantine_resource::read(example).unwrap();
    assert_eq!(service.spec.replica_count(), 7);
}
