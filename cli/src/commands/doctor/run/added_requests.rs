//! The requests that the doctor adds in step 2, because every service gets them sooner or later.
//!
//! They follow the rounds: errors, a HEAD, and then all of the user's requests from concurrent
//! clients. Replicas put concurrent requests into one batch, so the app gets them without a pause
//! and a millisecond of agreed time apart.

use bytes::Bytes;
use byzantine_behavior::LATEST;
use byzantine_consensus::{CallTimes, UnixMillis};

use super::instance::{Instance, missing};
use super::settings::Settings;
use crate::commands::doctor::response::Outcome;
use crate::error::CliError;
use crate::local::exchange::Exchange;

const CLIENTS: usize = 2;
const MALFORMED: &str = "{\"";

/// An added request.
pub(crate) struct Added {
    pub(crate) exchange: Exchange,
    /// The request's description in the report; `None` for a concurrent request.
    pub(crate) probe: Option<&'static str>,
}

fn parsed(text: &str) -> Exchange {
    Exchange::parse(text).expect("it is a method and a path")
}

pub(crate) fn requests(settings: &Settings) -> Vec<Added> {
    let all = settings.exchanges.iter();
    let usual = all.filter(|it| settings.omits(it, u64::MAX).is_none());
    let first = |methods: &[&str]| usual.clone().find(|it| methods.contains(&&*it.method));
    let malformed = first(&["POST", "PUT", "PATCH"]).cloned().map(|mut write| {
        MALFORMED.clone_into(&mut write.body);
        if let Some(recorded) = &mut write.recorded {
            recorded.body = Bytes::from_static(MALFORMED.as_bytes());
        }
        write
    });
    let head = first(&["GET"]).cloned().map(|read| Exchange {
        method: "HEAD".to_owned(),
        ..read
    });
    let probes = [
        (Some(missing()), "a path that does not exist"),
        (malformed, "with a malformed body"),
        (head.or(Some(parsed("HEAD /"))), "a HEAD"),
    ];
    let probes = probes.into_iter().filter_map(|(exchange, probe)| {
        let (exchange, probe) = (exchange?, Some(probe));
        Some(Added { exchange, probe })
    });
    let concurrent = usual.clone().flat_map(|it| [it; CLIENTS]);
    let concurrent = concurrent.map(|it| Added {
        exchange: it.clone(),
        probe: None,
    });
    probes.chain(concurrent).collect()
}

/// The errors and the HEAD.
pub(crate) fn probes(settings: &Settings) -> impl Iterator<Item = Exchange> {
    let all = requests(settings).into_iter();
    all.filter_map(|it| it.probe.map(|_| it.exchange))
}

/// Sends the added requests, and stops early if the instance hangs or exits.
pub(crate) async fn send(instance: &mut Instance<'_>) -> Result<Vec<Outcome>, CliError> {
    let (settings, mut outcomes) = (instance.settings(), Vec::new());
    let all = requests(settings);
    let concurrent = all.iter().filter(|it| it.probe.is_some()).count() as u64..all.len() as u64;
    let (mut previous, mut batch) = (UnixMillis(0), None);
    for (number, Added { exchange, probe }) in (0..).zip(all) {
        let next = instance.next_time();
        let time = if probe.is_some() {
            previous = next;
            next.micros()
        } else {
            let times = CallTimes::new(LATEST, previous, next, &concurrent);
            batch.get_or_insert(times).of(number)
        };
        outcomes.push(instance.send_with(&exchange, &settings.host, time).await?);
        if outcomes.last().is_some_and(Outcome::is_final) {
            break;
        }
    }
    Ok(outcomes)
}

/// The outcomes of the concurrent copies of a request.
pub(crate) fn copies_of<'a>(
    settings: &Settings,
    exchange: &Exchange,
    outcomes: &'a [Outcome],
) -> Vec<&'a Outcome> {
    let all = requests(settings).into_iter().zip(outcomes);
    let copies = all.filter(|(added, _)| added.exchange == *exchange);
    copies.map(|(_, outcome)| outcome).collect()
}
