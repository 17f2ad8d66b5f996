//! One replica's comparison, with the test in the place of core and peers.

use bytes::Bytes;
use byzantine_base::message::diff::leaf;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{
    Ask, Body, ExecutionItem, Judgement, Place, Request, Signed, UnixMillis,
};
use byzantine_proof::{Digest, LeafKind, Signature};
use byzantine_proof::{FieldBlock, RequestFields, ResponseLeaf, ServiceName};

use super::slot::DIFFERENCES;
use super::*;

const OWN: ReplicaId = ReplicaId(0);
const PEER: ReplicaId = ReplicaId(1);
const FIRST: Sequence = Sequence(1);

fn answer(status: u16, fields: &[(&str, &str)], content: &str) -> Answer {
    let fields = fields.iter().map(|(name, value)| (*name, value.as_bytes()));
    let block = FieldBlock::build(RequestFields::default(), fields).unwrap();
    let leaf = ResponseLeaf {
        service: ServiceName::parse("a.b.c").unwrap(),
        sequence: 1,
        index: 0,
        time_ms: 0,
        kind: LeafKind::App,
        key: Digest::of(b"k"),
        id: Digest::of(b"id"),
        until_ms: 1,
        request: Digest::of(b"r"),
        status,
        fields: block.digest(),
        content_length: content.len() as u64,
        content: Digest::of(content.as_bytes()),
        state: None,
    };
    Answer {
        leaf: Bytes::from(leaf.to_text()),
        fields: Bytes::from(block.to_text()),
        content: Bytes::from(content.to_owned()),
    }
}

fn answers(content: &str, count: usize) -> Vec<Answer> {
    vec![answer(200, &[], content); count]
}

fn result(sender: ReplicaId, sequence: Sequence, answers: &[Answer]) -> Frame {
    let leaves = answers.iter().map(|it| Some(it.leaf_hash())).collect();
    Frame::Result(Signed {
        sender,
        body: ResultVote { sequence, leaves },
        signature: Signature::from_bytes([0; 64]),
    })
}

fn give(answers: &[Answer]) -> Frame {
    Frame::Give(Give::Answers(FIRST, answers.to_vec()))
}

fn ask(places: impl IntoIterator<Item = u8>) -> Frame {
    Frame::Ask(Ask::Answers(FIRST, places.into_iter().collect()))
}

fn item(index: u32) -> ExecutionItem {
    let request = Request {
        method: "GET".into(),
        target: format!("/{index}"),
        headers: Vec::new(),
        body: Body::of(Bytes::new()),
        key: "k".into(),
    };
    ExecutionItem {
        place: Place {
            sequence: Sequence(1),
            index,
            time: UnixMillis(0),
            until: UnixMillis(0),
        },
        request_id: request.id(),
        request,
        judgement: Judgement::Call(1),
    }
}

#[test]
fn readers_are_blamed_only_if_no_other_answer_differs() {
    let readers = ReaderPort {
        paths: ReaderPaths::new(vec!["!/1".to_owned()]),
        outvoted: tokio::sync::watch::Sender::default(),
        sockets: tokio::sync::watch::Sender::default(),
    };
    for (second, blame) in [
        ("right", Effect::ReaderOutvoted(FIRST, 0)),
        ("wrong", Effect::Outvoted(OWN, FIRST, 1)),
    ] {
        let mut comparison = Comparison::new(OWN, Sequence(0)).with_readers(Some(&readers));
        let outcomes = ["wrong", second].map(|it| Some(answer(200, &[], it)));
        comparison.started(&Execution {
            sequence: FIRST,
            batch: Digest::of(b""),
            times: UnixMillis(0).into(),
            items: vec![item(0), item(1)],
            recorded: Some(outcomes.to_vec()),
            abstains: false,
        });
        comparison.certified(FIRST, answers("right", 2).iter());
        assert_eq!(comparison.take_effects(), [blame]);
    }
}

#[test]
fn a_write_has_failed_here_only_if_two_members_have_executed_it() {
    for (statuses, has_failed) in [([200, 200], true), ([200, 500], false), ([500, 500], false)] {
        let mut comparison = fresh().opposed_by(2);
        let mut write = item(0);
        write.request.method = "POST".into();
        comparison.started(&Execution {
            sequence: FIRST,
            batch: Digest::of(b""),
            times: UnixMillis(0).into(),
            items: vec![write],
            recorded: Some(vec![Some(answer(500, &[], "ours"))]),
            abstains: false,
        });
        comparison.end_turn();
        for (from, status) in (1..).map(ReplicaId).zip(statuses) {
            let theirs = [answer(status, &[], "theirs")];
            for frame in [result(from, FIRST, &theirs), give(&theirs)] {
                comparison.begin_turn(&[Event::Received { from, frame }]);
            }
        }
        let failed = differences::Event::Failed(1);
        assert_eq!(comparison.take_findings().contains(&failed), has_failed);
    }
}

fn fresh() -> Comparison {
    Comparison::new(OWN, Sequence(0))
}

/// The own answers to the first sequence are the certified ones.
fn agreed(ours: &[Answer]) -> Comparison {
    let mut comparison = fresh();
    comparison.run(FIRST, 0, ours);
    comparison.sent(&result(OWN, FIRST, ours));
    assert_eq!(comparison.certify(FIRST, ours), []);
    comparison
}

impl Comparison {
    /// Begins a turn in which the app has answered, from the place `first` on.
    fn run(&mut self, sequence: Sequence, first: u32, ours: &[Answer]) {
        self.started(&Execution {
            sequence,
            batch: Digest::of(b""),
            times: UnixMillis(0).into(),
            items: (first..).take(ours.len()).map(item).collect(),
            recorded: None,
            abstains: false,
        });
        let outcomes = ours.iter().cloned().map(Some).collect();
        self.begin_turn(&[Event::Ran { sequence, outcomes }]);
    }

    fn hear(&mut self, frame: Frame) -> Vec<Effect> {
        self.begin_turn(&[Event::Received { from: PEER, frame }]);
        self.finish()
    }

    fn certify(&mut self, sequence: Sequence, answers: &[Answer]) -> Vec<Effect> {
        self.certified(sequence, answers.iter());
        self.finish()
    }

    fn finish(&mut self) -> Vec<Effect> {
        self.end_turn();
        self.take_effects()
    }
}

#[test]
fn some_answers_of_an_app_that_differs_are_shown_once_also_if_it_is_late() {
    let (ours, theirs) = (answers("a", 20), answers("b", 20));
    for late in [false, true] {
        let mut comparison = if late { agreed(&ours) } else { fresh() };
        let mut effects = comparison.hear(result(PEER, FIRST, &theirs));
        if !late {
            comparison.run(FIRST, 0, &ours);
            effects.extend(comparison.certify(FIRST, &ours));
        }
        let asks = Effect::Send(PEER, ask((0..).take(DIFFERENCES)));
        assert_eq!(effects, [asks, Effect::Outvoted(PEER, FIRST, 0)]);
        let shown = comparison.hear(give(&theirs));
        assert_eq!(shown.len(), DIFFERENCES);
        assert!(matches!(&shown[1], Effect::Differs(it) if it.request == "GET /1"));
        assert_eq!(comparison.hear(result(PEER, FIRST, &theirs)), []);
        assert_eq!(comparison.hear(give(&theirs)), []);
    }
}

#[test]
fn only_the_answer_that_a_member_itself_has_claimed_is_shown() {
    let (mut comparison, theirs) = (agreed(&answers("a", 1)), answers("b", 1));
    assert_eq!(comparison.hear(result(ReplicaId(2), FIRST, &theirs)), []);
    comparison.hear(result(PEER, FIRST, &theirs));
    let mut altered = theirs.clone();
    altered[0].content = "c".into();
    assert_eq!(comparison.hear(give(&altered)), []);
    assert_eq!(comparison.hear(give(&answers("c", 1))), []);
    assert_eq!(comparison.hear(give(&theirs)).len(), 1);
}

#[test]
fn the_own_app_is_outvoted_in_a_followed_sequence_of_which_it_ran_a_part() {
    let mut comparison = fresh();
    comparison.certify(FIRST, &answers("a", 3));
    comparison.run(FIRST, 2, &answers("b", 1));
    assert_eq!(comparison.finish(), [Effect::Outvoted(OWN, FIRST, 2)]);
}

#[test]
fn a_certified_502_outvotes_nobody() {
    let (mut comparison, mut certified) = (fresh(), answer(502, &[], ""));
    let mut verdict = leaf(&certified).unwrap();
    verdict.kind = LeafKind::Verdict;
    certified.leaf = verdict.to_text().into();
    comparison.run(FIRST, 0, &answers("a", 1));
    assert_eq!(comparison.certify(FIRST, &[certified]), []);
}

#[test]
fn the_own_answers_outlast_a_certificate_of_others() {
    let (mut comparison, ours) = (fresh(), answers("a", 1));
    comparison.run(FIRST, 1, &ours);
    comparison.certify(FIRST, &answers("b", 2));
    assert_eq!(
        comparison.outcomes(FIRST).unwrap(),
        [None, Some(ours[0].clone())]
    );
}

#[test]
fn sequences_and_answers_take_limited_memory() {
    let (mut comparison, ours) = (fresh(), answers(&"a".repeat(INLINE_BYTES), 16));
    for sequence in (1..200).map(Sequence) {
        comparison.run(sequence, 0, &ours);
        comparison.certify(sequence, &ours);
    }
    for sequence in (0..400).chain([u64::MAX]).map(Sequence) {
        comparison.hear(result(PEER, sequence, &[]));
    }
    assert_eq!(comparison.slots.len() as u64, COMPARED_SEQUENCES + WINDOW);
    let bytes = comparison.slots.values().map(Slot::bytes).sum();
    assert!((COMPARED_BYTES / 2..=COMPARED_BYTES).contains(&bytes));
}

#[test]
fn the_own_app_is_outvoted_on_what_it_answered_before_a_restart() {
    let (ours, theirs) = (answers("a", 1), answers("b", 1));
    for (certified, expected) in [
        (&ours, vec![]),
        (&theirs, vec![Effect::Outvoted(OWN, FIRST, 0)]),
    ] {
        let mut comparison = fresh();
        comparison.started(&Execution {
            sequence: FIRST,
            batch: Digest::of(b""),
            times: UnixMillis(0).into(),
            items: vec![item(0)],
            recorded: Some(ours.iter().cloned().map(Some).collect()),
            abstains: false,
        });
        assert_eq!(comparison.certify(FIRST, certified), expected);
    }
}
