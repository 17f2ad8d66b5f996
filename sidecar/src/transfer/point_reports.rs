//! Exchanges point reports between the members of a `Directory` service. They cover restart points,
//! skips and kept files.

use std::sync::Arc;
use std::time::Duration;

use borsh::BorshDeserialize as _;
use bytes::Bytes;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_store::directory_snapshots::{DirectorySnapshots, Peers, PointReport};
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Ended, HorizonCommand, Transfer, TransferParts};

/// No other state transfer message begins with this byte.
const PREFIX: u8 = 253;

/// How often an unchanged report is sent again, because reports expire and a link may lose one.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// One replica's side of the exchange.
pub(super) struct PointReports {
    store: Arc<DirectorySnapshots>,
    own: watch::Receiver<PointReport>,
    sent: Option<(PointReport, Instant)>,
}

impl PointReports {
    /// `None` unless the app is a `Directory` app.
    pub(super) fn new(parts: &TransferParts) -> Option<Self> {
        let store = Arc::clone(parts.snapshots.directories()?);
        let point_state = store.point_state();
        point_state
            .peers
            .send_replace(Peers::of(&parts.membership, parts.replica));
        Some(Self {
            own: point_state.own_report.subscribe(),
            store,
            sent: None,
        })
    }

    /// Waits until this replica's report changes. Returns `None` at once if `this` is `None`.
    pub(super) async fn changed(this: Option<&mut Self>) -> Option<()> {
        this?.own.changed().await.ok()
    }

    fn due(&mut self) -> Option<Bytes> {
        let report = self.own.borrow().clone();
        let peers = &self.store.point_state().peers;
        let is_asked = peers.borrow().all().any(|(_, it)| !it.is_idle());
        let (is_new, was_idle) = self.sent.as_ref().map_or((true, true), |(last, at)| {
            let is_new = *last != report || at.elapsed() >= REPEAT_INTERVAL;
            (is_new, last.is_idle())
        });
        if !is_new || (report.is_idle() && was_idle && !is_asked) {
            return None;
        }
        let message = encode(&report);
        self.sent = Some((report, Instant::now()));
        Some(message)
    }
}

pub(super) fn decode(bytes: &[u8]) -> Option<PointReport> {
    let mut rest = bytes.strip_prefix(&[PREFIX])?;
    let mut report = PointReport::deserialize(&mut rest).ok()?;
    if !rest.is_empty() {
        report.databases = Some(borsh::from_slice(rest).ok()?);
    }
    Some(report)
}

fn encode(report: &PointReport) -> Bytes {
    let mut bytes = borsh::to_vec(&(PREFIX, report)).expect("a message fits into memory");
    bytes.extend(report.databases.iter().flat_map(Digest::as_bytes));
    Bytes::from(bytes)
}

impl Transfer {
    /// Stores a member's report, and sends this replica's own if that is due. Rule 35: a guest's
    /// report is ignored.
    pub(super) async fn take_point_report(
        &mut self,
        from: ReplicaId,
        said: PointReport,
    ) -> Result<(), Ended> {
        if let Some(reports) = &self.point_reports
            && self.others.contains(&from)
            && said.is_valid(from, &self.parts.membership)
        {
            let peers = &reports.store.point_state().peers;
            peers.send_modify(|it| it.insert(from, said));
        }
        self.tell_point_report().await
    }

    pub(super) async fn tell_point_report(&mut self) -> Result<(), Ended> {
        let is_member = self.parts.membership.member(self.parts.replica).is_some();
        let reports = self.point_reports.as_mut().filter(|_| is_member);
        if let Some(message) = reports.and_then(PointReports::due) {
            for peer in &self.others {
                self.command_horizon(HorizonCommand::Send(*peer, message.clone()))
                    .await?;
            }
        }
        Ok(())
    }

    /// Sends this replica's report to a guest, which must know the skipped restart points to replay
    /// past them.
    pub(super) async fn tell_guest_point_report(&self, guest: ReplicaId) -> Result<(), Ended> {
        let own = self
            .point_reports
            .as_ref()
            .map(|it| it.own.borrow().clone());
        match own.filter(|it| !it.is_idle()) {
            Some(report) => {
                self.command_horizon(HorizonCommand::Send(guest, encode(&report)))
                    .await
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Point reports as release 0.3.0 encodes them, each followed by its `Debug` output. Together
    /// they contain every variant.
    const RELEASED: &str = include_str!("stances.hex");

    #[test]
    fn the_reports_of_the_last_release_mean_the_same_and_have_the_same_bytes() {
        let mut lines = RELEASED.lines();
        while let Some((bytes, meaning)) = lines.next().zip(lines.next()) {
            let bytes = hex::decode(bytes).unwrap();
            let report = decode(&bytes).unwrap();
            assert_eq!(encode(&report), bytes);
            // The file has the type names of that release.
            let meaning = meaning.replace("SkipStance", "SkipReport");
            let meaning = meaning.replace("Wish(Wish", "Vote(PointVote");
            assert_eq!(
                format!("{report:?}").replace(", databases: None", ""),
                meaning.replace("Stance", "PointReport")
            );
        }
        assert_eq!(RELEASED.lines().count(), 8);
    }

    #[test]
    fn only_one_whole_digest_may_follow_a_report() {
        let report = PointReport {
            databases: Some(Digest::of(b"rows")),
            ..PointReport::default()
        };
        let bytes = encode(&report);
        assert_eq!(decode(&bytes), Some(report));
        assert_eq!(decode(&bytes[..bytes.len() - 1]), None);
        assert_eq!(decode(&[&bytes[..], &[0]].concat()), None);
    }
}
