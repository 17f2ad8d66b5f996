//! What a resource says about an operation, and the edits that ask for one and withdraw it.

use byzantine_proof::{Configuration, INITIAL_VERSION};
use byzantine_resource::TICKET_CONDITION;
use byzantine_switch::{Attempt, Hold};
use serde_json::{Value, json};

use crate::error::CliError;
use crate::kubernetes::kubectl::{failure, items, name_of};

/// The step while the status is that of an earlier spec.
pub(super) const UNSEEN: &str = "the operator has not seen the spec. Next: check that it runs";

const FIELDS: [&str; 2] = ["exec", "purge"];

/// Reasons of the condition `Progressing` that leave nothing of the spec to apply.
const AT_REST: [&str; 3] = ["UpToDate", "UpgradePending", "UpgradeBlocked"];

/// A `ByzantineService` as the API server has it.
#[derive(Clone)]
pub(super) struct View(pub(super) Value);

/// What the operator does about the spec.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    AtRest,
    /// With its step.
    Working(String),
    /// With the cause, which waiting does not remove.
    Held(String),
}

/// The change of the spec that asks for one operation.
pub(super) struct Edit<'a> {
    field: &'static str,
    value: Value,
    image: Option<&'a str>,
    /// `spec.app.image` before the edit.
    former_image: Value,
}

impl View {
    /// Fails if the spec rules out any operation.
    pub(super) fn check(&self) -> Result<(), CliError> {
        let spec = &self.0["spec"];
        if spec["app"]["state"]["type"] != "Directory" {
            return Err(failure(Hold::NotDirectory, Hold::NotDirectory.next_step()));
        }
        if items(&spec["members"]).next().is_some() {
            let why =
                "the members run in several clusters, whose operators coordinate no operation";
            return Err(failure(why, "change the data through requests"));
        }
        Ok(())
    }

    pub(super) fn progress(&self) -> Progress {
        let is_seen = self.0["status"]["observedGeneration"] == self.0["metadata"]["generation"];
        let Some(progressing) = self.condition("Progressing").filter(|_| is_seen) else {
            return Progress::Working(UNSEEN.to_owned());
        };
        let message = |condition: &Value| text(&condition["message"]).to_owned();
        if progressing["status"] == "True" {
            Progress::Working(message(progressing))
        } else if AT_REST.contains(&text(&progressing["reason"])) {
            Progress::AtRest
        } else {
            Progress::Held(message(progressing))
        }
    }

    /// The latest attempt to switch.
    pub(super) fn attempt(&self) -> Option<Attempt> {
        let switch = self.switch();
        let mut attempt = Attempt {
            stage: serde_json::from_value(switch["stage"].clone()).ok()?,
            configuration: switch["configuration"].as_u64()?,
            trial: u32::try_from(switch["trial"].as_u64()?).ok()?,
            ..Attempt::default()
        };
        text(&switch["version"]).clone_into(&mut attempt.version);
        text(&switch["from"]).clone_into(&mut attempt.from);
        text(&switch["detail"]).clone_into(&mut attempt.detail);
        Some(attempt)
    }

    /// What stays the same from the beginning of an attempt to its end.
    pub(super) fn attempt_identity(&self) -> [Value; 2] {
        ["version", "wanted"].map(|it| self.switch()[it].clone())
    }

    /// Whether it is an app claim of another version than the serving one and one that is tried.
    pub(super) fn is_earlier_claim(&self, claim: &str) -> bool {
        let rest = claim.strip_prefix(name_of(&self.0)).unwrap_or_default();
        let (stem, label) = match rest.find(".v") {
            Some(at) => (&rest[..at], &rest[at + 1..]),
            None => (rest, INITIAL_VERSION),
        };
        let current = Configuration::parse(text(&self.0["status"]["configuration"]["text"]));
        let tried = self.attempt().filter(|it| it.stage.is_active());
        stem.contains("-app")
            && !current.is_ok_and(|it| it.app() == label)
            && tried.is_none_or(|it| it.version != label)
    }

    /// Whether each member has one of these pods, with the serving version and a running sidecar.
    pub(super) fn has_sidecars(&self, pods: &[Value]) -> bool {
        let has_returned = |pod: &&Value| {
            let mut volumes = items(&pod["spec"]["volumes"]);
            let mut containers = items(&pod["status"]["initContainerStatuses"]);
            pod["metadata"]["deletionTimestamp"].is_null()
                && containers
                    .any(|it| it["name"] == "sidecar" && it["state"]["running"].is_object())
                && !volumes.any(|it| {
                    self.is_earlier_claim(text(&it["persistentVolumeClaim"]["claimName"]))
                })
        };
        let returned = pods.iter().filter(has_returned).count() as u64;
        Some(returned) >= self.0["status"]["replicas"].as_u64()
    }

    /// An earlier operator would switch the image without the command. It publishes no ticket, and
    /// does not renew one that it finds.
    fn ticket(&self) -> Option<&str> {
        let ticket = self.condition(TICKET_CONDITION)?;
        let is_current = ticket["observedGeneration"] == self.0["metadata"]["generation"];
        ticket["message"].as_str().filter(|_| is_current)
    }

    fn switch(&self) -> &Value {
        &self.0["status"]["app"]["switch"]
    }

    fn condition(&self, kind: &str) -> Option<&Value> {
        items(&self.0["status"]["conditions"]).find(|it| it["type"] == kind)
    }

    /// Sets a field of the object at `pointer`, or removes it if the value is null.
    fn set(&mut self, pointer: &str, field: &str, value: Value) {
        if let Some(Value::Object(object)) = self.0.pointer_mut(pointer) {
            match value {
                Value::Null => object.remove(field),
                value => object.insert(field.to_owned(), value),
            };
        }
    }
}

impl<'a> Edit<'a> {
    /// `value` is that of `spec.FIELD`, with any ticket.
    pub(super) const fn new(field: &'static str, value: Value, image: Option<&'a str>) -> Self {
        Self {
            field,
            value,
            image,
            former_image: Value::Null,
        }
    }

    pub(super) const fn has_image(&self) -> bool {
        self.image.is_some()
    }

    pub(super) fn path(&self) -> String {
        format!("spec.{}", self.field)
    }

    /// A resource that is at rest, with the field in place of any that does nothing.
    pub(super) fn place(&mut self, mut resource: View) -> Result<View, CliError> {
        let Some(ticket) = resource.ticket() else {
            return Err(failure(
                format_args!("the operator issues no ticket for {}", self.path()),
                "upgrade the operator and its CRD to this release, and start the service",
            ));
        };
        self.value["ticket"] = json!(ticket);
        self.former_image = resource.0["spec"]["app"]["image"].clone();
        for field in FIELDS {
            resource.set("/spec", field, Value::Null);
        }
        resource.set("/spec", self.field, self.value.clone());
        if let Some(image) = self.image {
            resource.set("/spec/app", "image", json!(image));
        }
        Ok(resource)
    }

    /// The resource without the field. The image must not start without the command.
    pub(super) fn withdraw(&self, mut resource: View, has_switched: bool) -> View {
        resource.set("/spec", self.field, Value::Null);
        let image = resource.0["spec"]["app"]["image"].as_str();
        if !has_switched && self.image.is_some() && image == self.image {
            resource.set("/spec/app", "image", self.former_image.clone());
        }
        resource
    }

    pub(super) fn is_in(&self, resource: &View) -> bool {
        let field = &resource.0["spec"][self.field];
        let mut given = self.value.as_object().into_iter().flatten();
        given.all(|(name, value)| field[name] == *value)
    }

    /// Whether the resource has this edit's attempt. While the field is there, no other begins.
    pub(super) fn has_begun(&self, placed: &View, now: &View) -> bool {
        let is_ours =
            self.is_in(now) || now.switch()["generation"] == placed.0["metadata"]["generation"];
        is_ours && now.attempt_identity() != placed.attempt_identity()
    }

    /// What the owner has to do about the image after a switch.
    pub(super) fn advice(&self, placed: &View) -> Option<String> {
        let image = self.image?;
        Some(match placed.0["spec"]["workloadRef"]["name"].as_str() {
            Some(deployment) if self.former_image.is_null() => format!(
                "spec.app.image now overrides the image of the Deployment {deployment}; give the \
                 Deployment the image {image}, and then remove that field"
            ),
            _ => format!("set spec.app.image to {image} in your manifest too"),
        })
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(progressing: &Value, ticket_generation: u64) -> View {
        let ticket =
            json!({"type": "Ticket", "message": "t1", "observedGeneration": ticket_generation});
        let mut progressing = progressing.clone();
        progressing["type"] = json!("Progressing");
        View(json!({
            "metadata": {"name": "my-app", "generation": 7},
            "spec": {"app": {"image": "new"}, "purge": {"ticket": "t0"}},
            "status": {"observedGeneration": 7, "conditions": [progressing, ticket]},
        }))
    }

    fn exec() -> Edit<'static> {
        Edit::new("exec", json!({"command": ["true"]}), Some("old"))
    }

    #[test]
    fn an_image_leaves_with_its_command_unless_that_has_switched() {
        for (has_switched, image) in [(false, "new"), (true, "old")] {
            let mut edit = exec();
            let placed = edit.place(resource(&json!({}), 7)).unwrap();
            let field = json!({"ticket": "t1", "command": ["true"]});
            let spec = json!({"app": {"image": "old"}, "exec": field});
            assert_eq!(placed.0["spec"], spec);
            assert!(edit.is_in(&placed));
            let withdrawn = edit.withdraw(placed, has_switched);
            assert_eq!(withdrawn.0["spec"], json!({"app": {"image": image}}));
            assert!(!edit.is_in(&withdrawn));
        }
    }

    #[test]
    fn the_ticket_that_an_earlier_operator_has_left_is_not_used() {
        let refused = exec().place(resource(&json!({}), 6)).err().unwrap();
        assert!(refused.to_string().contains("upgrade the operator"));
    }

    #[test]
    fn a_refused_version_is_not_taken_for_rest() {
        let progress = |status: &str, reason: &str| {
            let condition = json!({"status": status, "reason": reason, "message": "why"});
            resource(&condition, 7).progress()
        };
        assert_eq!(progress("False", "UpToDate"), Progress::AtRest);
        let why = || "why".to_owned();
        assert_eq!(progress("False", "SwitchRefused"), Progress::Held(why()));
        assert_eq!(progress("True", "Switching"), Progress::Working(why()));
        let mut edited = resource(&json!({"status": "False", "reason": "UpToDate"}), 7);
        edited.0["metadata"]["generation"] = json!(8);
        assert_eq!(edited.progress(), Progress::Working(UNSEEN.to_owned()));
    }

    #[test]
    fn the_pod_of_a_refused_trial_is_not_asked_for_the_output() {
        let mut resource = resource(&json!({}), 7);
        resource.0["status"]["replicas"] = json!(1);
        let mut pod = json!({
            "spec": {"volumes": [{"name": "tmp"}]},
            "status": {"initContainerStatuses": [{"name": "sidecar", "state": {"running": {}}}]},
        });
        assert!(resource.has_sidecars(&[pod.clone()]) && !resource.has_sidecars(&[]));
        let claim = json!({"claimName": "my-app-0-app.v2-exec"});
        pod["spec"]["volumes"][0]["persistentVolumeClaim"] = claim;
        assert!(!resource.has_sidecars(&[pod]));
    }

    #[test]
    fn the_claims_of_the_ledger_and_of_a_trial_are_not_earlier_ones() {
        let mut resource = resource(&json!({}), 7);
        let switch = json!({"stage": "Testing", "version": "v9.1", "configuration": 2, "trial": 3});
        resource.0["status"]["app"] = json!({"switch": switch});
        for (claim, is_earlier) in [
            ("my-app-0-app", true),
            ("my-app-0-app.i2.v7.1", true),
            ("my-app-0-app.i2.v9.1", false),
            ("my-app-0-ledger.i2", false),
        ] {
            assert_eq!(resource.is_earlier_claim(claim), is_earlier, "{claim}");
        }
    }
}
