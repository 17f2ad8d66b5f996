//! All providers, which is the whole state, and their ranking.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use http::StatusCode;
use serde::{Deserialize, Serialize};

use crate::audits::Time;
use crate::limits::MAX_PROVIDERS;
use crate::problem::{Problem, Result};
use crate::provider::Provider;
use crate::report::Report;

#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Registry {
    /// By the full digest of the first membership. Neither a name nor an origin is unique.
    providers: BTreeMap<String, Provider>,
}

impl Registry {
    /// Files a report, and returns the provider's id. Nothing else adds a provider.
    pub(crate) fn report(&mut self, auditor: &str, report: Report, time: Time) -> Result<String> {
        let (id, count) = (report.membership.digest().to_string(), self.providers.len());
        match self.providers.entry(id.clone()) {
            Entry::Occupied(known) => known.into_mut().report(auditor, report, time)?,
            Entry::Vacant(_) if count >= MAX_PROVIDERS => {
                let detail = format!("this index has {MAX_PROVIDERS} providers; use another one");
                return Err(Problem::new(StatusCode::CONFLICT, detail));
            }
            Entry::Vacant(place) => {
                let mut new = Provider::new(count, report.app.clone(), report.membership.clone());
                new.report(auditor, report, time)?;
                place.insert(new);
            }
        }
        Ok(id)
    }

    pub(crate) fn provider(&mut self, id: &str) -> Result<&mut Provider> {
        self.providers.get_mut(id).ok_or_else(|| {
            let detail = "no auditor has reported this provider; its id is the SHA-256 of its first \
                          membership, in lowercase hexadecimal";
            Problem::new(StatusCode::NOT_FOUND, detail)
        })
    }

    /// The providers of an app, best first: those that are ranked, and those that are omitted.
    pub(crate) fn ranking(&self, app: &str, now: Time) -> (Vec<&Provider>, Vec<&Provider>) {
        let mut all: Vec<_> = self.providers.values().filter(|it| it.app == app).collect();
        all.sort_by_cached_key(|provider| provider.standing(now));
        all.into_iter().partition(|it| it.grounds(now).is_empty())
    }

    /// The number of providers, ranked or not.
    pub(crate) fn count(&self) -> usize {
        self.providers.len()
    }
}
