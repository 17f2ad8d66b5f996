//! Checks that the programs which a task needs are installed.

use crate::Done;
use crate::command::{command, output, unless_any};

/// A command that succeeds if a tool works, and the advice if it does not.
pub(crate) type Tool = (&'static str, &'static str);

pub(crate) const DOCKER: Tool = (
    "docker info",
    "install and start Docker: https://docs.docker.com/get-started/get-docker/",
);
pub(crate) const BUILDX: Tool = (
    "docker buildx version",
    "install Docker's buildx plugin: https://github.com/docker/buildx",
);
pub(crate) const KIND: Tool = ("kind version", "install kind: https://kind.sigs.k8s.io");
pub(crate) const KUBECTL: Tool = (
    "kubectl version --client",
    "install kubectl: https://kubernetes.io/docs/tasks/tools/",
);
pub(crate) const HELM: Tool = (
    "helm version",
    "install Helm: https://helm.sh/docs/intro/install/",
);
pub(crate) const READELF: Tool = ("readelf --version", "install binutils");

/// What it takes to build the images and to install the chart on kind.
pub(crate) fn for_kind() -> Vec<Tool> {
    let mut tools = vec![DOCKER, BUILDX, KIND, KUBECTL, HELM];
    if cfg!(target_os = "linux") {
        tools.push(("strip --version", "install binutils"));
    }
    tools
}

/// Fails with a list of all tools that do not work.
pub(crate) fn require(tools: &[Tool]) -> Done {
    let problem = |(line, advice): &Tool| {
        let why = output(&mut command(line)).err()?;
        Some(format!("`{line}`: {why}; {advice}"))
    };
    let missing: Vec<_> = tools.iter().filter_map(problem).collect();
    unless_any("required tools are missing", &missing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_missing_tool_is_named() {
        let present = ("cargo --version", "install Rust");
        assert_eq!(require(&[present]), Ok(()));
        let (absent, broken) = (("no-such-tool", "get one"), ("cargo --no", "repair it"));
        let said = require(&[absent, present, broken]).unwrap_err();
        assert!(said.contains("get one") && said.contains("repair it"));
        assert!(!said.contains("install Rust"), "{said}");
    }
}
