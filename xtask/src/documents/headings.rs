//! The anchors that GitHub gives the headings of a Markdown page.

use std::collections::BTreeSet;

/// The anchor of each heading outside code blocks. A repeated one gets `-1`, `-2` and so on.
pub(super) fn anchors(text: &str) -> BTreeSet<String> {
    let (mut anchors, mut in_code) = (BTreeSet::new(), false);
    for line in text.lines() {
        in_code ^= line.trim_start().starts_with("```");
        let title = line.strip_prefix('#').filter(|_| !in_code);
        if let Some(title) = title.and_then(|it| it.trim_start_matches('#').strip_prefix(' ')) {
            let first = anchor(title);
            let later = (1..=anchors.len()).map(|count| format!("{first}-{count}"));
            let mut candidates = [first.clone()].into_iter().chain(later);
            let free = candidates.find(|it| !anchors.contains(it));
            anchors.extend(free);
        }
    }
    anchors
}

fn anchor(title: &str) -> String {
    let is_kept = |letter: &char| letter.is_alphanumeric() || " -_".contains(*letter);
    let kept: String = title.trim().chars().filter(is_kept).collect();
    kept.to_lowercase().replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_become_anchors() {
        let text = "# The app's `spec.http`\n## A\n```sh\n# comment\n```\n### A\n#not\n## a_b, c-d";
        let expected = ["a", "a-1", "a_b-c-d", "the-apps-spechttp"];
        assert_eq!(Vec::from_iter(anchors(text)), expected);
    }
}
