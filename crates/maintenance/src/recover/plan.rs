//! Decides from the reports where the log continues, and what that may lose. It does no I/O.

mod directory;
mod durable;

use std::collections::BTreeMap;
use std::fmt;

use byzantine_base::config::StateKind;
use byzantine_behavior::Feature;
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{Carried, Ending, LedgerState, Members, Obstacle, Record};
use byzantine_proof::{
    Chain, ChainError, Checkpoint, Configuration, Digest, Member, Membership, Reconfiguration,
    Recovery, ReplicaId,
};
use byzantine_recovery::Floor;
use byzantine_store::ledger_copy::verifier;

use super::confirmation::{Confirmation, Trusted};
use super::copies::Copies;
use super::error::{LEAVE_OUT, refused};
use super::holdings::{Goal, Preference};
use super::pins::Pins;
use super::sources::{Proved, Sources};
use super::{Report, Result, Service, agreement, app_data};

/// More than a replica keeps for all its app versions.
const MAX_SNAPSHOTS: usize = 128;

const NEVER_AGAIN: &str = "The lost members must never start again";

/// A recovery, as the reports determine it.
pub struct Plan {
    /// It ends with the recovery record.
    pub(super) chain: Chain,
    pub(super) end: LedgerState,
    pub(super) carried: Carried,
    state: StateKind,
    confirmation: Confirmation,
    /// No member may begin worse than this.
    pub(super) preference: Preference,
    /// By replica, that of a backup last.
    pub(super) reports: Vec<Report>,
    /// The end of each log that a survivor has proved.
    pub(super) witnesses: Vec<LedgerState>,
    /// What every new member gets beside its keys.
    pub(super) pins: Pins,
    /// One line for each report.
    findings: Vec<String>,
    /// The survivors whose data an installation needs, and how messages call them.
    pub(super) sources: Vec<(ReplicaId, String)>,
    /// What the app is rebuilt from.
    remarks: Vec<String>,
    /// By survivor, the highest ordinal with which the data of its `Durable` app can be used.
    pub(super) usable_calls: BTreeMap<ReplicaId, u64>,
    /// What becomes of the data of a `Durable` app.
    pub(super) app_data: Option<String>,
    /// The kept files of a `Directory` app.
    pub(super) copies: Copies,
    pub(super) risks: Vec<String>,
}

impl Plan {
    /// Rules 70 to 72: the plan for these reports, in any order. There must be one of each member.
    pub fn decide(service: &Service, mut reports: Vec<Report>) -> Result<Self> {
        reports.sort_by_key(|it| (it.new_member().is_none(), it.replica));
        check_distinct(&reports)?;
        check_secrets(&reports)?;
        let longest = longest_chain(service, &reports)?;
        let (proved, findings) = verify(&longest, &reports);
        check_proofs(&longest, &proved)?;
        let end = end_of_log(&longest, &proved)?;
        let chain = chain_up_to(&longest, &end)?;
        let old = chain.current().membership();
        let is_newest = chain.steps().len() == longest.steps().len();
        let voters = voters(old, &proved, is_newest)?;
        let records = proved.iter().flat_map(|it| &it.remains.window);
        let records: Vec<Record> = records.cloned().collect();
        let members = Members::of(&chain, verifier);
        let carried = Carried::above(end.sequence, &members, WINDOW, &records);
        let mut confirmation = confirmation(&chain, service.state, &proved);
        let goal = Goal {
            chain: &chain,
            end: &end,
            state: service.state,
            confirmation: &confirmation,
        };
        let sources = Sources::choose(goal, &proved)?;
        let needed = old.n() - old.order_quorum() + 1;
        let mut risks = risks(needed, voters, carried.obstacle, is_newest);
        let (trusted, risk) = sources.trusted.unzip();
        confirmation.trusted = Trusted::Only(trusted);
        risks.extend(risk);
        let name = app_data::usable_name(proved.iter().map(|it| it.remains), chain.current().app());
        let usable_call = |it: &Proved<'_>| {
            let last = app_data::last_usable_call(it.remains, &name, (end.ordinal, &carried));
            Some((it.report.replica, last?))
        };
        let log = (&chain, &end, &carried);
        let copies = directory::copies(log, &proved, sources.start, !risks.is_empty());
        risks.extend_from_slice(&copies.risks);
        Ok(Self {
            sources: directory::with_donor(sources.survivors, &copies, &proved),
            copies,
            preference: sources.preference,
            remarks: sources.remarks,
            usable_calls: proved.iter().filter_map(usable_call).collect(),
            app_data: (service.state == StateKind::Durable).then(|| app_data::SET_ASIDE.to_owned()),
            pins: agreement::pins(&reports, &service.beside_secret)?,
            chain: with_record(service, chain.clone(), (&end, &carried), &reports)?,
            witnesses: proved.into_iter().map(|it| it.end).collect(),
            state: service.state,
            confirmation,
            risks,
            end,
            carried,
            findings,
            reports,
        })
    }

    /// What administrators and clients accept.
    pub fn digest(&self) -> Digest {
        self.chain.current().digest()
    }

    /// The configurations, up to the one that the recovery begins.
    pub const fn chain(&self) -> &Chain {
        &self.chain
    }

    /// Whether an acknowledged request may be lost even if the survivors are correct, or the plan
    /// relies on one survivor's app.
    pub const fn may_lose(&self) -> bool {
        !self.risks.is_empty()
    }

    /// Whether the app restarts with new random numbers before the first new call.
    pub fn renews_randomness(&self) -> bool {
        renews_randomness(self.state, self.chain.current(), self.end.ordinal)
    }

    /// The name of the directory to which a replica's old files are moved.
    pub fn aside(&self) -> String {
        format!("before-recovery-{:.16}", self.digest().to_string())
    }

    pub(super) const fn goal(&self) -> Goal<'_> {
        Goal {
            chain: &self.chain,
            end: &self.end,
            state: self.state,
            confirmation: &self.confirmation,
        }
    }

    pub(super) fn member(&self, replica: ReplicaId) -> Result<&Member> {
        let member = self.chain.current().membership().member(replica);
        member.ok_or_else(|| {
            let why = format!("replica {replica} is not a member of the recovered service");
            refused(why, "keep it stopped")
        })
    }
}

/// What a person needs to know before accepting it.
impl fmt::Display for Plan {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.findings {
            writeln!(out, "{line}")?;
        }
        let (new, time) = (self.chain.current().membership(), self.end.time.0);
        let time = std::time::UNIX_EPOCH + std::time::Duration::from_millis(time);
        let sources: Vec<&str> = self.sources.iter().map(|(_, name)| &**name).collect();
        writeln!(
            out,
            "Epoch {} continues the log after sequence {} ({}), with the data of {}.\n\
             Prepared batches that are ordered again: {}.",
            new.epoch(),
            self.end.sequence,
            humantime::format_rfc3339_seconds(time),
            sources.join(" and "),
            self.carried.batches.len(),
        )?;
        for line in self
            .remarks
            .iter()
            .chain(&self.copies.remarks)
            .chain(&self.app_data)
        {
            writeln!(out, "{line}")?;
        }
        let but = "unless a survivor was faulty or was restored from an old copy";
        match (self.risks.is_empty(), self.repeats_unchecked_writes()) {
            (true, false) => writeln!(out, "No acknowledged request is lost, {but}.")?,
            (true, true) => {
                writeln!(out, "Every acknowledged request stays in the log, {but}.")?;
                writeln!(out, "{}", directory::NOT_CHECKED)?;
            }
            (false, true) => writeln!(out, "{}", directory::NOT_CHECKED)?,
            (false, false) => {}
        }
        for risk in &self.risks {
            writeln!(out, "MAY BE LOST: {risk}.")?;
        }
        write!(out, "digest {}", self.digest())
    }
}

/// Rule 107: whether a recovery of this configuration, after so many calls, restarts the app with new
/// random numbers. Before the first call there is no restart point.
pub(crate) fn renews_randomness(state: StateKind, of: &Configuration, calls: u64) -> bool {
    state == StateKind::Directory && of.http().has(Feature::FreshRandomness) && calls > 0
}

fn check_secrets(reports: &[Report]) -> Result<()> {
    let mut known = reports.iter().filter(|it| it.secret.is_some());
    let first = known.next();
    match first.zip(known.find(|it| Some(it.secret) != first.map(|first| first.secret))) {
        None => Ok(()),
        Some((one, other)) => Err(refused(
            format!("{} and {} have different secrets", one.name(), other.name()),
            "give every replica the survivors' secret, and inspect it again",
        )),
    }
}

/// Rule 70: the newest configuration that a report proves.
fn longest_chain(service: &Service, reports: &[Report]) -> Result<Chain> {
    let (mut longest, mut holder) = (service.first.clone(), String::new());
    for report in reports {
        let chain = chain_of(service, report)?;
        let mut pairs = longest.steps().iter().zip(chain.steps());
        if pairs.any(|(one, other)| one.configuration() != other.configuration()) {
            let why = format!(
                "{holder} and {} have conflicting configurations",
                report.name()
            );
            return Err(refused(why, LEAVE_OUT));
        }
        if chain.steps().len() > longest.steps().len() {
            (longest, holder) = (chain, report.name());
        }
    }
    Ok(longest)
}

/// A report's valid proofs, and the one that its log ends with if it had no time to store that.
fn chain_of(service: &Service, report: &Report) -> Result<Chain> {
    let mut chain = service.first.clone();
    for proof in report
        .proofs
        .iter()
        .map_while(|it| Reconfiguration::parse(it).ok())
    {
        match chain.extend(proof) {
            Ok(()) => {}
            Err(ChainError::Unaccepted(_)) => {
                return Err(refused(
                    format!(
                        "{} has the record of a recovery that is not accepted",
                        report.name()
                    ),
                    "if you recovered the service before, add --accept-recovery with that digest; \
                     otherwise the survivor is faulty, so move its directories away",
                ));
            }
            Err(_) => break,
        }
    }
    let remains = report.remains.as_ref().ok();
    if let Some((text, remains)) = remains.and_then(|it| it.successor.clone()).zip(remains) {
        let checkpoint = remains.holdings.end.clone();
        if let Some(proof) = (Ending { text, checkpoint }).proof(chain.current().membership()) {
            // It fails if the proof was stored.
            let _ = chain.extend(proof);
        }
    }
    Ok(chain)
}

/// The survivors with a valid certificate, and a line about each report.
fn verify<'a>(chain: &Chain, reports: &'a [Report]) -> (Vec<Proved<'a>>, Vec<String>) {
    let (members, mut proved) = (Members::of(chain, verifier), Vec::new());
    let finding = |report: &'a Report| {
        let found = report
            .remains
            .as_ref()
            .map_err(String::as_str)
            .and_then(|remains| {
                if remains.holdings.snapshots.len() > MAX_SNAPSHOTS {
                    return Err("it reports more snapshots than a replica keeps");
                }
                let end = LedgerState::proved(remains.holdings.end.clone(), &members);
                let why = "its log does not end with a certificate of the service's members";
                Ok((remains, end.ok_or(why)?))
            });
        let (remains, end) = match found {
            Ok(found) => found,
            Err(why) => return format!("{}: not used, because {why:.200}", report.name()),
        };
        let votes = if remains.remembers_votes {
            "with"
        } else {
            "without"
        };
        let (name, sequence) = (report.name(), end.sequence);
        proved.push(Proved {
            report,
            remains,
            end,
        });
        format!("{name}: certified up to sequence {sequence}, {votes} its votes")
    };
    let findings = reports.iter().map(finding).collect();
    (proved, findings)
}

/// A member whose report is repeated would count twice towards a quorum.
fn check_distinct(reports: &[Report]) -> Result<()> {
    let mut seen = std::collections::BTreeSet::new();
    let mut members = reports.iter().filter(|it| it.new_member().is_some());
    let Some(repeated) = members.find(|it| !seen.insert(it.replica)) else {
        return Ok(());
    };
    Err(refused(
        format!("{} has more than one report", repeated.name()),
        "give exactly one report of every member, also of those without data",
    ))
}

/// A reconfiguration that keeps the keys leaves certificates valid, so only the ledger shows it.
fn check_proofs(longest: &Chain, proved: &[Proved<'_>]) -> Result<()> {
    let known = longest.current().number();
    let Some(later) = proved.iter().find(|it| it.remains.configuration > known) else {
        return Ok(());
    };
    let (name, found) = (later.report.name(), later.remains.configuration);
    Err(refused(
        format!(
            "{name} has run in configuration {found}, and the proofs end at configuration {known}"
        ),
        "restore the directory `configurations` beside its keys from a backup or another member, \
         and inspect it again; if that survivor is faulty, move its directories away",
    ))
}

/// Rule 70: the highest certificate, or that of a RECONFIGURE which directly follows it.
fn end_of_log(chain: &Chain, proved: &[Proved<'_>]) -> Result<LedgerState> {
    let Some(highest) = proved.iter().max_by_key(|it| it.end.sequence) else {
        return Err(refused(
            "no survivor has a certified log",
            "if no replica has lost its data, start the service; otherwise recover from a backup, \
             or create a new service",
        ));
    };
    let differs = |it: &&Proved<'_>| {
        it.end.sequence == highest.end.sequence && it.end.frontier != highest.end.frontier
    };
    if let Some(other) = proved.iter().find(differs) {
        let (one, other) = (highest.report.name(), other.report.name());
        let why = format!("{one} and {other} have conflicting certified logs");
        return Err(refused(why, LEAVE_OUT));
    }
    let next = highest.end.sequence.next();
    let step = chain
        .end_of(next.0)
        .filter(|_| Goal::is_proved(chain, next));
    let ended = step.and_then(|it| LedgerState::stored(Ending::proved(it).checkpoint));
    Ok(ended.unwrap_or_else(|| highest.end.clone()))
}

/// The configurations that have begun by the end of the log.
fn chain_up_to(longest: &Chain, end: &LedgerState) -> Result<Chain> {
    if longest.start() <= end.sequence.0 {
        return Ok(longest.clone());
    }
    let (first, steps) = (longest.at(0), longest.steps().iter());
    let accepted = steps.clone().filter_map(|it| it.proof().recovery_digest());
    let mut chain =
        Chain::new(first.membership().clone(), first.http().clone()).accepting(accepted);
    for step in steps.take_while(|it| it.sequence() <= end.sequence.0) {
        chain.extend(step.proof().clone()).map_err(invalid)?;
    }
    Ok(chain)
}

/// The number of members that have their keys and votes, unless they need no recovery.
fn voters(old: &Membership, proved: &[Proved<'_>], is_newest: bool) -> Result<usize> {
    let voters = proved.iter().filter(|it| it.remains.remembers_votes);
    let voters = voters.filter(|it| old.members().iter().any(|m| it.report.is_of(m)));
    let (voters, members) = (voters.count(), old.n());
    if voters >= old.order_quorum() && is_newest {
        return Err(refused(
            format!("the quorum is not lost: {voters} of {members} members are intact"),
            "start the service, and replace any lost members with `byz reconfigure`",
        ));
    }
    Ok(voters)
}

fn confirmation(chain: &Chain, state: StateKind, proved: &[Proved<'_>]) -> Confirmation {
    let reported = proved.iter().flat_map(|it| {
        let snapshots = it.remains.holdings.snapshots.iter();
        snapshots.map(|one| (it.report.replica, one.clone()))
    });
    let members = chain.current().membership();
    // Rule 90: outvoted apps take snapshots too, and a report does not say who vouches for one.
    let enough = if state == StateKind::Directory && directory::has_quorum_responses(chain) {
        members.order_quorum()
    } else {
        members.f() + 1
    };
    let floor = Floor::of(chain).map(|it| it.digest);
    Confirmation::new(reported.collect(), enough, floor)
}

fn risks(needed: usize, voters: usize, obstacle: Option<Obstacle>, is_newest: bool) -> Vec<String> {
    let mut risks = Vec::new();
    if voters < needed {
        risks.push(format!(
            "any later request. Survivors that have their keys and votes: {voters}, and {needed} \
             are needed to rule that out. {NEVER_AGAIN}"
        ));
    }
    if !is_newest {
        let what = "a reconfiguration that no survivor's log reaches, and all requests around it. \
                    Clients that followed it need the new policy";
        risks.push(format!("{what}. {NEVER_AGAIN}"));
    }
    let early = obstacle.map(|obstacle| match obstacle {
        Obstacle::Resolve => {
            "responses on which the apps disagreed. Carrying stopped early, at the batch that \
             resolved them, so those requests may get other responses"
        }
        Obstacle::Reconfigure => {
            "a prepared reconfiguration, and whatever its members served without the survivors. \
             Carrying stopped early, at that batch"
        }
        _ => "later requests. Carrying stopped early, at a batch that cannot be ordered again",
    });
    risks.extend(early.map(|what| match obstacle {
        Some(Obstacle::Reconfigure) => format!("{what}. {NEVER_AGAIN}"),
        _ => what.to_owned(),
    }));
    risks
}

/// Rule 72: appends the recovery record.
fn with_record(
    service: &Service,
    chain: Chain,
    (end, carried): (&LedgerState, &Carried),
    reports: &[Report],
) -> Result<Chain> {
    let (old, members) = (chain.current(), chain.current().membership());
    let tree = Checkpoint {
        origin: members.origin().clone(),
        size: end.frontier.size(),
        root: end.frontier.root(),
    };
    let recovery = Recovery::new(tree, carried.batches.iter().map(|it| it.digest).collect());
    let mut seats = old.seats().to_vec();
    for (seat, incarnation) in seats.iter_mut().zip(&service.incarnations) {
        seat.incarnation = *incarnation;
    }
    let next = old.recovered(recovery, new_members(members, reports)?, seats);
    let next = next.map_err(invalid)?;
    let ending = end.checkpoint.clone().map(|checkpoint| Ending {
        text: next.to_text(),
        checkpoint,
    });
    let record = ending.and_then(|it| it.proof(chain.at(end.sequence.0).membership()));
    let record = record.ok_or_else(|| invalid("the certificate has no batch leaf"))?;
    let mut chain = chain.accepting([next.digest()]);
    chain.extend(record).map_err(invalid).map(|()| chain)
}

fn new_members(old: &Membership, reports: &[Report]) -> Result<Membership> {
    let member = |id| {
        let mut own = reports
            .iter()
            .filter_map(Report::new_member)
            .filter(|it| it.id == id);
        match (own.next(), own.next()) {
            (Some(member), None) => Ok(member),
            _ => Err(refused(
                format!("replica {id} needs exactly one report"),
                "run `byz recover inspect` for every member, also for those without data",
            )),
        }
    };
    let members = old.ids().map(member).collect::<Result<_>>()?;
    let small = |count: usize| u8::try_from(count).unwrap_or(u8::MAX);
    let (faults, quorum) = (small(old.f()), small(old.reply_quorum()));
    Membership::new(
        old.service().clone(),
        old.epoch() + 1,
        faults,
        quorum,
        members,
    )
    .map_err(invalid)
}

fn invalid(why: impl fmt::Display) -> super::RecoveryError {
    let why = format!("the reports make no valid configuration: {why}");
    refused(
        why,
        "inspect every replica again, each with a key directory of its own",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_risk_that_lost_members_still_serve_says_that_they_must_not_start() {
        for found in [
            risks(2, 1, None, true),
            risks(2, 2, None, false),
            risks(2, 2, Some(Obstacle::Reconfigure), true),
        ] {
            assert!(
                found.concat().contains("must never start again"),
                "{found:?}"
            );
        }
    }
}
