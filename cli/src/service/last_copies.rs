//! The running `Memory` apps are the last copies of the state while a replica's replay differs.

use byzantine_status::{Reports, Status};

/// What to do while there are last copies.
pub(crate) const NEXT_STEP: &str = "save the data through the app's own requests; then correct the \
    cause, and restart only the replica whose replay differs, until it is ready";

/// The replicas that must not be restarted. Each replica speaks only for its own replay.
pub(crate) fn replicas(statuses: &Reports) -> Vec<u8> {
    let serving = || statuses.present().filter(|it| has_memory_app(it));
    if !serving().any(|it| it.app.replay_mismatch) {
        return Vec::new();
    }
    let healthy = serving().filter(|it| it.app.healthy && !it.app.replay_mismatch);
    healthy.map(|it| it.replica).collect()
}

/// The warning about them with its next step, if there are any.
pub(crate) fn warning(statuses: &Reports) -> Option<String> {
    danger(statuses).map(|it| format!("{it}\n  next: {NEXT_STEP}"))
}

/// What must not be done to them, and why.
pub(crate) fn danger(statuses: &Reports) -> Option<String> {
    let names: Vec<String> = replicas(statuses).iter().map(u8::to_string).collect();
    let plural = if names.len() == 1 { "" } else { "s" };
    (!names.is_empty()).then(|| {
        format!(
            "do not restart replica{plural} {}, and do not stop the service: a replay differs, \
             so the state of this Memory app is only in the processes that still run",
            names.join(", ")
        )
    })
}

/// A version on trial is left out: its replay says nothing about the one that serves.
fn has_memory_app(status: &Status) -> bool {
    let versions = status
        .app_version
        .as_ref()
        .zip(status.configuration.as_ref());
    status.app.state == "Memory" && versions.is_none_or(|(own, agreed)| own.label == agreed.app)
}

#[cfg(test)]
mod tests {
    use byzantine_status::{AppVersionStatus, ConfigurationStatus};

    use super::*;

    /// `+` serves, `!` has a replay that differs, and `.` does not respond.
    fn statuses(state: &str, replicas: &str) -> Vec<Option<Status>> {
        let status = |(replica, sign)| {
            let mut status = Status {
                replica,
                ..Status::default()
            };
            state.clone_into(&mut status.app.state);
            (status.app.healthy, status.app.replay_mismatch) = (sign == '+', sign == '!');
            (sign != '.').then_some(status)
        };
        (0..).zip(replicas.chars()).map(status).collect()
    }

    #[test]
    fn only_running_memory_apps_beside_a_differing_replay_are_named() {
        assert_eq!(
            replicas(&Reports::of_addresses(statuses("Memory", "+!.+"))),
            [0, 3]
        );
        for (state, all) in [("Memory", "++.+"), ("Memory", "!!!!"), ("Durable", "+!++")] {
            assert_eq!(
                warning(&Reports::of_addresses(statuses(state, all))),
                None,
                "{state} {all}"
            );
        }
    }

    #[test]
    fn the_replay_of_a_version_on_trial_does_not_count() {
        let mut all = statuses("Memory", "+++!");
        let trial = all[3].as_mut().unwrap();
        trial.configuration = Some(ConfigurationStatus::default());
        trial.app_version = Some(AppVersionStatus {
            label: "v2".to_owned(),
            ..AppVersionStatus::default()
        });
        assert_eq!(warning(&Reports::of_addresses(all)), None);
    }
}
