//! Thousands of reconciles of services whose API server is scripted: old reads, events that
//! never come, writes that others came before, crashes between any two writes, an operator that
//! slept and wakes up with an old plan, pods and volumes that vanish, users who change their minds.
//!
//! Every story must end with all replicas as the spec wants them, and in none may the operator
//! have acted on two replicas at once.

mod adoption;
mod architectures;
mod behavior;
mod cluster;
mod connections;
mod consortium;
mod convergence;
mod convictions;
mod exec_and_purge;
mod fields;
mod gateways;
mod incarnations;
mod kubelet;
mod last_copies;
mod library;
mod lies;
mod members;
mod network_policy;
mod operations;
mod ordinary;
mod outcalls;
mod random;
mod readers;
mod reapply;
mod reconfiguration;
mod refusal;
mod relay;
mod remote;
mod replay;
mod retained_secret;
mod rollout;
mod safekeeping;
mod sealing;
mod sidecar_image;
mod single;
mod story;
mod switch;
mod templates;
mod unordered;

use std::sync::atomic::{AtomicUsize, Ordering};

use story::Story;

/// Reconciles of services, over all stories; `BYZANTINE_RECONCILES` asks for more.
const RECONCILES: usize = 500;

/// Counted over all stories.
#[derive(Default)]
struct Told {
    stories: AtomicUsize,
    reconciles: AtomicUsize,
    replacements: AtomicUsize,
}

impl Told {
    /// Tells stories until there were enough reconciles.
    fn on(&self, reconciles: usize) {
        while self.reconciles.load(Ordering::Relaxed) < reconciles {
            let seed = self.stories.fetch_add(1, Ordering::Relaxed);
            let ended = story(seed as u64).told();
            self.reconciles
                .fetch_add(ended.reconciles, Ordering::Relaxed);
            self.replacements
                .fetch_add(ended.replacements, Ordering::Relaxed);
        }
    }
}

/// In every other story writes are refused, too.
fn story(seed: u64) -> Story {
    let story = Story::new(seed);
    if seed.is_multiple_of(2) {
        story.with_refusals()
    } else {
        story
    }
}

/// A stopped test says which seed stopped it; `BYZANTINE_SEED` tells that story alone.
#[test]
fn all_reconciles_converge_and_never_act_on_two_replicas_at_once() {
    if let Some(seed) = std::env::var("BYZANTINE_SEED")
        .ok()
        .and_then(|seed| seed.parse().ok())
    {
        story(seed).told();
        return;
    }
    let (told, reconciles) = (Told::default(), std::env::var("BYZANTINE_RECONCILES"));
    let reconciles = reconciles.map_or(RECONCILES, |reconciles| reconciles.parse().unwrap());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| told.on(reconciles));
        }
    });
    let (reconciles, stories) = (told.reconciles.into_inner(), told.stories.into_inner());
    let replacements = told.replacements.into_inner();
    println!("{reconciles} reconciles in {stories} stories, {replacements} pods replaced");
    assert!(
        replacements > reconciles / 20,
        "the stories are too quiet: {replacements} replacements"
    );
}

/// An operator slept from before the volumes were made until after one of them was lost, and made
/// it anew: with other keys, which no member has.
#[test]
fn an_old_plan_does_not_make_a_lost_volume_anew() {
    Story::new(93).told();
}

/// The last new pod starts, and its keys complete the membership. The operator reads the state
/// between the two, in which a running pod is all that it can wait for.
#[test]
fn a_replacement_may_end_just_before_the_keys_are_pinned() {
    for seed in [33, 139] {
        story(seed).told();
    }
}
