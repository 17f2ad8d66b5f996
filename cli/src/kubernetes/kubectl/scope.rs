//! The context and namespace that a command keeps to. Each `kubectl` reads the kubeconfig file anew,
//! and `kubectl config use-context` in another terminal changes that file.

use std::fmt::Display;
use std::process::Stdio;
use std::sync::atomic::Ordering;

use byzantine_cli_base::output::{self, prompt};
use serde_json::Value;

use super::{Kubectl, KubectlError, Process, REQUEST_TIMEOUT, failure};
use crate::error::CliError;

const VERB: &str = "config";

/// What the kubeconfig file chose at first. Without a context, as in a pod, it is empty.
#[derive(Debug, Default)]
pub(super) struct Scope {
    context: Option<String>,
    namespace: Option<String>,
}

impl Kubectl {
    /// Asks on the terminal before an `action`, such as "stop and back up wallet", in a namespace that
    /// only the context names. Without a terminal, `--namespace` must be given.
    pub(crate) async fn confirm_namespace(&self, action: impl Display) -> Result<(), CliError> {
        if self.given_namespace().is_some() {
            self.note_place().await;
            return Ok(());
        }
        let Some(place) = self.place().await else {
            return Err(CliError::Usage {
                problem: format!("no kubectl context names a namespace in which to {action}"),
                next: "add -n NAMESPACE",
            });
        };
        self.is_noted.store(true, Ordering::Relaxed);
        let plan = format!("this would {action} in {place}");
        match prompt::confirm(&format!("{plan}. Continue?"), None) {
            Some(true) => Ok(()),
            Some(false) => Err(failure(
                "it was not confirmed, so nothing was changed",
                "choose the service with -n NAMESPACE and --context CONTEXT",
            )),
            None => Err(CliError::Usage {
                problem: format!("{plan}, and there is no terminal on which to confirm that"),
                next: "name the namespace with -n NAMESPACE",
            }),
        }
    }

    /// The namespace of a command that has passed [`Self::confirm_namespace`].
    pub(crate) fn confirmed_namespace(&self) -> &str {
        let implied = || self.scope.get()?.namespace.as_deref();
        let namespace = self.given_namespace().or_else(implied);
        namespace.expect("it was given or confirmed")
    }

    /// Says once where the command works. It must precede any change, and any question about one.
    pub(crate) async fn note_place(&self) {
        if !self.is_noted.swap(true, Ordering::Relaxed)
            && let Some(place) = self.place().await
        {
            output::note(format_args!("working in {place}"));
        }
    }

    /// For kubectl, an empty namespace means that of the context, as after `-n "$UNSET"`.
    fn given_namespace(&self) -> Option<&str> {
        self.namespace.as_deref().filter(|it| !it.is_empty())
    }

    /// The namespace and its context, if there are both. If kubectl cannot run, its next use says so.
    async fn place(&self) -> Option<String> {
        self.pin().await.ok()?;
        let pinned = self.pinned();
        let (namespace, context) = pinned.namespace.zip(pinned.context)?;
        Some(format!("namespace {namespace} of context {context}"))
    }

    /// Finds the scope once, for all clones.
    pub(super) async fn pin(&self) -> Result<(), KubectlError> {
        self.scope.get_or_try_init(|| self.find_scope()).await?;
        Ok(())
    }

    /// The options that were given, and for the others the scope, if it has been found.
    pub(super) fn pinned(&self) -> Self {
        let mut pinned = self.clone();
        if let Some(scope) = self.scope.get() {
            pinned.context = pinned.context.or_else(|| scope.context.clone());
            let given = self.given_namespace().map(str::to_owned);
            pinned.namespace = given.or_else(|| scope.namespace.clone());
        }
        pinned
    }

    async fn find_scope(&self) -> Result<Scope, KubectlError> {
        if self.context.is_some() && self.given_namespace().is_some() {
            return Ok(Scope::default());
        }
        let mut command = self.command(&[VERB, "view", "--minify", "--output=json"]);
        let process = Process::start(command.stdin(Stdio::null()), VERB.into())?;
        let finished = tokio::time::timeout(REQUEST_TIMEOUT, process.finish()).await;
        // It fails without a context. Any other cause also fails the next kubectl, which reports it.
        let Ok(output) = finished.map_err(|_| KubectlError::TimedOut { verb: VERB.into() })? else {
            return Ok(Scope::default());
        };
        let config: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let text = |it: &Value| it.as_str().filter(|it| !it.is_empty()).map(str::to_owned);
        let context = text(&config["current-context"]);
        // In a pod, kubectl prefers the pod's namespace to `default`.
        let is_in_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
        let default = (context.is_some() && !is_in_pod).then(|| "default".to_owned());
        let namespace = text(&config["contexts"][0]["context"]["namespace"]).or(default);
        Ok(Scope { context, namespace })
    }
}
