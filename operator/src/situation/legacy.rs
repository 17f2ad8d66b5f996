//! What only sidecars, revisions and services of earlier releases need.

use byzantine_proof::HttpSettings;
use byzantine_resource::Http;
use serde_json::Value;

use crate::facts::count;
use crate::names;
use crate::object::Kind;
use crate::observed::Observed;
use crate::render::AppVersion;
use crate::report::Report;

/// A version from before `ConfigMap`s were copied has no recorded content. What they hold when its
/// first replica gets copies becomes its content, so that is a rollout and no switch.
pub(super) fn with_copies<'a>(
    version: &AppVersion,
    same_label: impl Iterator<Item = &'a AppVersion>,
    wanted: &'a AppVersion,
) -> AppVersion {
    let all = same_label.chain([wanted]).map(|it| &it.copies);
    all.fold(version.clone(), AppVersion::copying)
}

/// Behavior version 1 ignores hosts, and only its services were created with the earlier default
/// body limit.
pub(super) fn http_of_version_1(wanted: &Http, current: &HttpSettings) -> Http {
    let existing = Http {
        max_body_bytes: current.max_body_bytes,
        ..Http::default()
    };
    Http {
        hosts: Vec::new(),
        ..wanted.for_existing(&existing)
    }
}

/// A replica whose sidecar cannot reconfigure.
pub(super) fn old_sidecar(observed: &Observed) -> Option<u32> {
    let mut reporting = observed.reports.keys().copied();
    reporting.find(|ordinal| is_old(observed, *ordinal))
}

/// Whether a sidecar cannot reconfigure. Its word does not count if f+1 with its image can.
pub(super) fn is_old(observed: &Observed, ordinal: u32) -> bool {
    if !observed.reports.get(&ordinal).is_some_and(Report::is_old) {
        return false;
    }
    let own = sidecar_image(observed, ordinal);
    let able = observed.reports.iter().filter(|(other, report)| {
        report.configuration.is_some() && sidecar_image(observed, **other) == own
    });
    count(able) <= observed.status().fault_tolerance
}

/// The name of a sidecar's image and what it was resolved to: a tag may have moved.
fn sidecar_image(observed: &Observed, ordinal: u32) -> Option<[Option<&Value>; 2]> {
    let pod = observed.object(Kind::Pod, &names::pod(&observed.subject().name(), ordinal))?;
    let field = |list: &str, field: &str| {
        let mut containers = pod.body.pointer(list)?.as_array()?.iter();
        containers.find(|it| it["name"] == "sidecar")?.get(field)
    };
    Some([
        field("/spec/initContainers", "image"),
        field("/status/initContainerStatuses", "imageID"),
    ])
}
