//! The annotation by which an owner confirms a conversion from `Memory` to `Directory`.

use std::collections::BTreeMap;

use byzantine_config::{Seal, StateKind};

use crate::application::StateType;
use crate::problem::Problem;

/// The label of a converted app version. Until it is set, the earlier requests are kept.
pub const CONFIRM_CONVERSION_ANNOTATION: &str = "byzantine.dev/confirm-conversion";

pub(crate) fn confirmed(annotations: &BTreeMap<String, String>) -> Option<String> {
    annotations.get(CONFIRM_CONVERSION_ANNOTATION).cloned()
}

pub(crate) fn problem(annotations: &BTreeMap<String, String>, state: StateType) -> Option<Problem> {
    let label = confirmed(annotations)?;
    let (why, next) = match Seal::of_label(&label).map(|it| it.kind()) {
        _ if state != StateType::Directory => (
            "only an app whose state is a directory has this setting",
            "remove it, or choose Directory",
        ),
        Some(StateKind::Directory) => return None,
        _ => (
            "it is not the label of a converted app version",
            "copy the whole label from `byz status`",
        ),
    };
    let path = format!("metadata.annotations[{CONFIRM_CONVERSION_ANNOTATION}]");
    Some(Problem::new(path, format!("\"{label}\""), why, next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_label_of_a_directory_version_confirms_a_conversion() {
        let is_valid = |label: &str, state| {
            let pair = (CONFIRM_CONVERSION_ANNOTATION.to_owned(), label.to_owned());
            problem(&BTreeMap::from([pair]), state).is_none()
        };
        assert!(is_valid("v2.dir-5000-s1a2b3c4d", StateType::Directory));
        assert!(!is_valid("v2.dir-5000-s1a2b3c4d", StateType::Memory));
        for label in ["true", "v2", "v2.memory-s1a2b3c4d"] {
            assert!(!is_valid(label, StateType::Directory), "{label}");
        }
    }
}
