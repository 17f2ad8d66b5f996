//! Rule 35: when this replica approves the successor that its administrator has given it, or else an
//! adoption.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::telemetry::status::SuccessorStatus;
use byzantine_behavior::{Version, adopted};
use byzantine_consensus::{Ask, Event, Frame, Sequence, Status};
use byzantine_peers::{PeerEvent, guest_id, is_guest};
use byzantine_proof::{Configuration, Member, ReplicaId};
use tokio::time::Instant;

use super::Driver;
use super::adoption::Adoption;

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

/// What the core has been told to approve.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    Nothing,
    Given,
    Adoption,
}

/// How far the approval has come.
pub(super) struct Approval {
    proposal: Proposal,
    /// What the proposal waits for.
    obstacle: Option<String>,
    choice: Choice,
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
            choice: Choice::Nothing,
            guests: BTreeMap::new(),
            marks: (certified, certified, Instant::now()),
        }
    }

    /// Whether the administrator has given a successor that may follow.
    pub(super) fn is_given(&self) -> bool {
        self.successor().is_some()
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
        if self.core.is_suspended() {
            return;
        }
        if let Some(successor) = self.approval.successor()
            && (self.approval.obstacle.is_some() || self.lacks_app_for(successor))
        {
            self.approval.obstacle = self.obstacle_to(successor);
        }
        self.review_adoption();
        self.choose();
    }

    /// An adoption is approved beside a given successor only once q others have decided for it.
    fn choose(&mut self) {
        let adoption = self.configuration.adoption.as_ref();
        let adoption = adoption.and_then(Adoption::approved);
        let given = self.approval.successor();
        let given = given.filter(|_| self.approval.obstacle.is_none());
        let choice = match (adoption, given) {
            (Some(_), _) => Choice::Adoption,
            (None, Some(_)) => Choice::Given,
            (None, None) => Choice::Nothing,
        };
        if choice == self.approval.choice {
            return;
        }
        let text = match (adoption, given) {
            (Some(text), _) => {
                tracing::info!("approving the adoption of a behavior version");
                Some(text.to_owned())
            }
            (None, Some(successor)) => {
                let next = &successor.configuration;
                tracing::info!(configuration = next.number(), "approving a reconfiguration");
                Some(next.to_text())
            }
            (None, None) => None,
        };
        self.approval.choice = choice;
        self.events.push(Event::Approve(text));
    }

    /// Starts the approval over, as after a restart of the core.
    pub(super) fn reset_approval(&mut self) {
        self.approval.obstacle = Some(String::new());
        self.approval.choice = Choice::Nothing;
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
        if let Some(obstacle) = self.old_release(successor) {
            return Some(obstacle);
        }
        if self.lacks_app_for(successor) {
            let why = "a later behavior version needs a quorum of apps, and this replica's app does \
                       not serve";
            return Some(why.to_owned());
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
                let cause = if done == Sequence(0) && status.certified >= target {
                    "; it has the log, and its app is not ready. If the replay of a Directory app \
                     differs there, run `byz snapshot` while no client writes"
                } else {
                    ""
                };
                return Some(format!(
                    "the new replica {id} is catching up: at sequence {done} of {target}{cause}"
                ));
            }
        }
        let guests = self.approval.guests.values();
        let next = successor.configuration.membership();
        let ready = self.up_to_date(successor.staying.iter().copied())
            + guests.filter(|(it, _)| it.awaits.is_none()).count();
        let needed = next.order_quorum().max(next.reply_quorum());
        if ready < needed {
            return Some(format!(
                "only {ready} members of the new configuration are up to date and can vote, and \
                 it needs {needed}; start the others, or wait"
            ));
        }
        (!successor.approved).then(|| "it is proposed, and not approved yet".to_owned())
    }

    /// How many of these members have caught up and can vote. An abstention starts over in the
    /// successor, and ends only if that has a quorum without it.
    pub(super) fn up_to_date(&self, members: impl Iterator<Item = ReplicaId>) -> usize {
        let target = self.approval.marks.0;
        let votes = |id: &ReplicaId| match self.replica.peers().get(id) {
            _ if *id == self.config.replica => self.replica.standing().abstention.is_none(),
            status => status.is_some_and(|it| it.certified >= target && it.awaits.is_none()),
        };
        members.filter(votes).count()
    }

    /// Whether the successor raises the behavior version.
    fn adopts(&self, successor: &Successor) -> bool {
        let current = self.world.parts.behavior.number();
        adopted(current, Some(successor.configuration.http().behavior)) != current
    }

    /// Rule 56: an administrator's adoption needs a quorum of apps too.
    fn lacks_app_for(&self, successor: &Successor) -> bool {
        self.adopts(successor) && !self.app_allows(successor.configuration.http().behavior)
    }

    /// Rule 56: a replica whose release could not run in the successor.
    fn old_release(&self, successor: &Successor) -> Option<String> {
        let behavior = successor.configuration.http().behavior;
        // Once a version is adopted, no member can delay a change by posing as a release without it.
        if !self.adopts(successor) {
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
            approves: self.approval.choice == Choice::Given,
            approvals: approvals.matching,
            needed,
            detail: self.approval.obstacle.clone().unwrap_or(waits),
        })
    }
}
