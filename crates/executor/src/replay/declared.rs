//! What `readPaths` makes of a replayed call whose response differs.

use byzantine_config::ReadPaths;
use byzantine_consensus::limits::BLOB_BYTES;
use byzantine_consensus::{Body, ExecutionItem};
use byzantine_store::blobs::BlobStore;

/// How a call relates to the declared paths.
pub(super) enum Declared {
    /// Its difference counts as that of a read.
    Read,
    /// Its difference counts as that of a write, although it is declared.
    Failed,
    /// This pattern would make it a read.
    Possible(String),
    No,
}

impl Declared {
    /// `is_tolerable` is what [`ReadPaths::tolerates`] says of the statuses. A body that cannot be
    /// searched may be a GraphQL mutation.
    pub(super) fn of(
        paths: &ReadPaths,
        item: &ExecutionItem,
        blobs: &BlobStore,
        is_tolerable: bool,
    ) -> Self {
        let (method, target) = (item.request.method.as_str(), item.request.target.as_str());
        let body = match &item.request.body {
            Body::Inline(bytes) => Some(bytes.clone()),
            Body::Blob(blob) if blob.length <= BLOB_BYTES as u64 => blobs.read(blob).ok(),
            Body::Blob(_) => None,
        };
        let Some(body) = body else { return Self::No };
        match (paths.declares(method, target, &body), is_tolerable) {
            (true, true) => Self::Read,
            (true, false) => Self::Failed,
            (false, true) => {
                ReadPaths::suggestion(method, target, &body).map_or(Self::No, Self::Possible)
            }
            (false, false) => Self::No,
        }
    }

    /// `how` a replay went, with what the setting has to do with whether it `stops`. A call whose
    /// certified `status` is not 200, such as 201, may have written.
    pub(super) fn explain(&self, how: String, status: u16, stops: bool) -> String {
        match (self, stops) {
            (Self::Read, false) => format!(
                "{how}. The replay went on, because this is a read path. If such a request can \
                 write, check the app's data, and remove the path from spec.http.readPaths \
                 (--read-path)"
            ),
            (Self::Possible(pattern), true) if status == 200 => format!(
                "{how}. If this request only reads, add `--read-path '{pattern}'` \
                 (spec.http.readPaths)"
            ),
            (Self::Failed, true) => format!("{how}. Its read path does not excuse a new error"),
            _ => how,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_read_path_is_advised_for_a_call_that_has_created_something() {
        let possible = Declared::Possible("/search".to_owned());
        let [found, created] = [200, 201].map(|it| possible.explain(String::new(), it, true));
        assert!(found.contains("--read-path") && created.is_empty());
    }
}
