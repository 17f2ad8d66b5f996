//! Which files to approve, and the words that say what that means.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use byzantine_behavior::Feature;
use byzantine_cli_base::output::{quoted, summary};
use byzantine_proof::Digest;
use byzantine_recovery::{ChosenCopy, KeptCopy, choose_copy, excuse_outvoted, needs_serving_files};
use byzantine_status::{FileGroup, KeptFiles, PeerSnapshot, PointStatus, Remedy, Reports, Status};

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::target::Order;

/// How many digits of a digest tell copies apart in the list.
const SHORT_DIGEST: usize = 12;

/// How many files a line of the plan names.
const NAMED_FILES: usize = 3;

/// What the administrator has asked for.
#[derive(Clone, Copy)]
pub(super) struct Choice<'a> {
    pub(super) without: &'a [usize],
    pub(super) digest: Option<Digest>,
    /// The replica whose files it must be.
    pub(super) replica: Option<u8>,
    /// The arguments that name the service.
    pub(super) service: &'a str,
}

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) text: String,
    pub(super) digest: Digest,
    /// The replicas that have the files.
    pub(super) holders: Vec<u8>,
    /// The sentence of the text that says what may be lost.
    pub(super) outlook: String,
    /// Whether a loss is known, or cannot be ruled out.
    pub(super) may_lose: bool,
    /// Whether it is known.
    pub(super) loses: bool,
    finished: u64,
    /// Whether an acknowledged write is known to follow `finished`.
    pub(super) lacks_write: bool,
    /// The replicas that get the approval, unless all do.
    pub(super) only: Option<Vec<u8>>,
}

impl Plan {
    /// For use once the user has accepted what may be lost.
    pub(super) const fn order(&self) -> Order {
        Order::Files {
            digest: self.digest,
            finished: self.finished,
            accepts_loss: self.lacks_write,
        }
    }

    pub(super) fn is_for(&self, replica: usize) -> bool {
        let is_named = |only: &Vec<u8>| only.iter().any(|it| usize::from(*it) == replica);
        self.only.as_ref().is_none_or(is_named)
    }
}

impl Choice<'_> {
    /// Refuses options that can leave no copy. `replicas` are those of this administrator.
    pub(super) fn check(&self, replicas: &[usize]) -> Result<(), CliError> {
        match self.replica {
            Some(chosen) if !replicas.contains(&chosen.into()) => Err(failure(
                format!("the service has no replica {chosen} here"),
                format!("give --replica one of {}", summary(replicas)),
            )),
            Some(_) if self.digest.is_some() || !self.without.is_empty() => Err(failure(
                "--replica names the files already",
                "leave out --without and --digest",
            )),
            _ => Ok(()),
        }
    }

    /// From the files that the replicas have named in a pause.
    pub(super) fn of_paused(&self, statuses: &Reports) -> Result<Plan, CliError> {
        let weak_quorum = statuses.size().faults() + 1;
        // A replica that has yet to stop is no reason to wait.
        self.of_copies(copies_in(statuses), 0, weak_quorum)
    }

    /// From what each replica has stored about its own files.
    pub(super) fn of_stopped(
        &self,
        copies: Vec<KeptFiles>,
        members: usize,
        weak_quorum: usize,
    ) -> Result<Plan, CliError> {
        let too_few = || {
            failure(
                "too few replicas have kept files after a replay that differed",
                "start the service, which keeps the files before it replays; then follow the \
                 advice of `byz status` while the service runs",
            )
        };
        let count = copies.len();
        if count < weak_quorum {
            return Err(too_few());
        }
        // Another replica may have served until the stop, and have better files.
        let plan = self.of_copies(copies, members, weak_quorum)?;
        (!plan.may_lose || count == members)
            .then_some(plan)
            .ok_or_else(too_few)
    }

    /// The replicas whose serving apps must be stopped for their files before there is a plan.
    pub(super) fn apps_to_stop(&self, statuses: &Reports) -> Vec<u8> {
        let weak_quorum = statuses.size().faults() + 1;
        let all = copies_in(statuses);
        // A digest that no copy has is a mistake, and must not cost the last app that serves.
        let is_unknown = |named: Digest| all.iter().all(|it| it.digest != named.to_string());
        if !all.is_empty() && self.digest.is_some_and(is_unknown) {
            return Vec::new();
        }
        let copies = self.judged(&all, weak_quorum);
        let reports = || statuses.present();
        let halted = reports().filter_map(Status::remedy).count();
        let (best, quorum) = (choose_copy(&copies, weak_quorum), statuses.size().quorum());
        let is_needed = statuses.remedy().is_none_or(|it| it.0 == Remedy::KeptFiles)
            && needs_serving_files(best.as_ref(), halted, quorum);
        let serving =
            reports().filter(|it| is_needed && it.points().is_some_and(|it| it.files_needed));
        serving.map(|it| it.replica).collect()
    }

    pub(super) fn of_running(&self, statuses: &Reports) -> Result<Plan, CliError> {
        let weak_quorum = statuses.size().faults() + 1;
        let members = statuses.size().members();
        let refused = "the service does not need its kept files";
        match statuses.remedy() {
            None => Err(failure(
                format!("{refused}: no replica reports a Directory app whose replay differs"),
                format!(
                    "see `byz status`, and wait for any replay; to make a snapshot of an app that \
                     serves, run `byz snapshot{}`",
                    self.service
                ),
            )),
            Some((Remedy::TrustSnapshot, _)) => self.of_snapshots(statuses),
            Some((Remedy::KeptFiles | Remedy::NoCopy, count)) if count < statuses.witnesses() => {
                let why = "too few replicas report that their replays differ";
                Err(failure(why, Remedy::Wait.next_step(self.service)))
            }
            Some((Remedy::KeptFiles | Remedy::NoCopy, _)) => {
                self.of_copies(copies_in(statuses), members, weak_quorum)
            }
            Some((other, _)) => Err(failure(
                format!("{refused} yet"),
                other.next_step(self.service),
            )),
        }
    }

    fn of_copies(
        &self,
        mut all: Vec<KeptFiles>,
        members: usize,
        weak_quorum: usize,
    ) -> Result<Plan, CliError> {
        all.retain(|it| Digest::from_hex(&it.digest).is_some());
        if let Some(chosen) = self.replica {
            return self.of_replica(chosen, all, members, weak_quorum);
        }
        let copies = self.judged(&all, weak_quorum);
        let mut lines = vec!["kept files:".to_owned()];
        lines.extend(all.iter().map(|it| self.described(it, &all, weak_quorum)));
        let Some(chosen) = choose_copy(&copies, weak_quorum) else {
            return Err(self.nothing_left(&lines));
        };
        let is_absent = |it: &usize| all.iter().all(|copy| usize::from(copy.replica) != *it);
        let absent = (0..members).filter(|it| chosen.may_lose && is_absent(it));
        lines.extend(absent.map(|it| {
            format!("  replica {it}: names no files. If it has some, start it, or see `byz status`")
        }));
        let holders = all.iter().filter(|it| chosen.holders.contains(&it.replica));
        let holders: Vec<&KeptFiles> = holders.collect();
        let (outlook, loses) = outlook(&chosen, &holders);
        lines.extend([
            basis(&chosen),
            format!("digest: {}", chosen.digest),
            outlook.clone(),
        ]);
        Ok(Plan {
            text: lines.join("\n"),
            digest: chosen.digest,
            holders: chosen.holders.clone(),
            outlook,
            may_lose: chosen.may_lose,
            loses,
            finished: chosen.finished,
            lacks_write: holders.iter().any(|copy| copy.lacks > Some(copy.finished)),
            only: None,
        })
    }

    /// Equal copies speak for the chosen one only if they rule out a loss. Otherwise a faulty replica
    /// could repeat its digest, and be trusted in its place.
    fn of_replica(
        &self,
        chosen: u8,
        all: Vec<KeptFiles>,
        members: usize,
        weak_quorum: usize,
    ) -> Result<Plan, CliError> {
        let Some(own) = all.iter().find(|it| it.replica == chosen) else {
            return Err(failure(
                format!("replica {chosen} names no files"),
                "start it if it is down, or choose another; without --replica, the command lists them",
            ));
        };
        let equal = Choice {
            digest: Digest::from_hex(&own.digest),
            replica: None,
            ..*self
        };
        let plan = equal.of_copies(all.clone(), members, weak_quorum)?;
        if !plan.may_lose {
            return Ok(plan);
        }
        let others = all.iter().map(|it| usize::from(it.replica));
        let without: Vec<usize> = others.filter(|it| *it != usize::from(chosen)).collect();
        let without = &without[..];
        Choice { without, ..equal }.of_copies(all, members, weak_quorum)
    }

    /// The copies that the options allow.
    fn judged(&self, all: &[KeptFiles], weak_quorum: usize) -> Vec<KeptCopy> {
        let allowed = all.iter().filter(|it| self.allows(it.replica, &it.digest));
        let judge = |files| {
            let mut copy = judged(files)?;
            copy.is_contradicted = !contradicted(files, all, weak_quorum).is_empty();
            Some(copy)
        };
        allowed.filter_map(judge).collect()
    }

    fn of_snapshots(&self, statuses: &Reports) -> Result<Plan, CliError> {
        fn offered(points: &PointStatus) -> &[PeerSnapshot] {
            let is_stuck = points.remedy == Some(Remedy::TrustSnapshot);
            if is_stuck { &points.snapshots } else { &[] }
        }
        let all = claims(statuses, offered, |it| it.replica, false);
        let parsed =
            |it: &PeerSnapshot| Some((it.replica, Digest::from_hex(&it.digest)?, it.ordinal));
        let all: Vec<_> = all.iter().filter_map(parsed).collect();
        let mut lines = vec!["snapshots of the replicas that serve:".to_owned()];
        for (replica, digest, ordinal) in &all {
            let name = short(&digest.to_string());
            lines.push(format!("  replica {replica}: {name}, after call {ordinal}"));
        }
        // A faulty replica must not be preferred for claiming a late call.
        let rank = |one: &&(u8, Digest, u64)| {
            let equal = all.iter().filter(|it| it.1 == one.1).count();
            let as_late = all.iter().filter(|it| it.2 == one.2).count();
            (equal, as_late, Reverse(one.0))
        };
        let allowed = all.iter().filter(|it| self.allows(it.0, &it.1.to_string()));
        let Some(&(replica, digest, finished)) = allowed.max_by_key(rank) else {
            return Err(self.nothing_left(&lines));
        };
        let is_stuck = |report: &&Status| report.remedy() == Some(Remedy::TrustSnapshot);
        let only: Vec<u8> = statuses
            .present()
            .filter(is_stuck)
            .map(|it| it.replica)
            .collect();
        let outlook = format!(
            "None is agreed, so this trusts replica {replica}: if it is faulty, {} may get a wrong \
             state.",
            named(&only)
        );
        lines.push(format!(
            "{outlook}\ndigest: {digest}\nThe replicas that serve are not changed."
        ));
        let holders = all.iter().filter(|it| it.1 == digest);
        Ok(Plan {
            text: lines.join("\n"),
            digest,
            holders: holders.map(|it| it.0).collect(),
            outlook,
            // So many replicas could outvote those that have the right state.
            may_lose: only.len() > statuses.size().faults(),
            loses: false,
            finished,
            lacks_write: false,
            only: Some(only),
        })
    }

    fn allows(&self, replica: u8, digest: &str) -> bool {
        !self.without.contains(&replica.into())
            && self.digest.is_none_or(|it| it.to_string() == digest)
    }

    fn nothing_left(&self, list: &[String]) -> CliError {
        if list.len() == 1 {
            let next = Remedy::NoCopy.next_step(self.service);
            return failure("no replica reports files to continue from", next);
        }
        failure(
            format!("the options leave none of the {}", list.join("\n")),
            "check --without and --digest. If a replica with those files is not listed, restore its \
             connection to the others",
        )
    }

    fn described(&self, copy: &KeptFiles, all: &[KeptFiles], weak_quorum: usize) -> String {
        let (replica, finished) = (copy.replica, copy.finished);
        let range = match copy.begun {
            Some(begun) if begun <= finished => format!("calls up to {finished}"),
            Some(begun) => format!("calls up to {finished}, and perhaps up to {begun}"),
            None if finished == 0 => "an unknown range of calls".to_owned(),
            None => format!("calls up to {finished}, and perhaps later ones"),
        };
        let ending = match (copy.begun, copy.crash_safe) {
            _ if copy.saved => "the app stopped in order",
            (None, _) if finished == 0 => "they may be those of an unfinished replay",
            (None, _) => "its machine has restarted since",
            (_, true) if copy.terminated => "the app got SIGTERM, and is crash-safe",
            (_, true) => "the app did not stop cleanly, and is crash-safe",
            _ if copy.terminated => "the app got SIGTERM, and is not declared crash-safe",
            (_, false) => "the app did not stop cleanly, and is not declared crash-safe",
        };
        let (name, bytes) = (short(&copy.digest), copy.bytes);
        let mut parts = vec![format!("{name}, {bytes} bytes, {range}"), ending.to_owned()];
        parts.extend(
            copy.lacks
                .map(|it| format!("lacks the acknowledged write {it}")),
        );
        parts.extend(copy.outvoted.then(|| "the app was outvoted".to_owned()));
        let odd = contradicted(copy, all, weak_quorum).join(", ");
        parts.extend((!odd.is_empty()).then(|| format!("f+1 others agree against it in {odd}")));
        let is_left_out = !self.allows(replica, &copy.digest);
        parts.extend(is_left_out.then(|| "left out".to_owned()));
        format!("  replica {replica}: {}", parts.join("; "))
    }
}

/// Whether a replica has named its kept files, or has halted without any.
pub(super) fn has_shown_files(status: &Status) -> bool {
    let is_own = |it: &KeptFiles| it.replica == status.replica;
    status
        .points()
        .is_some_and(|it| it.remedy.is_some() || it.copies.iter().any(is_own))
}

/// The kept files of a replica whose app has halted.
pub(super) fn halted_files(status: &Status) -> Option<&KeptFiles> {
    let points = status.points().filter(|it| it.remedy.is_some())?;
    points.copies.iter().find(|it| it.replica == status.replica)
}

fn copies_in(statuses: &Reports) -> Vec<KeptFiles> {
    let all = claims(statuses, |it| &it.copies, |it| it.replica, true);
    let behavior = statuses.reached(|report| Some(report.behavior));
    excused(all, behavior.unwrap_or(0), statuses.size().quorum())
}

/// Rule 89: an outvoted app keeps serving, so that says nothing against files that a quorum has.
pub(super) fn excused(mut all: Vec<KeptFiles>, behavior: u32, quorum: usize) -> Vec<KeptFiles> {
    if Feature::QuorumResponses.is_in(behavior) {
        let mut copies: Vec<KeptCopy> = all.iter().filter_map(judged).collect();
        excuse_outvoted(&mut copies, quorum);
        for files in &mut all {
            let copy = copies.iter().find(|it| it.replica == files.replica);
            files.outvoted &= copy.is_none_or(|it| it.is_outvoted);
        }
    }
    all
}

/// The first files of a copy on whose content f+1 credible other copies agree against it. A file
/// that differs on all replicas, such as a log, counts against none.
fn contradicted(copy: &KeptFiles, all: &[KeptFiles], weak_quorum: usize) -> Vec<String> {
    let is_witness = |it: &&KeptFiles| {
        let can_tell = !it.groups.is_empty() && !copy.groups.is_empty();
        can_tell && judged(it).is_some_and(|it| it.is_credible())
    };
    let witnesses: Vec<&KeptFiles> = all.iter().filter(is_witness).collect();
    let against = |number: u8| {
        let (own, said) = (group(copy, number), witnesses.iter());
        let said: Vec<_> = said.map(|it| group(it, number)).collect();
        let is_agreed = |one| said.iter().filter(|it| **it == one).count() >= weak_quorum;
        let other = said.iter().find(|it| **it != own && is_agreed(**it))?;
        let named = other.or(own).filter(|_| !is_agreed(own))?;
        Some(quoted(&named.path))
    };
    (0..=u8::MAX)
        .filter_map(against)
        .take(NAMED_FILES)
        .collect()
}

fn group(copy: &KeptFiles, number: u8) -> Option<&FileGroup> {
    copy.groups.iter().find(|it| it.number == number)
}

/// What is reported about each replica, once. With `own_word`, a replica that has responded speaks
/// for itself. Of any other, f+1 must report the same, or all that report such a list.
fn claims<T: Clone + PartialEq>(
    statuses: &Reports,
    list: fn(&PointStatus) -> &[T],
    about: fn(&T) -> u8,
    own_word: bool,
) -> Vec<T> {
    let reports = || statuses.present();
    let lists = || reports().filter_map(Status::points).map(list);
    let needed = statuses
        .witnesses()
        .min(lists().filter(|it| !it.is_empty()).count());
    let claim = |replica: u8| {
        let is_about = |it: &&T| about(it) == replica;
        if let Some(own) = reports().find(|it| own_word && it.replica == replica) {
            return list(own.points()?).iter().find(is_about).cloned();
        }
        let said: Vec<&T> = lists().filter_map(|it| it.iter().find(is_about)).collect();
        let is_confirmed = |one: &&&T| said.iter().filter(|it| it == one).count() >= needed;
        said.iter().find(is_confirmed).map(|it| (*it).clone())
    };
    let members = statuses.size().members();
    let named: BTreeSet<u8> = lists().flatten().map(about).collect();
    let named = named.into_iter().filter(|it| usize::from(*it) < members);
    named.filter_map(claim).collect()
}

fn judged(files: &KeptFiles) -> Option<KeptCopy> {
    let digest = Digest::from_hex(&files.digest)?;
    let mut copy = KeptCopy::new(files.replica, digest, files.finished);
    copy.is_complete = files.lacks.is_none();
    copy.is_saved = files.saved || (files.crash_safe && files.begun.is_some());
    (copy.is_crash_safe, copy.is_terminated) = (files.crash_safe, files.terminated);
    copy.is_outvoted = files.outvoted;
    Some(copy)
}

/// Why the chosen files are believed.
fn basis(chosen: &ChosenCopy) -> String {
    let holders = named(&chosen.holders);
    if chosen.is_agreed {
        format!("The service continues from the files of {holders}, on which f+1 replicas agree.")
    } else {
        format!(
            "Too few replicas have these files and say the same of them, so this trusts {holders}: \
             if that is faulty, the service continues from a wrong state."
        )
    }
}

/// What may be lost, and whether that is known.
fn outlook(chosen: &ChosenCopy, holders: &[&KeptFiles]) -> (String, bool) {
    let (call, lacking) = (
        chosen.finished,
        holders.iter().find(|it| it.lacks.is_some()),
    );
    let doubt = match lacking {
        _ if !chosen.may_lose => {
            let text = "No acknowledged write is lost. Keys, policy and epoch stay.";
            return (text.to_owned(), false);
        }
        Some(KeptFiles {
            lacks: Some(write),
            lacking_writes,
            finished,
            ..
        }) if write <= finished => return (failed_outlook(*write, *lacking_writes), true),
        Some(it)
            if it.begun.is_none() || (it.begun == it.lacks && it.lacking_writes == Some(1)) =>
        {
            format!("nothing shows that the files have the writes after call {call}")
        }
        Some(it) => {
            let count = it.lacking_writes.map(|it| format!(" ({it} in all)"));
            let text = format!(
                "Acknowledged writes after call {call} ARE LOST{}, although clients hold proofs.",
                count.unwrap_or_default()
            );
            return (text, true);
        }
        None if holders.iter().all(|it| it.outvoted) => {
            "the app had given a response that the others did not".to_owned()
        }
        None if holders
            .iter()
            .any(|it| judged(it).is_some_and(|it| it.is_saved)) =>
        {
            "too few replicas confirm these files".to_owned()
        }
        None => "the app or its machine may not have saved its last writes".to_owned(),
    };
    (
        format!("No loss is known, but one cannot be ruled out: {doubt}."),
        false,
    )
}

/// The loss with the files of an app that has failed so many acknowledged writes, from `first` on.
pub(super) fn failed_outlook(first: u64, count: Option<u64>) -> String {
    let count = count.map(|count| format!(" ({count} in all)"));
    format!(
        "The app has failed call {first}, which other replicas have acknowledged. Such writes ARE \
         LOST{}, although clients hold proofs.",
        count.unwrap_or_default()
    )
}

pub(super) fn short(digest: &str) -> String {
    digest.chars().take(SHORT_DIGEST).collect()
}

pub(super) fn named(replicas: &[u8]) -> String {
    let plural = if replicas.len() == 1 { "" } else { "s" };
    let names: Vec<String> = replicas.iter().map(u8::to_string).collect();
    format!("replica{plural} {}", names.join(", "))
}
