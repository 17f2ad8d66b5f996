//! What a plan tells the platform that keeps the data of `Durable` apps.

use std::path::{Path, PathBuf};

use byzantine_proof::ReplicaId;
use byzantine_store::versions::{self, FAILED_WRITES, LAST_FAILED};

use super::Plan;

impl Plan {
    /// The highest ordinal that the data of a survivor's `Durable` app may report, if members are to
    /// continue from it. Absent if that data has diverged, or is of no survivor.
    pub fn last_usable_call(&self, replica: ReplicaId) -> Option<u64> {
        self.usable_calls.get(&replica).copied()
    }

    /// The files in a data directory that belong with the data of its `Durable` app.
    pub fn app_records(&self) -> impl Iterator<Item = PathBuf> {
        let version = versions::directory(Path::new(""), self.chain.current().app());
        [LAST_FAILED, FAILED_WRITES]
            .into_iter()
            .map(move |it| version.join(it))
    }

    /// Adds `text`, which says how the platform keeps the data of `Durable` apps.
    #[must_use]
    pub fn with_app_data(mut self, text: String, risk: Option<String>) -> Self {
        self.app_data = Some(text);
        self.risks.extend(risk);
        self
    }
}
