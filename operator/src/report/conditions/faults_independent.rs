//! The condition `FaultsIndependent`: whether one failed node, zone or image tag can affect more
//! replicas than the service tolerates.

use std::collections::{BTreeMap, BTreeSet};

use crate::report::{Inputs, Reason, Verdict};

/// Whether replicas share a node, a zone or an image that may change under them.
pub(in crate::report) fn independent(inputs: &Inputs<'_>) -> Verdict {
    let f = inputs.situation.sizes.faults;
    if inputs.situation.sizes.replicas == 1 {
        return images(inputs);
    }
    if let Some((node, count)) = most_shared(&nodes(inputs)).filter(|(_, count)| *count > f) {
        let message = format!(
            "{count} replicas run on node {node}, but only {f} may fail at a time. Next: add nodes \
             if there are too few, and move a replica with kubectl byz replace"
        );
        return Verdict::no(Reason::SharedNode, message);
    }
    if let Some((zone, count)) = most_shared(&zones(inputs)).filter(|(_, count)| *count > f) {
        let message = format!(
            "{count} replicas run in zone {zone}, but only {f} may fail at a time. Next: add nodes \
             in other zones if there are too few, set spec.template.topologySpreadConstraints, and \
             move a replica with kubectl byz replace"
        );
        return Verdict::no(Reason::SharedZone, message);
    }
    images(inputs)
}

fn nodes(inputs: &Inputs<'_>) -> Vec<String> {
    let pods = inputs.situation.pods.values();
    pods.filter_map(|pod| pod.node.clone()).collect()
}

/// The zones of the pods, if the cluster is known to have more than one.
fn zones(inputs: &Inputs<'_>) -> Vec<String> {
    let known = &inputs.situation.observed.zones;
    if known.values().collect::<BTreeSet<_>>().len() < 2 {
        return Vec::new();
    }
    let nodes = nodes(inputs);
    nodes
        .iter()
        .filter_map(|node| known.get(node).cloned())
        .collect()
}

fn most_shared(places: &[String]) -> Option<(String, u32)> {
    let mut counts: BTreeMap<&String, u32> = BTreeMap::new();
    for place in places {
        *counts.entry(place).or_default() += 1;
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count)?;
    Some((most.0.clone(), most.1))
}

fn images(inputs: &Inputs<'_>) -> Verdict {
    let situation = inputs.situation;
    let mut running: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (ordinal, pod) in &situation.pods {
        let revision = situation.revisions.named(*ordinal, &pod.revision);
        // A container that has not started has an empty image ID.
        let image = pod.app_image_id.clone().filter(|it| !it.is_empty());
        if let Some((kept, image)) = revision.zip(image) {
            running
                .entry(kept.revision.app.image.clone())
                .or_default()
                .insert(image);
        }
    }
    if let Some((image, _)) = running.iter().find(|(_, ids)| ids.len() > 1) {
        let message = format!(
            "replicas run different images under the name {image}. Next: pin the image by digest \
             (image@sha256:…)"
        );
        return Verdict::no(Reason::ImageMismatch, message);
    }
    let image = &situation.observed.service.spec.app.image;
    if !image.contains("@sha256:") {
        let message = format!(
            "the image {image} is referenced by a tag, which can be moved to another image. Next: \
             pin the image by digest (image@sha256:…)"
        );
        return Verdict::no(Reason::ImageNotPinned, message);
    }
    let message = if zones(inputs).is_empty() {
        "no node runs more than faultTolerance replicas; no second zone is known"
    } else {
        "no node or zone runs more than faultTolerance replicas"
    };
    Verdict::yes(Reason::Spread, message)
}
