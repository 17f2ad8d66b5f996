//! Creates the objects and volumes of a restored service, and deletes them if the restore fails.

use byzantine_cli_base::output;
use byzantine_proof::Configuration;
use byzantine_resource::names;
use serde_json::{Value, json};

use super::catalog::{Catalog, Folder, SECRET_FILE};
use super::copy_pods::{CopyPods, Stream};
use super::leftovers::reference;
use super::original::Original;
use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, RESOURCE, SERVICE_LABEL, STOPPED, failure, name_of};

/// The value of the annotation that keeps the operator from starting pods on incomplete claims.
pub(crate) const RESTORING: &str = "restoring";

/// Adapts a saved resource to this release and to `namespace`. In a new namespace, the service keeps
/// signing with the name of the original one.
pub(crate) fn relocated(
    mut resource: Value,
    catalog: &Catalog,
    namespace: &str,
) -> Result<Value, CliError> {
    move_annotations(&mut resource);
    if namespace == catalog.namespace {
        return Ok(resource);
    }
    let configuration = catalog.configuration.as_deref().map(Configuration::parse);
    let configuration = configuration.and_then(Result::ok);
    let mut seats = configuration.iter().flat_map(Configuration::seats);
    if let Some(address) = seats.find_map(|it| it.address.as_ref()) {
        return Err(failure(
            format_args!("the members have agreed on the address {address} of an added replica"),
            format_args!("restore into a namespace named {}", catalog.namespace),
        ));
    }
    let signed = &mut resource["spec"]["proofs"]["namespace"];
    if signed.is_null() {
        *signed = json!(catalog.namespace);
    }
    Ok(resource)
}

/// Replaces annotations by their fields. A resource of the wrong shape is left for the API server to
/// refuse.
fn move_annotations(resource: &mut Value) {
    let mut app = resource["spec"]["app"].clone();
    let is_section = |it: &Value| it.is_object() || it.is_null();
    if let Ok(mut annotations) = serde_json::from_value(resource["metadata"]["annotations"].clone())
        && [&app, &app["local"], &app["state"]]
            .into_iter()
            .all(is_section)
        && !byzantine_resource::move_annotations(&mut annotations, &mut app).is_empty()
    {
        resource["metadata"]["annotations"] = json!(annotations);
        resource["spec"]["app"] = app;
    }
}

pub(crate) struct Restore<'a> {
    kubectl: &'a Kubectl,
    pub(crate) pods: CopyPods<'a>,
    name: &'a str,
    /// The objects that the restore has created, other than pods, as `KIND/NAME`.
    created: Vec<String>,
    /// The `ConfigMap` that will own the Secret if `spec.storage.retention` is `Delete`.
    secret_owner: Value,
    /// The original service. It is set before its claims are marked as moved.
    pub(crate) original: Option<Original>,
}

impl<'a> Restore<'a> {
    pub(crate) fn new(kubectl: &'a Kubectl, name: &'a str, image: Option<&'a str>) -> Self {
        Self {
            kubectl,
            pods: CopyPods::new(kubectl, name, image),
            name,
            created: Vec::new(),
            secret_owner: Value::Null,
            original: None,
        }
    }

    /// Creates and fills everything but the resource. The claims have the stop annotation, so that
    /// no replica starts on a partly filled volume even if somebody else applies the resource.
    pub(crate) async fn fill(
        &mut self,
        folder: &Folder,
        catalog: &Catalog,
        resource: &Value,
    ) -> Result<(), CliError> {
        let volumes = catalog.replicas.iter().flat_map(|it| &it.volumes);
        let claims = volumes.map(|volume| {
            let class = &resource["spec"]["storage"][volume.role.name()]["storageClassName"];
            let mut claim = volume.claim.clone();
            if let Some(spec) = claim.get_mut("spec").and_then(Value::as_object_mut) {
                spec.insert("storageClassName".to_owned(), class.clone());
            }
            claim["metadata"]["annotations"][STOPPED] = json!(RESTORING);
            claim
        });
        let mut objects = vec![folder.json(SECRET_FILE)?];
        for (file, _) in catalog.later_secrets() {
            objects.push(folder.json(file)?);
        }
        objects.extend(catalog.config_maps.iter().cloned().chain(claims));
        self.create(objects, resource).await?;
        output::note("filling the volumes");
        self.pods.start(&catalog.replicas, true).await?;
        let import = |stream: Stream| {
            let checksum = catalog.files[&stream.file].clone();
            stream.import(checksum)
        };
        self.pods.copy(&catalog.replicas, folder, import).await?;
        self.pods.remove().await
    }

    /// Creates these objects, and the `ConfigMap` that will own the Secrets if one is needed.
    pub(crate) async fn create(
        &mut self,
        objects: Vec<Value>,
        resource: &Value,
    ) -> Result<(), CliError> {
        for object in objects {
            self.kubectl.create(&object, &[]).await?;
            self.created.push(reference(&object));
        }
        if resource["spec"]["storage"]["retention"] == "Delete" {
            let metadata = json!({"name": names::secret_owner(self.name), "labels": {SERVICE_LABEL: self.name}});
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
            self.secret_owner = self.kubectl.create(&map, &[]).await?;
            self.created.push(reference(&map));
        }
        Ok(())
    }

    /// Deletes what the restore has created, and removes its marks from the original. The copy
    /// cannot have started, because its claims still have the stop annotation.
    pub(crate) async fn undo(&mut self) {
        if let Some(original) = &self.original {
            let reinstated = original.reinstate(self.kubectl).await;
            reinstated.unwrap_or_else(|error| {
                output::warn(error);
                output::warn("the original is still marked as moved; do not delete its claims");
            });
        }
        self.delete().await.unwrap_or_else(output::warn);
    }

    async fn delete(&mut self) -> Result<(), CliError> {
        self.pods.remove().await?;
        if self.created.is_empty() {
            return Ok(());
        }
        // Without the claims that stop it, the resource would start as a new service.
        if !self.kubectl.get(&[RESOURCE, self.name]).await?.is_null() {
            return Err(failure(
                format_args!(
                    "{} was applied during the restore, and stays stopped",
                    self.name
                ),
                "delete it with the claims and the Secret that this restore created, and run the \
                 command again",
            ));
        }
        output::note("deleting what was restored so far");
        let mut words = vec!["delete", "--ignore-not-found", "--timeout=5m"];
        words.extend(self.created.iter().map(String::as_str));
        self.kubectl.run(&words).await.map(drop)
    }

    /// Creates the resource, and then lets it start.
    pub(crate) async fn finish(&mut self, resource: &Value) -> Result<(), CliError> {
        let created = match self.kubectl.create(resource, &[]).await {
            Ok(created) => created,
            // The response may have been lost, or somebody else may have applied the resource.
            Err(error) => match self.kubectl.get(&[RESOURCE, self.name]).await {
                Ok(Value::Null) => {
                    self.undo().await;
                    return Err(error);
                }
                Ok(existing) => {
                    output::warn(format_args!(
                        "{} exists already, and is used as it is",
                        self.name
                    ));
                    existing
                }
                Err(_) => return Err(self.unfinished(error)),
            },
        };
        let owned = self.own_secret(&created).await;
        let removal = format!("{STOPPED}-");
        let claims = self.created.iter().map(String::as_str);
        let claims = claims.filter(|it| it.starts_with("persistentvolumeclaim/"));
        let words: Vec<_> = ["annotate"]
            .into_iter()
            .chain(claims)
            .chain([&*removal])
            .collect();
        let started = self.kubectl.run(&words).await;
        started.map_err(|error| self.unfinished(error))?;
        owned
    }

    /// Sets the owners of the Secrets. The operator adopts the claims and the `ConfigMap`, but
    /// never changes a Secret.
    async fn own_secret(&self, resource: &Value) -> Result<(), CliError> {
        if resource["spec"]["storage"]["retention"] != "Delete" || self.secret_owner.is_null() {
            return Ok(());
        }
        let mut owners = [resource, &self.secret_owner].map(|it| {
            json!({
                "apiVersion": it["apiVersion"], "kind": it["kind"],
                "name": name_of(it), "uid": it["metadata"]["uid"],
            })
        });
        owners[0]["controller"] = json!(true);
        let patch = format!(
            "--patch={}",
            json!({"metadata": {"ownerReferences": owners}})
        );
        let secret = format!("secret/{}", names::secret(self.name));
        let prefix = format!("{secret}-");
        let later = self.created.iter().filter(|it| it.starts_with(&prefix));
        for secret in std::iter::once(&secret).chain(later) {
            let words = ["patch", secret, "--type=merge", &patch];
            self.kubectl.run(&words).await?;
        }
        Ok(())
    }

    /// Returns the error for a restore that has filled the volumes but could not start the service.
    fn unfinished(&self, error: CliError) -> CliError {
        output::warn(error);
        let (name, options) = (self.name, self.kubectl.options());
        failure(
            format_args!("the volumes of {name} are restored, but it is not started"),
            format_args!(
                "create the resource unless it exists (in another namespace, with the original one in \
                 spec.proofs.namespace), and run kubectl annotate {options} pvc \
                 -l {SERVICE_LABEL}={name} {STOPPED}-"
            ),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_annotations_of_a_saved_resource_become_fields() {
        let saved = |app: Value| {
            let annotations = json!({"byzantine.dev/stop-grace": "1min", "team": "bank"});
            let mut resource =
                json!({"metadata": {"annotations": annotations}, "spec": {"app": app}});
            move_annotations(&mut resource);
            resource
        };
        let moved = json!({
            "metadata": {"annotations": {"team": "bank"}},
            "spec": {"app": {"state": {"type": "Directory", "stopGrace": "1m"}}},
        });
        assert_eq!(saved(json!({"state": {"type": "Directory"}})), moved);
        assert_eq!(
            saved(json!({"state": 7}))["spec"]["app"],
            json!({"state": 7})
        );
    }
}
