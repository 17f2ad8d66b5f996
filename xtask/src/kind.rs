//! Creates, reuses and deletes kind clusters, and `cargo xtask kind`.

pub(crate) mod session;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::command::{command, eventually, output, run as run_command, shown, target};
use crate::{Done, images, tools};

/// The name in both configuration files.
pub(crate) const NAME: &str = "byzantine";

/// How long nodes may take to become ready.
const START: Duration = Duration::from_mins(3);

/// The nodes of a cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Nodes {
    One,
    Four,
}

impl Nodes {
    const fn config(self) -> &'static str {
        match self {
            Self::One => "e2e/kind-one-node.yaml",
            Self::Four => "kind-config.yaml",
        }
    }

    const fn count(self) -> usize {
        match self {
            Self::One => 1,
            Self::Four => 4,
        }
    }
}

/// A kind cluster, which may not exist yet.
pub(crate) struct Kind {
    name: String,
    /// None for the user's own kubeconfig.
    kubeconfig: Option<PathBuf>,
}

/// `cargo xtask kind up|load|down`: a cluster on a laptop with Docker.
pub(crate) fn run(arguments: &[String]) -> Done {
    let kind = Kind::named(NAME);
    let words: Vec<_> = arguments.iter().map(String::as_str).collect();
    let ready = || tools::require(&[tools::DOCKER, tools::KIND, tools::KUBECTL]);
    match words[..] {
        ["up"] => ready().and_then(|()| kind.up(Nodes::Four)).map(drop),
        ["up", "--one-node"] => ready().and_then(|()| kind.up(Nodes::One)).map(drop),
        ["load", ..] => ready()
            .and_then(|()| images::run(&arguments[1..]))?
            .iter()
            .try_for_each(|archive| kind.load(archive)),
        ["down"] => ready().and_then(|()| kind.delete()),
        _ => Err("usage: cargo xtask kind up [--one-node] | load [OPTIONS] | down".to_owned()),
    }
}

impl Kind {
    /// A cluster that becomes the current context of the user's kubeconfig, as kind has it.
    pub(crate) fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            kubeconfig: None,
        }
    }

    /// A cluster with a kubeconfig of its own. The user's is neither read nor written.
    pub(crate) fn isolated(name: &str) -> Result<Self, String> {
        Ok(Self {
            name: name.to_owned(),
            kubeconfig: Some(directory()?.join(format!("{name}.kubeconfig"))),
        })
    }

    pub(crate) fn kubeconfig(&self) -> Option<&Path> {
        self.kubeconfig.as_deref()
    }

    /// Creates the cluster, or starts the one that exists. Returns whether it was created.
    pub(crate) fn up(&self, nodes: Nodes) -> Result<bool, String> {
        let unfinished = directory()?.join(format!("{}.unfinished", self.name));
        // Another run may be creating it, and would be taken for one that was interrupted.
        let lock = fs::File::create(unfinished.with_extension("lock"));
        let lock = lock.and_then(|file| file.lock().map(|()| file));
        let _lock = lock.map_err(|error| format!("cannot lock the cluster: {error}"))?;
        let mut containers = self.containers()?;
        let recorded = fs::read_to_string(&unfinished).unwrap_or_default();
        if containers.contains(&recorded) {
            println!("An earlier run was interrupted while it created the cluster.");
            self.delete()?;
            containers.clear();
        }
        if containers.is_empty() {
            self.create(nodes, &unfinished)?;
        } else {
            self.require(containers.len(), nodes.count())?;
            println!("Using the existing kind cluster {}.", self.name);
            self.resume(&containers).map_err(|why| {
                let advice = self.how_to_delete();
                format!("the existing cluster does not start: {why}\n{advice}")
            })?;
        }
        let _ = fs::remove_file(unfinished);
        let wait = "kubectl wait --for=condition=Ready nodes --all --timeout=3m --context";
        shown(self.command(wait).arg(self.context()))?;
        Ok(containers.is_empty())
    }

    pub(crate) fn exists(&self) -> Result<bool, String> {
        Ok(!self.containers()?.is_empty())
    }

    fn require(&self, found: usize, needed: usize) -> Done {
        if found >= needed {
            return Ok(());
        }
        Err(format!(
            "the kind cluster {} has {found} node(s), but this task needs {needed}\n{}",
            self.name,
            self.how_to_delete()
        ))
    }

    /// Gives every node the images of an archive.
    pub(crate) fn load(&self, archive: &Path) -> Done {
        shown(self.kind("load image-archive").arg(archive))
    }

    pub(crate) fn delete(&self) -> Done {
        shown(&mut self.kind("delete cluster"))
    }

    pub(crate) fn how_to_delete(&self) -> String {
        format!("`kind delete cluster --name {}` deletes it.", self.name)
    }

    /// A command that gets the cluster's kubeconfig, if it has its own.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = command(line);
        if let Some(kubeconfig) = &self.kubeconfig {
            command.env("KUBECONFIG", kubeconfig);
            // Helm prefers these to the kubeconfig.
            command.env_remove("HELM_KUBECONTEXT");
            command.env_remove("HELM_KUBEAPISERVER");
        }
        // The nodes are looked up with Docker.
        command.env_remove("KIND_EXPERIMENTAL_PROVIDER");
        command
    }

    /// Records the ID of one node in `unfinished` as soon as there is one. A later run can then
    /// tell a half-created cluster from one that the user made under the same name.
    fn create(&self, nodes: Nodes, unfinished: &Path) -> Done {
        let mut create = self.kind("create cluster");
        create.args(["--config", nodes.config()]);
        thread::scope(|scope| {
            let creation = scope.spawn(|| shown(&mut create));
            while !creation.is_finished() {
                if let Some(id) = self.containers().unwrap_or_default().first() {
                    let _ = fs::write(unfinished, id);
                    break;
                }
                thread::sleep(Duration::from_millis(300));
            }
            creation.join().map_err(|_| "running kind panicked")?
        })
    }

    /// Starts nodes that were killed, or that stopped with Docker.
    fn resume(&self, containers: &[String]) -> Done {
        output(command("docker start").args(containers))?;
        run_command(&mut self.kind("export kubeconfig"))?;
        eventually("the API server answers", START, || {
            let mut nodes = self.command("kubectl get nodes --request-timeout=10s --context");
            output(nodes.arg(self.context())).map(drop)
        })
    }

    /// The IDs of the nodes' containers, whether they run or not.
    fn containers(&self) -> Result<Vec<String>, String> {
        let mut list = command("docker ps --all --quiet --no-trunc --filter");
        let ids = output(list.arg(format!("label=io.x-k8s.kind.cluster={}", self.name)))?;
        Ok(ids.lines().map(str::to_owned).collect())
    }

    fn context(&self) -> String {
        format!("kind-{}", self.name)
    }

    fn kind(&self, verb: &str) -> Command {
        self.command(&format!("kind {verb} --name {}", self.name))
    }
}

/// The directory of the files that belong to clusters.
fn directory() -> Result<PathBuf, String> {
    let path = target().join("kind");
    fs::create_dir_all(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::read;

    #[test]
    fn the_configurations_have_the_expected_name_and_nodes() {
        for nodes in [Nodes::One, Nodes::Four] {
            let text = read(nodes.config()).unwrap();
            assert_eq!(text.matches("- role: ").count(), nodes.count());
            assert!(text.contains(&format!("\nname: {NAME}\n")));
        }
    }
}
