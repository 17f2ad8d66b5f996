//! Lists the other services to which the instances have connected, or tried to.

use byzantine_determinism::{Connections, Destination};
use byzantine_host::project::ProjectCopy;
use byzantine_status::direct_calls::{self, IF_UNREACHED, UNREACHED};

use super::two_instances::Pair;
use super::warm_up::statuses;
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::sidecar::page_in;

/// The destinations of all instances that have run in `copy` with the agreed time and randomness.
pub(crate) fn destinations(copy: &ProjectCopy) -> Vec<Destination> {
    Connections::read(&page_in(copy.directory())).destinations
}

/// The destinations that only a replay could not reach.
pub(crate) fn blocked(copy: &ProjectCopy) -> Vec<String> {
    let table = Connections::read(&page_in(copy.directory()));
    let all = table.destinations.into_iter();
    let blocked = all.filter(|it| it.blocked > 0 && !table.refuses_direct);
    blocked.map(|it| it.address).collect()
}

/// The refusal of a destination as a problem, if the app seems to need it: it is a database, or a
/// status differs between the pair that could connect and the one that could not. With an explicit
/// `Block`, the user has accepted that.
pub(in crate::commands::doctor) fn refusal(
    settings: &Settings,
    pairs: [&Pair; 2],
    destination: &Destination,
) -> Option<Problem> {
    let [free, refused] = pairs.map(|it| statuses(&it.rounds[0]));
    let mut all = free.iter().zip(&refused).zip(&settings.exchanges);
    let changed = all.find_map(|((one, other), it)| (one != other).then_some(it));
    let Destination {
        address,
        is_database,
        ..
    } = destination;
    let exchange = changed.or(settings.exchanges.first().filter(|_| *is_database))?;
    let message = direct_calls::refusal(address, *is_database);
    let advice = direct_calls::advice([*is_database], true);
    (settings.refuses_direct() && settings.outbound.direct.is_none())
        .then(|| Problem::without_values(Kind::DirectCall, exchange, message, &advice))
}

/// The problem of an app whose connections nothing would watch.
pub(in crate::commands::doctor) fn unreached(settings: &Settings, pair: &Pair) -> Option<Problem> {
    let is_refused = pair.is_refused && settings.refuses_direct();
    let exchange = settings.exchanges.first().filter(|_| is_refused)?;
    let message = format!("no replica would become ready: {UNREACHED}");
    Some(Problem::without_values(
        Kind::Unreached,
        exchange,
        message,
        IF_UNREACHED,
    ))
}
