//! One task's use of a kind cluster: it installs the operator, and deletes only what it created.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use super::{Kind, Nodes, directory};
use crate::Done;
use crate::command::{output, quoted, shown};

/// The chart in the repository.
pub(crate) const CHART: &str = "helm/byzantine-operator";

const IN_NAMESPACE: &str = "--namespace byzantine-system";

/// A running cluster with its own kubeconfig.
pub(crate) struct Session {
    kind: Kind,
    created: bool,
    /// The directory of `kubectl-byz`, and `PATH` with it.
    plugin: Option<(PathBuf, OsString)>,
}

impl Session {
    /// Creates the cluster, or starts the one that exists.
    pub(crate) fn start(name: &str, nodes: Nodes) -> Result<Self, String> {
        let kind = Kind::isolated(name)?;
        let created = kind.up(nodes)?;
        Ok(Self {
            kind,
            created,
            plugin: None,
        })
    }

    /// Makes a program available to this session's commands as `kubectl byz`.
    pub(crate) fn add_plugin(&mut self, byz: &Path) -> Done {
        let bin = directory()?.join("bin");
        let copy = bin.join(format!("kubectl-byz{}", env::consts::EXE_SUFFIX));
        // A copy that still runs cannot be overwritten.
        let _ = fs::remove_file(&copy);
        let copied = fs::create_dir_all(&bin).and_then(|()| fs::copy(byz, &copy));
        copied.map_err(|error| format!("{}: {error}", copy.display()))?;
        let others = env::var_os("PATH").unwrap_or_default();
        let path = env::join_paths([bin.clone()].into_iter().chain(env::split_paths(&others)));
        self.plugin = Some((bin, path.map_err(|error| format!("PATH: {error}"))?));
        Ok(())
    }

    /// The shell command that gives the user's commands the environment of this session's.
    pub(crate) fn exports(&self) -> String {
        let kubeconfig = self.kind.kubeconfig().map(|it| quoted(it.as_os_str()));
        let kubeconfig = kubeconfig.map(|it| format!(" KUBECONFIG={it}"));
        let bin = self.plugin.as_ref().map(|(it, _)| quoted(it.as_os_str()));
        let path = bin.map(|it| format!(" PATH={it}:\"$PATH\""));
        let variables: String = kubeconfig.into_iter().chain(path).collect();
        format!("export{variables}")
    }

    /// A command that can reach only this cluster.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = self.kind.command(line);
        command.envs(self.plugin.iter().map(|(_, path)| ("PATH", path)));
        command
    }

    /// Prints a command and runs it.
    pub(crate) fn run(&self, line: &str) -> Done {
        shown(&mut self.command(line))
    }

    /// What a command prints. The command itself is not printed.
    pub(crate) fn query(&self, line: &str) -> Result<String, String> {
        output(&mut self.command(line))
    }

    pub(crate) fn load(&self, archives: &[PathBuf]) -> Done {
        archives.iter().try_for_each(|it| self.kind.load(it))
    }

    /// Installs or upgrades the chart, and waits until the operator runs the loaded image.
    pub(crate) fn install(&self, chart: impl AsRef<OsStr>) -> Done {
        // Helm refuses to upgrade while it has a record of an operation that was killed.
        let pending =
            "owner=helm,name=byzantine-operator,status in (pending-install,pending-upgrade)";
        self.delete_any(&format!("secret {IN_NAMESPACE}"), pending)?;
        // A running pod keeps its image when another is loaded under the same tag.
        let operator = "app.kubernetes.io/component=operator";
        self.delete_any(&format!("pod {IN_NAMESPACE}"), operator)?;
        let mut helm = self.command("helm upgrade --install byzantine-operator");
        let options = format!("{IN_NAMESPACE} --create-namespace --wait");
        shown(helm.arg(chart).args(options.split(' ')))
    }

    /// Deletes the objects that a selector matches, if there are any.
    pub(crate) fn delete_any(&self, kind: &str, selector: &str) -> Done {
        let selecting = |verb: &str| {
            let mut kubectl = self.command(&format!("kubectl {verb} {kind} --selector"));
            kubectl.arg(selector);
            kubectl
        };
        if output(selecting("get").arg("--output=name"))?.is_empty() {
            return Ok(());
        }
        shown(selecting("delete").arg("--timeout=3m"))
    }

    /// Deletes the cluster if this session created it, its task succeeded, and it is not to be kept.
    pub(crate) fn end(self, done: Done, keep: bool) -> Done {
        let (exports, delete) = (self.exports(), self.kind.how_to_delete());
        if let Err(error) = done {
            return Err(format!(
                "{error}\nThe cluster is still running. To inspect it: {exports}\n{delete}"
            ));
        }
        if keep {
            println!("The cluster is still running. {delete}");
        } else if self.created {
            self.kind.delete()?;
        } else {
            println!("The cluster existed before this run, so it is still running. {delete}");
        }
        Ok(())
    }
}
