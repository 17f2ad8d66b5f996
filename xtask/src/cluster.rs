//! Selects the cluster for the e2e tests, and starts it if necessary.
//!
//! The tests install an operator and replace a CRD, so they run only on a cluster that was given
//! to them. In order of precedence:
//!
//! 1. the kubectl context named by `--context` or `BYZANTINE_E2E_CONTEXT`;
//! 2. the cluster of the script in `BYZANTINE_CLUSTER_SCRIPT`, which takes `build` (installs the
//!    programs), `up`, `down`, `load FILE`, and `env` (prints shell lines that set `PATH` and
//!    `KUBECONFIG`);
//! 3. the kind cluster `byzantine`, unless kubectl's current context is another one.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use crate::command::{command, output, run};
use crate::kind::{self, Kind, Nodes};
use crate::scratch::Scratch;
use crate::{Done, tools};

const SCRIPT: &str = "BYZANTINE_CLUSTER_SCRIPT";
const CONTEXT: &str = "BYZANTINE_E2E_CONTEXT";

const KIND_CONTEXT: &str = "kind-byzantine";

/// A cluster that answers, or that can be started.
pub(crate) struct Cluster {
    /// None if the cluster must already have the images.
    keeper: Option<Keeper>,
    /// Whether this run starts it.
    ours: bool,
    /// The variables that direct kubectl and Helm to it.
    environment: Vec<(&'static str, OsString)>,
    /// Holds the kubeconfig that selects the context.
    selection: Scratch,
}

/// What starts a cluster (`up`, for a script), gives it the images of an archive (`load`), and removes it (`down`).
enum Keeper {
    Kind(Kind, Nodes),
    Script(String),
}

impl Keeper {
    fn does(&self, verb: &str, archive: Option<&Path>) -> Done {
        match (self, archive) {
            (Self::Script(script), _) => run(Command::new(script).arg(verb).args(archive)),
            (Self::Kind(kind, _), Some(archive)) => kind.load(archive),
            (Self::Kind(kind, _), None) => kind.delete(),
        }
    }
}

impl Cluster {
    /// Selects the cluster. No request is sent to any other.
    pub(crate) fn find(context: Option<&str>) -> Result<Self, String> {
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        let mut cluster = Self {
            keeper: None,
            ours: false,
            environment: Vec::new(),
            selection: Scratch::new("context")?,
        };
        if let Some(context) = context.map(str::to_owned).or_else(|| variable(CONTEXT)) {
            cluster.use_given(&context)?;
        } else if let Some(script) = variable(SCRIPT) {
            println!("cluster: that of {script}");
            cluster.environment = environment(&script)?;
            cluster.keeper = Some(Keeper::Script(script));
            cluster.ours = cluster.answers().is_err();
        } else {
            cluster.use_kind()?;
        }
        Ok(cluster)
    }

    /// Selects the kind cluster with four nodes, whatever kubectl's context is.
    pub(crate) fn with_four_nodes() -> Result<Self, String> {
        tools::require(&tools::for_kind())?;
        let kind = Kind::isolated(kind::NAME)?;
        let kubeconfig = kind.kubeconfig().map(|path| ("KUBECONFIG", path.into()));
        let mut cluster = Self {
            keeper: None,
            ours: false,
            environment: kubeconfig.into_iter().collect(),
            selection: Scratch::new("context")?,
        };
        cluster.keep_with(kind, Nodes::Four)?;
        Ok(cluster)
    }

    fn use_given(&mut self, context: &str) -> Done {
        self.select(context)?;
        self.answers().map_err(|why| {
            format!(
                "cannot use the kubectl context {context:?}: {why}\n\
                 `kubectl config get-contexts` lists the contexts."
            )
        })?;
        let kind = context.strip_prefix("kind-");
        self.keeper = kind.map(|name| Keeper::Kind(Kind::named(name), Nodes::One));
        if self.keeper.is_none() {
            println!("images are not loaded into this cluster; its nodes must have them");
        }
        Ok(())
    }

    fn use_kind(&mut self) -> Done {
        let current = output(&mut command("kubectl config current-context")).ok();
        if let Some(other) = current.filter(|context| context != KIND_CONTEXT) {
            return Err(format!(
                "refusing to use the kubectl context {other:?}: the e2e tests replace the operator \
                 and its CRD\nIf that cluster is disposable, pass --context with its name. \
                 Otherwise run `cargo xtask kind up --one-node`, or set {SCRIPT}."
            ));
        }
        tools::require(&[tools::DOCKER, tools::KIND]).map_err(|why| {
            format!(
                "no Kubernetes cluster was given, and kind cannot start one: {why}\nInstall \
                 them, pass --context, or set {SCRIPT}."
            )
        })?;
        self.select(KIND_CONTEXT)?;
        self.keep_with(Kind::named(kind::NAME), Nodes::One)
    }

    fn keep_with(&mut self, kind: Kind, nodes: Nodes) -> Done {
        self.ours = !kind.exists()?;
        if !self.ours {
            kind.up(nodes)?;
        }
        self.keeper = Some(Keeper::Kind(kind, nodes));
        Ok(())
    }

    /// Fixes the context for this run, even if the user switches contexts meanwhile. When kubectl
    /// merges kubeconfigs, the first that sets `current-context` wins.
    fn select(&mut self, context: &str) -> Done {
        println!("cluster: {context}");
        let first = self.selection.path().join("kubeconfig");
        let quoted = context.replace('\'', "''");
        let text = format!("apiVersion: v1\nkind: Config\ncurrent-context: '{quoted}'\n");
        fs::write(&first, text).map_err(|error| format!("{}: {error}", first.display()))?;
        let default = || Some(env::home_dir()?.join(".kube/config").into_os_string());
        let others = env::var_os("KUBECONFIG").filter(|list| !list.is_empty());
        let others = others.or_else(default).unwrap_or_default();
        let others = env::split_paths(&others).filter_map(|path| std::path::absolute(path).ok());
        let all: Vec<PathBuf> = std::iter::once(first).chain(others).collect();
        let all = env::join_paths(all).map_err(|error| format!("KUBECONFIG: {error}"))?;
        self.environment = vec![("KUBECONFIG", all), (CONTEXT, context.into())];
        Ok(())
    }

    /// Starts it, unless it runs.
    pub(crate) fn start(&mut self) -> Done {
        // Somebody else may have created it while the programs were compiled.
        if let Some(Keeper::Kind(kind, nodes)) = self.keeper.as_ref().filter(|_| self.ours) {
            self.ours = kind.up(*nodes)?;
            return Ok(());
        }
        let mut keeper = self.keeper.iter().filter(|_| self.ours);
        keeper.try_for_each(|keeper| keeper.does("up", None))
    }

    /// Gives it the images of an archive.
    pub(crate) fn load(&self, archive: &Path) -> Done {
        let mut keeper = self.keeper.iter();
        keeper.try_for_each(|keeper| keeper.does("load", Some(archive)))
    }

    /// Stops it, if this run started it.
    pub(crate) fn release(&self) -> Done {
        let mut keeper = self.keeper.iter().filter(|_| self.ours);
        keeper.try_for_each(|keeper| keeper.does("down", None))
    }

    /// Directs a command to this cluster.
    pub(crate) fn environment<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        // Helm prefers these to the kubeconfig.
        command.env_remove("HELM_KUBECONTEXT");
        command.env_remove("HELM_KUBEAPISERVER");
        command.envs(self.environment.iter().map(|(name, value)| (name, value)))
    }

    fn answers(&self) -> Done {
        let kubectl = |line| output(self.environment(&mut command(line))).map(drop);
        // Fails without a context, where kubectl would fall back to localhost:8080.
        kubectl("kubectl config view --minify")?;
        kubectl("kubectl get --raw /readyz --request-timeout=30s")
    }
}

/// How kubectl finds the cluster of a script.
fn environment(script: &str) -> Result<Vec<(&'static str, OsString)>, String> {
    let print = r#"set -e; unset KUBECONFIG; lines=$("$0" env); eval "$lines"
        printf '%s\n%s' "$PATH" "$KUBECONFIG""#;
    let told = output(Command::new("bash").args(["-c", print, script]));
    let told = told.map_err(|why| format!("`{script} env` failed: {why}\nCheck {SCRIPT}."))?;
    let found = told.split_once('\n');
    let (path, kubeconfig) = found.ok_or_else(|| format!("`{script} env` sets no KUBECONFIG"))?;
    Ok(vec![
        ("PATH", path.into()),
        ("KUBECONFIG", kubeconfig.into()),
    ])
}
