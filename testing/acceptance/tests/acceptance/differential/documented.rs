//! The tables of `docs/reference/http-api.md`.

use byzantine_harness::programs::repository;

pub(super) struct Documented(String);

impl Documented {
    pub(super) fn read() -> Self {
        let text = std::fs::read_to_string(repository().join("docs/reference/http-api.md"));
        Self(text.expect("the page exists"))
    }

    /// Whether the first column of the table under `heading` has this field, or a prefix with `*`.
    pub(super) fn lists(&self, heading: &str, name: &str) -> bool {
        let cells = self.rows(heading).filter_map(|row| row.split('|').nth(1));
        let mut listed = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
        let name = name.replace('_', "-");
        listed.any(|it| {
            it.strip_suffix('*')
                .map_or(it == name, |stem| name.starts_with(stem))
        })
    }

    /// Whether a refusal with these words and this status is documented.
    pub(super) fn refuses(&self, reason: &str, status: u16) -> bool {
        let mut rows = self.rows("Requests that are refused");
        rows.any(|row| row.contains(reason) && row.contains(&status.to_string()))
    }

    fn rows(&self, heading: &str) -> impl Iterator<Item = &str> {
        let section = self.0.split("\n### ").find(|it| it.starts_with(heading));
        let lines = section.expect("the page has that section").lines();
        let is_row = |line: &&str| line.starts_with('|');
        lines
            .skip_while(move |line| !is_row(line))
            .take_while(is_row)
    }
}
