//! The form of a message for people: what has happened, and then advice. It affects only layout.

/// What has happened, without the sidecar's own advice.
pub fn without_advice(detail: &str) -> &str {
    let starts = [" If the app cannot be corrected, ", " Next: "].map(|it| detail.find(it));
    let end = starts.into_iter().flatten().min();
    end.map_or(detail, |it| &detail[..it])
}
