//! The Secret that a deleted service leaves behind.

use byzantine_e2e::service::wallet;
use byzantine_e2e::{Namespace, Service};
use serde_json::json;

#[test]
fn it_serves_the_retained_claims_and_no_new_service() {
    let namespace = Namespace::new("e2e-retained-secret");
    let kubectl = |words: &[&str]| {
        let scope = ["--namespace", namespace.name()];
        namespace.cluster().kubectl(&[words, &scope].concat())
    };
    let secret = || {
        kubectl(&[
            "get",
            "secret/kept-randomness",
            "-o=jsonpath={.data.secret}",
        ])
    };
    let delete = || kubectl(&["delete", "bzs/kept", "--cascade=foreground"]);
    let mut manifest = wallet(namespace.name(), "kept");
    manifest["spec"]["faultTolerance"] = json!(0);
    manifest["spec"]["storage"]["retention"] = json!("Retain");
    let apply = || Service::apply(namespace.cluster(), &manifest);
    apply().ready();
    let first = secret();

    delete();
    apply().ready();
    assert_eq!(secret(), first);

    delete();
    kubectl(&["delete", "pvc", "--selector=byzantine.dev/service=kept"]);
    let service = apply();
    let refusal = service.comes_to("Stalled", "SecretRefused").message;
    println!("    {refusal}");
    assert_eq!(
        kubectl(&["get", "pvc,statefulsets", "--output=name"]).trim(),
        ""
    );

    let advice = refusal
        .split('`')
        .find_map(|it| it.strip_prefix("kubectl delete "));
    let advice = advice.expect("the message has the command").split(' ');
    let words: Vec<_> = std::iter::once("delete").chain(advice).collect();
    namespace.cluster().kubectl(&words);
    service.ready();
    assert_ne!(secret(), first);
}
