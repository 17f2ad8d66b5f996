//! The table `fields` of the report, which gives the manifest's field for each flag that the report
//! names.

use crate::local::settings::SETTINGS;

/// A line for each flag in `text` that sets a field.
pub(super) fn table(text: &str) -> Vec<String> {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '-');
    let flags: Vec<_> = words.filter(|it| it.starts_with("--")).collect();
    let named = SETTINGS.iter().filter(|it| flags.contains(&it.flag));
    let width = named.clone().map(|it| it.flag.len()).max().unwrap_or(0);
    let rows = named.map(|it| format!("  {:<width$}  {}", it.flag, it.field));
    let title = (width > 0).then(|| "fields     of a manifest, for these flags:".to_owned());
    title.into_iter().chain(rows).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_whole_flag_with_a_field_is_listed_once() {
        let lines = table("add --state-logs a, `--history keep` or --history; raise --time-limit");
        let expected = [
            "  --history     spec.storage.ledger.history",
            "  --state-logs  spec.app.state.logs",
        ];
        assert_eq!(lines[1..], expected);
        assert_eq!(table("--request, no--state"), [""; 0]);
    }
}
