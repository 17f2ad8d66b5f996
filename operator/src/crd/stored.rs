//! The kind as the API server has it, with every field of the spec in its place.
#![allow(
    clippy::duplicated_attributes,
    reason = "columns have the same keys each"
)]

use byzantine_resource::WholeSpec;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::status::Status;

/// Desired state of the service.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "byzantine.dev",
    version = "v1alpha1",
    kind = "ByzantineService",
    plural = "byzantineservices",
    singular = "byzantineservice",
    shortname = "bzs",
    category = "all",
    category = "byzantine",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "A replicated HTTP service whose responses are certified by a quorum of replicas.",
    printcolumn(name = "F", type_ = "integer", json_path = ".spec.faultTolerance"),
    printcolumn(name = "Ready", type_ = "integer", json_path = ".status.readyReplicas"),
    printcolumn(name = "Replicas", type_ = "integer", json_path = ".status.replicas"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Primary", type_ = "integer", json_path = ".status.primary"),
    printcolumn(
        name = "Stalled",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Stalled\")].reason"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(name = "Change", type_ = "string", json_path = ".status.change"),
    printcolumn(name = "Checked", type_ = "date", json_path = ".status.checkedAt"),
    printcolumn(
        name = "View",
        type_ = "integer",
        json_path = ".status.view",
        priority = 1
    ),
    printcolumn(
        name = "Revision",
        type_ = "string",
        json_path = ".status.app.revision",
        priority = 1
    ),
    printcolumn(
        name = "Epoch",
        type_ = "integer",
        json_path = ".status.membership.epoch",
        priority = 1
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason",
        priority = 1
    )
)]
#[serde(transparent)]
pub(super) struct ByzantineServiceSpec(pub(super) WholeSpec);
