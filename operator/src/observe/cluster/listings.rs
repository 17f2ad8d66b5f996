//! Caches the listed objects of each service until a watch reports a change.
//!
//! A healthy service is reconciled periodically to poll its sidecars, and the cache saves those
//! reconciles all LIST requests. A cached listing is used only to confirm that nothing has to be
//! written: before any write, the objects are listed again.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::observe::observed::Objects;
use crate::shared::lock::lock;
use crate::shared::object::{Existing, Kind};

/// How long a listing is used, in case a watch has missed a change.
const MAX_AGE: Duration = Duration::from_mins(5);

/// The most bytes of all listings. Further services are listed at every reconcile.
const MAX_BYTES: usize = 64 << 20;

/// The most services with an entry.
const MAX_SERVICES: usize = 10_000;

/// Listings by namespace and service name.
#[derive(Default)]
pub(crate) struct Listings(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    by_service: HashMap<ServiceKey, Listing>,
    bytes: usize,
}

/// A namespace and a name.
type ServiceKey = (String, String);

struct Listing {
    began: Instant,
    /// The objects as JSON text, which is several times smaller than parsed values. `None` while
    /// the LIST requests are running.
    objects: Option<Vec<(Kind, String, Vec<u8>)>>,
}

impl Listings {
    /// Whether the next observation of a service may use a listing.
    pub(crate) fn has(&self, namespace: &str, name: &str) -> bool {
        let entries = lock(&self.0);
        let listing = entries.by_service.get(&key(namespace, name));
        listing.is_some_and(|it| it.objects.is_some())
    }

    /// Discards a service's listing, including one whose requests are still running.
    pub(crate) fn forget(&self, namespace: &str, name: &str) {
        let mut entries = lock(&self.0);
        if let Some(listing) = entries.by_service.remove(&key(namespace, name)) {
            entries.bytes -= listing.bytes();
        }
    }

    /// Discards all listings.
    pub(crate) fn clear(&self) {
        *lock(&self.0) = Entries::default();
    }

    /// The current listing of a service, or else the result of `list`.
    pub(super) async fn get_or_list<E>(
        &self,
        namespace: &str,
        name: &str,
        list: impl Future<Output = Result<Objects, E>>,
    ) -> Result<Objects, E> {
        let key = key(namespace, name);
        let known = lock(&self.0).by_service.get(&key).and_then(Listing::read);
        if let Some(objects) = known {
            return Ok(objects);
        }
        self.forget(namespace, name);
        lock(&self.0).begin(key.clone());
        let objects = list.await?;
        lock(&self.0).finish(&key, &objects);
        Ok(objects)
    }
}

impl Entries {
    fn begin(&mut self, key: ServiceKey) {
        if self.by_service.len() < MAX_SERVICES && self.bytes < MAX_BYTES {
            let (began, objects) = (Instant::now(), None);
            self.by_service.insert(key, Listing { began, objects });
        }
    }

    /// Stores the listed objects, unless a change has discarded the entry since `begin`.
    fn finish(&mut self, key: &ServiceKey, objects: &Objects) {
        let Some(listing) = self.by_service.get_mut(key) else {
            return;
        };
        let encoded = objects.iter().map(|((kind, name), existing)| {
            let mut json = existing.body.to_string().into_bytes();
            json.shrink_to_fit();
            (*kind, name.clone(), json)
        });
        self.bytes -= listing.bytes();
        listing.objects = Some(encoded.collect());
        self.bytes += listing.bytes();
    }
}

impl Listing {
    fn read(&self) -> Option<Objects> {
        let objects = self.objects.as_ref();
        let objects = objects.filter(|_| self.began.elapsed() < MAX_AGE)?;
        let decoded = objects.iter().map(|(kind, name, json)| {
            let body = serde_json::from_slice(json).ok()?;
            Some(((*kind, name.clone()), Existing { body }))
        });
        decoded.collect()
    }

    fn bytes(&self) -> usize {
        self.objects
            .iter()
            .flatten()
            .map(|(.., json)| json.len())
            .sum()
    }
}

fn key(namespace: &str, name: &str) -> ServiceKey {
    (namespace.to_owned(), name.to_owned())
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use serde_json::json;

    use super::*;

    /// Whether it listed; `meanwhile` runs during the list.
    fn lists(listings: &Listings, meanwhile: impl FnOnce()) -> bool {
        let body = json!({"metadata": {"name": "a-0-0"}});
        let objects = Objects::from([((Kind::Pod, "a-0-0".to_owned()), Existing { body })]);
        let mut listed = false;
        let list = async {
            listed = true;
            meanwhile();
            Ok::<_, ()>(objects.clone())
        };
        let found = listings.get_or_list("n", "a", list).now_or_never();
        assert_eq!(found, Some(Ok(objects)));
        listed
    }

    #[test]
    fn a_service_is_listed_again_only_after_a_change() {
        let listings = Listings::default();
        assert!(lists(&listings, || ()));
        listings.forget("n", "other");
        assert!(!lists(&listings, || ()));
        listings.forget("n", "a");
        assert_eq!(lock(&listings.0).bytes, 0);
        assert!(lists(&listings, || ()));
    }

    #[test]
    fn a_change_during_a_list_is_not_lost() {
        let listings = Listings::default();
        assert!(lists(&listings, || listings.forget("n", "a")));
        assert!(lists(&listings, || ()));
    }

    #[test]
    fn nothing_is_kept_beyond_the_limit() {
        let listings = Listings::default();
        lock(&listings.0).bytes = MAX_BYTES;
        assert!(lists(&listings, || ()));
        assert!(!listings.has("n", "a"));
    }
}
