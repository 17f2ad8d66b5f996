//! Signatures that nobody can forge: a table of what was signed, and by whom.
//!
//! A signature is its own text, and is valid if the table says that its key made it. So a liar
//! can sign what it wants with its own key, and nothing with another's. One run in 500 uses
//! real keys instead. The table also tells the checkers every cosignature that was ever made.

use std::collections::HashSet;
use std::hash::BuildHasherDefault;
use std::sync::{Arc, Mutex, MutexGuard};

use byzantine_consensus::{Authority, Digest, Keys, ReplicaId, Subject};
use byzantine_proof::Signature;

use crate::random::Mixer;

/// What was signed, by everyone.
#[derive(Debug, Default)]
pub struct Notary(Mutex<Table>);

/// What stands behind a text; no replica has this number, so no text is another's.
const PADDING: u8 = 0xb5;

/// What is signed: a digest and the signer, or a cosignature's size, root, time and signer.
type Text = [u8; 49];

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

/// The keys of one replica.
pub struct Signer {
    own: ReplicaId,
    notary: Arc<Notary>,
    keys: Option<Keys>,
}

impl Signer {
    /// A key in the table, or a real one.
    pub fn new(own: ReplicaId, notary: Arc<Notary>, keys: Option<Keys>) -> Self {
        Self { own, notary, keys }
    }
}

impl Authority for Signer {
    fn sign(&self, subject: Subject) -> Signature {
        let (by, mut table) = (self.own, self.notary.table());
        if let Subject::Checkpoint((size, root), _) = subject {
            table.fresh.push(Cosigned { by, size, root });
        }
        if let Some(keys) = &self.keys {
            return keys.sign(subject);
        }
        let text = text(by, subject);
        table.signed.insert(text);
        padded(&text)
    }

    fn verify(&self, by: ReplicaId, subject: Subject, made: &Signature) -> bool {
        let (text, mut table) = (text(by, subject), self.notary.table());
        let Some(keys) = &self.keys else {
            return *made == padded(&text) && table.signed.contains(&text);
        };
        let valid = table.valid.contains(&(text, *made)) || keys.verify(by, subject, made);
        table.valid.extend(valid.then_some((text, *made)));
        valid
    }
}

fn text(by: ReplicaId, subject: Subject) -> Text {
    let mut text = [PADDING; 49];
    match subject {
        Subject::Message(digest) => {
            text[..32].copy_from_slice(digest.as_bytes());
            text[32] = by.0;
        }
        Subject::Checkpoint((size, root), time) => {
            text[..32].copy_from_slice(root.as_bytes());
            text[32..40].copy_from_slice(&size.to_be_bytes());
            text[40..48].copy_from_slice(&time.to_be_bytes());
            text[48] = by.0;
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

    #[test]
    fn only_the_owner_of_a_key_can_sign_with_it() {
        let notary = Arc::new(Notary::default());
        let signer = |id| Signer::new(ReplicaId(id), Arc::clone(&notary), None);
        let (zero, one) = (signer(0), signer(1));
        let message = Subject::Message(Digest::of(b"x"));
        let signature = zero.sign(message);
        assert!(one.verify(ReplicaId(0), message, &signature));
        assert!(!one.verify(ReplicaId(1), message, &signature));
        let forged = padded(&text(ReplicaId(1), message));
        assert!(!zero.verify(ReplicaId(1), message, &forged));
    }

    #[test]
    fn a_cosignature_binds_size_root_and_time() {
        let notary = Arc::new(Notary::default());
        let signer = Signer::new(ReplicaId(0), Arc::clone(&notary), None);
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
