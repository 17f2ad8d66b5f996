//! The status of a service on Kubernetes, fetched through `kubectl`.

use byzantine_status::{Reports, Status};
use clap::Args;
use futures_util::future::join_all;

use crate::error::CliError;
use crate::kubernetes::kubectl::Kubectl;
use crate::kubernetes::kubectl::resource::{self, Member, ResourceStatus, resource_name_or};
use crate::service::target::pod_words;

/// Selects a service on Kubernetes.
#[derive(Debug, Clone, Args)]
pub(super) struct Target {
    /// The name of a service on Kubernetes
    #[arg(value_parser = resource_name_or("--data DIR or --admin URL"), conflicts_with_all = ["data", "admin"])]
    pub(super) name: Option<String>,
    #[command(flatten)]
    kubectl: Kubectl,
}

/// What the operator and the replicas report.
pub(super) struct Survey {
    pub(super) resource: ResourceStatus,
    /// Each replica's pod, and why it could not be asked.
    pub(super) pods: Vec<String>,
    pub(super) answers: Reports,
}

impl Target {
    /// The arguments that name it in an advised command, if it is on Kubernetes.
    pub(super) fn words(&self) -> Option<String> {
        Some(pod_words(self.name.as_deref()?, &self.kubectl))
    }

    /// Reads the resource, and asks all its pods at the same time.
    pub(super) async fn survey(&self, name: &str) -> Result<Survey, CliError> {
        let resource = resource::status(&self.kubectl, name).await?;
        let ask = |member: &Member| ask(&self.kubectl, member.pod.clone());
        let asked = join_all(resource.members.iter().map(ask)).await;
        let (pods, answers): (_, Vec<_>) = asked.into_iter().unzip();
        let answers = Reports::new(resource.size(), answers.into_iter().enumerate());
        let local = resource.members.iter().filter(|member| !member.remote);
        Ok(Survey {
            answers: answers.reaching(local.count()),
            resource,
            pods,
        })
    }
}

async fn ask(kubectl: &Kubectl, pod: Option<String>) -> (String, Option<Status>) {
    let Some(pod) = pod else {
        return ("a replica without a pod in this cluster".to_owned(), None);
    };
    match kubectl.admin_page(&pod, "/status").await {
        Ok(status) => (format!("pod/{pod}"), Some(status)),
        Err(why) => (format!("pod/{pod}: {why}"), None),
    }
}
