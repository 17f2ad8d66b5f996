//! What services that earlier releases created still need.

pub(crate) mod annotations;
mod timing;

use std::collections::BTreeMap;

use serde_json::json;

use crate::application::Application;
use crate::http::Http;
use crate::problem::Problem;

impl Application {
    /// Puts the settings that a manifest has in an earlier form into effect, and returns the edit that
    /// replaces each form. A service that exists keeps running with them, and a new one is refused.
    #[must_use = "an earlier form is never accepted silently"]
    pub fn take_earlier_forms(
        &mut self,
        annotations: &mut BTreeMap<String, String>,
    ) -> Vec<Problem> {
        let mut app = json!(self);
        let mut forms = annotations::move_annotations(annotations, &mut app);
        if !forms.is_empty() {
            *self = serde_json::from_value(app).expect("each value has the type of its field");
        }
        forms.extend(timing::variable(self));
        forms
    }
}

impl Http {
    /// These settings for a service that was created with `existing`. The body limit decides which
    /// responses are certified, so a change of its default must not change it.
    #[must_use]
    pub fn for_existing(&self, existing: &Self) -> Self {
        const EARLIER_DEFAULT: u64 = 1 << 20;
        let mut http = self.clone();
        let limits = (existing.max_body_bytes, self.max_body_bytes);
        if limits == (EARLIER_DEFAULT, Self::DEFAULT_MAX_BODY_BYTES) {
            http.max_body_bytes = EARLIER_DEFAULT;
        }
        http
    }
}
