//! Signatures: one a message, and only where a third replica may have to see it.

use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_behavior::Feature;
use byzantine_proof::{
    BatchLeaf, Chain, Checkpoint, Configuration, Cosignature, Origin, Outcalls, Schedule,
    Schedules, SecretKey, Signature, Tick, read_statement,
};

use crate::{
    BatchId, Digest, Ending, KnownRequest, Membership, Rejection, ReplicaId, Request, Result,
    Sequence, UnixMillis, ensure,
};

/// The keys of the membership, and this replica's own. Real ones outside; a table in simulations.
pub trait Authority: Send + Sync {
    /// Signs with this replica's key for such a subject.
    fn sign(&self, subject: Subject) -> Signature;
    /// Whether a member's key for such a subject made the signature.
    fn verify(&self, by: ReplicaId, subject: Subject, signature: &Signature) -> bool;
}

/// All that a replica signs in agreement.
#[derive(Debug, Clone, Copy)]
pub enum Subject {
    /// For replicas: the hash of a message's kind, configuration, sender and body.
    Message(Digest),
    /// For clients: a tree, and its agreed time in seconds. (C2SP tlog-cosignature)
    Checkpoint(TreeHead, u64),
    /// For clients: the hash of the leaf of an unordered read.
    Read(Digest),
}

/// The size and the root of a tree. (RFC 9162 §4.9)
pub type TreeHead = (u64, Digest);

/// The signatures of several members over one message.
pub type Signatures = Vec<(ReplicaId, Signature)>;

/// A kind of message that is signed.
pub trait Statement: BorshSerialize {
    /// Keeps a signature from counting for another kind.
    const TAG: &'static str;
}

/// A message with a signature, which [`Members::check`] may not have seen yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Signed<T> {
    /// The signer.
    pub sender: ReplicaId,
    /// What it says.
    pub body: T,
    /// By its vote key.
    pub signature: Signature,
}

/// The members' quorums and keys: what signs and checks messages.
#[derive(Clone)]
pub struct Members {
    pub(crate) n: usize,
    pub(crate) f: usize,
    /// n−f: the most members that a replica can wait for.
    pub(crate) correct: usize,
    /// q: any two quorums share a correct replica.
    pub(crate) quorum: usize,
    /// max(q, k): the cosignatures of a certificate.
    pub(crate) cosigners: usize,
    /// Whether the configuration orders no requests.
    pub(crate) paused: bool,
    /// Whether the configuration verifies client signatures.
    pub(crate) client_signatures: bool,
    /// The version of the configuration's HTTP rules.
    pub(crate) behavior: u32,
    pub(crate) schedules: Schedules,
    pub(crate) outcalls: Option<Arc<Outcalls>>,
    /// The digests of the batches that the configuration's recovery carries.
    carried: Vec<Digest>,
    origin: Origin,
    /// The digest of the configuration.
    configuration: Digest,
    authority: Arc<dyn Authority>,
    /// The configurations before this one, oldest first, each with its end.
    earlier: Vec<Arc<(Self, Ending)>>,
}

impl Members {
    /// The members of configuration 0, as the replica with this authority sees them.
    pub fn new(membership: &Membership, authority: Arc<dyn Authority>) -> Self {
        let quorum = membership.order_quorum();
        Self {
            n: membership.n(),
            f: membership.f(),
            correct: membership.n() - membership.f(),
            quorum,
            cosigners: quorum.max(membership.reply_quorum()),
            paused: false,
            client_signatures: false,
            behavior: 1,
            schedules: Schedules::default(),
            outcalls: None,
            carried: Vec::new(),
            origin: membership.origin().clone(),
            configuration: Digest::of(membership.origin().as_str().as_bytes()),
            authority,
            earlier: Vec::new(),
        }
    }

    /// The members of configuration 0 with its settings, which [`Members::new`] leaves at their
    /// defaults.
    pub fn initial(first: &Configuration, authority: Arc<dyn Authority>) -> Self {
        Self {
            client_signatures: first.http().client_signatures,
            behavior: first.http().behavior,
            ..Self::new(first.membership(), authority)
        }
    }

    /// The members of a chain's newest configuration, with an authority for each membership.
    pub fn of(chain: &Chain, authority: impl Fn(&Membership) -> Arc<dyn Authority>) -> Self {
        let first = Self::initial(chain.at(0), authority(chain.at(0).membership()));
        chain.steps().iter().fold(first, |members, step| {
            let next = step.configuration();
            members.succeeded(Ending::proved(step), next, authority(next.membership()))
        })
    }

    /// The members of `next`, which these have ordered. The caller has verified the ending.
    #[must_use]
    pub fn succeeded(
        mut self,
        ending: Ending,
        next: &Configuration,
        authority: Arc<dyn Authority>,
    ) -> Self {
        let mut earlier = std::mem::take(&mut self.earlier);
        // Only certificates are checked by earlier members.
        (self.schedules, self.outcalls) = Default::default();
        earlier.push(Arc::new((self, ending)));
        Self {
            paused: next.switch().is_some(),
            client_signatures: next.http().client_signatures,
            behavior: next.http().behavior,
            schedules: next.schedules().clone(),
            outcalls: next.outcalls().cloned().map(Arc::new),
            carried: next
                .recovery()
                .map_or_else(Vec::new, |it| it.carried.clone()),
            configuration: next.digest(),
            earlier,
            ..Self::new(next.membership(), authority)
        }
    }

    /// The last sequence of the configuration before; 0 in configuration 0.
    pub fn start(&self) -> Sequence {
        self.earlier
            .last()
            .map_or(Sequence(0), |it| it.1.sequence())
    }

    /// Whether rules 87 and 88 apply.
    pub(crate) fn has_marks(&self) -> bool {
        Feature::QuorumResponses.is_in(self.behavior)
    }

    /// The agreed time of that sequence.
    pub(crate) fn start_time(&self) -> UnixMillis {
        let leaf = self.earlier.last().map(|it| &it.1.checkpoint.batch_leaf);
        let leaf = leaf.and_then(|it| BatchLeaf::parse(it).ok());
        UnixMillis(leaf.map_or(0, |it| it.time_ms))
    }

    /// Rule 77: the schedule from which exactly this request follows, for the tick that it claims to be.
    pub(crate) fn schedule_of(&self, request: &KnownRequest, tick: &Tick) -> Option<&Schedule> {
        let schedule = self.schedules.get(tick.name())?;
        let derived = Request::of_tick(schedule, &schedule.tick(tick.at_ms())?);
        (derived.id() == request.id).then_some(schedule)
    }

    /// The batches with which the configuration begins, if a recovery carries any.
    pub(crate) fn carried(&self) -> impl Iterator<Item = BatchId> {
        let sequences = (self.start().next().0..).map(Sequence);
        let all = sequences.zip(self.carried.iter().copied());
        all.map(|(sequence, digest)| BatchId { sequence, digest })
    }

    /// The earlier configuration that ordered a sequence, and its end.
    pub(crate) fn earlier(&self, sequence: Sequence) -> Option<&(Self, Ending)> {
        let ended = self
            .earlier
            .partition_point(|it| it.1.sequence() < sequence);
        self.earlier.get(ended).map(AsRef::as_ref)
    }

    /// The behavior version of the configuration that orders a sequence.
    pub fn behavior_at(&self, sequence: Sequence) -> u32 {
        self.earlier(sequence).map_or(self, |it| &it.0).behavior
    }

    /// Whether a text is the origin of this epoch or of an earlier one.
    pub(crate) fn has_origin(&self, text: &str) -> bool {
        let mut all = self.earlier.iter().map(|it| &it.0).chain([self]);
        all.any(|it| it.origin.as_str() == text)
    }

    /// Whether a number is a member's. Other replicas are guests, which only follow the log.
    pub(crate) fn includes(&self, replica: ReplicaId) -> bool {
        usize::from(replica.0) < self.n
    }

    /// Signs with the authority's key, in the name of `sender`.
    pub fn sign<T: Statement>(&self, sender: ReplicaId, body: T) -> Signed<T> {
        Signed {
            signature: self.authority.sign(self.subject(sender, &body)),
            sender,
            body,
        }
    }

    /// Checks the signature of a message.
    ///
    /// # Errors
    /// [`Rejection::Signature`].
    pub fn check<T: Statement>(&self, signed: &Signed<T>) -> Result {
        self.verify(signed.sender, &signed.body, &signed.signature)
    }

    fn subject<T: Statement>(&self, sender: ReplicaId, body: &T) -> Subject {
        let bytes = super::encode(&(self.configuration, sender, body));
        Subject::Message(Digest::tagged(T::TAG, &[&bytes]))
    }

    fn verify<T: Statement>(&self, sender: ReplicaId, body: &T, signature: &Signature) -> Result {
        let subject = self.subject(sender, body);
        let valid = self.authority.verify(sender, subject, signature);
        ensure(valid, Rejection::Signature)
    }

    /// Checks that exactly q distinct members signed one message.
    pub(crate) fn check_quorum(&self, body: &impl Statement, all: &Signatures) -> Result {
        let count = self.count(all.iter().map(|(by, _)| *by))?;
        ensure(count == self.quorum, Rejection::Certificate)?;
        all.iter()
            .try_for_each(|(by, it)| self.verify(*by, body, it))
    }

    /// Checks that distinct members signed these messages, and that each is as `expected`.
    pub(crate) fn check_each<T: Statement>(
        &self,
        messages: &[Signed<T>],
        expected: impl Fn(&T) -> bool,
    ) -> Result {
        self.count(messages.iter().map(|it| it.sender))?;
        let all_expected = messages.iter().all(|it| expected(&it.body));
        ensure(all_expected, Rejection::Certificate)?;
        messages.iter().try_for_each(|it| self.check(it))
    }

    /// Counts signers, who must be distinct members.
    pub(crate) fn count(&self, signers: impl Iterator<Item = ReplicaId>) -> Result<usize> {
        let (mut seen, mut count) = (0_u64, 0);
        for ReplicaId(signer) in signers {
            let another = usize::from(signer) < self.n && seen & (1 << signer) == 0;
            ensure(another, Rejection::Certificate)?;
            (seen, count) = (seen | (1 << signer), count + 1);
        }
        Ok(count)
    }

    /// Cosigns a tree with the authority's key.
    pub fn cosign(&self, tree: TreeHead, time_seconds: u64) -> Cosignature {
        let subject = Subject::Checkpoint(tree, time_seconds);
        Cosignature::new(time_seconds, self.authority.sign(subject))
    }

    /// Rule 52: signs the leaf of an unordered read with the authority's key.
    pub fn sign_read(&self, leaf: Digest) -> Signature {
        self.authority.sign(Subject::Read(leaf))
    }

    pub(crate) fn has_signed_read(&self, by: ReplicaId, leaf: Digest, it: &Signature) -> bool {
        self.authority.verify(by, Subject::Read(leaf), it)
    }

    pub(crate) fn check_cosigned(&self, by: ReplicaId, tree: TreeHead, it: &Cosignature) -> Result {
        let subject = Subject::Checkpoint(tree, it.time_seconds);
        let valid = self.authority.verify(by, subject, &it.signature);
        ensure(valid, Rejection::Cosignature)
    }
}

/// The real keys of one replica.
pub struct Keys {
    membership: Membership,
    vote: SecretKey,
    cosigner: SecretKey,
}

impl Keys {
    /// The secret keys of one member beside everyone's public ones.
    pub const fn new(membership: Membership, vote: SecretKey, cosigner: SecretKey) -> Self {
        Self {
            membership,
            vote,
            cosigner,
        }
    }

    fn checkpoint(&self, (size, root): TreeHead) -> Checkpoint {
        let origin = self.membership.origin().clone();
        Checkpoint { origin, size, root }
    }
}

impl Authority for Keys {
    fn sign(&self, subject: Subject) -> Signature {
        match subject {
            Subject::Message(digest) => self.vote.sign(digest.as_bytes()),
            Subject::Checkpoint(tree, time) => {
                Cosignature::cosign(&self.cosigner, &self.checkpoint(tree), time).signature
            }
            Subject::Read(leaf) => {
                let statement = read_statement(self.membership.origin(), leaf);
                self.cosigner.sign(statement.as_bytes())
            }
        }
    }

    fn verify(&self, by: ReplicaId, subject: Subject, signature: &Signature) -> bool {
        let checked = self.membership.member(by).map(|member| match subject {
            Subject::Message(digest) => member.vote.verify_strict(digest.as_bytes(), signature),
            Subject::Checkpoint(tree, time) => {
                Cosignature::new(time, *signature).verify(&member.cosigner, &self.checkpoint(tree))
            }
            Subject::Read(leaf) => {
                let statement = read_statement(self.membership.origin(), leaf);
                member
                    .cosigner
                    .verify_strict(statement.as_bytes(), signature)
            }
        });
        matches!(checked, Some(Ok(())))
    }
}
