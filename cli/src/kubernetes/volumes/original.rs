//! Keeps the original of a restored service from running beside its copy. Both have the same keys,
//! so they would sign conflicting logs.

use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_resource::names::RECORD_ANNOTATION;
use serde_json::Value;

use super::catalog::Catalog;
use super::objects::{BACKUP_MARK, activity};
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    Kubectl, RESOURCE, SERVICE_LABEL, STOPPED, annotation, failure, items, name_of,
};

const CLAIMS: &str = "persistentvolumeclaims";

/// The prefix of the stop annotation that a restore puts on the original's claims.
const MOVED_MARK: &str = "moved to ";

/// How long after a backup began its service may have become unready: the wait for the pods to
/// stop, and the difference between two clocks.
const STOP_SLACK: Duration = Duration::from_mins(10);

/// The ledger claims of an original that was stopped for a move.
pub(crate) struct Original(Vec<Value>);

impl Original {
    /// Fails if the original runs, or could start without anybody intending it, or if the
    /// restore would be a rollback that was not accepted.
    pub(crate) async fn check(
        kubectl: &Kubectl,
        catalog: &Catalog,
        accept_rollback: bool,
    ) -> Result<Self, CliError> {
        let (name, genesis) = (&catalog.name, catalog.genesis.as_str());
        let named = format!("--field-selector=metadata.name={name}");
        let mut moving = Vec::new();
        for copy in find(kubectl, catalog, RESOURCE, &named).await {
            if copy["status"]["membership"]["genesis"] != genesis
                || namespace_of(&copy) == kubectl.confirmed_namespace()
            {
                continue;
            }
            let (namespace, mark) = (namespace_of(&copy), annotation(&copy, STOPPED));
            if catalog.continued
                || mark.is_none_or(|it| it.starts_with(BACKUP_MARK))
                || activity(&kubectl.within(namespace), name).await?.is_some()
            {
                return Err(failure(
                    format_args!(
                        "{name} still runs in namespace {namespace}, or has run there since the backup"
                    ),
                    "delete it and its claims first: two copies would sign conflicting histories. \
                     The claims may hold newer data than the backup, so save what you need",
                ));
            }
            if !accept_rollback && !has_stayed_stopped(&copy, catalog) {
                return Err(rollback(format_args!(
                    "{name} may have run in namespace {namespace} since this backup of {}",
                    catalog.time
                )));
            }
            moving.push(namespace.to_owned());
        }
        let labelled = format!("--selector={SERVICE_LABEL}={name}");
        let mut claims = find(kubectl, catalog, CLAIMS, &labelled).await;
        claims.retain(|claim| has_record_of(claim, genesis));
        // Claims elsewhere carry the marks of earlier moves.
        let saved = claims
            .iter()
            .filter(|it| namespace_of(it) == catalog.namespace);
        let mut marks = saved.filter_map(|it| annotation(it, STOPPED));
        if let Some(mark) = marks.find(|it| it.starts_with(MOVED_MARK) && !accept_rollback) {
            return Err(rollback(format_args!(
                "{name} was already {mark}, and may have run there"
            )));
        }
        claims.retain(|it| annotation(it, STOPPED).is_none());
        let is_retained = |claim: &&Value| !moving.iter().any(|it| it == namespace_of(claim));
        if let Some(claim) = claims.iter().find(is_retained) {
            let namespace = namespace_of(claim);
            let options = kubectl.within(namespace).options();
            return Err(failure(
                format_args!(
                    "namespace {namespace} still has volumes of {name}, on which it could resume"
                ),
                format_args!(
                    "they may hold newer data than the backup; delete them, or keep them stopped: \
                     kubectl annotate {options} pvc {labelled} {STOPPED}=restored"
                ),
            ));
        }
        Ok(Self(claims))
    }

    /// Keeps the original stopped even if its resource is deleted and applied again.
    pub(crate) async fn retire(&self, kubectl: &Kubectl) -> Result<(), CliError> {
        let mark = format!("{STOPPED}={MOVED_MARK}{}", kubectl.confirmed_namespace());
        for claim in &self.0 {
            let there = kubectl.within(namespace_of(claim));
            let words = ["annotate", CLAIMS, name_of(claim), &mark];
            there.run(&words).await?;
        }
        Ok(())
    }

    /// Removes the marks that `retire` has set, and none that another restore has.
    pub(crate) async fn reinstate(&self, kubectl: &Kubectl) -> Result<(), CliError> {
        let (mark, removal) = (
            format!("{MOVED_MARK}{}", kubectl.confirmed_namespace()),
            format!("{STOPPED}-"),
        );
        for claim in &self.0 {
            let (there, name) = (kubectl.within(namespace_of(claim)), name_of(claim));
            let named = format!("--field-selector=metadata.name={name}");
            let now = there.get(&[CLAIMS, &named]).await?;
            if items(&now["items"]).any(|it| annotation(it, STOPPED) == Some(&mark)) {
                there.run(&["annotate", CLAIMS, name, &removal]).await?;
            }
        }
        Ok(())
    }
}

/// Whether a stopped original is still in the stop during which the backup was made.
fn has_stayed_stopped(original: &Value, catalog: &Catalog) -> bool {
    if let Some(mark) = &catalog.stop_mark {
        return annotation(original, STOPPED) == Some(mark);
    }
    // The backup of an earlier release has no mark, but the operator notes when the service stopped.
    let ready = items(&original["status"]["conditions"]).find(|it| it["type"] == "Ready");
    let time = |text: &str| humantime::parse_rfc3339(text).ok();
    let stopped = ready.and_then(|it| time(it["lastTransitionTime"].as_str()?));
    let times = stopped.zip(time(&catalog.time));
    times.is_some_and(|(stopped, saved)| stopped <= saved + STOP_SLACK)
}

fn rollback(why: impl std::fmt::Display) -> CliError {
    let next = "make a new backup, or add --accept-rollback to lose all later requests";
    failure(why, next)
}

/// Lists objects in all namespaces. If that fails, lists those in the original's namespace.
async fn find(kubectl: &Kubectl, catalog: &Catalog, kind: &str, selector: &str) -> Vec<Value> {
    let mut found = kubectl.get(&[kind, selector, "--all-namespaces"]).await;
    if found.is_err() {
        let original = kubectl.within(&catalog.namespace);
        found = original.get(&[kind, selector]).await;
    }
    let found = found.unwrap_or_else(|_| {
        output::warn(format_args!(
            "cannot list {kind}; make sure that the original is gone"
        ));
        Value::Null
    });
    items(&found["items"]).cloned().collect()
}

fn namespace_of(object: &Value) -> &str {
    object["metadata"]["namespace"].as_str().unwrap_or_default()
}

/// Whether a claim's record names this genesis digest, even if it cannot be parsed.
fn has_record_of(claim: &Value, genesis: &str) -> bool {
    annotation(claim, RECORD_ANNOTATION).is_some_and(|record| record.contains(genesis))
}
