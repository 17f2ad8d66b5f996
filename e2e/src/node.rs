//! What only somebody on the node can do: kill one process, flip the switch of a test sidecar.

use std::time::Duration;

use crate::chart;
use crate::cluster::Cluster;
use crate::command::Ran;

pub const TOOL: &str = "registry.invalid/byzantine/e2e:dev";

/// The namespace of the privileged pod.
const NAMESPACE: &str = "byzantine-e2e-node";

/// The sidecar's program in the ordinary image and in the one with the liars.
pub const SIDECARS: [&str; 2] = ["byzantine-sidecar", "byzantine-sidecar-test"];

/// A privileged pod on the node; gone when the test is over.
#[derive(Debug)]
pub struct Node(Cluster);

impl Node {
    /// Starts the pod. On a cluster with several nodes the tests need one on each, so they
    /// run on clusters with one.
    pub fn enter() -> Self {
        let cluster = chart::installed();
        // The previous test's namespace may still be terminating, and would take the pod with it.
        cluster.kubectl(&["delete", "namespace", NAMESPACE, "--ignore-not-found"]);
        cluster.apply(&format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: {NAMESPACE}, labels: {{\
             pod-security.kubernetes.io/enforce: privileged}}}}}}"
        ));
        cluster.apply(&pod());
        let limit = Duration::from_mins(1);
        cluster.wait(NAMESPACE, "pod/node", "condition=Ready", limit);
        Self(cluster)
    }

    pub fn kill_sidecar(&self, pod: &str) {
        self.at_sidecar("kill", pod, &[]);
    }

    /// SIGKILL to `program` in a pod.
    pub fn kill(&self, pod: &str, program: &str) {
        self.run(&["kill", pod, program]).expected();
    }

    /// Writes a file that the sidecar of a pod sees.
    pub fn write(&self, pod: &str, file: &str, text: &str) {
        self.at_sidecar("write", pod, &[file, text]);
    }

    /// Reads a file that the sidecar of a pod sees.
    pub fn read(&self, pod: &str, file: &str) -> String {
        self.at_sidecar("read", pod, &[file])
    }

    /// Removes a file that the sidecar of a pod sees.
    pub fn remove(&self, pod: &str, file: &str) {
        self.at_sidecar("remove", pod, &[file]);
    }

    /// Does something to the sidecar of a pod, whichever of the two it is.
    fn at_sidecar(&self, verb: &str, pod: &str, rest: &[&str]) -> String {
        let [ordinary, of_tests] =
            SIDECARS.map(|program| self.run(&[&[verb, pod, program], rest].concat()));
        let ran = if ordinary.success { ordinary } else { of_tests };
        ran.expected()
    }

    /// How often each of these bytes, in hexadecimal, is in the files that `program` has open.
    pub fn search(&self, program: &str, needles: &[String]) -> Vec<usize> {
        let mut words = vec!["search", program];
        words.extend(needles.iter().map(String::as_str));
        let output = self.run(&words).expected();
        let counts: Result<_, _> = output.split_whitespace().map(str::parse).collect();
        counts.expect("the tool prints numbers")
    }

    /// Whether a file on the two volumes of a pod with a `Directory` app has this text.
    pub fn is_on_volumes(&self, pod: &str, text: &str) -> bool {
        let count = |volume| self.at_sidecar("count", pod, &[volume, text]);
        let counts = ["/var/lib/byzantine", "/var/lib/byzantine-app"].map(count);
        counts.iter().any(|it| it.trim() != "0")
    }

    fn run(&self, words: &[&str]) -> Ran {
        let mut arguments = vec!["exec", "--namespace", NAMESPACE, "node", "--"];
        arguments.push("/byzantine-e2e-tool");
        arguments.extend(words);
        self.0.try_kubectl(&arguments)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let arguments = ["delete", "namespace", NAMESPACE, "--wait=false"];
        self.0.try_kubectl(&arguments);
    }
}

fn pod() -> String {
    format!(
        "
apiVersion: v1
kind: Pod
metadata: {{name: node, namespace: {NAMESPACE}}}
spec:
  hostPID: true
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  containers:
    - name: tool
      image: {TOOL}
      imagePullPolicy: IfNotPresent
      command: [/byzantine-e2e-tool, pause]
      securityContext: {{privileged: true, runAsUser: 0}}
"
    )
}
