//! Edits a resource's spec, and leaves it to the tool that deploys it.
//!
//! The API server makes whoever changes a field its manager. Server-side apply, as by Helm and Argo CD,
//! then refuses another value for that field. A field without a manager takes any.

use byzantine_cli_base::output;
use serde_json::{Map, Value, json};
use tokio::io::AsyncWriteExt as _;

use super::{Kubectl, KubectlError, REQUEST_TIMEOUT, RESOURCE, items};

const MANAGER: &str = "byz";

const WITH_MANAGERS: &str = "--show-managed-fields";

/// How often the manager's entry is removed. Another's write can move it in the list.
const ATTEMPTS: usize = 5;

impl Kubectl {
    /// Applies a merge patch, and returns the resource.
    pub(crate) async fn edit(&self, name: &str, patch: &Value) -> Result<Value, KubectlError> {
        let edited = self.patch(name, patch, &[]).await?;
        if let Err(error) = self.disown(name, edited.clone()).await {
            output::warn(format_args!(
                "byz is still a manager of the fields that it has changed: {error}\n  next: if a \
                 server-side apply reports a conflict with byz, add --force-conflicts once"
            ));
        }
        Ok(edited)
    }

    /// Returns what the resource would be after a merge patch.
    pub(crate) async fn preview(&self, name: &str, patch: &Value) -> Result<Value, KubectlError> {
        self.patch(name, patch, &["--dry-run=server"]).await
    }

    /// A patch may have a user's data, so it is in no argument. `replace` would copy it into an
    /// annotation, and with `--raw`, kubectl before 1.34 drops the path of the server's URL.
    async fn patch(
        &self,
        name: &str,
        patch: &Value,
        flags: &[&str],
    ) -> Result<Value, KubectlError> {
        let (file, _kept) = patch_file(patch).map_err(KubectlError::NotStarted)?;
        let (file, manager) = (
            format!("--patch-file={file}"),
            format!("--field-manager={MANAGER}"),
        );
        let words = [
            "patch",
            RESOURCE,
            name,
            "--type=merge",
            "--output=json",
            WITH_MANAGERS,
        ];
        let mut process = self
            .spawn(&[&words[..], &[&file, &manager], flags].concat())
            .await?;
        let sent = async {
            if let Some(mut input) = process.stdin.take() {
                // If it stops reading, its exit status says why.
                let _ = input.write_all(patch.to_string().as_bytes()).await;
            }
            process.finish().await
        };
        let sent = tokio::time::timeout(REQUEST_TIMEOUT, sent).await;
        let written = sent.map_err(|_| KubectlError::TimedOut {
            verb: "patch".into(),
        })??;
        Ok(output::foreign::object(&written.stdout).unwrap_or_default())
    }

    async fn disown(&self, name: &str, mut resource: Value) -> Result<(), KubectlError> {
        let mut attempts = 1..ATTEMPTS;
        loop {
            let mut managers = items(&resource["metadata"]["managedFields"]);
            let Some(at) = managers.position(|it| it["manager"] == MANAGER) else {
                return Ok(());
            };
            drop(managers);
            let entry = format!("/metadata/managedFields/{at}");
            let test = json!({"op": "test", "path": format!("{entry}/manager"), "value": MANAGER});
            let patch = format!("--patch={}", json!([test, {"op": "remove", "path": entry}]));
            let words = ["patch", RESOURCE, name, "--type=json", &patch];
            match self.run_within(&words, REQUEST_TIMEOUT).await {
                Err(_) if attempts.next().is_some() => {}
                removed => return removed.map(drop),
            }
            resource = self.get(&[RESOURCE, name, WITH_MANAGERS]).await?;
        }
    }
}

/// The merge patch that turns `old` into `new`, and fails if the resource has changed since `old`.
pub(crate) fn patch_between(old: &Value, new: &Value) -> Value {
    let mut patch = difference(old, new);
    patch["metadata"]["resourceVersion"] = old["metadata"]["resourceVersion"].clone();
    patch
}

fn difference(old: &Value, new: &Value) -> Value {
    let (Value::Object(before), Value::Object(after)) = (old, new) else {
        return new.clone();
    };
    let changed = before
        .keys()
        .chain(after.keys())
        .filter(|it| old[it] != new[it]);
    let fields = changed.map(|it| (it.clone(), difference(&old[it], &new[it])));
    Value::Object(fields.collect::<Map<_, _>>())
}

/// The file from which kubectl reads a patch, and what keeps that file.
#[cfg(unix)]
#[allow(
    clippy::unnecessary_wraps,
    reason = "it has the signature of the other one"
)]
fn patch_file(_: &Value) -> std::io::Result<(String, ())> {
    Ok(("/dev/stdin".to_owned(), ()))
}

#[cfg(not(unix))]
fn patch_file(patch: &Value) -> std::io::Result<(String, tempfile::TempPath)> {
    let file = tempfile::NamedTempFile::new()?.into_temp_path();
    std::fs::write(&file, patch.to_string())?;
    Ok((file.display().to_string(), file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_removes_what_an_earlier_command_has_left() {
        let resource =
            |exec| json!({"metadata": {"resourceVersion": "7"}, "spec": {"a": 1, "exec": exec}});
        let old = resource(json!({"command": ["a", "b"], "input": "old"}));
        let patch = patch_between(&old, &resource(json!({"command": ["a"]})));
        let spec = json!({"exec": {"command": ["a"], "input": null}});
        assert_eq!(
            patch,
            json!({"metadata": {"resourceVersion": "7"}, "spec": spec})
        );
    }
}
