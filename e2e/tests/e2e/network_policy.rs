//! The network policy that the operator renders. The test cluster does not enforce it.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Namespace, Service};
use serde_json::{Value, json};

fn start(namespace: &Namespace, name: &str) -> Service {
    let mut manifest = wallet(namespace.name(), name);
    manifest["spec"]["faultTolerance"] = json!(0);
    manifest["spec"]["storage"]["retention"] = json!("Retain");
    let service = Service::apply(namespace.cluster(), &manifest);
    service.ready();
    service
}

fn deny_by_default(namespace: &Namespace) {
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "default-deny", "namespace": namespace.name()},
        "spec": {"podSelector": {}},
    });
    namespace.cluster().apply(&policy.to_string());
}

/// Waits until the service's policy opens exactly these ports to everyone.
fn opens(namespace: &Namespace, service: &Service, ports: &[u64]) {
    eventually("the ports of the policy", LIMIT, || {
        let words = ["networkpolicy", service.name(), "-n", namespace.name()];
        let policy = namespace
            .cluster()
            .find_json(&words)
            .ok_or("there is no policy")?;
        let rules = policy["spec"]["ingress"].as_array().into_iter().flatten();
        let public = rules.filter(|it| it["from"].is_null());
        let public: Vec<Value> = public.map(|it| it["ports"][0]["port"].clone()).collect();
        (public == ports).then_some(()).ok_or(policy.to_string())
    });
}

#[test]
fn without_a_default_deny_the_gateway_is_open_and_stays_so() {
    let namespace = Namespace::new("e2e-policy-open");
    let [first, second] = ["first", "second"].map(|it| start(&namespace, it));
    for service in [&first, &second] {
        opens(&namespace, service, &[15080, 15008]);
        assert_eq!(service.condition("GatewayChosen"), None);
    }

    deny_by_default(&namespace);
    // An edit makes the operator list the policies at once.
    first.patch(&json!({"spec": {"service": {"annotations": {"edited": "true"}}}}));
    first.comes_to("GatewayChosen", "GatewayOpen");
    opens(&namespace, &first, &[15080, 15008]);
    first.patch(&json!({"spec": {"networkPolicy": {"gateway": "Closed"}}}));
    opens(&namespace, &first, &[]);
}

#[test]
fn a_default_deny_is_not_overridden_until_the_spec_says_so() {
    let namespace = Namespace::new("e2e-policy-closed");
    let kubectl = |words: &[&str]| {
        let scope = ["--namespace", namespace.name()];
        namespace.cluster().kubectl(&[words, &scope].concat())
    };
    deny_by_default(&namespace);
    let service = start(&namespace, "denied");
    opens(&namespace, &service, &[]);
    let advice = service.comes_to("GatewayChosen", "GatewayClosed").message;
    assert!(advice.contains("NetworkPolicy default-deny"), "{advice}");
    println!("    {advice}");

    eventually("the record on the claim", LIMIT, || {
        let claim = kubectl(&["get", "pvc/denied-0-ledger", "--output=json"]);
        claim.contains("Closed").then_some(()).ok_or(claim)
    });
    kubectl(&["delete", "bzs/denied", "--cascade=foreground"]);
    kubectl(&["delete", "networkpolicy/default-deny"]);
    let service = start(&namespace, "denied");
    opens(&namespace, &service, &[]);

    service.patch(&json!({"spec": {"networkPolicy": {"gateway": "Open"}}}));
    opens(&namespace, &service, &[15080, 15008]);
}
