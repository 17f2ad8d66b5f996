//! Finds reads by POST whose responses differ only sometimes, which `--read-path` can excuse.

use byzantine_config::ReadPaths;

use crate::commands::doctor::problem::Kind;
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::added_requests;
use crate::commands::doctor::run::rounds::Rounds;
use crate::commands::doctor::run::settings::Settings;
use crate::local::exchange::Exchange;

/// The `--read-path` pattern for a request, if it is evidently a read.
pub(crate) fn pattern(exchange: &Exchange) -> Option<String> {
    ReadPaths::suggestion(&exchange.method, &exchange.target, exchange.content())
}

/// Returns the requests that are or could be declared as reads, and that always got 200 but not
/// always the same response. A request on which the two instances never agree is left out, because
/// clients would always get a 502.
pub(crate) fn unsteady<'a>(
    settings: &'a Settings,
    [first, second]: &[Rounds; 2],
    replay: Option<&Rounds>,
) -> Vec<&'a Exchange> {
    let is_unsteady = |(index, exchange): &(usize, &Exchange)| {
        let agreements = |other: &Rounds| -> Option<Vec<bool>> {
            let [ours, theirs] = [first, other].map(|it| outcomes(settings, *index, it));
            let pairs = ours.into_iter().zip(theirs);
            let agree = |(ours, theirs): (&Outcome, &Outcome)| {
                let found =
                    || (settings.comparison).compare(Kind::Restart, exchange, [ours, theirs]);
                ([ours.status(), theirs.status()] == [Some(200); 2]).then(|| found().is_empty())
            };
            pairs.map(agree).collect()
        };
        let replayed = replay.map_or(Some(Vec::new()), agreements);
        agreements(second)
            .zip(replayed)
            .is_some_and(|(live, replayed)| {
                live.contains(&true) && (live.contains(&false) || replayed.contains(&false))
            })
    };
    let all = settings.exchanges.iter().enumerate();
    let declarable = all.filter(|(_, it)| settings.declares(it) || pattern(it).is_some());
    declarable.filter(is_unsteady).map(|(_, it)| it).collect()
}

fn outcomes<'a>(settings: &Settings, index: usize, rounds: &'a Rounds) -> Vec<&'a Outcome> {
    let copies = added_requests::copies_of(settings, &settings.exchanges[index], &rounds.added);
    let rounds = rounds.of(index, settings.exchanges.len());
    rounds.chain(copies).filter(|it| !it.is_omitted()).collect()
}
