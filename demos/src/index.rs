//! `cargo xtask demo index`: a lying provider is audited and dropped, a lying index fails its own
//! audit, and the agent moves away from it.

mod crowd;
mod services;
mod tools;

use std::path::Path;
use std::time::Instant;

use byzantine_harness::programs::program;
use byzantine_harness::{Call, Service};
use clap::Parser;
use serde_json::{Value, json};

use crate::narration::{say, step};
use services::Providers;
use tools::Tools;

/// The agent has moved away from an index once it draws it with less than this probability.
const ABANDONED: f64 = 0.1;

/// Rounds in one run of the agent, and the most runs. A few runs are usually enough.
const ROUNDS: usize = 10;
const MAX_RUNS: usize = 40;

/// Runs providers and indexes, some of which lie, with an auditor and an agent.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Leave the services running afterwards, until Ctrl-C
    #[arg(long)]
    keep: bool,
    /// How many strangers send a signed report
    #[arg(long, value_name = "N", default_value_t = 100)]
    keys: u16,
}

#[tokio::main(flavor = "local")]
pub(crate) async fn run(arguments: &Arguments) {
    println!("Providers of one app, indexes that rank them, and an agent that trusts neither.");
    let (tools, beginning) = (Tools::prepare(), Instant::now());
    let auditor = tools.keygen("auditor.pem");
    step("Starting three single providers of `factor`, and index a on four replicas.");
    let (providers, a) = tokio::join!(Providers::start(tools.home()), services::index(&auditor, 4));
    tools.pin("a.toml", &[("a", &a)]);
    first_audits(&tools, &providers, &a).await;
    catch_the_provider(&tools, &providers, &a).await;
    crowd::try_to_change_the_ranks(&a, &providers, arguments.keys.into()).await;
    let b = start_a_lying_index(&tools, &providers, &auditor).await;
    audit_the_indexes(&auditor, &a, &b, arguments.keys);
    tools.pin("indexes.toml", &[("a", &a), ("b", &b)]);
    learn(&tools);
    println!(
        "\nThe lying provider was dropped, the lying index failed its own audit, and the agent \
         left it.\nAll of this took {:.1} s.\n\nNext: docs/guides/provider-index.md.",
        beginning.elapsed().as_secs_f64()
    );
    if arguments.keep {
        stay(&tools, &a).await;
    }
    for mut service in [a, b, providers.cheap, providers.honest, providers.closed] {
        service.stop().await;
    }
}

async fn first_audits(tools: &Tools, providers: &Providers, index: &Service) {
    step("`cheap` tries only the divisors up to 5, which nobody has noticed yet.");
    for (provider, name) in [(&providers.cheap, "cheap"), (&providers.honest, "honest")] {
        let response = provider.client().call(&Call::get("/60", "60"), 0).await;
        assert_eq!(response.json(), json!([2, 2, 3, 5]));
        say(&format!("{name}: 60 is {}", response.json()));
    }
    step("The auditor replays each provider's ledger, and signs a report.");
    for (provider, code) in [
        (&providers.cheap, 0),
        (&providers.honest, 0),
        (&providers.closed, 3),
    ] {
        tools.audit(provider, code);
    }
    assert_eq!(ranking(index).await, ["cheap", "honest"]);
}

async fn catch_the_provider(tools: &Tools, providers: &Providers, index: &Service) {
    step("The agent asks for the factors of 91. The response has a valid proof, but is wrong.");
    let ran = tools.agent("a.toml", &["/91"]);
    say(&ran.errors);
    let is_caught = ran
        .errors
        .contains("not its prime factors); complaint filed");
    assert!(ran.code == Some(1) && is_caught && ran.output.is_empty());
    step("The auditor replays again, with the checkpoint from the complaint.");
    let errors = tools.audit(&providers.cheap, 1);
    assert!(errors.contains("(complaints: 1)") && errors.contains("GET /91"));
    assert_eq!(ranking(index).await, ["honest"]);
    step("The agent asks again.");
    let ran = tools.agent("a.toml", &["/91"]);
    say(&format!("{}{}", ran.errors, ran.output));
    assert_eq!((ran.code, ran.output.as_str()), (Some(0), "[7, 13]\n"));
}

async fn start_a_lying_index(tools: &Tools, providers: &Providers, auditor: &str) -> Service {
    step("Index b announces the same auditor, but also accepts a false report from its own key.");
    let own = tools.keygen("b.pem");
    let index = services::index(&format!("{auditor},{own}"), 1).await;
    let report = services::false_report(&providers.cheap, "passed");
    tools.post(&index, "/reports", &report, "b.pem");
    assert_eq!(ranking(&index).await, ["cheap"]);
    index
}

fn audit_the_indexes(auditor: &str, a: &Service, b: &Service, keys: u16) {
    step(
        "Anybody can recompute the reputations: `byz audit --replay URL … -- index --auditor KEY`.",
    );
    let (code, audit) = tools::replay(a, auditor);
    assert_eq!(code, Some(0), "index a did not pass: {audit}");
    let equal = audit["equalResponses"].as_u64().unwrap_or_default();
    assert!(equal > keys.into());
    say(&format!("index a: passed, {equal} responses are equal"));
    let (code, audit) = tools::replay(b, auditor);
    let (finding, status) = (&audit["finding"], &audit["finding"]["differences"][0]);
    assert_eq!(code, Some(1), "index b did not fail: {audit}");
    assert_eq!(finding["request"], "POST /reports");
    say(&format!(
        "index b: wrong, {} has the certified {} {}, but replays as {}",
        text(&finding["request"]),
        text(&status["part"]),
        text(&status["certified"]),
        text(&status["replayed"])
    ));
}

fn learn(tools: &Tools) {
    step("An agent that knows nothing of these audits pins both indexes, and learns by EXP3.");
    let mut rounds = String::new();
    for run in 1..=MAX_RUNS {
        let ran = tools.agent("indexes.toml", &["/91"; ROUNDS]);
        assert!(ran.output.lines().all(|line| line == "[7, 13]"));
        for line in ran.errors.lines() {
            let loss = u8::from(line.starts_with("index b "));
            assert!(line.contains(&format!(": loss {loss}")), "{line}");
        }
        if run == 1 {
            let first: Vec<_> = ran.errors.lines().take(6).collect();
            say(&format!("{}\n…", first.join("\n")));
        }
        rounds += &ran.errors;
        let (count, lost) = (rounds.lines().count(), rounds.matches(": loss 1").count());
        assert_eq!(count, run * ROUNDS);
        let probability = tools.probability("indexes.toml", "b");
        say(&format!(
            "After {count} rounds, of which {lost} were lost, b has p = {probability:.3}."
        ));
        if probability < ABANDONED {
            return;
        }
    }
    panic!("the agent still draws index b");
}

/// Prints an index's listing, and returns the names of the providers that it ranks.
async fn ranking(index: &Service) -> Vec<String> {
    let call = Call::get("/providers?app=factor", fastrand::u128(..).to_string());
    let listing = index.client().call(&call, 0).await.json();
    let each = |list: &str| listing[list].as_array().into_iter().flatten();
    let name = |it: &Value| text(&it["service"]).replace(".default.cluster.local", "");
    let ranked: Vec<_> = each("providers").map(name).collect();
    say(&format!("The index ranks: {}", ranked.join(", ")));
    for omitted in each("omitted") {
        let ground = text(&omitted["grounds"][0]["detail"]);
        say(&format!("It omits {}: {ground}", name(omitted)));
    }
    ranked
}

async fn stay(tools: &Tools, index: &Service) {
    // The handler must exist before the reader is told to press Ctrl-C.
    let interrupt = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt());
    let mut interrupt = interrupt.expect("a handler for SIGINT can be installed");
    println!("\nStill running. Try, in another terminal, and stop it here with Ctrl-C:");
    println!(
        "  {} call '{}/providers?app=factor' --policy {}",
        shown(&program("byz")),
        index.gateway(0),
        shown(&index.policy_file())
    );
    println!("  {} /1001", tools.agent_line("indexes.toml"));
    println!("The keys and the agent's state: {}", shown(tools.home()));
    interrupt.recv().await;
}

fn shown(path: &Path) -> String {
    path.display().to_string()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or("?")
}
