//! Signatures that nobody can forge: a table of what was signed, and by whom.
//!
//! A signature is its own text, and is valid if the table says that its key made it. So a liar
//! can sign what it wants with its own key, and nothing with another's. One run in 500 uses
//! real keys instead. The table also tells the checkers every cosignature that was ever made.

use std::collections::HashSet;
use std::hash::BuildHasherDefault;
use std::sync::{Arc, Mutex, MutexGuard};

use byzantine_consensus::{Authority, Certificate, Digest, Keys, Membership, ReplicaId, Subject};
use byzantine_proof::{Checkpoint, Cosignature, PublicKey, Signature};

use crate::check::Violation;
use crate::member::{cosigner, keys, member};
use crate::random::Mixer;

/// What was signed, by everyone.
#[derive(Debug, Default)]
pub struct Notary(Mutex<Table>);

/// What stands behind a text; no epoch has this number, so no text is another's.
const PADDING: u8 = 0xb5;

/// What is signed: a digest and the key, or a cosignature's root, size, time, key and epoch.
type Text = [u8; 56];

#[derive(Debug, Default)]
struct Table {
    signed: HashSet<Text, BuildHasherDefault<Mixer>>,
    /// Real signatures that were found valid: each is looked at once, not once a replica.
    valid: HashSet<(Text, Signature), BuildHasherDefault<Mixer>>,
    fresh: Vec<Cosigned>,
}

/// One cosignature as it was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cosigned {
    /// The machine.
    pub by: ReplicaId,
    /// Over how many leaves.
    pub size: u64,
    pub root: Digest,
}

impl Notary {
    /// The cosignatures made since the last call.
    pub fn take_cosigned(&self) -> Vec<Cosigned> {
        std::mem::take(&mut self.table().fresh)
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().expect("one thread alone uses the table")
    }
}

/// The keys of one replica in one epoch.
pub struct Signer {
    machine: ReplicaId,
    own: PublicKey,
    membership: Membership,
    notary: Arc<Notary>,
    keys: Option<Keys>,
}

impl Signer {
    /// A machine with the keys of a number: in the table, or `real` ones.
    pub fn new(
        (machine, key): (ReplicaId, usize),
        membership: &Membership,
        notary: Arc<Notary>,
        real: bool,
    ) -> Self {
        Self {
            machine,
            own: member(0, key).cosigner,
            membership: membership.clone(),
            notary,
            keys: real.then(|| keys(membership, key)),
        }
    }

    /// Replaces each valid cosignature by a real one of the same member, which is valid in the table
    /// as well. `keys` has the number of each member's keys.
    pub fn sign_anew(
        &self,
        certificate: &mut Certificate,
        keys: &[usize],
    ) -> Result<(), Violation> {
        let (origin, size, root) = (
            self.membership.origin().clone(),
            certificate.size,
            certificate.root,
        );
        let checkpoint = Checkpoint { origin, size, root };
        for (by, made) in &mut certificate.cosignatures {
            let subject = Subject::Checkpoint((size, root), made.time_seconds);
            Violation::unless(self.verify(*by, subject, &made.signature), "proof", || {
                format!("the cosignature of replica {by} is not valid")
            })?;
            let key = keys[usize::from(by.0)];
            *made = Cosignature::cosign(&cosigner(key), &checkpoint, made.time_seconds);
            let text = text(&member(0, key).cosigner, &self.membership, subject);
            self.notary.table().valid.insert((text, made.signature));
        }
        Ok(())
    }
}

impl Authority for Signer {
    fn sign(&self, subject: Subject) -> Signature {
        let (by, mut table) = (self.machine, self.notary.table());
        if let Subject::Checkpoint((size, root), _) = subject {
            table.fresh.push(Cosigned { by, size, root });
        }
        if let Some(keys) = &self.keys {
            return keys.sign(subject);
        }
        let text = text(&self.own, &self.membership, subject);
        table.signed.insert(text);
        padded(&text)
    }

    fn verify(&self, by: ReplicaId, subject: Subject, made: &Signature) -> bool {
        let Some(member) = self.membership.member(by) else {
            return false;
        };
        let text = text(&member.cosigner, &self.membership, subject);
        let mut table = self.notary.table();
        if *made == padded(&text) {
            return table.signed.contains(&text);
        }
        let real = |keys: &Keys| keys.verify(by, subject, made);
        let valid = table.valid.contains(&(text, *made)) || self.keys.as_ref().is_some_and(real);
        table.valid.extend(valid.then_some((text, *made)));
        valid
    }
}

fn text(by: &PublicKey, membership: &Membership, subject: Subject) -> Text {
    let mut text = [PADDING; 56];
    text[48..55].copy_from_slice(&by.as_bytes()[..7]);
    match subject {
        Subject::Message(digest) => text[..32].copy_from_slice(digest.as_bytes()),
        Subject::Checkpoint((size, root), time) => {
            text[..32].copy_from_slice(root.as_bytes());
            text[32..40].copy_from_slice(&size.to_be_bytes());
            text[40..48].copy_from_slice(&time.to_be_bytes());
            text[55] = membership.epoch().to_le_bytes()[0];
        }
        // In place of the size stands the padding, which no tree reaches.
        Subject::Read(leaf) => {
            text[..32].copy_from_slice(leaf.as_bytes());
            text[55] = membership.epoch().to_le_bytes()[0];
        }
    }
    text
}

fn padded(text: &Text) -> Signature {
    let mut bytes = [PADDING; 64];
    bytes[..text.len()].copy_from_slice(text);
    Signature::from_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::membership;

    fn signer(id: u8, notary: &Arc<Notary>) -> Signer {
        let own = (ReplicaId(id), usize::from(id));
        Signer::new(own, &membership(4, 1, 3), Arc::clone(notary), false)
    }

    #[test]
    fn only_the_owner_of_a_key_can_sign_with_it() {
        let notary = Arc::new(Notary::default());
        let (zero, one) = (signer(0, &notary), signer(1, &notary));
        let message = Subject::Message(Digest::of(b"x"));
        let signature = zero.sign(message);
        assert!(one.verify(ReplicaId(0), message, &signature));
        assert!(!one.verify(ReplicaId(1), message, &signature));
        let forged = padded(&text(&one.own, &one.membership, message));
        assert!(!zero.verify(ReplicaId(1), message, &forged));
    }

    #[test]
    fn a_cosignature_binds_size_root_and_time() {
        let notary = Arc::new(Notary::default());
        let signer = signer(0, &notary);
        let root = Digest::of(b"root");
        let made = signer.sign(Subject::Checkpoint((3, root), 9));
        let covers =
            |tree, time| signer.verify(ReplicaId(0), Subject::Checkpoint(tree, time), &made);
        assert!(covers((3, root), 9));
        assert!(!covers((4, root), 9));
        assert!(!covers((3, Digest::of(b"other")), 9));
        assert!(!covers((3, root), 10));
        assert_eq!(notary.take_cosigned().len(), 1);
    }
}
