//! The one next step for the whole service.

use std::collections::BTreeSet;

use byzantine_status::{Cause, Remedy, Reports, Status, Verdict};

use super::findings::{Advice, Section, named};
use super::{operator, replicas, verdict};
use crate::service::admin::{common_cause, lost_body_advice, remedy_advice};
use crate::service::last_copies;
use crate::service::lost_files::Loss;

/// `service` has the arguments with which an advised command finds the same service.
pub(super) fn next_step(
    statuses: &Reports,
    operator: operator::Report<'_>,
    lost: Option<&Loss>,
    sections: &[Section],
    service: &str,
) -> Option<String> {
    // Every other remedy restarts something.
    if !last_copies::replicas(statuses).is_empty() {
        return Some(last_copies::NEXT_STEP.to_owned());
    }
    let verdict = statuses.verdict();
    let own = || verdict::advice(verdict).map(str::to_owned);
    let lost_body = || lost_body_advice(statuses).map(str::to_owned);
    let remedied = || remedy_advice(statuses, service);
    let operated = || operator.step_to_serving().map(str::to_owned);
    let against = |is_it: fn(&Cause) -> bool| {
        let step = |it: &Cause| replicas::restated(it).filter(|_| is_it(it))?.1;
        Some(common_cause(statuses, step)?.0.to_owned())
    };
    match verdict {
        Verdict::Serving => remedied().or_else(|| most_urgent(statuses, sections)),
        Verdict::RequestsFail => remedied()
            .or_else(|| most_urgent(statuses, sections))
            .or_else(own),
        Verdict::Unknown | Verdict::ReadsFail => remedied().or_else(own),
        Verdict::NoQuorum if operator.is_quorum_lost() => operated().or_else(own),
        Verdict::NoQuorum => lost_body()
            .or_else(remedied)
            .or_else(operated)
            .or_else(|| {
                lost.filter(|loss| !loss.needs_quorum)
                    .map(|loss| loss.next.clone())
            })
            .or_else(|| against(|it| *it == Cause::AwaitsRestartPoint))
            .or_else(own),
        Verdict::AppsFail => voiding(statuses, service)
            .filter(|_| !keeps_writes(statuses))
            .or_else(lost_body)
            .or_else(remedied)
            .or_else(|| about_the_apps(statuses, sections))
            .or_else(operated)
            .or_else(|| against(Cause::is_app_failure))
            .or_else(own),
        Verdict::VotesLost => catching_up(statuses).or_else(own),
        Verdict::Paused | Verdict::DisksFull => own(),
    }
}

/// A recovery can lose writes, so it comes second if too few replicas to be believed have the
/// sequence for which the others wait.
fn catching_up(statuses: &Reports) -> Option<String> {
    let mut members = statuses.members();
    let ahead = members.find(|report| !statuses.has_lost_votes(report.settled_sequence))?;
    Some(format!(
        "wait while the others catch up from replica {}, which reports a later certified sequence.\n  \
         If they do not, keep the remaining data, and run `byz recover`: see docs/operations/recovery.md",
        ahead.replica
    ))
}

/// Whether the replicas' remedy may lose no acknowledged write. Voiding gives up only one, while the
/// files of an app that has crashed before it saved them can lack many. An app that still serves has
/// no kept files yet, and can save every write.
fn keeps_writes(statuses: &Reports) -> bool {
    let reports = || statuses.present().filter_map(Status::points);
    let copies: Vec<_> = reports().flat_map(|it| &it.copies).collect();
    let all_lack = !copies.is_empty() && copies.iter().all(|it| it.lacks.is_some());
    statuses.remedy().is_some_and(|(remedy, _)| match remedy {
        Remedy::NoCopy => false,
        Remedy::KeptFiles => !all_lack || reports().any(|it| it.files_needed),
        _ => true,
    })
}

/// The step for the first section that has advice.
fn most_urgent(statuses: &Reports, sections: &[Section]) -> Option<String> {
    let all: Vec<&Advice> = sections
        .iter()
        .map(|it| it.advice().collect())
        .find(|it: &Vec<_>| !it.is_empty())?;
    let Some(Advice { about, text, .. }) = trusted(statuses, &all) else {
        let replicas = named(&all[0].by);
        return Some(format!(
            "check the report of {replicas} below; --verbose adds its own advice"
        ));
    };
    let separator = if about.is_empty() { "" } else { ": " };
    Some(format!("{about}{separator}{text}"))
}

/// What the replicas advise about their own apps.
fn about_the_apps(statuses: &Reports, sections: &[Section]) -> Option<String> {
    let is_about_the_app = |advice: &&Advice| {
        let mut reports = statuses.present();
        reports.any(|it| it.app.detail.ends_with(&advice.text))
    };
    let all = sections.iter().flat_map(Section::advice);
    let all: Vec<&Advice> = all.filter(is_about_the_app).collect();
    Some(trusted(statuses, &all)?.text.clone())
}

/// The first advice that no faulty replica can have chosen: it comes from no replica, or from more
/// than f.
fn trusted<'a>(statuses: &Reports, all: &[&'a Advice]) -> Option<&'a Advice> {
    let tolerated = statuses.size().faults();
    let support = |advice: &Advice| {
        let equal = all
            .iter()
            .filter(|it| (&it.about, &it.text) == (&advice.about, &advice.text));
        equal.flat_map(|it| &it.by).collect::<BTreeSet<_>>().len()
    };
    all.iter()
        .copied()
        .find(|it| it.by.is_empty() || support(it) > tolerated)
}

/// The next step if replays have stopped at a write.
fn voiding(statuses: &Reports, service: &str) -> Option<String> {
    let (request, stopped) = common_cause(statuses, Cause::stopped_write)?;
    let quorum = statuses.size().quorum();
    let condition = if stopped < quorum {
        format!(", once {quorum} replicas have stopped there")
    } else {
        String::new()
    };
    Some(format!(
        "repair the apps, or run `byz void {request}{service}`\n  to give up the write at which \
         their replays have stopped{condition}"
    ))
}
