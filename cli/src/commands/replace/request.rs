//! What a resource says about a replica, and the edit that replaces it.

use byzantine_resource::names;
use serde_json::{Value, json};

use crate::error::CliError;
use crate::kubernetes::kubectl::{STOPPED, incarnation_in};
use crate::kubernetes::kubectl::{admitted_incarnation, failure, items, name_of};

/// A member that runs in this cluster.
pub(super) struct Replica<'a> {
    resource: &'a Value,
    member: &'a Value,
    ordinal: u32,
}

/// A replacement that the service can complete. An incarnation cannot be taken back.
#[derive(PartialEq, Eq)]
pub(super) struct Request {
    /// The UID of the resource.
    service: Value,
    ordinal: u32,
    pub(super) incarnation: u64,
    /// The node that the new replica must not run on.
    pub(super) avoided: Option<String>,
}

impl<'a> Replica<'a> {
    pub(super) fn of(resource: &'a Value, ordinal: u32) -> Result<Self, CliError> {
        let (name, status) = (name_of(resource), &resource["status"]);
        if status["membership"].is_null() {
            let why = format!("{name} has not started yet");
            return Err(failure(why, "see `kubectl describe bzs` for the cause"));
        }
        let count = status["replicas"].as_u64().unwrap_or_default();
        let member = items(&status["members"]).find(|it| it["ordinal"] == ordinal);
        let Some(member) = member.filter(|_| u64::from(ordinal) < count) else {
            let next = format!("give a number from 0 to {}", count.saturating_sub(1));
            return Err(failure(
                format_args!("{name} has no replica {ordinal}"),
                next,
            ));
        };
        if member["remote"] == true {
            let why = format!("replica {ordinal} runs elsewhere");
            return Err(failure(why, "ask its administrator to replace it"));
        }
        Ok(Self {
            resource,
            member,
            ordinal,
        })
    }

    pub(super) fn node(&self) -> Option<&'a str> {
        self.member["node"].as_str()
    }

    /// A node that now has more replicas than may fail, in the operator's words.
    pub(super) fn crowding(&self) -> Option<&'a str> {
        let independence = condition(self.resource, "FaultsIndependent");
        independence["message"]
            .as_str()
            .filter(|_| independence["reason"] == "SharedNode")
    }

    /// The incarnation in the spec.
    fn wanted(&self) -> u64 {
        incarnation_in(&self.resource["spec"]["overrides"], self.ordinal as usize)
    }

    /// The incarnation of its volume.
    fn running(&self) -> u64 {
        self.member["incarnation"].as_u64().unwrap_or(1)
    }

    fn seated(&self) -> u64 {
        admitted_incarnation(self.resource, self.ordinal as usize)
    }

    /// Whether the spec has an incarnation that the members have yet to admit.
    fn is_pending(&self) -> bool {
        let configuration = &self.resource["status"]["configuration"];
        let is_awaited = items(&configuration["awaitedKeys"]).any(|it| *it == self.ordinal)
            || configuration["successor"].is_object();
        self.wanted() > self.seated().max(1) && (self.running() < self.wanted() || is_awaited)
    }

    fn is_observed(&self) -> bool {
        self.resource["status"]["observedGeneration"] == self.resource["metadata"]["generation"]
    }

    fn avoided(&self) -> Option<&'a str> {
        self.resource["metadata"]["annotations"][names::avoid_node_annotation(self.ordinal)]
            .as_str()
    }

    /// The incarnation of a replacement that is under way, unless it has to start again.
    pub(super) fn joining(&self, any_node: bool) -> Option<u64> {
        let advice = self.member["message"].as_str().unwrap_or_default();
        let has_failed = self.is_observed()
            && (advice.contains("byz replace")
                || condition(self.resource, "KeysPinned")["reason"] == "KeyChanged");
        let needs_node = any_node && self.avoided().is_some() && self.node().is_none();
        (self.is_pending() && !has_failed && !needs_node).then(|| self.wanted())
    }

    pub(super) fn votes_as(&self, incarnation: u64) -> bool {
        self.seated() >= incarnation && self.member["state"] == "Active"
    }

    /// What a replacement is doing, in the operator's words.
    pub(super) fn step(&self, incarnation: u64) -> String {
        if !self.is_observed() {
            return "waiting for the operator".to_owned();
        }
        let which = if self.running() < incarnation {
            "old"
        } else {
            "new"
        };
        let message = self.member["message"].as_str().filter(|it| !it.is_empty());
        // The status names the new incarnation while the old pod still serves.
        let state = self.member["state"].as_str().filter(|it| *it != "Active");
        let state = state.unwrap_or("waiting for its pod to be replaced");
        format!(
            "the {which} replica {}: {}",
            self.ordinal,
            message.unwrap_or(state)
        )
    }
}

impl Request {
    pub(super) fn new(resource: &Value, ordinal: u32, any_node: bool) -> Result<Self, CliError> {
        let replica = Replica::of(resource, ordinal)?;
        check(resource, ordinal)?;
        // A replacement that starts again still has to leave the first node.
        let earlier = replica.avoided().filter(|_| replica.is_pending());
        let avoided = earlier.or(replica.node());
        Ok(Self {
            service: resource["metadata"]["uid"].clone(),
            ordinal,
            incarnation: replica
                .wanted()
                .max(replica.running())
                .max(replica.seated())
                + 1,
            avoided: avoided.filter(|_| !any_node).map(str::to_owned),
        })
    }

    /// A merge patch replaces a list whole, so it has all overrides.
    pub(super) fn patch(&self, resource: &Value) -> Value {
        let mut overrides: Vec<Value> = items(&resource["spec"]["overrides"]).cloned().collect();
        match overrides
            .iter_mut()
            .find(|it| it["ordinal"] == self.ordinal)
        {
            Some(own) => own["incarnation"] = json!(self.incarnation),
            None => {
                overrides.push(json!({"ordinal": self.ordinal, "incarnation": self.incarnation}));
            }
        }
        json!({
            "metadata": {
                "resourceVersion": resource["metadata"]["resourceVersion"],
                "annotations": {names::avoid_node_annotation(self.ordinal): self.avoided},
            },
            "spec": {"overrides": overrides},
        })
    }
}

/// Fails unless the other replicas can admit a new one.
fn check(resource: &Value, ordinal: u32) -> Result<(), CliError> {
    let (name, status) = (name_of(resource), &resource["status"]);
    let is_other = |it: &&Value| it["ordinal"] != ordinal && it["state"] == "Active";
    let (others, quorum) = (
        items(&status["members"]).filter(is_other).count(),
        &status["quorum"],
    );
    let (why, next) = if status["replicas"] == 1 {
        let why = "is a single provider, so no other replica has its data";
        (
            why.to_owned(),
            "bring its node or volume back, or restore a backup",
        )
    } else if !resource["metadata"]["annotations"][STOPPED].is_null() {
        (
            "is stopped".to_owned(),
            "remove the annotation byzantine.dev/stopped",
        )
    } else if resource["spec"]["paused"] == true {
        ("is paused".to_owned(), "set spec.paused to false")
    } else if condition(resource, "Stalled")["reason"] == "QuorumLost" {
        let next =
            "keep the remaining claims, and run `byz recover`; see QuorumLost in the runbook";
        (
            "has lost its quorum, which a replacement needs".to_owned(),
            next,
        )
    } else if u64::try_from(others).ok() < quorum.as_u64() {
        let why =
            format!("has {others} other healthy replicas, and {quorum} must admit the new one");
        (
            why,
            "restore the others first; `byz status` shows what is wrong",
        )
    } else {
        return Ok(());
    };
    Err(failure(format_args!("{name} {why}"), next))
}

fn condition<'a>(resource: &'a Value, kind: &str) -> &'a Value {
    let found = items(&resource["status"]["conditions"]).find(|it| it["type"] == kind);
    found.unwrap_or(&Value::Null)
}
