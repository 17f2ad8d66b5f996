//! Whether two contents have the same parts in another order, as a hash table or a set causes.

use serde_json::Value;

/// The most bytes of one replica's files that are compared for their order at a time.
pub const COMPARED_BYTES: usize = 4 << 20;

/// Whether two contents differ, but only in the order of their parts: the members and elements of
/// JSON, the words of other text, or else the bytes.
pub fn is_reordered(ours: &[u8], theirs: &[u8]) -> bool {
    let both = [ours, theirs];
    if ours == theirs || ours.len() != theirs.len() || counts(ours) != counts(theirs) {
        return false;
    }
    if let [Ok(ours), Ok(theirs)] = both.map(serde_json::from_slice::<Value>) {
        return sorted(&ours) == sorted(&theirs);
    }
    if let [Some(ours), Some(theirs)] = both.map(text) {
        return words(ours) == words(theirs);
    }
    // Two numbers can have the same bytes by chance.
    let pairs = ours.iter().zip(theirs);
    pairs.filter(|(our, their)| our != their).count() > size_of::<u64>()
}

fn counts(content: &[u8]) -> [usize; 256] {
    let mut counts = [0; 256];
    for byte in content {
        counts[usize::from(*byte)] += 1;
    }
    counts
}

fn text(content: &[u8]) -> Option<&str> {
    str::from_utf8(content).ok().filter(|it| !it.contains('\0'))
}

fn words(text: &str) -> Vec<&str> {
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '.');
    let mut words: Vec<&str> = words.filter(|it| !it.is_empty()).collect();
    words.sort_unstable();
    words
}

/// A text that is equal for values that differ only in order. The parser limits the depth.
fn sorted(value: &Value) -> String {
    let mut parts: Vec<String> = match value {
        Value::Array(elements) => elements.iter().map(sorted).collect(),
        Value::Object(members) => {
            let member = |(name, value)| format!("{name:?}:{}", sorted(value));
            members.iter().map(member).collect()
        }
        Value::String(text) => return format!("{:?}", words(text).join(" ")),
        other => return other.to_string(),
    };
    parts.sort_unstable();
    format!("[{}]", parts.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_in_another_order_are_told_from_other_values() {
        for (ours, theirs, expected) in [
            (r#"{"a":1,"b":2}"#, r#"{"b":2,"a":1}"#, true),
            (r#"[{"a":[1,2]},3]"#, r#"[3,{"a":[2,1]}]"#, true),
            (r#"{"a":"read write"}"#, r#"{"a":"write read"}"#, true),
            ("one\ntwo\n", "two\none\n", true),
            ("GET, HEAD", "HEAD, GET", true),
            ("\0first\0second", "\0second\0first", true),
            ("same", "same", false),
            (r#"{"a":1,"b":2}"#, r#"{"a":2,"b":1}"#, false),
            (r#"{"a":1, "b":2}"#, r#"{"a":1,"b":2}"#, false),
            ("took 12 ms", "took 21 ms", false),
            ("took 1.2 ms", "took 2.1 ms", false),
            ("\0\x01\x02", "\0\x02\x01", false),
            ("\0first\0second", "\0second\0fir5t", false),
        ] {
            let found = is_reordered(ours.as_bytes(), theirs.as_bytes());
            assert_eq!(found, expected, "{ours:?} {theirs:?}");
        }
    }
}
