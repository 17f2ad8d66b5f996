//! Watches for what ends a configuration: the administrator's successor, and proofs at the peers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::message::rules::HttpRules;
use byzantine_base::runtime::interposer::Isolation;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_base::telemetry::status::SuccessorStatus;
use byzantine_config::{Config, Operation};
use byzantine_peers::fetch_proofs;
use byzantine_proof::{Chain, Change, Configuration, ReplicaId};
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::Keystore;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::identity::address_of;
use crate::driver::{Proposal, Snapshot, Successor};

/// Between two looks at the files, and at the links.
const INTERVAL: Duration = Duration::from_millis(250);

/// Between two requests for a proof to one peer.
const ASK_INTERVAL: Duration = Duration::from_secs(1);

const OUTDATED: &str = "outdated: the service has adopted a behavior version meanwhile; propose the \
                        change again, or withdraw it";

/// Publishes the successor until it is dropped. `verdict` is the one that the executor has derived
/// during a pause; the administrator's file takes precedence.
pub(super) async fn watch_successor(
    config: Arc<Config>,
    chain: Chain,
    verdict: watch::Receiver<Option<Configuration>>,
    proposal: watch::Sender<Proposal>,
) {
    let mut ticks = tokio::time::interval(INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let (config, chain, verdict) =
            (Arc::clone(&config), chain.clone(), verdict.borrow().clone());
        let found = run_blocking(move || read_proposal(&config, &chain, verdict)).await;
        proposal.send_if_modified(|last| {
            let changed = *last != found;
            if let (true, Proposal::Invalid(status)) = (changed, &found) {
                tracing::warn!(detail = status.detail, "this replica refuses the successor");
            }
            *last = found;
            changed
        });
    }
}

fn read_proposal(config: &Config, chain: &Chain, verdict: Option<Configuration>) -> Proposal {
    let current = chain.current();
    let unusable = |next: Option<&Configuration>, detail| {
        Proposal::Invalid(SuccessorStatus {
            number: next.map_or(0, Configuration::number),
            digest: next.map_or_default(|it| it.digest().to_string()),
            needed: current.membership().order_quorum(),
            detail,
            ..SuccessorStatus::default()
        })
    };
    let invalid = |next: Option<&Configuration>, why| unusable(next, format!("refused: {why}"));
    // An earlier one is used up, and a later one waits until this replica has caught up.
    let follows = |it: &Configuration| it.number() == current.number() + 1;
    let given = match Configurations::new(&config.keys).successor() {
        Ok(Some((next, _))) if is_overtaken(chain, &next) => {
            Some(Err(unusable(Some(&next), OUTDATED.to_owned())))
        }
        Ok(given) => given.filter(|(it, _)| follows(it)).map(|(next, approved)| {
            let checked = match current.change_to(&next) {
                Ok(Change::Resume(_)) => Err("only the replicas can end a switch".to_owned()),
                _ => check(config, current, next.clone(), approved),
            };
            checked.map_err(|why| invalid(Some(&next), why))
        }),
        Err(error) => Some(Err(invalid(None, error.to_string()))),
    };
    let derived = verdict
        .filter(follows)
        .and_then(|it| check(config, current, it, true).ok());
    match (given, derived) {
        (Some(Ok(successor)), _) | (_, Some(successor)) => Proposal::Valid(Arc::new(successor)),
        (Some(Err(invalid)), None) => invalid,
        (None, None) => Proposal::None,
    }
}

/// Whether an adoption has taken the number of `next`. No administrator has asked for it, so none
/// expects that.
fn is_overtaken(chain: &Chain, next: &Configuration) -> bool {
    let mut steps = chain.configurations().zip(chain.configurations().skip(1));
    steps.any(|(before, taken)| {
        taken.number() == next.number()
            && taken.http().behavior != before.http().behavior
            && taken != next
    })
}

/// Rule 34, and whether this replica could run in the successor.
fn check(
    config: &Config,
    current: &Configuration,
    next: Configuration,
    approved: bool,
) -> Result<Successor, String> {
    current.change_to(&next).map_err(|it| it.to_string())?;
    HttpRules::of(config, &next).map_err(|it| it.to_string())?;
    let operation = next
        .switch()
        .and_then(|it| Operation::of_label(&it.version));
    if operation == Some(Operation::Purge) && config.http.public_ledger {
        return Err("a public ledger cannot be purged".to_owned());
    }
    let own = ReplicaId(config.replica);
    let listed = next
        .membership()
        .member(own)
        .filter(|_| current.keeps(own, &next));
    if listed.is_some_and(|listed| !Keystore::holds(&config.keys, listed)) {
        return Err(format!(
            "it lists keys for replica {own} that are neither in {0} nor in {0}/next",
            config.keys.display()
        ));
    }
    let address = |id| {
        address_of(config, &next, id).ok_or_else(|| {
            format!("replica {id} has no address, neither in the successor nor in `peers`")
        })
    };
    next.membership()
        .ids()
        .try_for_each(|id| address(id).map(drop))?;
    let joining = current.joining(&next).into_iter();
    let joining = joining.map(|member| Ok((member.clone(), address(member.id)?)));
    Ok(Successor {
        approved,
        joining: joining.collect::<Result<_, String>>()?,
        staying: next
            .membership()
            .ids()
            .filter(|id| current.keeps(*id, &next))
            .collect(),
        configuration: next,
    })
}

/// Rule 40: resolves with a longer chain once a peer to which no link is up has one.
pub(super) async fn later_chain(
    config: &Config,
    chain: &Chain,
    snapshot: watch::Receiver<Snapshot>,
    isolation: Isolation,
) -> Chain {
    let (mut requests, mut ticks) = (JoinSet::new(), tokio::time::interval(INTERVAL));
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    // When each peer's last request ended; `None` while it runs.
    let mut asked: BTreeMap<ReplicaId, Option<Instant>> = BTreeMap::new();
    loop {
        tokio::select! {
            Some(Ok((peer, found))) = requests.join_next() => match found {
                Some(chain) => return chain,
                None => _ = asked.insert(peer, Some(Instant::now())),
            },
            _ = ticks.tick() => {
                let Snapshot { peers, guest, .. } = snapshot.borrow().clone();
                let unlinked = peers.iter().filter(|it| guest || !it.connected);
                for peer in unlinked.map(|it| it.replica).filter(|_| !isolation.lasts()) {
                    let rested = |it: &Option<Instant>| it.is_some_and(|at| at.elapsed() >= ASK_INTERVAL);
                    if asked.get(&peer).is_none_or(rested)
                        && let Some(address) = address_of(config, chain.current(), peer)
                    {
                        asked.insert(peer, None);
                        let request = fetch_proofs(address, chain.clone());
                        requests.spawn(async move { (peer, request.await) });
                    }
                }
            }
        }
    }
}
