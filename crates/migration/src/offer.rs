//! A replica's signatures over the new log, and the quorum that enough equal offers make.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::{Checkpoint, Cosignature, Digest, Membership, ReplicaId, Signature};
use byzantine_store::keystore::Keystore;

use crate::progress::Report;
use crate::translate::Translation;
use crate::{Migrated, Result};

const MAGIC: &str = "byzantine-migration-offer/v1\n";

/// Identifies a new log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) struct Head {
    pub(crate) first_bodies: u64,
    pub(crate) last: u64,
    pub(crate) calls: u64,
    pub(crate) first_call_time: Option<u64>,
    /// `None` for an empty log.
    pub(crate) root: Option<Digest>,
}

/// A new log before it is signed.
pub(crate) struct Draft {
    pub(crate) head: Head,
    /// The first sequence of which the old ledger has bodies.
    available: u64,
    /// The trees to cosign, with their times in seconds: 100 bytes for each 32 sequences.
    checkpoints: Vec<(Checkpoint, u64)>,
}

/// One replica's cosignatures over a new log. It contains no request and no secret.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Offer {
    pub(crate) replica: ReplicaId,
    pub(crate) head: Head,
    /// The first sequence of which its old ledger has bodies.
    pub(crate) available: u64,
    cosignatures: Vec<Cosignature>,
    /// Of the replica's vote key, over all of the above.
    signature: Signature,
}

/// Equal offers of enough replicas to certify their log.
pub(crate) struct Quorum<'a> {
    membership: &'a Membership,
    offers: Vec<&'a Offer>,
}

impl Head {
    pub(crate) fn summary(&self, membership: Membership) -> Migrated {
        Migrated {
            membership,
            sequences: self.last,
            calls: self.calls,
            first_call_time: self.first_call_time,
        }
    }
}

impl Draft {
    pub(crate) fn of(translation: &Translation<'_>, report: Report<'_>) -> Result<Self> {
        let mut head = Head {
            first_bodies: translation.first_bodies,
            ..Head::default()
        };
        let mut checkpoints = Vec::new();
        translation.run(report, "translating the log", |translated| {
            let new = translated.new;
            (head.last, head.calls, head.root) = (new.sequence.0, new.ordinal, Some(new.root));
            if new.ordinal > 0 {
                head.first_call_time.get_or_insert(new.time.0);
            }
            let seconds = new.time.0 / 1000;
            checkpoints.extend(translated.cut.map(|cut| (cut.checkpoint, seconds)));
            Ok(())
        })?;
        Ok(Self {
            head,
            available: translation.history.first_bodies(),
            checkpoints,
        })
    }

    pub(crate) fn sign(&self, replica: ReplicaId, keys: &Keystore) -> Offer {
        let cosign = |(checkpoint, seconds): &(Checkpoint, u64)| {
            Cosignature::cosign(&keys.cosigner, checkpoint, *seconds)
        };
        let mut offer = Offer {
            replica,
            head: self.head,
            available: self.available,
            cosignatures: self.checkpoints.iter().map(cosign).collect(),
            signature: Signature::from_bytes([0; 64]),
        };
        offer.signature = keys.vote.sign(offer.digest().as_bytes());
        offer
    }
}

impl Offer {
    /// The largest offer in bytes: enough for more than 100 million sequences.
    pub const MAX_BYTES: u64 = 256 << 20;

    /// The contents of an offer file.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = MAGIC.as_bytes().to_vec();
        self.serialize(&mut bytes)
            .expect("writing to memory cannot fail");
        bytes
    }

    /// `None` for anything that [`Offer::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        borsh::from_slice(bytes.strip_prefix(MAGIC.as_bytes())?).ok()
    }

    pub(crate) fn is_signed(&self, membership: &Membership) -> bool {
        let digest = self.digest();
        let member = membership.member(self.replica);
        member.is_some_and(|it| {
            it.vote
                .verify_strict(digest.as_bytes(), &self.signature)
                .is_ok()
        })
    }

    fn digest(&self) -> Digest {
        let signed = (self.replica, self.head, self.available, &self.cosignatures);
        let signed = borsh::to_vec(&signed).expect("writing to memory cannot fail");
        Digest::tagged(MAGIC, &[&signed])
    }
}

impl<'a> Quorum<'a> {
    /// The number of cosignatures in a certificate.
    pub(crate) fn size(membership: &Membership) -> usize {
        membership.order_quorum().max(membership.reply_quorum())
    }

    /// `offers` are signed, and of distinct replicas in ascending order.
    pub(crate) fn among(offers: &'a [Offer], membership: &'a Membership) -> Option<Self> {
        let equal_to = |one: &Offer| offers.iter().filter(|it| it.head == one.head).collect();
        let mut groups = offers.iter().map(equal_to);
        let offers = groups.find(|group: &Vec<_>| group.len() >= Self::size(membership))?;
        Some(Self { membership, offers })
    }

    pub(crate) fn head(&self) -> Head {
        self.offers[0].head
    }

    pub(crate) fn includes(&self, replica: ReplicaId) -> bool {
        self.offers.iter().any(|offer| offer.replica == replica)
    }

    /// The cosignatures for the log's checkpoint number `position`; `None` if too few are valid.
    pub(crate) fn certify(
        &self,
        position: usize,
        checkpoint: &Checkpoint,
    ) -> Option<Vec<(ReplicaId, Cosignature)>> {
        let valid = |offer: &&Offer| {
            let cosignature = *offer.cosignatures.get(position)?;
            let key = &self.membership.member(offer.replica)?.cosigner;
            cosignature.verify(key, checkpoint).ok()?;
            Some((offer.replica, cosignature))
        };
        let needed = Self::size(self.membership);
        let cosignatures: Vec<_> = self.offers.iter().filter_map(valid).take(needed).collect();
        (cosignatures.len() == needed).then_some(cosignatures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::tests::membership;

    fn checkpoint(size: u64) -> Checkpoint {
        let (origin, root) = (membership().0.origin().clone(), Digest::of(b"root"));
        Checkpoint { origin, size, root }
    }

    fn offer(replica: u8, last: u64, size: u64) -> Offer {
        let draft = Draft {
            head: Head {
                last,
                ..Head::default()
            },
            available: 1,
            checkpoints: vec![(checkpoint(size), 7)],
        };
        draft.sign(ReplicaId(replica), &membership().1[usize::from(replica)])
    }

    #[test]
    fn no_changed_or_truncated_offer_is_accepted() {
        let (membership, original) = (membership().0, offer(2, 5, 9));
        let accepted = |bytes: &[u8]| Offer::decode(bytes).filter(|it| it.is_signed(&membership));
        assert_eq!(accepted(&original.encode()), Some(original.clone()));
        for seed in 0..300 {
            let (mut random, mut bytes) = (fastrand::Rng::with_seed(seed), original.encode());
            let position = random.usize(..bytes.len());
            assert_eq!(accepted(&bytes[..position]), None, "{seed}");
            bytes[position] ^= random.u8(1..);
            assert_eq!(accepted(&bytes), None, "{seed}");
        }
    }

    #[test]
    fn only_equal_offers_with_valid_cosignatures_certify() {
        let membership = membership().0;
        let signers = |offers: &[Offer]| {
            let certificate = Quorum::among(offers, &membership)?.certify(0, &checkpoint(9))?;
            Some(certificate.iter().map(|(by, _)| by.0).collect::<Vec<_>>())
        };
        let with = |first| [first, offer(1, 5, 9), offer(2, 5, 9), offer(3, 5, 9)];
        // Replica 0 offers another log, and then the same log with a false cosignature.
        for offers in [with(offer(0, 4, 9)), with(offer(0, 5, 8))] {
            assert_eq!(signers(&offers), Some(vec![1, 2, 3]));
            assert_eq!(signers(&offers[..3]), None);
        }
    }
}
