//! The chart as Helm renders it: rights, refusals of wrong values, and that it works.

use std::fmt::Write as _;
use std::fs;

use byzantine_e2e::{chart, command};
use byzantine_harness::programs;

const RIGHTS: &str = "e2e/tests/golden/rights.yaml";

/// Every right that the operator has. `BYZANTINE_REWRITE=1` records it anew: each line added here
/// is a right that an attacker who owns the operator gains.
#[test]
fn rights_are_those_recorded() {
    let mut text = String::new();
    for settings in [&[][..], &["watchNamespaces={one,two}"]] {
        let rendered = chart::template(settings);
        let roles = rendered.split("\n---\n").filter(|document| {
            document.contains("kind: ClusterRole\n") || document.contains("kind: Role\n")
        });
        writeln!(text, "# {settings:?}").expect("a String takes every text");
        text.extend(roles.map(|role| format!("---\n{}\n", role.trim())));
    }
    let golden = programs::repository().join(RIGHTS);
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        fs::write(&golden, &text).expect("the record can be written");
    }
    let recorded = fs::read_to_string(&golden).unwrap_or_default();
    assert_eq!(
        text, recorded,
        "the operator's rights changed; see {RIGHTS}"
    );
    for forbidden in [
        "\"*\"",
        "['*']",
        "[*]",
        "escalate",
        "impersonate",
        "pods/exec",
    ] {
        assert!(
            !text.contains(forbidden),
            "the operator must not have {forbidden}"
        );
    }
}

#[test]
fn chart_is_clean_and_refuses_what_it_does_not_know() {
    let path = chart::path();
    command::run("helm", &["lint", "--strict", &path], "").expected();
    for (setting, word) in [
        ("imagee.tag=1", "imagee"),
        ("logLevel=loud", "logLevel"),
        ("upgrades.maxConcurrent=0", "maxConcurrent"),
        ("watchNamespaces={Not_A_Name}", "watchNamespaces"),
        ("image.digest=sha256:short", "digest"),
    ] {
        let arguments = ["template", "x", &path, "--set", setting];
        let said = command::run("helm", &arguments, "").refused();
        assert!(said.contains(word), "{setting}: {said}");
    }
}

#[test]
fn chart_makes_what_it_is_asked_for_and_no_more() {
    let plain = chart::template(&[]);
    for kind in ["PodMonitor", "PrometheusRule", "grafana_dashboard"] {
        assert!(!plain.contains(kind), "{kind} is off by default");
    }
    assert!(plain.contains("helm.sh/resource-policy: keep"));
    let all = chart::template(&[
        "podMonitor.enabled=true",
        "prometheusRule.enabled=true",
        "dashboard.enabled=true",
    ]);
    for part in [
        "kind: PodMonitor",
        "kind: PrometheusRule",
        "grafana_dashboard",
        "ByzantineQuorumLost",
    ] {
        assert!(all.contains(part), "{part} is missing");
    }
    let none = chart::template(&["crds.enabled=false", "rbac.create=false"]);
    assert!(
        !none.contains("kind: CustomResourceDefinition") && !none.contains("kind: ClusterRole")
    );
}

/// `OpenShift` refuses a pod that names its user.
#[test]
fn chart_names_no_user_where_the_cluster_assigns_one() {
    let [plain, assigned] = ["false", "true"]
        .map(|it| chart::template(&["crds.enabled=false", &format!("clusterAssignsUser={it}")]));
    for field in ["runAsUser: 65532", "runAsGroup: 65532"] {
        let counts = [&plain, &assigned].map(|it| it.matches(field).count());
        assert_eq!(counts, [2, 0], "{field}");
    }
    assert_eq!(assigned.matches("runAsNonRoot: true").count(), 2);
    assert!(assigned.contains("  template:\n    clusterAssignsUser: true\n"));
    assert!(!plain.contains("clusterAssignsUser"));
}

/// Git for Windows changes line endings, and writes a link as a file that names its target.
#[test]
fn chart_from_a_windows_clone_keeps_the_definition_or_is_refused() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let copy = directory.path().join("chart");
    let path = copy.to_string_lossy();
    command::run("cp", &["-RL", &chart::path(), &path], "").expected();
    let file = copy.join("files/crds/byzantineservices.byzantine.dev.yaml");
    let definition = fs::read_to_string(&file).expect("the chart has the definition");
    let render = |text: &str| {
        fs::write(&file, text).expect("the copy can be written");
        command::run("helm", &["template", "x", &path], "")
    };
    let rendered = render(&definition.replace('\n', "\r\n")).expected();
    assert!(rendered.contains("helm.sh/resource-policy: keep"));
    let said = render("../../../../crds/byzantineservices.byzantine.dev.yaml").refused();
    assert!(said.contains("core.symlinks=true"), "{said}");
}

/// Under another name every part knows the operator by it: roles, Secret, and itself.
#[test]
fn chart_under_another_name_agrees_with_itself() {
    let other = chart::template(&["nameOverride=guard"]);
    for part in [
        "{name: OPERATOR_NAME, value: guard}",
        "resourceNames: [guard-enrolment]",
        "  name: guard\n",
    ] {
        assert!(other.contains(part), "{part} is missing");
    }
}

/// The alerts fire when they should, as Prometheus itself computes them.
#[test]
fn alerts_pass_their_rule_tests() {
    if std::env::var_os("BYZANTINE_WITHOUT_PROMETHEUS").is_some() {
        println!("    NOT CHECKED: BYZANTINE_WITHOUT_PROMETHEUS is set");
        return;
    }
    for file in ["helm/tests/alerts.yaml", "helm/tests/serving.yaml"] {
        let tests = programs::repository().join(file);
        let said = command::run("promtool", &["test", "rules", &tests.to_string_lossy()], "");
        assert!(said.expected().contains("SUCCESS"));
    }
}

/// What a user runs after installing.
#[test]
fn helm_test_asks_a_quorum_and_checks_the_proof() {
    chart::installed();
    let arguments = [
        "test",
        chart::RELEASE,
        "--namespace",
        chart::NAMESPACE,
        "--timeout=4m",
    ];
    let said = command::run("helm", &arguments, "").expected();
    assert!(said.contains("Succeeded"), "{said}");
}
