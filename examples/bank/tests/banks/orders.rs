//! Owners, amounts, deadlines, nicknames and lists.

use bank::{MAX_AMOUNT, MAX_BODY_BYTES};
use serde_json::{Value, json};

use crate::node::{Node, Outcome, START, key};
use crate::service::Service;
use crate::world::{A, B, DEADLINE, LIMIT, SUPPLY, V, World};

#[test]
fn an_accepted_order_pays_and_a_rejected_one_is_refunded() {
    let mut world = World::new();
    let (paid, refused) = (world.arrived(25), world.arrived(40));
    assert_eq!(world.money(A, "payer"), (935, 65));
    assert_eq!(world.position(B, V), (0, 65));
    world[B].decide("receiver", &paid, "accept").ok();
    world[B].decide("receiver", &refused, "reject").ok();
    world.carry(&paid, &[B, V, A]);
    world.carry(&refused, &[B, V, A]);
    assert_eq!(world.states(&paid), ["accepted"; 3]);
    assert_eq!(world.states(&refused), ["rejected: receiver"; 3]);
    assert_eq!(world.money(A, "payer"), (975, 0));
    assert_eq!(world.money(B, "receiver"), (25, 0));
    let positions = [(A, V), (V, A), (V, B), (B, V)].map(|(at, peer)| world.position(at, peer));
    assert_eq!(positions, [(25, 0), (-25, 0), (25, 0), (-25, 0)]);
}

#[test]
fn a_stranger_can_neither_spend_nor_decide() {
    let mut world = World::new();
    let mut draft = world.draft(&[A], 1);
    let unsigned = world[A].send(None, "POST /orders", draft.to_string().as_bytes());
    assert_eq!(unsigned.refusal(), "401 unsigned");
    let own_money = world[A].signed("stranger", "POST /orders", &draft);
    assert_eq!(own_money.refusal(), "409 insufficient-funds");
    draft["payer"] = key("payer").into();
    let named = world[A].signed("stranger", "POST /orders", &draft);
    assert_eq!(named.refusal(), "400 invalid");

    let id = world.arrived(25);
    for decision in ["accept", "reject"] {
        for role in ["stranger", "payer", "administrator"] {
            assert_eq!(
                world[B].decide(role, &id, decision).refusal(),
                "403 forbidden"
            );
        }
        for bank in [A, V] {
            assert_eq!(
                world[bank].decide("receiver", &id, decision).refusal(),
                "409 not-last"
            );
        }
    }
    assert_eq!(world.states(&id), ["pending"; 3]);
}

#[test]
fn only_the_administrator_sets_up_a_bank_and_issues_a_currency_once() {
    let mut bank = Node::empty(Service::new("a", "a", 1));
    let own = json!({ "policy": bank.service.first.to_string() });
    let issue = json!({ "code": "EUR", "supply": 5 });
    let early = bank.signed("administrator", "POST /currencies", &issue);
    assert_eq!(early.refusal(), "409 not-configured");
    for (line, body) in [("PUT /banks/self", &own), ("POST /currencies", &issue)] {
        assert_eq!(
            bank.signed("stranger", line, body).refusal(),
            "403 forbidden"
        );
        bank.signed("administrator", line, body).ok();
    }
    let again = bank.signed("administrator", "POST /currencies", &issue);
    assert_eq!(again.refusal(), "409 duplicate");
    let wallet = bank.get(&format!("/wallets/{}", key("administrator"))).ok();
    assert_eq!(
        wallet["balances"],
        json!({ format!("EUR@{}", bank.origin): 5 })
    );
}

#[test]
fn open_orders_cannot_overdraw_a_wallet_together() {
    let mut world = World::new();
    let first = world.order(&[A], 600);
    assert_eq!(
        world.try_order(&[A, V, B], 401).refusal(),
        "409 insufficient-funds"
    );
    world.order(&[A, V, B], 400);
    assert_eq!(world.try_order(&[A], 1).refusal(), "409 insufficient-funds");
    world[A].decide("receiver", &first, "reject").ok();
    assert_eq!(world.money(A, "payer"), (600, 400));
}

#[test]
fn an_order_is_decided_once() {
    for (first, second, paid) in [("accept", "reject", 25), ("reject", "accept", 0)] {
        let mut world = World::new();
        let id = world.order(&[A], 25);
        let decided = world[A].decide("receiver", &id, first).ok();
        assert_eq!(world[A].decide("receiver", &id, first).ok(), decided);
        assert_eq!(
            world[A].decide("receiver", &id, second).refusal(),
            "409 decided"
        );
        assert_eq!(world.money(A, "receiver"), (paid, 0));
        assert_eq!(world.money(A, "payer"), (SUPPLY - paid, 0));
    }
}

#[test]
fn invalid_terms_and_amounts_that_could_overflow_are_refused() {
    let mut world = World::new();
    let [a, v, b] = [A, V, B].map(|bank| world[bank].origin.clone());
    let amounts = [0, -1, MAX_AMOUNT + 1, i64::MAX, i64::MIN].map(Value::from);
    let deadlines = [START, START + 7 * 86_400_000 + 1, i64::MAX, i64::MIN].map(Value::from);
    let fourth = "bank.c.example/0-0123456789abcdef";
    let cases = [
        ("amount", json!(amounts)),
        ("amount", json!([u64::MAX, 1.5, 1e30, "25"])),
        ("deadline", json!(deadlines)),
        (
            "receiver",
            json!(["", key("receiver").trim_end_matches('=')]),
        ),
        ("currency", json!(["EUR", format!("eur@{a}"), "EUR@a"])),
        (
            "route",
            json!([[], [v], [a, v, a], [a, "v"], [a, v, b, fourth]]),
        ),
    ];
    for (name, values) in cases {
        for value in values.as_array().unwrap() {
            let mut draft = world.draft(&[A], 1);
            draft[name] = value.clone();
            let answer = world[A].signed("payer", "POST /orders", &draft);
            assert_eq!(answer.refusal(), "400 invalid", "{name}: {value}");
        }
    }
    let limit = world.connect(A, V, MAX_AMOUNT + 1, &json!("contract"));
    assert_eq!(limit.refusal(), "400 invalid");
    let issue = json!({ "code": "BIG", "supply": MAX_AMOUNT + 1 });
    let issued = world[A].signed("administrator", "POST /currencies", &issue);
    assert_eq!(issued.refusal(), "400 invalid");
    assert_eq!(world.money(A, "payer"), (SUPPLY, 0));
}

#[test]
fn the_largest_amount_arrives_exactly() {
    let mut world = World::new();
    let issue = json!({ "code": "BIG", "supply": MAX_AMOUNT, "owner": key("payer") });
    world[A]
        .signed("administrator", "POST /currencies", &issue)
        .ok();
    world.euro = format!("BIG@{}", world[A].origin);
    world.connect(V, A, MAX_AMOUNT, &json!("contract")).ok();
    let id = world.order(&[A, V], MAX_AMOUNT);
    let receipt = world[A].receipt(&id);
    world[V].redeem(&receipt).ok();
    world[V].decide("receiver", &id, "accept").ok();
    assert_eq!(world.money(V, "receiver"), (MAX_AMOUNT, 0));
}

#[test]
fn acceptance_and_expiry_exclude_each_other() {
    for (time, expire_first) in [DEADLINE, DEADLINE + 1]
        .into_iter()
        .flat_map(|it| [(it, false), (it, true)])
    {
        let mut world = World::new();
        let id = world.arrived(25);
        let terms = world.terms(&id);
        world.set_time(time);
        let early = expire_first.then(|| world[B].expire(&terms));
        let accepted = world[B].decide("receiver", &id, "accept");
        world.carry(&id, &[B, V, A]);
        if time == DEADLINE {
            assert!(early.is_none_or(|it| it.refusal() == "409 not-expired"));
            world.set_time(DEADLINE + 1);
            assert_eq!(world[B].expire(&terms).ok(), accepted.ok());
            assert_eq!(world.money(A, "payer"), (SUPPLY - 25, 0));
        } else {
            assert_eq!(accepted.refusal(), "409 expired");
            assert_eq!(world.states(&id), ["rejected: expired"; 3]);
            assert_eq!(world.money(A, "payer"), (SUPPLY, 0));
        }
    }
}

#[test]
fn only_the_last_bank_acts_on_a_deadline() {
    let mut world = World::new();
    let id = world.arrived(25);
    let terms = world.terms(&id);
    world[B].decide("receiver", &id, "accept").ok();
    world.set_time(DEADLINE + 1);
    for bank in [A, V] {
        assert_eq!(world[bank].expire(&terms).ok()["state"], "pending");
    }
    world.carry(&id, &[B, V, A]);
    assert_eq!(world.states(&id), ["accepted"; 3]);
}

#[test]
fn a_limit_counts_pending_orders_and_never_blocks_an_outcome() {
    let mut world = World::new();
    let full = world.arrived(LIMIT);
    let excess = world.order(&[A, V, B], 1);
    world.carry(&excess, &[A, V, A]);
    assert_eq!(world[A].state(&excess), "rejected: limit");
    world.connect(V, A, 0, &json!("contract")).ok();
    world.connect(V, B, 0, &json!({ "shared": {} })).ok();
    world[B].decide("receiver", &full, "accept").ok();
    world.carry(&full, &[B, V, A]);
    assert_eq!(world.states(&full), ["accepted"; 3]);

    // What a bank has sent may come back without a limit.
    world.connect(V, B, 0, &json!("contract")).ok();
    let back = world.draft(&[B, V, A], LIMIT);
    let back = world[B].signed("receiver", "POST /orders", &back).ok();
    let back = back["id"].as_str().unwrap();
    world.carry(back, &[B, V, A]);
    assert_eq!(world.states(back), ["pending"; 3]);
}

#[test]
fn a_nickname_belongs_to_one_key_and_is_stored_as_it_is() {
    let mut bank = Node::new("a", 1);
    let mut rename = |signer, owner, name: Value| {
        let url = key(owner)
            .replace('+', "-")
            .replace('/', "_")
            .replace('=', "");
        bank.signed(
            signer,
            &format!("PUT /wallets/{url}"),
            &json!({ "nickname": name }),
        )
    };
    let html = json!("<b>ü & '</b>");
    assert_eq!(
        rename("stranger", "payer", html.clone()).refusal(),
        "403 forbidden"
    );
    rename("payer", "payer", html.clone()).ok();
    assert_eq!(
        rename("stranger", "stranger", html.clone()).refusal(),
        "409 duplicate"
    );
    for bad in ["", " a", "a\n", "a\u{202e}b", "\u{1b}[2J", &"a".repeat(65)] {
        assert_eq!(
            rename("payer", "payer", bad.into()).refusal(),
            "400 invalid"
        );
    }
    rename("receiver", "receiver", "old".into()).ok();
    rename("receiver", "receiver", Value::Null).ok();
    let found = bank
        .get("/wallets?nickname=%3Cb%3E%C3%BC+%26+'%3C/b%3E")
        .ok();
    assert_eq!(
        (&found["key"], &found["nickname"]),
        (&json!(key("payer")), &html)
    );
    assert_eq!(bank.get("/wallets?nickname=old").refusal(), "404 not-found");
}

#[test]
fn every_spelling_of_a_key_in_a_url_names_the_same_wallet() {
    let mut bank = Node::new("a", 1);
    for key in (0..40).map(|number| key(&number.to_string())) {
        let escaped = key
            .replace('+', "%2B")
            .replace('/', "%2F")
            .replace('=', "%3D");
        for spelling in [&key, &escaped, &key.replace('+', "-").replace('/', "_")] {
            assert_eq!(bank.get(&format!("/wallets/{spelling}")).ok()["key"], key);
            bank.get(&format!("/orders?wallet={spelling}")).ok();
        }
    }
}

#[test]
fn pages_list_each_matching_order_once() {
    let mut world = World::new();
    let ids: Vec<_> = (1..=6).map(|amount| world.order(&[A], amount)).collect();
    world[A].decide("receiver", &ids[2], "accept").ok();
    let mut amounts = |query: &str| {
        let (mut amounts, mut cursor) = (Vec::new(), String::new());
        loop {
            let page = world[A]
                .get(&format!("/orders?limit=2&{query}{cursor}"))
                .ok();
            let orders = page["orders"].as_array().unwrap();
            assert!(orders.len() <= 2);
            amounts.extend(
                orders
                    .iter()
                    .map(|it| it["terms"]["amount"].as_i64().unwrap()),
            );
            let Some(next) = page["next"].as_i64() else {
                return amounts;
            };
            cursor = format!("&cursor={next}");
        }
    };
    assert_eq!(amounts("state=pending"), [1, 2, 4, 5, 6]);
    let newest = format!("sort=newest&wallet={}", key("receiver"));
    assert_eq!(amounts(&newest), [6, 5, 4, 3, 2, 1]);
    assert!(amounts(&format!("wallet={}", key("stranger"))).is_empty());
    for query in [
        "limit=0",
        "limit=501",
        "state=x",
        "cursor=x",
        "sort=x",
        "for=x",
        "x=1",
        "limit=1&limit=2",
    ] {
        assert_eq!(
            world[A].get(&format!("/orders?{query}")).refusal(),
            "400 invalid"
        );
    }
}

#[test]
fn unusable_requests_get_short_problem_documents() {
    let mut bank = Node::new("a", 1);
    assert_eq!(
        bank.send(None, "GET /nothing", b"").refusal(),
        "404 not-found"
    );
    assert_eq!(
        bank.send(None, "DELETE /orders", b"").refusal(),
        "405 method"
    );
    let long = vec![b' '; MAX_BODY_BYTES + 1];
    assert_eq!(
        bank.send(None, "POST /receipts", &long).refusal(),
        "413 too-large"
    );
    let quoted = bank.signed("payer", "POST /orders", &json!({ "x".repeat(100_000): 1 }));
    assert!(quoted.refusal() == "400 invalid" && quoted.body.len() < 1000);
}

#[test]
fn a_peer_is_added_from_files_that_an_editor_has_saved() {
    let mut world = World::unconnected([1, 1, 1]);
    let policy = format!("\u{feff}{}", world[V].service.first).replace('\n', "\r\n");
    let body = format!(
        "\u{feff}{}\r\n",
        json!({ "policy": policy, "trust": "contract" })
    );
    let utf16: Vec<_> = body.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for body in [body.as_bytes(), &utf16] {
        let peer = world[A]
            .send(Some("administrator"), "PUT /banks/v", body)
            .ok();
        assert_eq!(peer["origin"], world[V].origin);
    }
}

#[test]
fn the_limits_on_peers_and_orders_refuse_new_ones_only() {
    let mut world = World::new();
    let id = world.arrived(25);
    for number in 0..64 {
        let policy = Service::new(&format!("p{number}"), "p", 0)
            .first
            .to_string();
        let peer = json!({ "policy": policy, "trust": "contract" });
        let added = world[A].signed("administrator", &format!("PUT /banks/p{number}"), &peer);
        assert_eq!(added.status, if number < 63 { 200 } else { 507 });
    }
    let full = world[A]
        .snapshot()
        .replace(r#"["orders",1,"#, r#"["orders",500000,"#);
    world[A]
        .unordered("PUT /byzantine/snapshot", full.as_bytes())
        .ok();
    assert_eq!(world.try_order(&[A], 1).refusal(), "507 full");
    world[B].decide("receiver", &id, "reject").ok();
    world.carry(&id, &[B, V, A]);
    assert_eq!(world.money(A, "payer"), (SUPPLY, 0));
}

#[test]
fn the_administrator_raises_the_capacity_of_a_full_bank() {
    let mut world = World::new();
    world.order(&[A], 1);
    let full = world[A].snapshot();
    let full = full.replace(r#"["orders",1,"#, r#"["orders",500000,"#);
    let restored = world[A].unordered("PUT /byzantine/snapshot", full.as_bytes());
    restored.ok();
    let refused = world.try_order(&[A], 1);
    assert!(refused.body.contains("PUT /capacity"), "{}", refused.body);
    let capacity = |used: i64, limit: i64| json!({ "used": used, "limit": limit });
    let shown = |world: &mut World| world[A].get("/totals").ok()["capacity"].take();
    assert_eq!(shown(&mut world), capacity(500_000, 500_000));

    let set = |world: &mut World, role: &str, limit: i64| {
        world[A].signed(role, "PUT /capacity", &json!({ "limit": limit }))
    };
    assert_eq!(set(&mut world, "payer", 500_001).refusal(), "403 forbidden");
    for limit in [-1, 499_999, 10_000_001] {
        let answer = set(&mut world, "administrator", limit);
        assert_eq!(answer.refusal(), "400 invalid");
    }
    let raised = set(&mut world, "administrator", 500_001).ok();
    assert_eq!(raised, capacity(500_000, 500_001));
    world[A].restart();
    world[A].rebuild();
    world.order(&[A], 1);
    assert_eq!(shown(&mut world), capacity(500_001, 500_001));
    assert_eq!(world.try_order(&[A], 1).refusal(), "507 full");

    set(&mut world, "administrator", 10_000_000).ok();
    world.order(&[A], 1);
    let last = world[A].snapshot();
    let last = last.replace(r#"["orders",500002,"#, r#"["orders",10000000,"#);
    for (snapshot, step) in [(last, "another bank"), (full, "PUT /capacity")] {
        let restored = world[A].unordered("PUT /byzantine/snapshot", snapshot.as_bytes());
        restored.ok();
        let refused = world.try_order(&[A], 1);
        assert!(refused.body.contains(step), "{}", refused.body);
    }
}
