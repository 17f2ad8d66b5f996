//! When entries have expired, and which anchor is adopted: rules 62 and 64.

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::{
    BatchLeaf, Chain, Change, Checkpoint, Cosignature, Cron, HttpSettings, Member, Membership,
    Reconfiguration, ReplicaId, Schedule, Schedules, SecretKey, ServiceName,
};
use byzantine_recovery::{choose_anchor, key_expiry};
use fastrand::Rng;

const MINUTE: u64 = 60_000;

fn secret(id: u8, kind: u8) -> SecretKey {
    SecretKey::from_seed(&[3 * id + kind; 32])
}

fn membership(f: u8) -> Membership {
    let member = |id| Member {
        id: ReplicaId(id),
        vote: secret(id, 1).public_key(),
        cosigner: secret(id, 2).public_key(),
        link: secret(id, 3).public_key(),
    };
    let name = ServiceName::new("wallet", "default", "cluster.local").expect("it is valid");
    let members = (0..=3 * f).map(member).collect();
    Membership::new(name, 0, f, 2 * f + 1, members).expect("n, f and k fit together")
}

/// Settings that differ for each `number`, with a retention in minutes.
fn http(number: u64, retention: u64) -> HttpSettings {
    HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: 1 + number,
        key_retention_ms: retention * MINUTE,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    }
}

/// A single provider changes its retention at a sequence. Times are in minutes.
fn reconfigure(chain: &mut Chain, at: (u64, u64), retention: u64) {
    order(chain, at, Change::Http(http(at.0, retention)));
}

fn order(chain: &mut Chain, (sequence, time): (u64, u64), change: Change) {
    let next = chain.current().successor(change);
    let text = next.expect("the settings differ").to_text();
    let membership = chain.current().membership();
    let leaf = BatchLeaf {
        service: membership.service().clone(),
        sequence,
        time_ms: time * MINUTE,
        batch: Reconfiguration::batch_digest(sequence, &text),
        leaves: 0,
        duplicates: 0,
        calls: 0,
        resolved: Vec::new(),
    };
    let (origin, size, root) = (membership.origin().clone(), 1, leaf.hash());
    let signed = Cosignature::cosign(&secret(0, 2), &Checkpoint { origin, size, root }, 1);
    let signed = [(ReplicaId(0), signed)];
    let proof = Reconfiguration::new(membership, text, (leaf, Vec::new()), (size, root), &signed);
    chain.extend(proof).expect("the proof is valid");
}

fn expiry(chain: &Chain, sequence: u64, time: u64) -> u64 {
    let expiry = key_expiry(chain, Sequence(sequence), UnixMillis(time * MINUTE)).0;
    assert_eq!(expiry % MINUTE, 0);
    expiry / MINUTE
}

#[test]
fn a_retention_counts_from_the_last_sequence_of_its_configuration() {
    let mut chain = Chain::new(membership(0), http(0, 600));
    assert_eq!(expiry(&chain, 5, 100), 720);
    reconfigure(&mut chain, (10, 200), 60);
    reconfigure(&mut chain, (20, 900), 3000);
    let cases = [
        (5, 100, 720, "later configurations do not count"),
        (
            10,
            200,
            820,
            "a RECONFIGURE belongs to the configuration that it ends",
        ),
        (11, 200, 820, "the retention has fallen"),
        (15, 740, 820, "the earlier one still lasts as long"),
        (16, 741, 821, "the new one lasts longer"),
        (20, 900, 980, "the retention is about to rise"),
        (21, 900, 3920, "it has risen"),
    ];
    for (sequence, time, due, why) in cases {
        assert_eq!(expiry(&chain, sequence, time), due, "{why}");
    }
}

/// Otherwise a replica that adopts an anchor would not know of a tick, and run it again.
#[test]
fn ticks_outlast_a_short_retention_also_after_their_schedule_is_removed() {
    let mut chain = Chain::new(membership(0), http(0, 60));
    let job = Cron::parse("0 3 * * *").and_then(|cron| Schedule::new("job", cron, "/job"));
    let one = job.and_then(|it| Schedules::new(vec![it]));
    order(
        &mut chain,
        (10, 200),
        Change::Schedules(one.expect("it is valid")),
    );
    order(
        &mut chain,
        (20, 900),
        Change::Schedules(Schedules::default()),
    );
    let cases = [(10, 200), (11, 200), (21, 900), (22, 2400)];
    let expiries = cases.map(|(sequence, time)| expiry(&chain, sequence, time));
    assert_eq!(expiries, [280, 200 + 25 * 60, 900 + 25 * 60, 2480]);
}

#[test]
fn an_expiry_never_falls_and_is_the_latest_that_any_leaf_before_it_can_have() {
    for seed in 0..20 {
        let mut random = Rng::with_seed(seed);
        let mut retention = random.u64(1..500);
        let mut chain = Chain::new(membership(0), http(0, retention));
        let (mut time, mut latest, mut found) = (0, 0, Vec::new());
        for sequence in 1..40 {
            if random.u8(..6) == 0 {
                // Rule 11: the farthest end that makes a leaf, and the time for which it is remembered.
                latest = latest.max((time + retention + 10) + 10);
                retention = random.u64(1..500);
                reconfigure(&mut chain, (sequence, time), retention);
            } else {
                time += random.u64(..3) * random.u64(..60);
                latest = latest.max((time + retention + 10) + 10);
            }
            assert_eq!(expiry(&chain, sequence, time), latest, "seed {seed}");
            found.push((sequence, time, latest));
        }
        for (sequence, time, then) in found {
            assert_eq!(expiry(&chain, sequence, time), then, "with later proofs");
        }
    }
}

#[test]
fn an_expiry_beyond_all_time_does_not_wrap_around() {
    let mut endless = http(0, 0);
    endless.key_retention_ms = u64::MAX;
    let chain = Chain::new(membership(0), endless);
    assert_eq!(key_expiry(&chain, Sequence(1), UnixMillis(5)).0, u64::MAX);
}

fn chosen(last: u64, horizons: &[u64], membership: &Membership) -> Option<u64> {
    let horizons = horizons.iter().copied().map(Sequence);
    choose_anchor(Sequence(last), horizons, membership).map(|it| it.0)
}

#[test]
fn an_anchor_is_the_highest_horizon_that_more_than_f_peers_have_reached() {
    let (four, seven) = (membership(1), membership(2));
    assert_eq!(chosen(0, &[], &four), None);
    assert_eq!(chosen(0, &[90], &four), None);
    assert_eq!(chosen(0, &[90, 30], &four), Some(30));
    assert_eq!(chosen(0, &[30, 90, 50], &four), Some(50));
    assert_eq!(chosen(0, &[50, 50, 1], &four), Some(50));
    assert_eq!(chosen(0, &[90, 90], &seven), None);
    assert_eq!(chosen(0, &[10, 90, 40, 90, 20], &seven), Some(40));
}

#[test]
fn a_ledger_is_never_given_up_for_an_anchor_that_it_has_reached() {
    let anchors = [29, 30, 31].map(|last| chosen(last, &[90, 30], &membership(1)));
    assert_eq!(anchors, [Some(30), None, None]);
}

#[test]
fn faulty_peers_cannot_move_an_anchor_beyond_the_horizons_of_correct_ones() {
    let mut random = Rng::with_seed(1);
    for f in 1..=3 {
        let (membership, f) = (membership(f), usize::from(f));
        for _ in 0..500 {
            let count = random.usize(..=2 * f);
            let mut horizons: Vec<_> = (0..count).map(|_| random.u64(1..50)).collect();
            let highest = horizons.iter().copied().max();
            let without_liars = chosen(0, &horizons, &membership);
            assert_eq!(without_liars.is_some(), count > f);
            horizons.extend((0..f).map(|_| random.u64(..100)));
            random.shuffle(&mut horizons);
            let anchor = chosen(0, &horizons, &membership);
            assert!((without_liars..=highest).contains(&anchor), "{horizons:?}");
        }
    }
}
