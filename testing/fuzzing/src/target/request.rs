//! A request as peers order it: one form, and judged alike by everyone.

use byzantine_base::config::Behavior;
use byzantine_base::message::request::{Hosts, RequestRules};
use byzantine_consensus::Request;
use byzantine_proof::FieldNames;

/// Old data: a replay judges a request under the version that ordered it.
pub(super) fn check(bytes: &[u8]) {
    let Some(request) = Request::decode(bytes) else {
        return;
    };
    assert_eq!(&request.encode()[..], bytes);
    let rules = RequestRules::new(FieldNames::default(), 1 << 20);
    // Canonical or not, in each version that a log can have: without a panic, and the same twice.
    for behavior in (1..).map_while(Behavior::from_number) {
        let rules = rules.clone().of_version(behavior);
        assert_eq!(rules.check(&request).is_ok(), rules.check(&request).is_ok());
    }

    // Whatever the context claims, the app sees a listed host, and the identity stays the same.
    let listed = ["https://shop.example".to_owned()];
    let rules = rules.hosting(Hosts::local(&listed).expect("it is a host"));
    let bare = request.clone().with_context(Vec::new());
    assert_eq!(rules.check(&request).is_ok(), rules.check(&bare).is_ok());
    assert_eq!(request.identity(), bare.identity());
    let mut fields = rules.site_fields(&request, "");
    for (_, list) in fields.iter().filter(|it| it.0 == "x-forwarded-for") {
        let is_address = |it: &str| it.parse::<std::net::IpAddr>().is_ok();
        assert!(list.split(", ").all(is_address), "{list}");
    }
    let (_, host) = fields.swap_remove(0);
    let own = ["shop.example", "127.", "["]
        .iter()
        .any(|it| host.starts_with(it));
    let name = host.split(':').next().unwrap_or_default();
    assert!(
        own || name.rsplit('.').next() == Some("localhost"),
        "{host}"
    );
    assert!(
        !host.contains(['/', '@', '#', '?', ' ', '\r', '\n']),
        "{host}"
    );
}
