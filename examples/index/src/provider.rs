//! One provider: its record, its open complaints, and the grounds for omitting it.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use byzantine_proof::{Digest, Membership, SignedNote};
use http::StatusCode;
use serde::{Deserialize, Serialize};

use crate::audits::{Audits, Time};
use crate::conduct::Conduct;
use crate::limits::{MAX_COMPLAINTS, WINDOW_DAYS};
use crate::problem::{Problem, Result};
use crate::report::{Outcome, Report};

#[derive(Serialize, Deserialize)]
pub(crate) struct Provider {
    /// How many providers were reported before it.
    serial: usize,
    pub(crate) app: String,
    pub(crate) gateways: Vec<String>,
    pub(crate) audits: Audits,
    pub(crate) conduct: Conduct,
    /// Signed checkpoints for the next audit, by the digest of their text without signatures. They
    /// never affect the rank, because anybody can obtain one.
    complaints: BTreeMap<String, String>,
}

/// A reason not to recommend a provider.
#[derive(Serialize)]
pub(crate) struct Ground {
    kind: &'static str,
    detail: String,
}

impl Provider {
    pub(crate) fn new(serial: usize, app: String, membership: Membership) -> Self {
        Self {
            serial,
            app,
            gateways: Vec::new(),
            audits: Audits::default(),
            conduct: Conduct::new(membership),
            complaints: BTreeMap::new(),
        }
    }

    pub(crate) fn report(&mut self, auditor: &str, report: Report, time: Time) -> Result<()> {
        if report.app != self.app {
            let app = &self.app;
            let detail = format!("this provider is listed for the app `{app}`; audit it as that");
            return Err(Problem::new(StatusCode::CONFLICT, detail));
        }
        let result = report.audit.result;
        self.audits.file(auditor, report.audit, time)?;
        if result == Outcome::Passed || self.gateways.is_empty() {
            self.gateways = report.gateways;
        }
        if result == Outcome::Passed {
            for id in &report.complaints {
                self.complaints.remove(id);
            }
        }
        Ok(())
    }

    /// Follows the proofs of an epochs file, and returns whether any was new. The next audit is not
    /// held to what an accepted recovery has lost.
    pub(crate) fn follow(&mut self, file: &str) -> Result<bool> {
        let awaited = self.conduct.awaited().to_vec();
        let is_new = self.conduct.follow(file)?;
        let recoveries = self.conduct.recoveries().iter();
        let followed = recoveries.filter(|it| awaited.contains(&it.digest));
        if let Some(leaves) = followed.map(|it| it.end.size).min() {
            self.audits.shorten(leaves);
            self.complaints.retain(|_, text| {
                SignedNote::parse(text).is_ok_and(|it| self.conduct.certified(it).is_ok())
            });
        }
        Ok(is_new)
    }

    /// Whether the members that the index knows are lost, and their successors not known yet.
    pub(crate) fn is_recovering(&self) -> bool {
        !self.conduct.awaited().is_empty()
    }

    /// Keeps a certified checkpoint until an audit with it passes, and returns whether it is new.
    pub(crate) fn complain(&mut self, text: &str) -> Result<bool> {
        if self.is_recovering() {
            let detail = "this provider awaits the record of a recovery; POST its proofs to \
                          /providers/ID/epochs first";
            return Err(Problem::new(StatusCode::CONFLICT, detail));
        }
        let note = SignedNote::parse(text).map_err(|error| {
            let next = "send the file that `byz call --checkpoint` wrote";
            Problem::malformed("the checkpoint", error, next)
        })?;
        let note = self.conduct.certified(note)?;
        let id = Digest::of(note.checkpoint.to_text().as_bytes()).to_string();
        if self.complaints.contains_key(&id) {
            return Ok(false);
        }
        if self.complaints.len() == MAX_COMPLAINTS {
            let detail = format!(
                "{MAX_COMPLAINTS} complaints about this provider are open; send yours again after \
                 its next audit, or give the checkpoint to an auditor"
            );
            return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, detail));
        }
        self.complaints.insert(id, note.to_string());
        Ok(true)
    }

    pub(crate) fn complaints(&self) -> &BTreeMap<String, String> {
        &self.complaints
    }

    /// Sorts the best provider first. Seniority breaks ties, because a provider can choose its id.
    pub(crate) fn standing(&self, now: Time) -> (Reverse<usize>, usize, usize) {
        let days = self.audits.passed_days(now);
        (Reverse(days), self.conduct.convictions(), self.serial)
    }

    /// Empty if the provider is ranked.
    pub(crate) fn grounds(&self, now: Time) -> Vec<Ground> {
        let fork = self.conduct.fork().map(ToString::to_string);
        let failure = self.audits.failures().iter().next();
        let failure = failure.map(|(auditor, filed)| {
            let reason = filed.audit.reason.as_deref().unwrap_or_default();
            format!("auditor {auditor} found: {reason}")
        });
        let overrun = self.conduct.overrun().map(|it| {
            let (epoch, f) = (it.epoch(), it.f());
            format!("more than f = {f} replicas of epoch {epoch} are convicted")
        });
        let full = self.conduct.is_full();
        let full = full.then(|| "it has more epochs or evidence than the index keeps".to_owned());
        let unaudited = self.audits.passed_days(now) == 0;
        let unaudited = unaudited.then(|| format!("no audit has passed in {WINDOW_DAYS} days"));
        let recovering = self.is_recovering();
        let recovering =
            recovering.then(|| "the record of its recovery has not arrived".to_owned());
        let all = [
            ("fork", fork),
            ("failed-audit", failure),
            ("convictions", overrun),
            ("record-full", full),
            ("recovering", recovering),
            ("no-pass", unaudited),
        ];
        let ground = |(kind, detail): (_, Option<_>)| detail.map(|detail| Ground { kind, detail });
        all.into_iter().filter_map(ground).collect()
    }
}
