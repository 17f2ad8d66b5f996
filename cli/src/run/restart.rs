//! A restart takes the options that it is not given from the last run.

use std::path::Path;

use serde_json::{Value, json};

use super::options::{RecordedOptions, ServiceOptions};
use super::{RunArguments, creation, legacy};
use crate::data::ServiceRecord;
use crate::paths::SERVING_FILE;
use crate::versions::Description;
use crate::{activity, output};

/// `given`, completed from the service in `directory`. Says what it has added.
pub(super) fn complete(given: &RunArguments, directory: &Path) -> RunArguments {
    let mut all = given.clone();
    let Some(mut recorded) = recorded(given, directory) else {
        return all;
    };
    // With nothing else to apply, `--reconfigure` can only ask for a return to the defaults.
    let is_alone = given.file.is_none() && !given.service.has_reconfigurable();
    let is_applied = |record| recorded.service.is_applied_in(&record);
    if given.changes.reconfigure && is_alone && ServiceRecord::read(directory).is_ok_and(is_applied)
    {
        recorded.service.drop_reconfigurable();
    }
    all.service = all.service.or(recorded.service);
    let mut added = added_flags(&given.service, &all.service);
    added.extend(all.project.inherit(recorded.link, recorded.in_copy));
    let switches_to_manifest = given.changes.switch && recorded.has_manifest;
    if given.command.is_empty() && !recorded.command.is_empty() && !switches_to_manifest {
        added.push("--".to_owned());
        added.extend_from_slice(&recorded.command);
        all.command = recorded.command;
    }
    if !added.is_empty() {
        let words = shlex::try_join(added.iter().map(String::as_str));
        output::note(format_args!(
            "using the options of the last run, unless you add --reset-options: {}",
            words.unwrap_or_default()
        ));
    }
    all
}

/// What a later run inherits from this one.
pub(super) fn to_record(arguments: &RunArguments) -> RecordedOptions {
    RecordedOptions {
        has_manifest: arguments.file.is_some(),
        service: arguments.service.clone(),
        link: arguments.project.links().to_vec(),
        in_copy: arguments.project.wants_copy(),
        command: arguments.command.clone(),
    }
}

/// An unreadable record gives nothing here, and is reported when the directory is claimed.
fn recorded(given: &RunArguments, directory: &Path) -> Option<RecordedOptions> {
    if given.fresh || given.reset_options || !directory.join("membership").exists() {
        return None;
    }
    // A corrected command line replaces a service that never served, and must not inherit its mistake.
    if !activity::is_running(directory) && creation::never_served(directory) {
        return None;
    }
    let serving = Description::read(&directory.join(SERVING_FILE)).ok()?;
    let recorded = match serving.as_ref().and_then(|it| it.options.clone()) {
        Some(options) => serde_json::from_value(options).ok()?,
        None => legacy::options(directory, serving)?,
    };
    (recorded.has_manifest == given.file.is_some()).then_some(recorded)
}

/// The words of a command line that `all` has and `given` lacks.
fn added_flags(given: &ServiceOptions, all: &ServiceOptions) -> Vec<String> {
    let (given, all) = (json!(given), json!(all));
    let options = all.as_object().into_iter().flatten();
    let mut words = Vec::new();
    for (name, value) in options.filter(|(name, value)| given[*name] != **value) {
        for one in value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice)
        {
            words.push(format!("--{name}"));
            match one {
                Value::Bool(_) => {}
                Value::String(text) => words.push(text.clone()),
                number => words.push(number.to_string()),
            }
        }
    }
    words
}
