//! The JSON Schema that is derived from the resource's types.

use std::sync::LazyLock;

use schemars::generate::SchemaSettings;
use serde_json::Value;

use crate::service::ByzantineService;

/// The schema of a whole manifest, without references.
pub(crate) fn of_service() -> &'static Value {
    static SCHEMA: LazyLock<Value> = LazyLock::new(|| {
        let settings = SchemaSettings::default().with(|it| it.inline_subschemas = true);
        let generator = settings.into_generator();
        let schema = generator.into_root_schema_for::<ByzantineService>();
        schema.to_value()
    });
    &SCHEMA
}

/// For an optional value, the schema that it has when it is set.
pub(crate) fn without_null(schema: &Value) -> &Value {
    schema["anyOf"].get(0).unwrap_or(schema)
}

/// The type of a value that is set.
pub(crate) fn type_name(schema: &Value) -> Option<&str> {
    let name = &schema["type"];
    name.get(0).unwrap_or(name).as_str()
}

/// The variants of a Rust enum.
pub(crate) fn choices(schema: &Value) -> Option<Vec<&str>> {
    let variants = schema["oneOf"].as_array()?.iter();
    variants.map(|variant| variant["const"].as_str()).collect()
}
