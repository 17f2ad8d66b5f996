//! The annotations and the variable that fields have replaced.

use byzantine_resource::{ByzantineService, ResourceError, check, read, read_existing};
use serde_json::{Value, json};

fn manifest(field: &str, value: &Value, annotations: &Value) -> String {
    let mut manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "shop", "annotations": annotations},
        "spec": {"app": {"image": "shop", "state": {"type": "Directory"}}},
    });
    let names = field.split('.');
    *names.fold(&mut manifest["spec"]["app"], |it, name| &mut it[name]) = value.clone();
    manifest.to_string()
}

fn service(field: &str, value: &Value) -> Result<ByzantineService, ResourceError> {
    read(&manifest(field, value, &json!({})))
}

#[test]
fn each_annotation_is_refused_with_the_value_that_an_existing_service_runs_with() {
    for (name, text, field, value) in [
        ("crash-safe", "true", "state.crashSafe", json!(true)),
        ("crash-safe", "false", "state.crashSafe", json!(false)),
        ("stop-grace", "1m 30s", "state.stopGrace", json!("1m 30s")),
        ("stop-grace", "1.5min", "state.stopGrace", json!("90s")),
        ("quiet-time", "1s", "state.quietTime", json!("1s")),
        (
            "state-logs",
            "a*, b/\r\n!ab\n",
            "state.logs",
            json!(["a*", "b/", "!ab"]),
        ),
        (
            "writable-paths",
            "/b/,/tmp,/a\n/b",
            "writablePaths",
            json!(["/b", "/a"]),
        ),
        (
            "local-command",
            "a 'b \"c'",
            "local.command",
            json!(["a", "b \"c"]),
        ),
    ] {
        let name = format!("byzantine.dev/{name}");
        let earlier = manifest(field, &Value::Null, &json!({&name: text}));
        let advice = format!("set spec.app.{field} to {value}, and remove the annotation");
        let refusal = read(&earlier).unwrap_err().to_string();
        assert!(
            refusal.contains(&name) && refusal.contains(&advice),
            "{refusal}"
        );
        let report = check(&earlier);
        assert!(!report.is_valid() && report.findings.iter().any(|it| it.next_step == advice));

        let (existing, forms) = read_existing(&earlier, None).unwrap();
        assert_eq!(existing, service(field, &value).unwrap());
        assert_eq!((forms.len(), existing.warnings()), (1, Vec::new()));
    }
}

#[test]
fn a_field_takes_precedence_over_its_earlier_form() {
    let annotation = json!({"byzantine.dev/stop-grace": "9s"});
    let both = manifest("state.stopGrace", &json!("2s"), &annotation);
    let (existing, forms) = read_existing(&both, None).unwrap();
    assert_eq!(existing, service("state.stopGrace", &json!("2s")).unwrap());
    assert!(forms[0].next_step.contains("no effect"));
}

#[test]
fn the_variable_is_refused_and_stays_in_place_for_an_existing_service() {
    let env = json!([{"name": "BYZANTINE_AGREED_TIMING", "value": "1"}, {"name": "A"}]);
    let refusal = service("env", &env).unwrap_err().to_string();
    assert!(
        refusal.contains("set spec.app.agreedTiming to true"),
        "{refusal}"
    );

    let (existing, _) = read_existing(&manifest("env", &env, &json!({})), None).unwrap();
    let mut app = existing.spec.app;
    assert_eq!(
        (app.environment(|_| 0), app.env.len()),
        (app.env.clone(), 2)
    );
    app.agreed_timing = Some(false);
    assert_eq!(app.environment(|_| 0), app.env[1..]);
}

#[test]
fn the_fields_are_checked() {
    for (field, value, words) in [
        ("state.stopGrace", json!("11m"), "too long"),
        ("state.quietTime", json!("9ms"), "too short"),
        ("state.logs", json!(["*"]), "matches the app's data"),
        ("state.logs", json!(["database:/*.db"]), "named exactly"),
        ("writablePaths", json!(["/proc/1"]), "outside /byzantine"),
    ] {
        let error = service(field, &value).unwrap_err().to_string();
        assert_eq!(error.matches(words).count(), 1, "{error}");
    }
    let mut inside = service("writablePaths", &json!(["/data/cache"])).unwrap();
    inside.spec.app.state.path = Some("/data".to_owned());
    let problems = inside.pod_problems();
    assert!(
        problems
            .iter()
            .any(|it| it.path == "spec.app.writablePaths"),
        "{problems:?}"
    );
}
