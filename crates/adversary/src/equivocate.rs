//! A replica that tells different peers different things, all properly signed: what agreement
//! among 3f+1 exists to survive.
//!
//! As primary it proposes to some backups another batch, as valid as the first, for the same
//! sequence; whom it deceives changes from sequence to sequence, so that now the one, now the
//! other may gather votes. All its PREPAREs and COMMITs go out twice, for two digests.

use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Outbound, Outgoing};
use byzantine_consensus::{Batch, Content, Frame, Vote};

use crate::Seed;
use crate::rewrite::{another, for_each_peer};

/// Says two of everything.
pub(crate) struct Equivocate(pub(crate) Seed);

impl Interposer for Equivocate {
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        let (Self(Seed(seed)), truth) = (self, outbound.frame);
        let Some((vote, lie)) = contradiction(outbound) else {
            return outbound.honest();
        };
        for_each_peer(outbound, |place| {
            let mut stories = vec![truth.clone(), lie.clone()];
            if !(seed ^ place ^ vote.sequence.0).is_multiple_of(2) {
                stories.reverse();
            }
            if matches!(truth, Frame::PrePrepare(..)) {
                stories.pop();
            }
            stories
        })
    }
}

/// The replica's own vote in a frame, and a frame that contradicts it.
fn contradiction(outbound: &Outbound<'_>) -> Option<(Vote, Frame)> {
    let sign = |vote| outbound.members.sign(outbound.own, vote);
    match outbound.frame {
        Frame::PrePrepare(vote, batch) if vote.sender == outbound.own => {
            let other = other_batch(Batch::decode(batch)?)?;
            let (vote, digest) = (vote.body, other.id().digest);
            let proposal = sign(Vote { digest, ..vote });
            Some((vote, Frame::PrePrepare(proposal, other.encode())))
        }
        Frame::Prepare(vote) => Some((vote.body, Frame::Prepare(sign(another(vote.body))))),
        Frame::Commit(vote) => Some((*vote, Frame::Commit(another(*vote)))),
        _ => None,
    }
}

/// A batch with the same requests, a millisecond later and in the opposite order.
fn other_batch(mut batch: Batch) -> Option<Batch> {
    let Content::Requests { time, ids } = &mut batch.content else {
        return None;
    };
    time.0 += 1;
    ids.reverse();
    Some(batch)
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::Status;

    use super::*;
    use crate::rewrite::scene;

    const LIAR: Equivocate = Equivocate(Seed(0));

    #[test]
    fn backups_get_different_valid_batches_for_one_sequence() {
        let proposal = Frame::PrePrepare(scene::vote(), scene::batch().encode());
        let heard = scene::heard(&LIAR, &proposal);
        assert!(
            heard
                .iter()
                .map(|it| *it == proposal)
                .eq([false, true, false])
        );
        let Frame::PrePrepare(vote, batch) = &heard[0] else {
            panic!("a PRE-PREPARE");
        };
        assert_eq!(scene::members().check(vote), Ok(()));
        assert_eq!(Batch::decode(batch).unwrap().id().digest, vote.body.digest);
    }

    #[test]
    fn each_peer_hears_two_votes_and_not_all_the_same_one_first() {
        let prepare = Frame::Prepare(scene::vote());
        let heard = scene::heard(&LIAR, &prepare);
        let truths = heard.iter().map(|it| *it == prepare);
        assert!(truths.eq([false, true, true, false, false, true]));
    }

    #[test]
    fn what_it_does_not_lie_about_is_sent_as_it_is() {
        let status = Frame::Status(Status::default());
        assert_eq!(scene::heard(&LIAR, &status), vec![status; 3]);
    }
}
