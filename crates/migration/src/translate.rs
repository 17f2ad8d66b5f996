//! Rewrites the old history as a current log.
//!
//! Sequences, times, ordinals and key expiries stay, so snapshots and the ordinals that `Durable`
//! apps have stored remain valid. Refusals and duplicates had no effect, and are left out. The
//! result is a function of the history and the settings, so all replicas get the same log.

use bytes::Bytes;
use byzantine_base::config::Behavior;
use byzantine_base::message::migrated::MigratedCall;
use byzantine_base::message::request::RequestRules;
use byzantine_consensus::limits::{BODY_BYTES, WINDOW};
use byzantine_consensus::{
    Answer, Batch, Body, Content, Request, RequestId, Sequence, Settled, SettledAnswer, UnixMillis,
};
use byzantine_proof::tree::Frontier;
use byzantine_proof::{
    BatchLeaf, Checkpoint, Digest, FieldBlock, LeafKind, LegacyKind, Membership, RequestFields,
    ResponseLeaf, forwarded,
};

use crate::old::{Call, Exchange, Executed, History};
use crate::progress::{Progress, Report};
use crate::{MigrationError, Result, Settings};

/// The inputs that determine the new log.
#[derive(Clone, Copy)]
pub(crate) struct Translation<'a> {
    pub(crate) history: &'a History,
    /// The new membership.
    pub(crate) membership: &'a Membership,
    pub(crate) settings: &'a Settings,
    /// The first sequence that keeps its bodies. Leaves without bodies differ from leaves with them.
    pub(crate) first_bodies: u64,
}

/// The tree at the end of a sequence that needs a certificate.
pub(crate) struct Cut {
    pub(crate) checkpoint: Checkpoint,
    pub(crate) frontier: Frontier,
    /// The inclusion path of the batch leaf.
    pub(crate) path: Vec<Digest>,
}

/// A sequence in both formats.
pub(crate) struct Translated {
    pub(crate) old: Executed,
    pub(crate) new: Settled,
    pub(crate) cut: Option<Cut>,
}

/// A call in the current format.
struct NewCall {
    /// `None` where the bodies were pruned.
    request: Option<Request>,
    answer: SettledAnswer,
}

impl Translation<'_> {
    /// Passes every sequence to `each`, in order.
    pub(crate) fn run(
        &self,
        report: Report<'_>,
        activity: &str,
        mut each: impl FnMut(Translated) -> Result<()>,
    ) -> Result<()> {
        let mut progress = Progress::new(report, activity, self.history.last());
        let (mut tree, mut ordinal) = (Frontier::new(), 0);
        for sequence in 1..=self.history.last() {
            let with_bodies = sequence >= self.first_bodies;
            let old = self.history.executed(sequence, with_bodies)?;
            let translated = self.sequence(old, ordinal, &mut tree);
            let translated = translated.ok_or(MigrationError::Untranslatable { sequence })?;
            ordinal = translated.new.ordinal;
            each(translated)?;
            progress.reached(sequence);
        }
        Ok(())
    }

    /// A replica that fetches the log needs a certificate in every window, and where bodies begin.
    fn needs_certificate(&self, sequence: u64) -> bool {
        sequence.is_multiple_of(WINDOW)
            || sequence + 1 == self.first_bodies
            || sequence == self.history.last()
    }

    fn sequence(&self, old: Executed, before: u64, tree: &mut Frontier) -> Option<Translated> {
        let (sequence, time) = (Sequence(old.sequence), UnixMillis(old.time));
        let calls = (0..).zip(&old.calls);
        let calls = calls.map(|(index, call)| self.call(call, sequence, index, before));
        let calls: Vec<NewCall> = calls.collect::<Option<_>>()?;
        let id = |it: &NewCall| {
            it.request
                .as_ref()
                .map_or(it.answer.request_id, Request::id)
        };
        let ids: Vec<_> = calls.iter().map(id).collect();
        let content = if ids.is_empty() {
            Content::Empty
        } else {
            Content::Requests { time, ids }
        };
        let batch = Batch { sequence, content };
        let leaf = BatchLeaf {
            service: self.membership.service().clone(),
            sequence: sequence.0,
            time_ms: time.0,
            batch: batch.id().digest,
            leaves: u32::try_from(calls.len()).ok()?,
            duplicates: 0,
            calls: before + calls.len() as u64,
            resolved: Vec::new(),
        };
        let size_before = tree.size();
        for call in &calls {
            tree.append(call.answer.answer.leaf_hash());
        }
        // The batch leaf comes last, so its path is the frontier before it.
        let path = tree.hashes().iter().rev().copied().collect();
        tree.append(leaf.hash());
        let requests = calls.iter().filter_map(|it| it.request.as_ref());
        let new = Settled {
            sequence,
            time,
            batch: batch.encode(),
            requests: requests.map(Request::encode).collect(),
            answers: calls.into_iter().map(|it| it.answer).collect(),
            batch_leaf: leaf.to_text().into(),
            size_before,
            size: tree.size(),
            root: tree.root(),
            ordinal: leaf.calls,
        };
        let is_cut = self.needs_certificate(sequence.0);
        let cut = is_cut.then(|| self.cut(tree, path));
        Some(Translated { old, new, cut })
    }

    fn cut(&self, tree: &Frontier, path: Vec<Digest>) -> Cut {
        Cut {
            checkpoint: Checkpoint {
                origin: self.membership.origin().clone(),
                size: tree.size(),
                root: tree.root(),
            },
            frontier: tree.clone(),
            path,
        }
    }

    /// `before` is the ordinal of the last call of the previous sequence.
    fn call(&self, call: &Call, sequence: Sequence, index: u32, before: u64) -> Option<NewCall> {
        let mut leaf = self.bare_leaf(call, sequence, index);
        let (mut request, mut fields, mut content) = (None, Bytes::new(), Bytes::new());
        if let Some(exchange) = &call.exchange {
            let stored = request.insert(self.request(exchange)?);
            let (digest, request_fields) = self.digests(exchange, stored);
            let lines = exchange.fields.iter().map(|it| (&*it.name, &*it.value));
            let block = FieldBlock::build(request_fields, lines).ok()?;
            leaf.id = stored.identity().0;
            leaf.request = digest.unwrap_or(leaf.request);
            leaf.fields = block.digest();
            fields = block.to_text().into();
            if let Body::Inline(short) = Body::of(exchange.content.clone()) {
                content = short;
            }
        }
        let answer = SettledAnswer {
            request_id: RequestId(leaf.id),
            key_hash: leaf.key,
            call: Some(before + u64::from(leaf.index) + 1),
            until: UnixMillis(leaf.until_ms),
            answer: Answer {
                leaf: leaf.to_text().into(),
                fields,
                content,
            },
        };
        Some(NewCall { request, answer })
    }

    /// The leaf of a call without bodies. It keeps the old digests of request and field block.
    fn bare_leaf(&self, call: &Call, sequence: Sequence, index: u32) -> ResponseLeaf {
        let old = &call.leaf;
        ResponseLeaf {
            service: self.membership.service().clone(),
            sequence: sequence.0,
            index,
            time_ms: old.time_ms,
            kind: match old.kind {
                LegacyKind::Verdict => LeafKind::Verdict,
                _ => LeafKind::App,
            },
            key: old.key,
            id: call.request_id,
            until_ms: call.expires,
            request: old.request,
            status: old.status,
            fields: old.fields,
            content_length: old.content_length,
            content: old.content,
            state: old.state,
        }
    }

    /// The request with its header lines unchanged, and the seed and host that the app received.
    fn request(&self, exchange: &Exchange) -> Option<Request> {
        let (old, service) = (&exchange.request, self.membership.service());
        let call = MigratedCall {
            seed: exchange.seed,
            host: format!("{}.{}", service.name(), service.namespace()),
        };
        let request = call.mark(Request {
            method: old.method.clone(),
            target: old.target.clone(),
            headers: old.headers.clone(),
            body: Body::of(old.body.clone()),
            key: old.key.clone(),
        });
        Request::decode(&request.encode())
    }

    /// The digests that a client computes from its own request. The first is `None` for a request
    /// that a gateway would not accept today.
    fn digests(&self, exchange: &Exchange, stored: &Request) -> (Option<Digest>, RequestFields) {
        if !exchange.sent {
            let refused = MigratedCall::refused_digest(stored);
            return (Some(refused), RequestFields::default());
        }
        let dropped = &self.settings.dropped_request_headers;
        let lines = stored.fields().iter();
        let lines: Vec<_> = lines.map(|(name, value)| (&**name, &**value)).collect();
        let canonical = Request {
            headers: forwarded(&lines, dropped).into_iter().collect(),
            ..stored.clone()
        };
        let rules = RequestRules::new(dropped.clone(), BODY_BYTES).of_version(Behavior::V1);
        let base = rules.check(&canonical);
        base.map_or_default(|it| (Some(it.digest), it.fields))
    }
}
