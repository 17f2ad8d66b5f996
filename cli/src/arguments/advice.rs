//! Advice for a command line that may have meant something else.
//!
//! A NAME always means a service on Kubernetes, even if `byz run` has one of that name. Otherwise the
//! working directory would decide which service a script checks or changes.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::DEFAULT_PARENT;
use byzantine_cli_base::output::printable;
use clap::error::{ContextKind, ErrorKind};
use clap::{ArgMatches, Command};

use crate::service::data::{self, ServiceRecord};
use crate::service::target::data_words;

/// A tip for a word that `command` does not expect: a manifest without `-f`, an app's command without
/// `--`, or the name of a service where only `--data` is possible.
pub(super) fn misplaced_word(command: &str, error: &clap::Error) -> Option<String> {
    let word = error.get(ContextKind::InvalidArg)?.to_string();
    if error.kind() != ErrorKind::UnknownArgument || word.starts_with('-') {
        return None;
    }
    let mut endings = [".yaml", ".yml", ".json"].into_iter();
    let is_manifest = endings.any(|ending| word.to_lowercase().ends_with(ending));
    let tip = match command {
        "run" if is_manifest => format!("to run a manifest, use -f: byz run -f {word}"),
        "run" | "doctor" => {
            format!("put `--` before the app's command: byz {command} -- {word} ...")
        }
        "audit" | "bench" | "migrate" | "reconfigure" => {
            let data = local_service(&word).map_or(" --data DIR".into(), |it| data_words(&it));
            format!("this command takes no NAME; for a service of `byz run`, use{data}")
        }
        _ => return None,
    };
    Some(printable(tip))
}

/// How to reach a service of `byz run` that the arguments name as if it were on Kubernetes.
pub(super) fn local_alternative(root: &Command, matches: &ArgMatches) -> Option<String> {
    let (command, arguments) = matches.subcommand()?;
    let values = |id| arguments.try_get_many::<String>(id).ok().flatten();
    let mut known = root.find_subcommand(command)?.get_arguments();
    let reaches_kubernetes = known.any(|it| it.get_id() == "namespace");
    let mut options = ["namespace", "context", "kubeconfig"].into_iter();
    if !reaches_kubernetes || options.any(|it| arguments.contains_id(it)) {
        return None;
    }
    let named = ["name", "gateways", "words", "data"].into_iter();
    let mut words = named.filter_map(values).flatten();
    let (word, directory) = words.find_map(|it| Some((it, local_service(it)?)))?;
    let data = data_words(&directory);
    let how = match command {
        "call" => {
            let path = values("words")?.find(|it| it.starts_with('/') && *it != word);
            let path = path.map_or("/", String::as_str);
            let gateway = ServiceRecord::read(&directory).ok()?.gateways();
            let policy = directory.join("policy").display().to_string();
            let url = format!("{}{path}", gateway.first()?);
            let words = shlex::try_join([url.as_str(), "--policy", &policy]).ok()?;
            format!("write `{words}` in place of the service and the path")
        }
        "backup" => format!("use `byz online-backup FILE{data} --recipient KEY`"),
        "replace" => format!("use `byz reconfigure apply{data} --replace I`"),
        _ => format!("write `{}` in place of `{word}`", data.trim_start()),
    };
    let directory = directory.display();
    Some(format!(
        "  note: for the service of `byz run` in {directory}, {how}"
    ))
}

/// The data directory that a word names, by the service's name or as a path.
fn local_service(word: &str) -> Option<PathBuf> {
    let places = [Path::new(DEFAULT_PARENT).join(word), word.into()];
    places.iter().find_map(|it| data::find(Some(it)).ok())
}
