//! Manifests as editors and tools write them mean the same as the clean file.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use byzantine_resource::{ByzantineService, decode, read, read_named};
use serde_json::{Value, json};

const FULL: &str = include_str!("../full.yaml");

const HEAD: &str = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n";

fn with_spec(spec: &str) -> ByzantineService {
    read(&format!("{HEAD}metadata: {{name: a}}\nspec: {spec}")).unwrap()
}

#[test]
fn null_means_unset() {
    let nulls = "metadata: {name: a, labels: null, annotations: ~}\nspec:\n  http:\n  \
                 replicas: null\n  app: {image: a, env: null, port: ~, timeout: null}";
    assert_eq!(
        read(&format!("{HEAD}{nulls}")),
        Ok(with_spec("{app: {image: a}}"))
    );
}

#[test]
fn a_tag_without_content_is_an_empty_collection() {
    let text = FULL.replace(
        "annotations: {a: b}, gateways",
        "annotations: !t , gateways",
    );
    let text = text.replace(r#"["https://r0.wallet.example"]"#, "!t ");
    let service = read(&text).unwrap().spec.service;
    assert!(service.annotations.is_empty() && service.gateways.is_empty());
}

#[test]
fn own_keys_win_over_merged_ones_and_earlier_sources_over_later_ones() {
    let merged = "{app: {<<: [{<<: {port: 1}, image: b}, {port: 2, timeout: 5s}], image: a}}";
    assert_eq!(
        with_spec(merged),
        with_spec("{app: {image: a, port: 1, timeout: 5s}}")
    );
}

#[test]
fn helm_floats_and_yaml_1_1_booleans_are_read() {
    assert_eq!(
        with_spec("{app: {image: a}, paused: yes, http: {maxBodyBytes: 2.097152e+06}}"),
        with_spec("{app: {image: a}, paused: true, http: {maxBodyBytes: 2097152}}")
    );
}

#[test]
fn unquoted_strings_and_repeated_labels_are_read_as_written() {
    let spec = "{app: {image: a, args: [1.10, 0x1F, True, ~]}, template: {labels: {a: b, a: c}}}";
    let spec = with_spec(spec).spec;
    assert_eq!(spec.app.args, ["1.10", "0x1F", "True", "~"]);
    assert_eq!(spec.template.labels["a"], "c");
}

#[test]
fn a_duration_that_kubernetes_rejects_is_read_with_a_warning() {
    let service = with_spec("{app: {image: a}, storage: {ledger: {keepBodies: 10M}}}");
    let [warning] = &service.warnings()[..] else {
        panic!("{:?}", service.warnings());
    };
    assert_eq!(warning.path, "spec.storage.ledger.keepBodies");
    assert!(warning.why.contains("M means months"), "{warning}");
    assert_eq!(read(FULL).unwrap().warnings(), []);
}

#[test]
fn aliases_cannot_exhaust_memory() {
    let text = format!(
        "{HEAD}a: &a {}\nb: [{}]",
        "x".repeat(1 << 19),
        "*a,".repeat(1000)
    );
    let message = read(&text).unwrap_err().to_string();
    assert!(message.contains("more than 16 MiB"), "{message}");
}

/// The manifest in a random combination of container, syntax, line ending and encoding.
fn saved(random: &mut fastrand::Rng) -> Vec<u8> {
    let mut object: Value = serde_yaml::from_str(FULL).unwrap();
    let other = json!({"kind": "ConfigMap", "data": {"a": "\u{a0}"}});
    if random.bool() {
        object["metadata"]["deletionGracePeriodSeconds"] = json!(0);
        object["metadata"]["generateName"] = json!("wallet-");
        object["metadata"]["managedFields"] = json!([{"fieldsV1": {"f:spec": {".": {}}}}]);
    }
    if random.bool() {
        let kind = random.choice(["List", "ByzantineServiceList"]);
        object = json!({"kind": kind, "items": [other, object]});
    }
    let mut objects = vec![other; *random.choice(&[0, 1, 300]).unwrap()];
    objects.insert(random.usize(..=objects.len()), object);
    let (is_json, mark) = (random.bool(), random.choice(["", "\u{feff}"]).unwrap());
    let written = objects.iter().map(|object| {
        if is_json {
            format!("{mark}{object:#}\n")
        } else {
            format!(
                "{mark}---\n# Source\n{}",
                serde_yaml::to_string(object).unwrap()
            )
        }
    });
    let text = written.collect::<String>();
    let text = text.replace('\n', random.choice(["\n", "\r\n"]).unwrap());
    let marked = format!("\u{feff}{}", text.trim_start_matches('\u{feff}'));
    match random.u8(..3) {
        0 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        1 => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into_bytes(),
    }
}

#[test]
fn every_way_of_saving_a_manifest_gives_the_same_spec() {
    let clean = read(FULL).unwrap().spec;
    for seed in 0..100 {
        let text = decode(&saved(&mut fastrand::Rng::with_seed(seed))).unwrap();
        let spec = read_named(&text, "wallet").map(|service| service.spec);
        assert_eq!(spec.as_ref(), Ok(&clean), "seed {seed}");
    }
}

#[test]
fn other_encodings_are_named() {
    for (bytes, cause) in [
        (&b"a: b\n# Z\xfcrich"[..], "not valid UTF-8 in line 2"),
        (b"a\0:\0 \0\xfc\0", "UTF-16 without a byte order mark"),
        (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
        (b"\xff\xfea\0b", "not valid UTF-16LE in line 1"),
    ] {
        let message = decode(bytes).unwrap_err().to_string();
        assert!(message.contains(cause), "{message}");
    }
}

/// Earlier releases deserialized the text directly.
#[test]
fn an_edited_manifest_that_deserializes_directly_is_still_read() {
    const PIECES: [&str; 14] = [
        "", " ", "\n", "#", "1", "1.0", "0x", "-", ": ", "\"", "!t ", "&a ", "[", "\u{a0}",
    ];
    let mut accepted = 0;
    for seed in 0..1000 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut text = FULL.to_owned();
        let start = random.usize(..text.len() - 8);
        text.replace_range(
            start..start + random.usize(..8),
            random.choice(PIECES).unwrap(),
        );
        let direct = serde_yaml::from_str::<ByzantineService>(&text).ok();
        let direct = direct.filter(|service| service.problems().is_empty());
        match (direct, read(&text)) {
            (Some(direct), Ok(service)) => {
                assert_eq!(service.spec.app.args, direct.spec.app.args, "seed {seed}");
                assert_eq!(service.spec.http, direct.spec.http, "seed {seed}");
                accepted += 1;
            }
            (Some(_), Err(error)) => panic!("seed {seed}: {error}"),
            (None, Err(error)) => assert!(error.to_string().contains("next: "), "seed {seed}"),
            (None, Ok(_)) => {}
        }
    }
    assert!(accepted > 50, "only {accepted} edits were harmless");
}
