//! Decides which services are upgraded next. This is a pure function of their statuses.

use kube::ResourceExt as _;

use crate::crd::ByzantineService;
use crate::crd::status::Phase;
use crate::crd::upgrade::{UpgradeStage, UpgradeStatus};
use crate::runtime::upgrade_policy::UpgradePolicy;

/// The waiting services whose `status.upgrade` has to change, with its new value.
///
/// Healthy services go first, in the order of their names. Paused ones are passed over, and so is one
/// whose turn has lasted too long. A failure stops the queue, since the release may be at fault.
pub fn turns<'a>(
    services: &'a [ByzantineService],
    policy: UpgradePolicy,
    release: &str,
    now: i64,
) -> Vec<(&'a ByzantineService, UpgradeStatus)> {
    let present = services.iter();
    let present = present.filter(|it| it.metadata.deletion_timestamp.is_none());
    let mut queue: Vec<_> = present
        .filter_map(|it| Some((it, it.status.as_ref()?.upgrade.as_ref()?)))
        .collect();
    queue.sort_by_cached_key(|(service, _)| (!is_healthy(service), full_name(service)));
    let failed = queue.iter().find(|(_, it)| {
        policy.automatic && it.stage == UpgradeStage::Failed && it.release == release
    });
    let blocker = failed.map(|(service, _)| full_name(service));
    let turn = i64::from(policy.turn_minutes) * 60;
    // A turn under an earlier release is about to continue under this one.
    let running = queue.iter().filter(|(_, it)| {
        let is_recent = |started: i64| now.saturating_sub(started) < turn;
        it.started.is_some_and(is_recent)
    });
    let mut free = usize::from(policy.max_concurrent).saturating_sub(running.count());
    queue.retain(|(_, it)| it.stage.is_waiting() && it.release == release);
    let mut changes = Vec::new();
    for (service, old) in queue {
        let mut new = old.clone();
        (new.stage, new.blocked_by) = (UpgradeStage::Waiting, String::new());
        if let Some(blocker) = &blocker {
            (new.stage, new.blocked_by) = (UpgradeStage::Blocked, blocker.clone());
        } else if policy.automatic && free > 0 && !is_paused(service) {
            (new.stage, new.started) = (UpgradeStage::Running, Some(now));
            free -= 1;
        }
        changes.extend((new != *old).then_some((service, new)));
    }
    changes
}

fn is_healthy(service: &ByzantineService) -> bool {
    let status = service.status.as_ref();
    status.is_some_and(|it| it.phase == Some(Phase::Ready))
}

/// Whether the service has `spec.paused`, or is stopped by the annotation.
fn is_paused(service: &ByzantineService) -> bool {
    let status = service.status.as_ref();
    service.spec.paused || status.is_some_and(|it| it.phase == Some(Phase::Paused))
}

fn full_name(service: &ByzantineService) -> String {
    format!("{}/{}", service.namespace_name(), service.name_any())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn service(name: &str, stage: &str) -> ByzantineService {
        let started = ["Running", "Failed"].contains(&stage).then_some(0);
        let upgrade = json!({"release": "new", "stage": stage, "started": started});
        serde_json::from_value(json!({
            "metadata": {"name": name, "namespace": "n"},
            "spec": {"app": {"image": "x"}},
            "status": {"phase": "Ready", "upgrade": upgrade},
        }))
        .unwrap()
    }

    fn changes(services: &[ByzantineService], policy: UpgradePolicy, now: i64) -> String {
        let changes = turns(services, policy, "new", now).into_iter();
        let changes = changes.map(|(service, it)| {
            let line = format!("{} {:?} {}", service.name_any(), it.stage, it.blocked_by);
            line.trim_end().to_owned()
        });
        changes.collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn only_the_allowed_number_runs() {
        let mut policy = UpgradePolicy::default();
        let mut services = ["c", "b", "a"].map(|name| service(name, "Waiting"));
        assert_eq!(changes(&services, policy, 0), "a Running");
        services[2] = service("a", "Running");
        assert_eq!(changes(&services, policy, 0), "");
        policy.max_concurrent = 3;
        assert_eq!(changes(&services, policy, 0), "b Running, c Running");
        policy.automatic = false;
        assert_eq!(changes(&services, policy, 0), "");
    }

    #[test]
    fn paused_unhealthy_and_slow_services_do_not_hold_up_the_others() {
        let policy = UpgradePolicy::default();
        let mut services = ["a", "b", "c"].map(|name| service(name, "Waiting"));
        services[0].spec.0.paused = true;
        services[1].status.as_mut().unwrap().phase = Some(Phase::Degraded);
        assert_eq!(changes(&services, policy, 0), "c Running");
        services[2] = service("c", "Running");
        assert_eq!(changes(&services, policy, 1799), "");
        assert_eq!(changes(&services, policy, 1800), "b Running");
    }

    #[test]
    fn a_stopped_service_gets_no_turn() {
        let mut services = [service("a", "Waiting")];
        services[0].status.as_mut().unwrap().phase = Some(Phase::Paused);
        assert_eq!(changes(&services, UpgradePolicy::default(), 0), "");
    }

    #[test]
    fn a_failure_blocks_the_others_by_name_until_it_is_resolved() {
        let policy = UpgradePolicy::default();
        let services = [service("a", "Failed"), service("b", "Waiting")];
        assert_eq!(changes(&services, policy, 1_000_000), "b Blocked n/a");
        let services = [service("a", "Current"), service("b", "Blocked")];
        assert_eq!(changes(&services, policy, 0), "b Running");
    }
}
