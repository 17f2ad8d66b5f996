//! Scenarios as readable text: `tests/scenarios/*.txt`.
//!
//! A line is a command, and the indented lines below it are what it must print. The first command
//! is `group N F WINDOW`, followed by `behavior VERSION` for an earlier one; `run` and `act` have all
//! others. Times are milliseconds.

use std::collections::BTreeMap;

use byzantine_behavior::LATEST;
use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_consensus::{Answer, Event, Finding, Frame, Notice, Rejection, Sequence, UnixMicros};

use crate::group::forge::digest;
use crate::group::{Group, app, millis, post, replica_id};
use crate::recorded;

#[test]
fn every_scenario_prints_what_it_printed_before() {
    let files: Vec<_> = recorded::path("scenarios").read_dir().unwrap().collect();
    assert!(files.len() >= 30, "scenarios are missing");
    for file in files {
        recorded::compare(&file.unwrap().path(), play);
    }
}

/// Runs every command of a script, and returns the script with its output filled in.
fn play(script: &str) -> String {
    let (mut group, mut printed) = (Group::of_four(), Vec::new());
    for line in script.lines().filter(|line| !line.starts_with(' ')) {
        printed.push(format!("{line}\n"));
        let words: Vec<&str> = line.split_whitespace().collect();
        printed.extend(
            run(&mut group, &words)
                .iter()
                .map(|it| format!("    {it}\n")),
        );
    }
    printed.concat()
}

fn run(group: &mut Group, words: &[&str]) -> Vec<String> {
    match words {
        [] | ["#", ..] => vec![],
        ["talk"] => talk(group),
        ["standing"] => merged((0..group.nodes.len()).map(|id| (id, standing(group, id)))),
        ["times"] => merged((0..group.nodes.len()).map(|id| (id, times(group, id)))),
        ["answers", id] => answers(group, id.parse().unwrap()),
        ["recover", survivors @ ..] => vec![recover(group, survivors)],
        _ => {
            act(group, words);
            merged(
                group
                    .notices
                    .drain(..)
                    .filter_map(|(id, it)| Some((id, notice(&it)?))),
            )
        }
    }
}

/// Adoption: a scenario can begin with an earlier version.
fn act(group: &mut Group, words: &[&str]) {
    let ids: Vec<usize> = words.iter().filter_map(|word| word.parse().ok()).collect();
    let last = || words[words.len() - 1].parse().unwrap();
    match words[0] {
        "group" => {
            let behavior = words.get(5).map_or(LATEST, |it| it.parse().unwrap());
            *group = Group::of_version(ids[0], ids[1], ids[2] as u64, behavior);
        }
        "adopt" => group.reconfigure(&group.with_behavior(LATEST)),
        "batch" => {
            let requests = words[2..].iter().map(|it| post(&it[1..], it));
            group.handle(ids[0], Event::Submitted(requests.collect()));
        }
        "lie" => lie(group, words),
        "lose" => ids
            .iter()
            .for_each(|id| group.nodes[*id].host.app.loses = Some("/")),
        "slow" => group.nodes[ids[0]].host.app.call_time = millis(last()),
        "idle" => {
            for node in &mut group.nodes {
                node.host.idle = ids.iter().copied().map(replica_id).collect();
            }
        }
        "request" => group.submit(ids[0], &post(words[2], words[3])),
        "serve" => group.serve(ids[0], last()),
        "stabilize" => group.stabilize(),
        "advance" => group.advance(last()),
        "jump" => group.jump(last()),
        "set-back" => group.origin.0 -= last(),
        "latency" => group.network.latency = millis(last()),
        "isolate" => group.network.isolate(ids[0]),
        "cut" => group.network.cut(ids[0], ids[1]),
        "withhold" => group.network.withhold(words[1], &ids),
        "hide" => {
            let kind = words[1].to_owned();
            (group.network).lose(move |it| it.is(&kind) && ids.contains(&it.to));
        }
        "accept-loss" => group.accept_loss(Sequence(last())),
        "heal" => group.network.heal(),
        "kill" => ids.iter().for_each(|id| group.kill(*id)),
        "crash" => ids.iter().for_each(|id| group.crash(*id)),
        "wipe" => ids.iter().for_each(|id| group.wipe(*id)),
        "start" => ids.iter().for_each(|id| group.start(*id)),
        "odd" | "even" => group.odd(&ids, words[0] == "odd"),
        "due" => {
            for node in &mut group.nodes {
                node.host.due = Some((ids[0] as u64, millis(last())));
            }
        }
        "undue" => group.nodes[ids[0]].host.due = None,
        "split" => group.split(&ids),
        "pause" | "resume" => group.pause(&ids, words[0] == "pause"),
        other => panic!("no command {other}"),
    }
}

/// `lie LIAR KIND SEQUENCE LIKE TO..`: a RESULT, a PROMISE, or a PROMISE that is `MARKED`
/// throughout. It has the leaves of the member `LIKE`, or with `junk` leaves that no app gave.
fn lie(group: &mut Group, words: &[&str]) {
    let (liar, sequence) = (words[1].parse().unwrap(), words[3].parse().unwrap());
    let to: Vec<usize> = words[5..].iter().map(|it| it.parse().unwrap()).collect();
    let leaves = match words[4].parse() {
        Ok(like) => group.leaves(like, sequence),
        Err(_) => vec![Some(digest(1)); BATCH_REQUESTS],
    };
    let promise = group.promise(liar, sequence, &leaves);
    let frame = match words[2] {
        "RESULT" => Frame::Result(group.result(liar, sequence, &leaves)),
        "PROMISE" => Frame::Promise(promise),
        _ => {
            let marks = leaves.iter().map(|_| Finding::Marked);
            Frame::Promise(group.sign(liar, promise.body.with_findings(marks)))
        }
    };
    group.forge(liar, &to, &frame);
}

fn recover(group: &mut Group, survivors: &[&str]) -> String {
    let survivors: Vec<_> = survivors.iter().map(|it| it.parse().unwrap()).collect();
    let (end, carried) = group.recover(&survivors, &[]);
    let (count, obstacle) = (carried.batches.len(), carried.obstacle);
    format!("certified {end} carried {count} obstacle {obstacle:?}")
}

/// Each line once, behind the members that it is true of.
fn merged(lines: impl Iterator<Item = (usize, String)>) -> Vec<String> {
    let mut merged: Vec<(Vec<String>, String)> = Vec::new();
    for (id, line) in lines {
        match merged.iter_mut().find(|(_, before)| *before == line) {
            Some((ids, _)) => ids.push(id.to_string()),
            None => merged.push((vec![id.to_string()], line)),
        }
    }
    let print = |(mut ids, line): (Vec<String>, String)| {
        ids.sort();
        format!("{}: {line}", ids.join(" "))
    };
    merged.into_iter().map(print).collect()
}

/// Where a member stands. Equal roots mean equal ledgers.
fn standing(group: &Group, id: usize) -> String {
    let Some(replica) = &group.nodes[id].replica else {
        return "down".to_owned();
    };
    let (at, calls) = (replica.standing(), group.nodes[id].host.app.calls.len());
    let tree = group.nodes[id].host.ledger.end().frontier;
    let marks = [
        (at.changing, " changing"),
        (at.sits_out, " sits out"),
        (at.abstention.is_some(), " abstains"),
    ];
    let marks: String = marks.iter().filter(|it| it.0).map(|it| it.1).collect();
    format!(
        "view {}{marks} committed {} executed {} certified {} calls {calls} leaves {} root {:?}",
        at.view,
        at.committed,
        at.executed,
        at.certified,
        tree.size(),
        tree.root(),
    )
}

/// The time of each call that a member's app was given, in milliseconds from the present.
fn times(group: &Group, id: usize) -> String {
    let now = group.time().unix.micros().0;
    let text = |time: &UnixMicros| {
        let (sign, distance) = (if time.0 < now { '-' } else { '+' }, time.0.abs_diff(now));
        format!("{sign}{}.{:03}", distance / 1000, distance % 1000)
    };
    let all: Vec<_> = group.nodes[id].host.app.times.values().map(text).collect();
    all.join(" ")
}

/// A line for each answer in one member's ledger.
fn answers(group: &Group, id: usize) -> Vec<String> {
    let line = |answer: &Answer| {
        let (leaf, content) = (app::leaf(answer), answer.content.escape_ascii());
        format!(
            "{}/{}: {} {:?} {content}",
            leaf.sequence, leaf.index, leaf.status, leaf.kind
        )
    };
    let sequences = group.nodes[id].host.ledger.sequences.iter();
    sequences
        .flat_map(|it| &it.answers)
        .map(|it| line(&it.answer))
        .collect()
}

/// Frames and syncs since the last `talk`, with a column for each member.
fn talk(group: &mut Group) -> Vec<String> {
    let syncs = group
        .nodes
        .iter_mut()
        .map(|it| std::mem::take(&mut it.host.syncs));
    let mut rows = BTreeMap::from([("syncs".to_owned(), syncs.collect())]);
    for sent in group.network.sent.drain(..) {
        let row = rows.entry(label(&sent.frame));
        row.or_insert_with(|| vec![0; group.nodes.len()])[sent.from] += 1;
    }
    rows.iter()
        .map(|(label, counts)| format!("{counts:3?} {label}"))
        .collect()
}

fn label(frame: &Frame) -> String {
    let variant = |value: String| value.split('(').next().unwrap().to_lowercase();
    match frame {
        Frame::Ask(ask) => format!("ASK {}", variant(format!("{ask:?}"))),
        Frame::Give(give) => format!("GIVE {}", variant(format!("{give:?}"))),
        Frame::Promise(it) => format!(
            "PROMISE that shows {} of {}",
            it.body
                .answers
                .iter()
                .filter(|it| !it.leaf.is_empty())
                .count(),
            it.body.leaves.len()
        ),
        Frame::ViewChange(it) => {
            let votes = it.body.prepared.iter().map(|it| it.vote);
            let proofs: Vec<_> = votes
                .map(|it| format!(", proves {} in view {}", it.sequence, it.view))
                .collect();
            format!("VIEW-CHANGE to {}{}", it.body.view(), proofs.concat())
        }
        _ => frame.kind().to_owned(),
    }
}

/// What an observer would be told. Late votes are no news.
fn notice(notice: &Notice) -> Option<String> {
    use Rejection::{OutsideWindow, WrongView};
    Some(match *notice {
        Notice::Phase("attest", sequence) => format!("certified {sequence}"),
        Notice::Phase(..) | Notice::Rejected(_, WrongView | OutsideWindow, _) => return None,
        Notice::Rejected(replica, rejection, kind) => {
            format!("rejects {kind} of {replica}: {rejection}")
        }
        Notice::Dropped(_, why) => format!("drops a request: {why:?}"),
        Notice::Equivocated(replica, sequence) => format!("{replica} equivocated at {sequence}"),
        Notice::Suspected(view, reason) => {
            format!("suspects view {view}: {}", <&str>::from(reason))
        }
        Notice::ViewChangeStarted(view, reason) => {
            format!("leaves for view {view}: {}", <&str>::from(reason))
        }
        Notice::ViewEntered(view) => format!("enters view {view}"),
        Notice::Proposed(sequence, requests) => format!("proposes {requests} at {sequence}"),
        Notice::Promised(sequence) => format!("promises {sequence}"),
        Notice::Resolved(sequence, verdicts) => {
            format!("resolves {sequence}, {verdicts} by a 502")
        }
        Notice::VotesAgain(sequence) => format!("votes again above {sequence}"),
        Notice::CaughtUp(sequence) => format!("caught up to {sequence}"),
    })
}
