//! What `kube` needs to know of the resource, all of which is that of the stored kind.

use std::borrow::Cow;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::object::{HasSpec, HasStatus};
use kube::core::{ApiResource, ObjectMeta};
use kube::{CustomResourceExt, Resource};

use super::stored::ByzantineService as Stored;
use super::{ByzantineService, ByzantineServiceSpec, Status};

impl Resource for ByzantineService {
    type DynamicType = ();
    type Scope = NamespaceResourceScope;

    fn kind(unit: &()) -> Cow<'_, str> {
        Stored::kind(unit)
    }

    fn group(unit: &()) -> Cow<'_, str> {
        Stored::group(unit)
    }

    fn version(unit: &()) -> Cow<'_, str> {
        Stored::version(unit)
    }

    fn plural(unit: &()) -> Cow<'_, str> {
        Stored::plural(unit)
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

impl CustomResourceExt for ByzantineService {
    fn crd() -> CustomResourceDefinition {
        Stored::crd()
    }

    fn crd_name() -> &'static str {
        Stored::crd_name()
    }

    fn api_resource() -> ApiResource {
        Stored::api_resource()
    }

    fn shortnames() -> &'static [&'static str] {
        Stored::shortnames()
    }
}

impl HasSpec for ByzantineService {
    type Spec = ByzantineServiceSpec;

    fn spec(&self) -> &ByzantineServiceSpec {
        &self.spec
    }

    fn spec_mut(&mut self) -> &mut ByzantineServiceSpec {
        &mut self.spec
    }
}

impl HasStatus for ByzantineService {
    type Status = Status;

    fn status(&self) -> Option<&Status> {
        self.status.as_ref()
    }

    fn status_mut(&mut self) -> &mut Option<Status> {
        &mut self.status
    }
}
