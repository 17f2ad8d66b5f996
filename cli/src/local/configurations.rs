//! The reconfigurations that the replicas have stored, which say who signs each sequence.

use std::path::Path;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_proof::{Chain, HttpSettings, Membership};
use byzantine_store::configurations::Configurations;

/// The longest verified chain. Every other must be a prefix of it.
pub(crate) fn longest(
    directory: &Path,
    replicas: usize,
    first: &Membership,
    findings: &mut Vec<String>,
) -> Chain {
    // No caller uses the settings, and the first proof replaces them.
    let http = HttpSettings::placeholder();
    let (mut holder, mut longest) = (0, Chain::new(first.clone(), http.clone()));
    for replica in 0..replicas {
        let stored = Configurations::new(&ReplicaDirectory::of(directory, replica).keys());
        let chain = match stored.load(first.clone(), http.clone()) {
            Ok(chain) => chain,
            Err(error) => {
                let error = error.to_string();
                let cause = error.lines().next().unwrap_or_default();
                findings.push(format!("replica {replica}: {cause}"));
                continue;
            }
        };
        let mut pairs = longest.steps().iter().zip(chain.steps());
        let differing = pairs.position(|(one, other)| one.proof().leaf() != other.proof().leaf());
        if let Some(number) = differing {
            findings.push(format!(
                "replicas {holder} and {replica} have different successors of configuration {number}"
            ));
        } else if chain.steps().len() > longest.steps().len() {
            (holder, longest) = (replica, chain);
        }
    }
    longest
}
