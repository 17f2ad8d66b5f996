//! The condition `RelayReady`: whether the relay that the operator runs can send outcalls.

use crate::crd::reason::RelayReason;
use crate::crd::reason::RelayReason::{RelayFailed, RelayStarting, Relaying};
use crate::observe::observed::Observed;
use crate::observe::pod::{PodView, Trouble};
use crate::render::relay::CONTAINER;
use crate::report::Verdict;
use crate::shared::names;
use crate::situation::Situation;

/// The condition, unless the service has no relay or another's.
pub(in crate::report) fn ready(situation: &Situation<'_>) -> Option<Verdict<RelayReason>> {
    let observed = situation.has_own_relay().then_some(situation.observed)?;
    let (name, namespace) = (
        names::relay_pod(&situation.subject().name()),
        observed.service.namespace_name(),
    );
    if observed.settings.relay_image.is_empty() {
        let message =
            "the operator has no image for the relay. Next: set relay.image in its chart's values";
        return Some(Verdict::no(RelayFailed, message));
    }
    let pod = observed.relay_pod().map_or_default(PodView::of);
    let agreed = situation.agreed_outcalls().map(|it| *it.relay());
    Some(match (observed.relay_key(), &pod.trouble) {
        (Some(key), _) if Some(key) == agreed => {
            let shares =
                pod.node.is_some() && situation.pods.values().any(|it| it.node == pod.node);
            let place = if shares {
                ", on the node of a replica"
            } else {
                ""
            };
            Verdict::yes(
                Relaying,
                format!("the pod {name} sends the outcalls{place}"),
            )
        }
        (Some(_), _) if !situation.can_agree_on_key() => {
            let message = "the service has too few reconfigurations left for the keys of further relay \
                           pods. Next: run a relay with a lasting key, and name it in spec.outbound.relay";
            Verdict::no(RelayFailed, message)
        }
        (Some(_), _) => {
            let message = format!(
                "outcalls get a 504 until the members have agreed on the key of the pod {name}. Next: \
                 if this persists, see the Progressing condition"
            );
            Verdict::no(RelayStarting, message)
        }
        (None, Some(trouble)) => Verdict::no(RelayFailed, failure(observed, &name, trouble)),
        (None, None) => {
            let message = format!(
                "outcalls get a 504 until the pod {name} has started. Next: if this persists, run \
                 kubectl describe pod {name} -n {namespace}, and check that each credential's Secret \
                 and key exist"
            );
            Verdict::no(RelayStarting, message)
        }
    })
}

fn failure(observed: &Observed, pod: &str, trouble: &Trouble) -> String {
    let namespace = observed.service.namespace_name();
    let next = match trouble {
        Trouble::ImagePull { .. } => {
            "set relay.image in the values of the operator's chart".to_owned()
        }
        Trouble::Crashing { .. } => format!("read {}", observed.log_command(pod, CONTAINER)),
        _ => format!("run kubectl describe pod {pod} -n {namespace}"),
    };
    format!("outcalls get a 504, because of the pod {pod}: {trouble}. Next: {next}")
}
