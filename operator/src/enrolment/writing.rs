//! Writes that give way to those of others.

use std::fmt::Debug;

use kube::api::PostParams;
use kube::{Api, Resource, ResourceExt as _};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::shared::names;

/// Makes an object, or changes the one that still has the version that this one bears. False when
/// others came first.
pub(super) async fn write<K>(api: &Api<K>, object: &K) -> Result<bool, kube::Error>
where
    K: Resource + Clone + Debug + Serialize + DeserializeOwned,
{
    let parameters = PostParams {
        field_manager: Some(names::FIELD_MANAGER.to_owned()),
        ..PostParams::default()
    };
    let written = match object.resource_version() {
        Some(_) => api.replace(&object.name_any(), &parameters, object).await,
        None => api.create(&parameters, object).await,
    };
    match written {
        Ok(_) => Ok(true),
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
        Err(error) => Err(error),
    }
}
