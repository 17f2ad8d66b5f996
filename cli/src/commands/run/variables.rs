//! The app's environment variables, and their changes, on which a replay may depend.

use std::collections::BTreeMap;
use std::path::Path;

use byzantine_cli_base::output::abridged;
use byzantine_determinism::Secret;
use byzantine_host::app::launch::Variables;
use byzantine_host::project::Scan;
use byzantine_proof::Digest;

use super::plan::Plan;
use super::sealing::SECRET_FILE;

/// The app does not inherit these, or they differ between any two logins or starts by systemd.
const IGNORED: [&str; 11] = [
    "PORT",
    "PWD",
    "OLDPWD",
    "SHLVL",
    "_",
    "TERM",
    "COLUMNS",
    "LINES",
    "WINDOWID",
    "INVOCATION_ID",
    "JOURNAL_STREAM",
];
const IGNORED_PREFIXES: [&str; 7] = [
    "SSH_",
    "TERM_",
    "TMUX",
    "XDG_SESSION_",
    "DBUS_",
    "SYSTEMD_",
    "WATCHDOG_",
];

/// Enough to notice a change, and too few to confirm a guess.
const DIGEST_BYTES: usize = 2;

const MAX_SHOWN: usize = 30;

/// The manifest's variables, with the replica's own instead where it has some.
pub(super) fn given(plan: &Plan, replica: usize) -> Variables {
    let spec = &plan.service.spec;
    let own = spec
        .overrides
        .iter()
        .find(|one| usize::try_from(one.ordinal) == Ok(replica));
    let own = own.into_iter().flat_map(|one| &one.env);
    let all = spec.app.env.iter().chain(own);
    all.filter_map(|variable| Some((variable.name.clone(), variable.value.clone()?)))
        .collect()
}

/// The variables of this run, each with a short digest of its value.
pub(super) fn digests(plan: &Plan, directory: &Path) -> Option<BTreeMap<String, String>> {
    let secret = Secret::read(&directory.join(SECRET_FILE)).ok()?;
    let inherited = std::env::vars_os().map(|(name, value)| {
        let name = name.to_string_lossy().into_owned();
        (name, value.into_encoded_bytes())
    });
    let given = given(plan, 0).into_iter();
    let given = given.chain(plan.outbound().variables());
    let given = given.map(|(name, value)| (name, value.into_bytes()));
    let all = inherited.filter(|(name, _)| !is_ignored(name)).chain(given);
    let digests = all.map(|(name, value)| {
        let public = Digest::tagged("byzantine-variable/v1", &[name.as_bytes(), &value]);
        let keyed = secret.seed(public.as_bytes());
        (name, hex::encode(&keyed[..DIGEST_BYTES]))
    });
    Some(digests.collect())
}

/// Gives `scan` the variables of this run. Returns a sentence about those that have changed.
pub(super) fn compare(plan: &Plan, directory: &Path, scan: &mut Scan) -> Option<String> {
    let now = digests(plan, directory)?;
    let changes = changes(scan.first_variables(&now), &now);
    (!changes.is_empty()).then(|| {
        format!(
            "these environment variables have changed since the app's first run: {}\n  If its \
             responses depend on one, start with the earlier value. A Directory app can get the new \
             one after `byz snapshot`.",
            abridged(&changes, MAX_SHOWN)
        )
    })
}

fn is_ignored(name: &str) -> bool {
    name == byzantine_config::TEST_BEHAVIOR_VARIABLE
        || IGNORED.contains(&name)
        || IGNORED_PREFIXES.iter().any(|it| name.starts_with(it))
}

/// The likeliest causes first.
fn changes(first: &BTreeMap<String, String>, now: &BTreeMap<String, String>) -> Vec<String> {
    let is_modified = |name: &&String| now.get(*name).is_some_and(|it| *it != first[*name]);
    let modified = first.keys().filter(is_modified).map(|it| (it, "modified"));
    let removed = first.keys().filter(|it| !now.contains_key(*it));
    let added = now.keys().filter(|it| !first.contains_key(*it));
    let all = modified
        .chain(removed.map(|it| (it, "removed")))
        .chain(added.map(|it| (it, "added")));
    all.map(|(name, how)| format!("{name} ({how})")).collect()
}
