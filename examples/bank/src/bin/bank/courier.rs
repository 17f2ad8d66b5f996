//! `bank courier`: repeats the courier's passes, and prints what they do.

use std::collections::{BTreeMap, VecDeque};
use std::io::{Write, stderr, stdout};
use std::time::Duration;

use bank::courier::{Courier, Gateways, Pass, gateway_url};
use tokio::time::sleep;

use crate::Failure;

/// With `--once`, each gateway gets at most this many turns. The longest route needs five passes,
/// and each missed epoch one more.
const MAX_ROTATIONS: usize = 64;

/// The new problems that are printed after one pass.
const MAX_PRINTED: usize = 10;

const AFTER_HELP: &str = "\
A courier needs no key, policy or storage, and banks do not trust it. Any number can run at once.

Example:
  bank courier --bank http://a0:15080,http://a1:15080 --bank https://v.example --bank https://b.example

Exit codes: 0 stopped by a signal, or done with --once; 1 a bank or an order still fails with
--once; 2 usage error.";

#[derive(clap::Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct Arguments {
    /// The gateways of one bank, separated by commas; repeat it for each bank
    #[arg(long = "bank", value_name = "URL,...", required = true, value_parser = urls)]
    banks: Vec<Urls>,
    /// Exit when nothing more can be carried
    #[arg(long)]
    once: bool,
    /// The pause after a pass that carried nothing
    #[arg(long, default_value = "1s", value_name = "DURATION", value_parser = duration)]
    interval: Duration,
    /// The time limit for each attempt at a gateway
    #[arg(long, default_value = "10s", value_name = "DURATION", value_parser = duration)]
    timeout: Duration,
}

#[derive(Clone)]
struct Urls(Vec<String>);

/// The cause of each failure in one pass, by subject.
type Problems = BTreeMap<String, String>;

pub(crate) async fn run(
    arguments: &Arguments,
    stop: impl Future<Output = ()>,
) -> Result<(), Failure> {
    let banks = arguments.banks.iter();
    let banks = banks.map(|Urls(urls)| Gateways::new(urls, arguments.timeout));
    let courier = Courier::new(banks.collect::<Result<_, _>>()?);
    tokio::select! {
        result = repeat(&courier, arguments) => result,
        // A pass can be abandoned at any point.
        () = stop => Ok(()),
    }
}

async fn repeat(courier: &Courier, arguments: &Arguments) -> Result<(), Failure> {
    let rotation = courier.rotation();
    let (mut recent, mut idle) = (VecDeque::<Pass>::new(), 0);
    let turns = if arguments.once {
        MAX_ROTATIONS * rotation
    } else {
        usize::MAX
    };
    for turn in 0..turns {
        let pass = courier.pass(turn, |change| print(stdout(), change)).await;
        print_new(&pass.problems, &recent);
        idle = if pass.moved == 0 { idle + 1 } else { 0 };
        recent.push_front(pass);
        recent.truncate(rotation);
        if arguments.once && idle == rotation {
            break;
        }
        if !arguments.once && idle > 0 {
            sleep(arguments.interval).await;
        }
    }
    // A failure at only some gateways is theirs.
    let persists = |subject: &String| {
        recent
            .iter()
            .all(|pass| pass.problems.contains_key(subject))
    };
    match recent[0]
        .problems
        .iter()
        .find(|(subject, _)| persists(subject))
    {
        None => check_lists(&recent),
        Some((subject, cause)) => Err(printable(&format!("gave up on {subject}: {cause}")).into()),
    }
}

/// Fails if a bank that orders need is reached in only a few passes. Its gateways are then listed
/// among those of another bank.
fn check_lists(recent: &VecDeque<Pass>) -> Result<(), Failure> {
    let reached = |origin: &String| {
        recent
            .iter()
            .filter(|it| it.reached.contains(origin))
            .count()
    };
    let mut missing = recent.iter().flat_map(|pass| &pass.missing);
    match missing.find(|origin| (1..=recent.len() / 2).contains(&reached(origin))) {
        None => Ok(()),
        Some(origin) => Err(printable(&format!(
            "gave up on orders for {origin}, which only some of the listed gateways serve; give each \
             bank its own --bank option"
        ))
        .into()),
    }
}

fn print_new(problems: &Problems, recent: &VecDeque<Pass>) {
    let known = |subject: &String| {
        recent
            .iter()
            .any(|pass| pass.problems.contains_key(subject))
    };
    let mut new = problems.iter().filter(|(subject, _)| !known(subject));
    for (subject, cause) in new.by_ref().take(MAX_PRINTED) {
        print(stderr(), &format!("bank: {subject}: {cause}"));
    }
    if let more @ 1.. = new.count() {
        print(stderr(), &format!("bank: {more} more problems"));
    }
}

/// A closed pipe does not stop the deliveries.
fn print(mut stream: impl Write, line: &str) {
    let _ = writeln!(stream, "{}", printable(line));
}

/// Escapes what a gateway could use to control the terminal.
fn printable(text: &str) -> String {
    let escape = |character: char| match character {
        ' '..='~' => character.to_string(),
        _ => character.escape_debug().to_string(),
    };
    text.chars().map(escape).collect()
}

fn urls(list: &str) -> Result<Urls, String> {
    let urls: Result<_, _> = list.split(',').map(gateway_url).collect();
    urls.map(Urls)
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    let parsed = humantime::parse_duration(text).ok();
    let positive = parsed.filter(|duration| !duration.is_zero());
    positive.ok_or("write a positive duration, such as 500ms or 10s")
}
