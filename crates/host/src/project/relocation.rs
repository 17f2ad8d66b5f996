//! Replaces directories in text such as `--config=/app/x.toml`, `sqlite:////app/db` or `PATH`.

use std::path::Path;

/// Directories and their replacements. The longest directory that matches applies.
#[derive(Debug, Default)]
pub(super) struct Relocation(Vec<(String, String)>);

impl Relocation {
    pub(super) fn add(&mut self, from: &Path, to: &Path) {
        // A path that is not UTF-8 cannot occur in text.
        if let (Some(from), Some(to)) = (from.to_str(), to.to_str()) {
            let from = from.trim_end_matches('/');
            self.0.push((from.to_owned(), to.to_owned()));
        }
    }

    /// Exempts a directory inside one that is replaced.
    pub(super) fn keep(&mut self, directory: &Path) {
        self.add(directory, directory);
    }

    pub(super) fn apply(&self, text: &str) -> String {
        let (mut result, mut copied) = (String::new(), 0);
        for (start, _) in text.match_indices('/') {
            let before = text[..start].trim_end_matches('/');
            if start < copied || before.ends_with(is_name_character) {
                continue;
            }
            if let Some((from, to)) = self.rule_for(&text[start..]) {
                result.push_str(&text[copied..start]);
                result.push_str(to);
                copied = start + from.len();
            }
        }
        result + &text[copied..]
    }

    fn rule_for(&self, text: &str) -> Option<&(String, String)> {
        let matching = self.0.iter().filter(|(from, _)| {
            text.strip_prefix(from).is_some_and(|rest| {
                // `/app copy` may be another directory, or `/app` and the next word of a script.
                let is_sibling = rest.starts_with(' ') && Path::new(text).exists();
                !rest.starts_with(is_name_character) && !is_sibling
            })
        });
        matching.max_by_key(|(from, _)| from.len())
    }
}

fn is_name_character(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '.' | '_' | '-' | '~' | '+' | '@')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_directories_are_replaced() {
        let mut relocation = Relocation::default();
        relocation.add(Path::new("/app"), Path::new("/app/data/copy"));
        relocation.keep(Path::new("/app/data"));
        let cases = [
            ("/app", "/app/data/copy"),
            ("--root=/app/é", "--root=/app/data/copy/é"),
            ("sqlite:////app/db", "sqlite:////app/data/copy/db"),
            ("/app/bin:/app", "/app/data/copy/bin:/app/data/copy"),
            ("cd '/app' && x", "cd '/app/data/copy' && x"),
            ("/app/database", "/app/data/copy/database"),
            ("/app/data/x", "/app/data/x"),
            ("/app2 /srv/app ./app", "/app2 /srv/app ./app"),
            ("http://localhost/app", "http://localhost/app"),
        ];
        for (text, expected) in cases {
            assert_eq!(relocation.apply(text), expected);
        }
    }
}
