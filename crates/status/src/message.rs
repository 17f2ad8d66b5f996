//! The form of a message for people: what has happened, and then advice. It affects only layout.

/// The words with which advice starts.
const ADVICE: [&str; 2] = [" If the app cannot be corrected, ", " Next: "];

/// What has happened, without the sidecar's own advice.
pub fn without_advice(detail: &str) -> &str {
    let starts = ADVICE.map(|it| detail.find(it));
    let end = starts.into_iter().flatten().min();
    end.map_or(detail, |it| &detail[..it])
}

/// A client's or an app's text for use in a message, where it must not pass for a cause or for
/// advice: the words that start those are put in lower case.
pub fn inert(text: &str) -> String {
    let starts = ADVICE.into_iter().chain(["Likely cause"]).map(str::trim);
    starts.fold(text.to_owned(), |text, it| {
        text.replace(it, &it.to_lowercase())
    })
}

#[cfg(test)]
mod tests {
    use crate::DirectoryDifference;

    use super::*;

    #[test]
    fn the_name_of_a_file_gives_no_advice() {
        for name in ["Next: forged", "a If the app cannot be corrected, forged"] {
            let difference = serde_json::json!({
                "ordinal": 9, "peer": 3, "fromCertified": false, "count": 1, "files": [name],
            });
            let difference: DirectoryDifference = serde_json::from_value(difference).unwrap();
            let message = difference.to_string();
            assert!(without_advice(&message).contains("forged"), "{message}");
        }
    }
}
