//! Compares the options with the service in the data directory, and decides what is to change.
//!
//! Only an option that differs from the last run asks for a change. So the same command line keeps
//! starting a service that `byz reconfigure` has changed.

use std::time::Duration;

use byzantine_base::config::Behavior;
use byzantine_behavior::Feature;
use byzantine_cli_base::output;
use byzantine_cli_base::output::prompt;
use byzantine_proof::{Configuration, HttpSettings};
use byzantine_resource::Http;

use super::error::RunError;
use super::plan::Plan;
use super::{creation, flags};
use crate::error::CliError;
use crate::local::reconfiguration::Local;
use crate::local::versions;
use crate::service::data::{Identity, ServiceRecord, Size};
use crate::service::membership;

/// How long a question waits, so that an unattended terminal does not hold up a start.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// What the options ask of an existing service.
pub(super) struct Changes {
    /// The service's record as it is before these changes.
    pub(super) record: ServiceRecord,
    pub(super) current: Configuration,
    pub(super) size: Option<Size>,
    /// The new `spec.http`, if a reconfiguration is needed for it.
    pub(super) http: Option<Http>,
    /// What the options describe.
    wanted: Identity,
}

impl Changes {
    /// Finds the changes, and gets the user's consent to those that need it.
    pub(super) fn find(plan: &Plan, ours: &Identity) -> Result<Self, CliError> {
        let chain = Local::new(&plan.directory).chain()?;
        if let Some(chain) = &chain {
            versions::promote_if_serving(&plan.directory, chain.current())?;
        }
        let mut record = ServiceRecord::read(&plan.directory)?;
        let behavior = creation::behavior(&plan.directory)?.unwrap_or_default();
        check_fixed(plan, &record.identity, ours, behavior)?;
        let (before, now) = (recorded_http(&record), &plan.service.spec.http);
        let first = membership::read(&plan.directory)?;
        let current = chain.map_or_else(
            || Configuration::initial(first, settings(&before, behavior.number())),
            |chain| chain.current().clone(),
        );
        let (size, wanted) = (Size::of(current.membership()), ours.size());
        let requested = record.requested_size.unwrap_or(record.identity.size());
        let resizes = wanted != requested && wanted != size;
        if resizes && wanted.faults == 0 {
            return Err(CliError::Option {
                option: "--faults",
                given: "0".to_owned(),
                why: "a replicated service cannot become a single provider, because the one \
                      replica that stays may lack part of the log"
                    .to_owned(),
                next: "use the earlier value, or create a new service with --data DIR".to_owned(),
            });
        }
        record.resize(size, if resizes { requested } else { wanted });
        let settings = merged(current.http(), &before, now);
        let is_local_equal =
            (&before.cors, &before.unordered_paths) == (&now.cors, &now.unordered_paths);
        let is_free = is_local_equal && only_widens(current.http(), &settings, behavior);
        let mut theirs = ours.clone();
        if resizes {
            theirs.resize(size);
        }
        if !is_free {
            theirs.http.clone_from(&record.identity.http);
        }
        consent(
            plan,
            &theirs,
            ours,
            "--reconfigure",
            plan.consent.reconfigure,
        )?;
        // In configuration 0 the sidecars take their settings from their files.
        let orders_http = settings != *current.http() && !(is_free && current.number() == 0);
        if !orders_http {
            record.identity.http.clone_from(&ours.http);
        }
        Ok(Self {
            record,
            current,
            size: resizes.then_some(wanted),
            http: orders_http.then(|| now.clone()),
            wanted: ours.clone(),
        })
    }

    /// `plan` with the size and the HTTP settings that the service has before the changes.
    pub(super) fn settled(&self, plan: &Plan) -> Plan {
        let mut plan = plan.clone();
        plan.resize(self.record.identity.size());
        let http = &mut plan.service.spec.http;
        *http = Http {
            cors: http.cors.clone(),
            unordered_paths: http.unordered_paths.clone(),
            read_paths: http.read_paths.clone(),
            ..recorded_http(&self.record)
        };
        plan
    }
}

/// Gets the user's consent to a switch, if the command or a setting of the app's version differs.
pub(super) fn consent_to_version(plan: &Plan, changes: &Changes) -> Result<bool, CliError> {
    let recorded = &changes.record.identity;
    let mut ours = recorded.clone();
    ours.take_version(&changes.wanted);
    consent(plan, recorded, &ours, "--switch", plan.consent.switch)?;
    Ok(ours != *recorded)
}

/// Whether an edited app is to be switched to, instead of being started in place of the old one.
pub(super) fn wants_switch(plan: &Plan, edits: &str) -> bool {
    let question = format!(
        "The app was edited since it last served: {edits}\nA switch tries the new version on one \
         replica, and keeps the old one if that fails.\nOtherwise the edited app starts in place \
         of the old one. Switch?"
    );
    let ask = || prompt::confirm(&question, Some(PROMPT_TIMEOUT));
    plan.consent.switch.or_else(ask) == Some(true)
}

/// The settings that the service has, with each field that differs between two runs changed.
pub(super) fn merged(current: &HttpSettings, before: &Http, now: &Http) -> HttpSettings {
    let [old, new] = [before, now].map(|http| settings(http, current.behavior));
    let mut next = current.clone();
    macro_rules! update {
        ($($field:ident),*) => {$(
            if old.$field != new.$field {
                next.$field = new.$field;
            }
        )*};
    }
    update!(max_body_bytes, key_retention_ms, hosts, client_signatures);
    update!(drop_request_headers, drop_response_headers);
    next
}

/// `spec.http` as a service's record has it. A change of `readPaths` needs no reconfiguration.
pub(super) fn http_record(http: &Http) -> String {
    let recorded = Http {
        read_paths: Vec::new(),
        ..http.clone()
    };
    serde_json::to_string(&recorded).unwrap_or_default()
}

/// `spec.http` of the last run.
pub(super) fn recorded_http(record: &ServiceRecord) -> Http {
    serde_json::from_str(&record.identity.http).unwrap_or_default()
}

/// Refuses any difference between two identities.
pub(super) fn check_same(plan: &Plan, theirs: &Identity, ours: &Identity) -> Result<(), CliError> {
    match difference(plan, theirs, ours) {
        None => Ok(()),
        Some(change) => Err(RunError::ForeignData {
            directory: plan.directory.clone(),
            change,
        }
        .into()),
    }
}

/// Refuses a difference that no reconfiguration can make.
fn check_fixed(
    plan: &Plan,
    theirs: &Identity,
    ours: &Identity,
    behavior: Behavior,
) -> Result<(), CliError> {
    let mut theirs = theirs.clone();
    theirs.resize(ours.size());
    // Without a copy of the project, apps have no base that a restore could start from.
    let converts = |it: &Identity| {
        behavior.has(Feature::ProjectCopy) && ["Memory", "Directory"].contains(&it.state.as_str())
    };
    if theirs.state == ours.state || converts(&theirs) && converts(ours) {
        theirs.take_version(ours);
    }
    let recorded = serde_json::from_str::<Http>(&theirs.http);
    let public = plan.service.spec.http.public_ledger;
    if recorded.is_ok_and(|it| it.public_ledger == public) {
        theirs.http.clone_from(&ours.http);
    }
    check_same(plan, &theirs, ours)
}

/// Succeeds if the identities are equal, `flag` was given, or the user agrees on the terminal.
fn consent(
    plan: &Plan,
    theirs: &Identity,
    ours: &Identity,
    flag: &'static str,
    given: Option<bool>,
) -> Result<(), CliError> {
    let Some(change) = difference(plan, theirs, ours) else {
        return Ok(());
    };
    let ask = || {
        let question = format!("{change}. Change the service?");
        let answer = prompt::confirm(&question, Some(PROMPT_TIMEOUT));
        answer.inspect(|_| output::note(format_args!("({flag} changes it without asking)")))
    };
    if given.or_else(ask) == Some(true) {
        return Ok(());
    }
    Err(RunError::ChangedService {
        directory: plan.directory.clone(),
        change,
        flag,
    }
    .into())
}

fn difference(plan: &Plan, theirs: &Identity, ours: &Identity) -> Option<String> {
    Some(flags::changed(
        &theirs.first_difference(ours)?,
        plan.has_manifest,
    ))
}

/// Added hosts need no consent, and neither does a higher body limit: every
/// stored request is still valid.
fn only_widens(current: &HttpSettings, next: &HttpSettings, behavior: Behavior) -> bool {
    let mut widened = current.clone();
    if next.hosts.starts_with(&current.hosts) {
        widened.hosts.clone_from(&next.hosts);
    }
    if behavior.has(Feature::RaisableBodyLimit) {
        widened.max_body_bytes = current.max_body_bytes.max(next.max_body_bytes);
    }
    widened == *next
}

pub(super) fn settings(http: &Http, behavior: u32) -> HttpSettings {
    let retention = http.key_retention.duration().unwrap_or_default();
    let settings = HttpSettings {
        behavior,
        max_body_bytes: http.max_body_bytes,
        key_retention_ms: u64::try_from(retention.as_millis()).unwrap_or(u64::MAX),
        drop_request_headers: http.drop_request_headers.clone(),
        drop_response_headers: http.drop_response_headers.clone(),
        hosts: http.hosts.clone(),
        client_signatures: http.client_signatures,
    };
    settings.normalized()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limited(max_body_bytes: u64) -> Http {
        Http {
            max_body_bytes,
            ..Http::default()
        }
    }

    #[test]
    fn only_options_that_differ_from_the_last_run_change_a_setting() {
        let current = settings(&limited(5000), 2);
        let mut now = limited(1000);
        now.drop_request_headers.push("x-trace".to_owned());
        let next = merged(&current, &limited(1000), &now);
        assert_eq!(next.max_body_bytes, 5000);
        assert_eq!(next.drop_request_headers, ["x-trace"]);
    }

    /// Old data: a service that was created with version 1 needs consent.
    #[test]
    fn only_a_higher_body_limit_of_a_new_service_needs_no_consent() {
        let [low, high] =
            [1000, 2000].map(|bytes| settings(&limited(bytes), byzantine_behavior::LATEST));
        assert!(only_widens(&low, &high, Behavior::LATEST));
        assert!(!only_widens(&high, &low, Behavior::LATEST));
        assert!(!only_widens(&low, &high, Behavior::V1));
    }
}
