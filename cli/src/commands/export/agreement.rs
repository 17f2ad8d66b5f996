//! Chooses the newest files that f+1 replicas offer. Fewer replicas can only cause doubt.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_maintenance::backup::export::{Description, LastRequest, Offer, Request};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, timeout_at};

use super::sources::{Source, Sources};
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::backup_socket::Failure;

/// How long replicas may take to describe their files.
const LIMIT: Duration = Duration::from_mins(2);

/// How much longer the last f may take, once the others have an agreement.
const GRACE: Duration = Duration::from_secs(3);

/// The longest list of offers.
const MAX_OFFERS_BYTES: usize = 256 << 10;

/// By the number of the replica.
type Offers = BTreeMap<usize, Vec<Offer>>;

/// The files to export.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Agreement {
    pub(super) call: u64,
    /// Their listing without times, and the replicas that have it.
    pub(super) plain: (Description, Vec<usize>),
    /// The same with times and all permissions, if those are agreed too.
    pub(super) exact: Option<(Description, Vec<usize>)>,
    pub(super) request: Option<LastRequest>,
    pub(super) later_writes: Option<u64>,
    /// Whether any replica knows of a later call, of whatever kind.
    pub(super) has_later_calls: bool,
    /// The replicas that have only other files after that call.
    pub(super) differing: Vec<usize>,
}

impl Agreement {
    pub(super) async fn reach(sources: &Sources) -> Result<Self, CliError> {
        let (offers, failures) = gather(sources).await?;
        let mut lines = BTreeMap::<&str, Vec<usize>>::new();
        for (replica, why) in &failures {
            lines.entry(why).or_default().push(*replica);
        }
        let lines = lines.iter();
        let lines = lines.map(|(why, replicas)| format!("{}: {why}", named(replicas)));
        let Some(agreed) = Self::of(&offers, sources.faults) else {
            let listed = offers.iter().map(|(replica, offers)| {
                let calls: Vec<u64> = offers.iter().map(|it| it.call).collect();
                let calls = output::summary(&calls);
                format!("replica {replica} offers files after the calls [{calls}]")
            });
            let lines = output::list(&listed.chain(lines).collect::<Vec<_>>());
            return Err(disagreement(sources, !offers.is_empty(), &lines));
        };
        lines.for_each(output::warn);
        Ok(agreed)
    }

    fn of(offers: &Offers, faults: usize) -> Option<Self> {
        let all = || offers.values().flatten();
        let having = |is_it: &dyn Fn(&Offer) -> bool| -> Vec<usize> {
            let holders = offers.iter().filter(|(_, own)| own.iter().any(is_it));
            holders.map(|(replica, _)| *replica).collect()
        };
        let is_like = |one: &Offer, it: &Offer| (one.call, &one.plain) == (it.call, &it.plain);
        let supported = all().map(|offer| (offer, having(&|it| is_like(offer, it))));
        let supported = supported.filter(|(_, holders)| holders.len() > faults);
        let (chosen, holders) = supported.max_by_key(|(it, holders)| (it.call, holders.len()))?;
        let exact = all().find_map(|offer| {
            let holders = having(&|it| is_like(chosen, it) && it.exact == offer.exact);
            (holders.len() > faults).then(|| (offer.exact.clone(), holders))
        });
        let at_call = offers.values();
        let at_call = at_call.filter_map(|own| own.iter().find(|it| it.call == chosen.call));
        let requests: Vec<_> = at_call.clone().filter_map(|it| it.request).collect();
        let is_agreed =
            |it: &&LastRequest| requests.iter().filter(|one| one == it).count() > faults;
        let mut differing = having(&|it| it.call == chosen.call);
        differing.retain(|it| !holders.contains(it));
        let counts: Vec<u64> = at_call.filter_map(|it| it.later_writes).collect();
        // Users leave on this word. A write may be known to only one of 2f+1 replicas.
        let lacks_none = counts.len() > 2 * faults
            && counts.iter().all(|it| *it == 0)
            && all().all(|it| it.call <= chosen.call);
        Some(Self {
            call: chosen.call,
            plain: (chosen.plain.clone(), holders),
            exact,
            request: requests.iter().find(is_agreed).copied(),
            later_writes: bounded(counts, faults).filter(|it| *it > 0 || lacks_none),
            has_later_calls: all().any(|it| it.last_call > chosen.call),
            differing,
        })
    }
}

/// Such as `replica 2` or `replicas 0, 1`.
pub(super) fn named(replicas: &[usize]) -> String {
    let plural = if replicas.len() == 1 { "" } else { "s" };
    format!("replica{plural} {}", output::summary(replicas))
}

/// The highest number that f+1 replicas reach, if f+1 do not exceed it. It then lies between those
/// of two correct replicas.
fn bounded(mut numbers: Vec<u64>, faults: usize) -> Option<u64> {
    numbers.sort_unstable_by(|one, other| other.cmp(one));
    let number = *numbers.get(faults)?;
    (numbers.iter().filter(|it| **it <= number).count() > faults).then_some(number)
}

/// Returns the offers, and why the other replicas have made none.
async fn gather(sources: &Sources) -> Result<(Offers, BTreeMap<usize, String>), CliError> {
    let ask = |source| async move { (Source::number(source), offers_of(source).await) };
    let mut pending: FuturesUnordered<_> = sources.all.iter().map(ask).collect();
    let numbers = sources.all.iter().map(Source::number);
    let silent = numbers.map(|it| (it, "it does not respond".to_owned()));
    let (mut offers, mut failures) = (Offers::new(), silent.collect::<BTreeMap<_, _>>());
    let mut deadline = Instant::now() + LIMIT;
    while let Ok(Some((replica, response))) = timeout_at(deadline, pending.next()).await {
        match response {
            Ok(own) => {
                failures.remove(&replica);
                offers.insert(replica, own);
            }
            Err(Failure::Replica(why)) => drop(failures.insert(replica, why)),
            Err(Failure::Local(error)) => return Err(error),
        }
        if pending.len() <= sources.faults && Agreement::of(&offers, sources.faults).is_some() {
            deadline = deadline.min(Instant::now() + GRACE);
        }
    }
    Ok((offers, failures))
}

async fn offers_of(source: &Source) -> Result<Vec<Offer>, Failure> {
    let malformed = || Failure::Replica("its offers are malformed".to_owned());
    let mut text = Vec::new();
    let mut sink = |bytes: &[u8]| {
        text.extend_from_slice(bytes);
        let fits = text.len() <= MAX_OFFERS_BYTES;
        fits.then_some(()).ok_or_else(malformed)
    };
    source.ask(Request::Offers, &mut sink).await?;
    serde_json::from_slice(&text).map_err(|_| malformed())
}

fn disagreement(sources: &Sources, has_offers: bool, lines: &str) -> CliError {
    if sources.is_backup {
        let why = format!("the backup has no files to export\n{lines}");
        return failure(why, "see the cause above");
    }
    if !has_offers {
        let next = if lines.contains("`export`") {
            "upgrade the sidecars, or run `byz online-backup` and then `byz export --backup`"
        } else {
            "see the cause above"
        };
        return failure(format!("no replica offers the app's files\n{lines}"), next);
    }
    let needed = sources.faults + 1;
    failure(
        format!("no {needed} replicas offer the same files\n{lines}"),
        "see `byz status`. To trust one replica, run `byz online-backup --from I`, and then \
         `byz export --backup`",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(call: u64, files: &str, times: &str, later_writes: u64) -> Offer {
        let mut offer = Offer::default();
        (offer.call, offer.later_writes) = (call, Some(later_writes));
        offer.plain = Description::of(files.as_bytes());
        offer.exact = Description::of([files, times].concat().as_bytes());
        offer
    }

    #[test]
    fn other_times_do_not_prevent_an_agreement() {
        let own = |times| vec![offer(5, "true", times, 0)];
        let agreed = Agreement::of(&[(0, own("a")), (1, own("b"))].into(), 1).unwrap();
        assert_eq!((agreed.plain.1, agreed.exact), (vec![0, 1], None));
        let offers = [(0, own("a")), (1, own("b")), (2, own("b"))].into();
        assert_eq!(Agreement::of(&offers, 1).unwrap().exact.unwrap().1, [1, 2]);
    }

    #[test]
    fn no_later_write_is_claimed_only_if_a_quorum_says_so_and_none_objects() {
        for (counts, expected) in [
            (&[0, 0, 0][..], Some(0)),
            (&[2, 0, 0], None),
            (&[0, 0, 0, 2], None),
            (&[0, 0], None),
        ] {
            let offers = counts.iter().map(|it| vec![offer(5, "true", "", *it)]);
            let agreed = Agreement::of(&offers.enumerate().collect(), 1).unwrap();
            assert_eq!(agreed.later_writes, expected, "{counts:?}");
        }
    }

    #[test]
    fn whatever_f_replicas_offer_the_files_and_the_count_are_those_of_correct_ones() {
        let (mut random, mut counted) = (fastrand::Rng::with_seed(1), 0);
        for _ in 0..2000 {
            let faults = random.usize(1..3);
            let correct = random.usize(0..=2 * faults + 1);
            let mut offers = Offers::new();
            for replica in 0..correct {
                let own = [9, 5].map(|call| offer(call, "true", "", random.u64(10..13)));
                offers.insert(replica, own.into());
            }
            for replica in correct..correct + faults {
                let any = |_| {
                    let files = random.choice(["true", "false"]).unwrap();
                    let times = random.choice(["", "false"]).unwrap();
                    offer(random.u64(8..11), files, times, random.u64(0..24))
                };
                offers.insert(replica, (0..4).map(any).collect());
            }
            let Some(agreed) = Agreement::of(&offers, faults) else {
                assert!(correct <= faults, "{offers:?}");
                continue;
            };
            let truth = offer(9, "true", "", 0);
            assert_eq!((agreed.call, agreed.plain.0), (9, truth.plain));
            assert!(agreed.exact.is_none_or(|it| it.0 == truth.exact));
            assert!(agreed.later_writes.is_none_or(|it| (10..13).contains(&it)));
            assert!(agreed.later_writes.is_some() || correct <= 2 * faults);
            counted += usize::from(agreed.later_writes.is_some());
        }
        assert!(counted > 500, "{counted}");
    }
}
