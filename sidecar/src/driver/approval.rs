//! Rule 35: when this replica approves the successor that its administrator has given it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_behavior::{Version, adopted};
use byzantine_consensus::{Ask, Event, Frame, Sequence, Status};
use byzantine_proof::{Configuration, Member, ReplicaId};

use super::Driver;
use crate::peers::{PeerEvent, guest_id, is_guest};
use crate::telemetry::status::SuccessorStatus;

/// A replica has caught up if it has what was certified here one to two of these periods ago.
const LAG: Duration = Duration::from_secs(2);

/// A successor that may follow the current configuration.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Successor {
    pub(crate) configuration: Configuration,
    /// Whether it is approved, and not only proposed.
    pub(crate) approved: bool,
    /// The replicas that join with it, and their addresses.
    pub(crate) joining: Vec<(Member, String)>,
    /// The members that stay.
    pub(crate) staying: Vec<ReplicaId>,
}

/// What the administrator has given this replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Proposal {
    #[default]
    None,
    Valid(Arc<Successor>),
    Invalid(SuccessorStatus),
}

/// How far the approval has come.
pub(super) struct Approval {
    proposal: Proposal,
    /// What it waits for; `None` once the core has been told to approve.
    obstacle: Option<String>,
    /// The latest STATUS of each guest.
    guests: BTreeMap<ReplicaId, (Status, Instant)>,
    /// What was certified at the start of the previous period and of this one, and since when.
    marks: (Sequence, Sequence, Instant),
}

impl Approval {
    pub(super) fn new(certified: Sequence) -> Self {
        Self {
            proposal: Proposal::None,
            obstacle: None,
            guests: BTreeMap::new(),
            marks: (certified, certified, Instant::now()),
        }
    }

    fn successor(&self) -> Option<&Arc<Successor>> {
        match &self.proposal {
            Proposal::Valid(successor) => Some(successor),
            Proposal::None | Proposal::Invalid(_) => None,
        }
    }

    fn joining(&self) -> Vec<(Member, String)> {
        self.successor()
            .map_or_else(Vec::new, |it| it.joining.clone())
    }
}

impl Driver {
    /// Follows the administrator's files, and tells the core when the successor is approved.
    pub(super) fn review_successor(&mut self) {
        let (_, newer, since) = self.approval.marks;
        if since.elapsed() >= LAG {
            self.approval.marks = (newer, self.world.parts.ledger.sequence(), Instant::now());
        }
        if self.configuration.proposal.has_changed().unwrap_or(false) {
            let proposal = self.configuration.proposal.borrow_and_update().clone();
            self.take_proposal(proposal);
        }
        let waiting = self.approval.obstacle.is_some() && !self.core.is_suspended();
        let Some(successor) = self.approval.successor().filter(|_| waiting).cloned() else {
            return;
        };
        self.approval.obstacle = self.obstacle_to(&successor);
        if self.approval.obstacle.is_none() {
            let next = &successor.configuration;
            tracing::info!(configuration = next.number(), "approving a reconfiguration");
            self.events.push(Event::Approve(Some(next.to_text())));
        }
    }

    /// Starts the approval over, as after a restart of the core.
    pub(super) fn reset_approval(&mut self) {
        self.approval.obstacle = Some(String::new());
        self.events.push(Event::Approve(None));
    }

    fn take_proposal(&mut self, proposal: Proposal) {
        let before = self.approval.joining();
        self.approval.proposal = proposal;
        self.reset_approval();
        let joining = self.approval.joining();
        if joining != before {
            self.approval.guests.clear();
            let members = &self.world.others;
            self.inbox.peers.retain(|(id, _)| members.contains(id));
            self.inbox
                .peers
                .extend(self.world.parts.peers.admit(joining));
        }
    }

    /// Rule 35: what this replica waits for before it approves.
    fn obstacle_to(&self, successor: &Successor) -> Option<String> {
        let target = self.approval.marks.0;
        let staying = || successor.staying.iter().copied();
        if let Some(obstacle) = self.old_release(successor) {
            return Some(obstacle);
        }
        for (Member { id, .. }, address) in &successor.joining {
            let heard = self.approval.guests.get(&guest_id(*id));
            let Some((status, _)) = heard.filter(|(_, at)| at.elapsed() < LAG) else {
                return Some(format!(
                    "the new replica {id} is not connected yet; it must listen at {address}"
                ));
            };
            if status.executed < target {
                let done = status.executed;
                return Some(format!(
                    "the new replica {id} is catching up: at sequence {done} of {target}"
                ));
            }
        }
        // An abstention starts over in the successor, and ends only if that has a quorum without it.
        let votes = |id: &ReplicaId| match self.replica.peers().get(id) {
            _ if *id == self.config.replica => self.replica.standing().abstention.is_none(),
            status => status.is_some_and(|it| it.certified >= target && it.awaits.is_none()),
        };
        let guests = self.approval.guests.values();
        let next = successor.configuration.membership();
        let ready =
            staying().filter(votes).count() + guests.filter(|(it, _)| it.awaits.is_none()).count();
        let needed = next.order_quorum().max(next.reply_quorum());
        if ready < needed {
            return Some(format!(
                "only {ready} members of the new configuration are up to date and can vote, and \
                 it needs {needed}; start the others, or wait"
            ));
        }
        (!successor.approved).then(|| "it is proposed, and not approved yet".to_owned())
    }

    /// Rule 56: a replica whose release could not run in the successor.
    fn old_release(&self, successor: &Successor) -> Option<String> {
        let (behavior, current) = (
            successor.configuration.http().behavior,
            self.world.parts.behavior,
        );
        // Once a version is adopted, no member can delay a change by posing as a release without it.
        if adopted(current.number(), Some(behavior)) == current.number() {
            return None;
        }
        let mut lacking = self.world.parts.peers.lacking(Version::of(behavior));
        let old = lacking.find(|id| is_guest(*id) || successor.staying.contains(id))?;
        let who = if is_guest(old) {
            "a new replica".to_owned()
        } else {
            format!("replica {old}")
        };
        Some(format!(
            "{who} runs a release without behavior version {behavior}; upgrade its sidecar"
        ))
    }

    /// A guest may report its progress and ask for data. Nothing else of it is looked at.
    pub(super) fn on_guest(&mut self, from: ReplicaId, event: PeerEvent) {
        let PeerEvent::Frame { frame, room } = event else {
            return;
        };
        match frame {
            Frame::Status(status) => {
                self.approval.guests.insert(from, (status, Instant::now()));
            }
            Frame::Ask(Ask::Blobs(names)) => self.world.owe_blobs(from, names),
            Frame::Ask(Ask::Entries(_)) => {
                self.events.push(Event::Received { from, frame });
                self.permits.push(room);
            }
            Frame::State(message) => drop(self.transfer.try_send((from, message, room))),
            _ => {}
        }
    }

    pub(super) fn successor_status(&self) -> Option<SuccessorStatus> {
        let next = match &self.approval.proposal {
            Proposal::None => return None,
            Proposal::Invalid(status) => return Some(status.clone()),
            Proposal::Valid(successor) => &successor.configuration,
        };
        let (approvals, needed) = (
            self.replica.approvals(),
            self.config.membership.order_quorum(),
        );
        let waits = format!("{} of {needed} approvals", approvals.matching);
        Some(SuccessorStatus {
            number: next.number(),
            digest: next.digest().to_string(),
            approves: self.approval.obstacle.is_none(),
            approvals: approvals.matching,
            needed,
            detail: self.approval.obstacle.clone().unwrap_or(waits),
        })
    }
}
