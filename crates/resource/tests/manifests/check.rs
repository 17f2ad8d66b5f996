//! What `check` finds, and where.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_resource::{check, read};

const HEAD: &str = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n";

/// A manifest whose `spec` starts in line 5.
fn with_spec(spec: &str) -> String {
    format!("{HEAD}metadata: {{name: a}}\nspec:\n{spec}\n")
}

fn found(text: &str) -> Vec<String> {
    let findings = check(text).findings.into_iter();
    let lines =
        findings.map(|it| format!("{}:{} {:?} {}", it.line, it.column, it.severity, it.path));
    lines.map(|it| it.trim_end().to_owned()).collect()
}

/// The path and the text of each YAML file in a directory of the repository.
fn manifests(directory: &Path) -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let entries = fs::read_dir(root.join(directory)).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let paths = paths.filter(|it| it.extension().is_some_and(|end| end == "yaml"));
    let read = |path: PathBuf| (path.clone(), fs::read_to_string(path).unwrap());
    paths.map(read).collect()
}

#[test]
fn what_the_api_server_rejects_is_an_error_at_its_field() {
    let cases = manifests(Path::new("operator/tests/invalid"));
    assert!(cases.len() > 90, "{}", cases.len());
    for (file, text) in cases {
        let report = check(&text);
        assert!(!report.is_valid() && report.services.is_empty(), "{file:?}");
        for finding in report.findings {
            let line = text.lines().nth(finding.line - 1).unwrap();
            let here = line[finding.column - 1..].trim_start_matches('"');
            // Only a missing field, which has no text, may point at the top of the spec.
            let mut names = finding.path.split(['.', '[']);
            let is_top = here == "spec:" && !finding.cause.contains("missing");
            let is_named = !is_top && names.any(|it| here.starts_with(it));
            assert!(
                is_named || finding.path.contains('['),
                "{file:?}: {finding:?}"
            );
            assert!(finding.line > 3, "{file:?}: {finding:?}");
        }
    }
}

#[test]
fn the_examples_have_no_finding() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples");
    let directories = fs::read_dir(examples).unwrap().map(|it| it.unwrap().path());
    let directories = directories.filter(|it| it.is_dir());
    let mut all: Vec<_> = directories.flat_map(|it| manifests(&it)).collect();
    all.retain(|(_, text)| text.contains("\nkind: ByzantineService"));
    assert!(all.len() >= 8, "{}", all.len());
    for (file, text) in all {
        assert_eq!(check(&text).findings, [], "{file:?}");
    }
}

#[test]
fn one_run_finds_wrong_names_types_values_and_combinations() {
    let text = with_spec(
        "  replicas: 2\n  app:\n    image: a\n    helthPath: /up\n    port: \"80\"\n    \
         timeout: soon\n    state: {type: directory}\n  colour: red",
    );
    let expected = [
        "5:3 Error spec.replicas",
        "6:3 Error spec.app.command",
        "8:5 Error spec.app.helthPath",
        "9:5 Error spec.app.port",
        "10:5 Error spec.app.timeout",
        "11:5 Error spec.app.state.path",
        "11:13 Error spec.app.state.type",
        "12:3 Error spec.colour",
    ];
    assert_eq!(found(&text), expected);
    assert_eq!(check(&text).findings[2].next_step, "write `healthPath`");
}

#[test]
fn an_unreadable_field_causes_no_further_error() {
    let text = with_spec(
        "  app:\n    image: a b\n    state: {type: Disk, appliedPath: /a, mountPath: /data}\n    \
         env: [A=1, {value: b}, {name: 1 c}]\n    image: c d",
    );
    let expected = [
        "7:13 Error spec.app.state.type",
        "8:11 Error spec.app.env[0]",
        "8:16 Error spec.app.env[1].name",
        "8:29 Error spec.app.env[2].name",
        "9:5 Error spec.app.image",
    ];
    assert_eq!(found(&text), expected);
}

#[test]
fn the_types_and_the_labels_of_kubernetes_are_checked() {
    let text = format!(
        "{HEAD}metadata:\n  name: a\n  labels: {{a.b/c: x y, a b: c, d: ''}}\nspec:\n  app:\n    \
         image: a\n    resources: {{limit: {{}}, requests: {{cpu: 0.5, memory: 1Gi, a: 1, b: 1GB}}}}\n  \
         template: {{tolerations: [{{tolerationSeconds: -1}}],\n    \
         spec: {{containers: [{{imgae: a, resources: {{limits: {{cpu: 0.5}}}}}}]}}}}"
    );
    let expected = [
        "5:12 Error metadata.labels.a.b/c",
        "5:24 Error metadata.labels.a b",
        "9:17 Error spec.app.resources.limit",
        "9:39 Error spec.app.resources.requests.cpu",
        "9:62 Error spec.app.resources.requests.a",
        "9:68 Error spec.app.resources.requests.b",
        "10:28 Error spec.template.tolerations[0]",
        "11:26 Error spec.template.spec.containers[0].imgae",
    ];
    assert_eq!(found(&text), expected);
}

#[test]
fn what_kubectl_reads_differently_is_an_error() {
    let argument = |it: &str| found(&with_spec(&format!("  app: {{image: a, args: [{it}]}}")));
    for text in "no on Y 010 1e3 8080 1.10 0x1F 1_000 true ~ .inf".split(' ') {
        assert_eq!(argument(text), ["5:26 Error spec.app.args[0]"], "{text}");
    }
    assert_eq!(
        argument("\u{201c}a\u{201d}"),
        ["5:26 Error spec.app.args[0]"]
    );
    for text in "\"no\"|'010'|!!str 1|nO|1.2.3|1:30|2024-01-01|_1|-v".split('|') {
        assert_eq!(argument(text), [""; 0], "{text}");
    }
    let text = with_spec(
        "  paused: 'no'\n  app: {image: a, port: 1, <<: {port: 2}, timeout: 1min}\n  \
         template: {labels: {on: a, b: c, b: d, 1: e}}\n  \
         schedules: [{name: a, cron: '*/90 * * * *', path: /a}]",
    );
    let expected = [
        "5:3 Error spec.paused",
        "6:19 Error spec.app.port",
        "6:43 Error spec.app.timeout",
        "7:23 Error spec.template.labels.on",
        "7:36 Error spec.template.labels.b",
        "8:25 Warning spec.schedules[0].cron",
    ];
    assert_eq!(found(&text), expected);
    assert!(!check(&text).is_valid());
}

#[test]
fn positions_hold_in_every_syntax() {
    let service = with_spec("  app: {image: a, port: 0}");
    let json = r#"{"apiVersion": "byzantine.dev/v1alpha1", "kind": "ByzantineService",
"metadata": {"name": "a"}, "spec": {"app": {"image": "a",
"args": ["é"], "port": 0}}}"#;
    let anchored = with_spec("  app:\n    <<: &a {port: 0}\n    image: a");
    let aliased = format!("kind: List\nx: &a {{image: a, port: 0}}\nitems:\n- {json}");
    let aliased = aliased.split_once(r#"{"image""#).unwrap().0.to_owned() + "*a}}";
    for (text, position) in [
        (format!("\u{feff}{}", service.replace('\n', "\r\n")), "5:19"),
        (service.replace('\n', "\r"), "5:19"),
        (format!("%YAML 1.1\n# a\n---\n---\n{service}"), "9:19"),
        (format!("kind: A\nb: \"c\nd\"\n--- # e\n{service}"), "9:19"),
        (json.to_owned(), "3:16"),
        (json.replace('\n', "\n\t"), "3:17"),
        (format!("{{\"kind\": \"A\"}}\n{json}"), "4:16"),
        (
            format!("{{\"kind\": \"List\", \"items\": [\n{json}]}}"),
            "4:16",
        ),
        (anchored, "6:13"),
        (aliased.replace("\n\"", "\n  \""), "2:18"),
    ] {
        assert_eq!(
            found(&text),
            [format!("{position} Error spec.app.port")],
            "{text}"
        );
    }
}

#[test]
fn other_kinds_are_counted_and_mistakes_in_a_header_are_errors() {
    let valid = with_spec("  app: {image: a}");
    let report = check(&format!(
        "kind: Secret\n---\n{valid}---\n# a\n---\nkind: Pod"
    ));
    assert_eq!((report.services.len(), report.skipped), (1, 2));
    assert_eq!(report.findings, []);
    let other = valid.replace("name: a", "name: b");
    for (second, finding) in [
        (other.replace("ByzantineS", "Byzantines"), "8:1 Error kind"),
        (other.replace("ByzantineS", "S"), "8:1 Error kind"),
        (
            other.replace("kind: ByzantineService", ""),
            "7:1 Error kind",
        ),
        (other.replace(".dev", ".io"), "7:1 Error apiVersion"),
        (format!("{other}kind: Pod"), "12:1 Error kind"),
        ("replicas: 7".to_owned(), "7:1 Error"),
        ("a: b: c".to_owned(), "7:5 Error"),
        (format!("// a\n{other}"), "8:11 Error"),
        (other.replace("spec:", "spec:\u{a0}"), "11:6 Error"),
        (valid.clone(), "9:12 Warning metadata.name"),
    ] {
        assert_eq!(
            found(&format!("{valid}---\n{second}")),
            [finding],
            "{second}"
        );
    }
    for text in ["", "kind: Pod", "- a"] {
        assert_eq!(found(text), ["1:1 Error"], "{text}");
    }
}

#[test]
fn an_edited_manifest_is_valid_only_if_it_is_also_read() {
    const PIECES: &str = "| |\n|#|1|-|: |\"|!t |&a |*a|[|\u{a0}|\n---\n|<<: |\r";
    let pieces: Vec<_> = PIECES.split('|').collect();
    let mut valid = 0;
    for seed in 0..300 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut text = include_str!("../full.yaml").to_owned();
        let start = random.usize(..text.len() - 8);
        let piece = random.choice(&pieces).unwrap();
        text.replace_range(start..start + random.usize(..8), piece);
        let report = check(&text);
        if report.is_valid() {
            assert!(read(&text).is_ok(), "seed {seed}");
            valid += 1;
        }
        for finding in &report.findings {
            assert!(finding.line <= text.lines().count() + 2, "seed {seed}");
            assert!(!finding.next_step.is_empty(), "seed {seed}");
        }
    }
    assert!(valid > 10, "only {valid} edits were harmless");
}

/// The severity and the path of each finding about a `spec` on one line.
fn found_in(spec: &str) -> Vec<String> {
    let findings = check(&with_spec(&format!("  {{{spec}}}"))).findings;
    let described = findings.iter().map(|it| (it.severity, &it.path));
    described
        .map(|(it, path)| format!("{it:?} {path}"))
        .collect()
}

#[test]
fn what_kubernetes_refuses_in_a_pod_is_an_error() {
    let resources = |it| format!("app: {{image: a, resources: {{{it}}}}}");
    let template = |it| format!("app: {{image: a}}, template: {{{it}}}");
    for (spec, path) in [
        (
            resources("requests: {memory: 2Gi}, limits: {memory: 2G}"),
            "app.resources.requests.memory",
        ),
        (
            resources("requests: {cpu: '0.6'}, limits: {cpu: 500m}"),
            "app.resources.requests.cpu",
        ),
        (resources("limits: {mem: 1Gi}"), "app.resources.limits.mem"),
        (template("labels: {a: b c}"), "template.labels.a"),
        (
            template("annotations: {a b: c}"),
            "template.annotations.a b",
        ),
        (
            template("nodeSelector: {a: b c}"),
            "template.nodeSelector.a",
        ),
        (
            template("tolerations: [{key: a, operator: exists}]"),
            "template.tolerations[0].operator",
        ),
        (
            template("tolerations: [{key: a, operator: Exists, value: b}]"),
            "template.tolerations[0]",
        ),
        (
            template("spec: {tolerations: [{key: a, effect: noschedule}]}"),
            "template.spec.tolerations[0].effect",
        ),
    ] {
        assert_eq!(found_in(&spec), [format!("Error spec.{path}")], "{spec}");
    }
    for spec in [
        resources("requests: {cpu: 500m, memory: 1G}, limits: {cpu: '0.5', memory: 1Gi, a.b/c: 1}"),
        resources("requests: {cpu: 999m, memory: 1024Mi}, limits: {cpu: 1, memory: 1Gi}"),
        template("tolerations: [{operator: Exists}, {key: a, value: b, effect: NoExecute}]"),
    ] {
        assert_eq!(found_in(&spec), [""; 0], "{spec}");
    }
}

#[test]
fn an_image_that_cannot_be_pulled_is_a_warning() {
    let image = |it: &str| found_in(&format!("app: {{image: '{it}'}}"));
    for name in "a.b/c:${TAG} a.b/c: https://a.b/c:1 a.b/C:1 a@sha256:12 a//b".split(' ') {
        assert_eq!(image(name), ["Warning spec.app.image"], "{name}");
    }
    let pinned = format!("A.b:5000/c/d__e-f:V1.0@sha256:{}", "0a".repeat(32));
    for name in ["a", "localhost:5000/a", "[::1]:5000/a:_b", &pinned] {
        assert_eq!(image(name), [""; 0], "{name}");
    }
}

#[test]
fn a_variable_that_only_kubernetes_expands_is_a_warning_if_the_app_runs_locally() {
    let env = "env: [{name: A, value: 'a$b $(date) $(B)'}, {name: B, value: '$(A)/b'}, \
               {name: C, value: 'se$$cret'}]";
    let overrides = "overrides: [{ordinal: 0, env: [{name: D, value: '$(C)'}]}]";
    let spec = |local| format!("app: {{image: a, {env}{local}}}, {overrides}");
    let local = spec(", local: {command: [a]}");
    let expected = ["app.env[1]", "app.env[2]", "overrides[0].env[0]"];
    let expected = expected.map(|it| format!("Warning spec.{it}.value"));
    assert_eq!(found_in(&local), expected);
    let findings = check(&with_spec(&format!("  {{{local}}}"))).findings;
    assert!(!format!("{findings:?}").contains("cret"), "{findings:?}");
    assert_eq!(found_in(&spec("")), [""; 0]);
}
