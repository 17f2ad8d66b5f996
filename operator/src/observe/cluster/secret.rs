//! Finds out whether the Secret of a new service exists, without the permission to read Secrets.

use kube::api::PostParams;
use serde_json::json;

use super::Cluster;
use crate::error::{OperatorError, failed};
use crate::observe::observed::Observed;
use crate::render;
use crate::shared::object::{Existing, Kind};

impl Cluster {
    /// Creates the Secret in a dry run, which stores nothing, and fails if the name is taken.
    pub(super) async fn look_for_secret(
        &self,
        observed: &mut Observed,
    ) -> Result<(), OperatorError> {
        if !observed.needs_new_secret() {
            return Ok(());
        }
        let secret = render::secret(observed.subject());
        let object = serde_json::from_value(secret.body).expect("it has a name and a kind");
        let parameters = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        let api = self.api(&observed.service.namespace_name(), Kind::Secret);
        match api.create(&parameters, &object).await {
            Ok(_) => {}
            Err(kube::Error::Api(status)) if status.is_already_exists() => {
                let body = json!({"metadata": {"name": secret.name}});
                let key = (Kind::Secret, secret.name);
                observed.objects.insert(key, Existing { body });
            }
            Err(source) => {
                let error = failed(format!("look for the Secret {}", secret.name), source);
                let words = error.refusal().map(str::to_owned);
                observed.secret_refusal = Some(words.ok_or(error)?);
            }
        }
        Ok(())
    }
}
