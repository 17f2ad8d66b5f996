//! The program `bank courier`, against gateways that serve really certified responses.

use std::process::Output;
use std::sync::MutexGuard;

use byzantine_test_support::eventually_async;
use serde_json::json;
use tokio::process::Command;

use crate::gateway::Behavior::{
    self, Correct, Corrupting, Dead, Hiding, HidingAtFirst, Impostor, Linking, Refusing,
    ShortPages, Silent,
};
use crate::gateway::{Network, tls};
use crate::node::Outcome;
use crate::process::{program, terminate};
use crate::world::{A, B, DEADLINE, SUPPLY, V, World};

struct Setup {
    network: Network,
    banks: Vec<String>,
}

impl Setup {
    async fn new(world: World, behaviors: [&[Behavior]; 3]) -> Self {
        let (network, mut banks) = (Network::new(world), Vec::new());
        for (bank, behaviors) in behaviors.into_iter().enumerate() {
            let mut urls = Vec::new();
            for behavior in behaviors {
                urls.push(network.gateway(bank, *behavior, None).await);
            }
            banks.push(urls.join(","));
        }
        Self { network, banks }
    }

    fn world(&self) -> MutexGuard<'_, World> {
        self.network.world.lock().unwrap()
    }

    fn courier(&self) -> Command {
        let mut command = program();
        command.arg("courier");
        command.args(self.banks.iter().flat_map(|urls| ["--bank", urls]));
        command
    }

    async fn once(&self) -> Output {
        self.courier()
            .args(["--once", "--timeout", "1m"])
            .output()
            .await
            .unwrap()
    }

    /// Returns the number of deliveries.
    async fn carry_all(&self) -> usize {
        let output = self.once().await;
        assert!(output.status.success(), "{output:?}");
        self.world().check_totals();
        String::from_utf8(output.stdout).unwrap().lines().count()
    }
}

#[tokio::test]
async fn orders_settle_although_each_bank_has_a_faulty_gateway() {
    let behaviors: [&[_]; 3] = [
        &[Hiding, Correct, Correct, Linking],
        &[Dead, Corrupting, Linking, Linking],
        &[Linking, Linking, Refusing, Linking],
    ];
    let setup = Setup::new(World::new(), behaviors).await;
    let [paid, refused] = [25, 40].map(|amount| setup.world().order(&[A, V, B], amount));
    assert_eq!(setup.carry_all().await, 4);
    assert_eq!(setup.carry_all().await, 0);
    setup.world()[B].decide("receiver", &paid, "accept").ok();
    setup.world()[B].decide("receiver", &refused, "reject").ok();
    assert_eq!(setup.carry_all().await, 4);
    assert_eq!(setup.world().money(A, "payer"), (SUPPLY - 25, 0));
    assert_eq!(setup.world().money(B, "receiver"), (25, 0));
}

#[tokio::test]
async fn escrow_is_freed_after_the_deadline_wherever_the_order_stopped() {
    let mut world = World::new();
    world.connect(A, B, 0, &json!("contract")).ok();
    let (arrived, local) = (world.arrived(1), world.order(&[A], 2));
    let (unsent, unwelcome) = (world.order(&[A, V, B], 3), world.order(&[A, B], 4));
    world.set_time(DEADLINE + 1);
    let setup = Setup::new(world, [&[Correct]; 3]).await;
    setup.carry_all().await;
    for id in [arrived, local, unsent, unwelcome] {
        assert_eq!(setup.world()[A].state(&id), "rejected: expired");
    }
    assert_eq!(setup.world().money(A, "payer"), (SUPPLY, 0));
}

#[tokio::test]
async fn a_dead_bank_is_reported_and_holds_up_only_its_own_orders() {
    let setup = Setup::new(World::new(), [&[Correct], &[Correct], &[Dead, Refusing]]).await;
    let id = setup.world().order(&[A, V, B], 25);
    let output = setup.once().await;
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(
        said.contains("gave up on bank at http://127.0.0.1:"),
        "{said}"
    );
    assert!(
        said.contains("\\u{1b}[2J") && !said.contains('\u{1b}'),
        "{said}"
    );
    assert_eq!(setup.world().states(&id), ["pending", "pending", "unknown"]);
}

#[tokio::test]
async fn three_banks_in_one_option_are_no_success() {
    let mut setup = Setup::new(World::new(), [&[Correct]; 3]).await;
    setup.banks = vec![setup.banks.join(",")];
    setup.world().order(&[A, V, B], 25);
    let output = setup.once().await;
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("give each bank its own --bank"), "{said}");
}

#[tokio::test]
async fn reconfiguration_proofs_are_carried_too() {
    let mut world = World::new();
    let id = world.order(&[A, V, B], 25);
    for bank in [A, A, V] {
        world[bank].service.reconfigure();
    }
    let setup = Setup::new(world, [&[Correct]; 3]).await;
    setup.carry_all().await;
    assert_eq!(setup.world().states(&id), ["pending"; 3]);
    assert_eq!(setup.world()[A].get("/banks/self").ok()["epoch"], 2);
}

#[tokio::test]
async fn open_orders_settle_once_the_recoveries_of_two_banks_are_accepted() {
    let mut world = World::new();
    let (decided, unsent) = (world.arrived(25), world.order(&[A, V, B], 40));
    let backups = [A, V].map(|bank| world[bank].backup());
    // Both banks lose the outcome, and V loses the second order.
    world[B].decide("receiver", &decided, "accept").ok();
    world.carry(&decided, &[B, V, A]);
    world.carry(&unsent, &[A, V]);
    let [a, v] = backups;
    let (a, v) = (world[A].recover(a), world[V].recover(v));
    world[A].service.reconfigure();

    let setup = Setup::new(world, [&[Correct]; 3]).await;
    let output = setup.once().await;
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("PUT it to /banks/0/recoveries"), "{said}");
    assert!(!said.contains(&a) && !said.contains(&v), "{said}");
    assert_eq!(setup.world()[A].state(&decided), "pending");

    for (bank, name, digest) in [
        (A, "self", &a),
        (V, "0", &a),
        (V, "self", &v),
        (A, "1", &v),
        (B, "1", &v),
    ] {
        setup.world()[bank].accept(name, &[digest]).ok();
    }
    setup.carry_all().await;
    setup.world()[B].decide("receiver", &unsent, "accept").ok();
    assert_eq!(setup.carry_all().await, 2);
    assert_eq!(setup.world().money(A, "payer"), (SUPPLY - 65, 0));
    assert_eq!(setup.world().money(B, "receiver"), (65, 0));
    assert_eq!(setup.world()[V].get("/banks/0").ok()["epoch"], 2);
}

#[tokio::test]
async fn local_orders_do_not_hide_later_ones_on_any_page() {
    let mut world = World::new();
    // As many as a courier reads pages.
    for _ in 0..200 {
        world.order(&[A], 1);
    }
    let later = [25, 40].map(|amount| world.order(&[A, V], amount));
    let setup = Setup::new(world, [&[ShortPages], &[Correct], &[Correct]]).await;
    assert!(setup.once().await.status.success());
    assert_eq!(later.map(|id| setup.world()[V].state(&id)), ["pending"; 2]);
}

#[tokio::test]
async fn a_duplicate_origin_is_reported_and_stops_no_delivery() {
    for place in [0, 3] {
        let mut setup = Setup::new(World::new(), [&[Correct]; 3]).await;
        let id = setup.world().order(&[A, V, B], 25);
        setup.world()[V].service.reconfigure();
        let impostor = setup.network.gateway(V, Impostor, None).await;
        let named = [impostor.clone(), setup.banks[V].clone()];
        setup.banks.insert(place, impostor);
        let output = setup.once().await;
        assert_eq!(setup.world().states(&id), ["pending"; 3]);

        assert_eq!(output.status.code(), Some(1));
        let said = String::from_utf8(output.stderr).unwrap();
        let subject = format!("duplicate origin {}", setup.world()[V].origin);
        let line = said.lines().find(|it| it.contains(&subject)).expect(&said);
        assert!(named.iter().all(|url| line.contains(url)), "{line}");

        setup.world()[B].decide("receiver", &id, "accept").ok();
        setup.once().await;
        assert_eq!(setup.world().money(A, "payer"), (SUPPLY - 25, 0));
    }
}

#[tokio::test]
async fn it_gets_past_silent_and_balanced_gateways_and_stops_on_a_signal() {
    let behaviors: [&[_]; 3] = [&[HidingAtFirst], &[Silent, Correct], &[Correct]];
    let setup = Setup::new(World::new(), behaviors).await;
    let id = setup.world().order(&[A, V], 25);
    let mut command = setup.courier();
    command.args(["--interval", "10ms", "--timeout", "1s"]);
    let mut child = command.stdout(std::process::Stdio::null()).spawn().unwrap();
    eventually_async("the delivery", || {
        assert!(child.try_wait().unwrap().is_none());
        setup.world()[V].state(&id) == "pending"
    })
    .await;
    terminate(child).await;
}

#[tokio::test]
async fn https_needs_a_trusted_certificate() {
    let mut setup = Setup::new(World::new(), [&[Correct]; 3]).await;
    let id = setup.world().order(&[A, V], 25);
    let directory = tempfile::tempdir().unwrap();
    let [right, wrong] = ["right", "wrong"].map(|name| directory.path().join(name));
    drop(tls(&wrong));
    setup.banks[V] = setup.network.gateway(V, Correct, Some(tls(&right))).await;
    for (trusted, code, state) in [(wrong, 1, "unknown"), (right, 0, "pending")] {
        let mut command = setup.courier();
        command
            .args(["--once", "--timeout", "1m"])
            .env("SSL_CERT_FILE", trusted);
        let output = command.output().await.unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert_eq!(setup.world()[V].state(&id), state);
    }
}
