//! The temporary volumes in which the recovery pods keep their copies of ledgers.
//!
//! A pod that exceeds its share of the node's disk is evicted, and that share may be far less than a
//! ledger. So the copies go to volumes of the ledger's class, which Kubernetes deletes with the pod.

use byzantine_resource::Quantity;
use serde_json::{Value, json};

/// What the temporary volumes must hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scratch {
    /// Nothing large, or `--scratch-on-nodes` was given. The pods use the nodes' disks.
    OnNodes,
    /// Copies of this many survivors. The plan is made later, and may need them all.
    Survivors(usize),
    /// A copy of the backup. The pod of this replica also gets the backup in place of its old
    /// volume.
    #[cfg_attr(
        not(target_os = "linux"),
        allow(dead_code, reason = "only Linux reads backups")
    )]
    Backup(usize),
}

impl Scratch {
    /// The volume `scratch` of each pod. It has room for one more ledger than it receives, because
    /// the journal and the snapshots are copied again when a survivor is read.
    pub(super) fn volume(self, resource: &Value) -> Value {
        let ledgers = match self {
            Self::OnNodes => 0,
            Self::Survivors(count) => count as u64 + 1,
            Self::Backup(_) => 2,
        };
        volume("scratch", ledgers, resource)
    }

    /// The volume `old` of a replica that has no claim.
    pub(super) fn substitute(self, ordinal: usize, resource: &Value) -> Value {
        volume("old", (self == Self::Backup(ordinal)).into(), resource)
    }
}

/// A temporary volume with the size of `ledgers` ledger volumes, or an `emptyDir` for none.
fn volume(name: &str, ledgers: u64, resource: &Value) -> Value {
    if ledgers == 0 {
        return json!({"name": name, "emptyDir": {}});
    }
    let ledger = &resource["spec"]["storage"]["ledger"];
    let size = Quantity::new(ledger["size"].as_str().unwrap_or_default());
    let bytes = size.bytes().unwrap_or_default().saturating_mul(ledgers);
    let spec = json!({
        "accessModes": [ledger["accessMode"]],
        "storageClassName": ledger["storageClassName"],
        "resources": {"requests": {"storage": format!("{}Mi", bytes.div_ceil(1 << 20))}},
    });
    json!({"name": name, "ephemeral": {"volumeClaimTemplate": {"spec": spec}}})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_volume_that_holds_a_ledger_is_claimed_from_its_class() {
        let ledger =
            json!({"size": "1.5Gi", "storageClassName": "fast", "accessMode": "ReadWriteOnce"});
        let resource = json!({"spec": {"storage": {"ledger": ledger}}});
        for (volume, size) in [
            (Scratch::Survivors(2).volume(&resource), Some("4608Mi")),
            (Scratch::Survivors(2).substitute(2, &resource), None),
            (Scratch::Backup(2).volume(&resource), Some("3072Mi")),
            (Scratch::Backup(2).substitute(2, &resource), Some("1536Mi")),
            (Scratch::Backup(2).substitute(1, &resource), None),
            (Scratch::OnNodes.volume(&resource), None),
        ] {
            let spec = &volume["ephemeral"]["volumeClaimTemplate"]["spec"];
            assert_eq!(spec["resources"]["requests"]["storage"].as_str(), size);
            assert_eq!(spec["storageClassName"] == "fast", size.is_some());
            assert_eq!(volume["emptyDir"].is_object(), size.is_none());
        }
    }
}
