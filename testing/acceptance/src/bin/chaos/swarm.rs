//! Runs many seeds, each in a process of its own, and reports them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use byzantine_harness::namespace::MOUNTS;
use byzantine_harness::programs::PROGRAMS_VARIABLE;

use crate::exercised::{Event, Exercised, report};
use crate::pages::DIFFERING_PAGES;
use crate::schedule::Schedule;
use crate::{Checked, Options, machine, volumes};

pub(crate) fn run(options: &Options) -> Checked {
    let missing = options.programs.as_ref();
    if let Some(directory) = missing.filter(|it| !it.join("byz").is_file()) {
        let directory = directory.display();
        return Err(format!(
            "{directory} has no program `byz`: build it there, or name another"
        ));
    }
    let schedules = options.schedules();
    if schedules.iter().any(Schedule::needs_volumes) {
        volumes::check_permission()?;
    }
    let scratch =
        tempfile::tempdir().map_err(|error| format!("no temporary directory: {error}"))?;
    let library = machine::compile(scratch.path())?;
    let (next, failed) = (AtomicUsize::new(0), Mutex::new(BTreeSet::new()));
    let passed = Mutex::new(BTreeMap::<u64, Vec<Event>>::new());
    let work = || {
        while let Some(schedule) = schedules.get(next.fetch_add(1, Ordering::Relaxed)) {
            let started = Instant::now();
            let ran = run_one(schedule, &library, options);
            let seconds = started.elapsed().as_secs();
            match ran {
                Ok((text, events)) => {
                    println!("{schedule}\n  passed in {seconds} s: {text}");
                    let mut passed = passed.lock().unwrap_or_else(PoisonError::into_inner);
                    passed.entry(schedule.seed).or_default().extend(events);
                }
                Err(text) => {
                    println!("{schedule}\n  FAILED after {seconds} s: {text}");
                    let mut failed = failed.lock().unwrap_or_else(PoisonError::into_inner);
                    failed.insert(schedule.seed);
                }
            }
        }
    };
    std::thread::scope(|scope| (0..options.jobs).for_each(|_| drop(scope.spawn(work))));
    let passed = passed.into_inner().unwrap_or_else(PoisonError::into_inner);
    let failed = failed.into_inner().unwrap_or_else(PoisonError::into_inner);
    summarize(passed, &failed, options)
}

/// A seed has passed only if all of its runs have.
fn summarize(
    mut passed: BTreeMap<u64, Vec<Event>>,
    failed: &BTreeSet<u64>,
    options: &Options,
) -> Checked {
    passed.retain(|seed, _| !failed.contains(seed));
    let passed: Vec<_> = passed.into_values().collect();
    println!("Exercised by the seeds that passed:\n{}", report(&passed));
    let (count, total) = (failed.len(), failed.len() + passed.len());
    if count > 0 {
        let seeds: Vec<_> = failed.iter().map(u64::to_string).collect();
        let seeds = seeds.join(",");
        let mode: String = options.kinds().flat_map(|it| [" ", it]).collect();
        return Err(format!(
            "{count} of {total} seeds failed; repeat them with{mode} --seed {seeds}"
        ));
    }
    println!("{total} of {total} seeds passed");
    Ok(())
}

/// Returns what the run printed, and what it exercised.
fn run_one(
    schedule: &Schedule,
    library: &Path,
    options: &Options,
) -> Checked<(String, Vec<Event>)> {
    let attempt = || -> std::io::Result<_> {
        let directory = tempfile::Builder::new().prefix("chaos").tempdir()?;
        let path = directory.path().canonicalize()?;
        let mut command = command(schedule, options)?;
        machine::install(&mut command, library, &path, schedule.loses_power())?;
        let output = command
            .arg("run")
            .arg(&path)
            .stdin(Stdio::null())
            .output()?;
        let mut text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
            .trim_end()
            .replace('\n', "\n    ");
        if let Some(keep) = options.keep.as_ref().filter(|_| !output.status.success()) {
            std::fs::create_dir_all(keep)?;
            let mut builder = tempfile::Builder::new();
            let prefix = format!("seed-{}-", schedule.seed);
            let kept = builder.prefix(&prefix).tempdir_in(keep)?.keep();
            volumes::copy(&path, &kept)?;
            text = format!("{text}\n    its files are in {}", kept.display());
        }
        Ok(if output.status.success() {
            Ok((text, Exercised::of_run(&path).events()))
        } else {
            Err(text)
        })
    };
    attempt().map_err(|error| format!("cannot run the seed: {error}"))?
}

fn command(schedule: &Schedule, options: &Options) -> std::io::Result<Command> {
    let own = std::env::current_exe()?;
    let mut command = if schedule.needs_volumes() {
        MOUNTS.command(&own)
    } else {
        Command::new(own)
    };
    command.args(["--seed", &schedule.seed.to_string()]);
    command.args(["--patience", &options.patience.to_string()]);
    command.args(options.kinds());
    for name in &options.without {
        command.args(["--without", name]);
    }
    if !schedule.setup.has_differing_pages() {
        command.args(["--without", DIFFERING_PAGES]);
    }
    if let Some(programs) = &options.programs {
        command.env(PROGRAMS_VARIABLE, std::path::absolute(programs)?);
    }
    Ok(command)
}
