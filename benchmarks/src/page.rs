//! Records the results of a case between its markers in the page that has them.
//!
//! A case without recorded results has no markers. They are added at the end of its method.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::measuring::{Results, machine};

/// The page for users, which shows figures and no targets.
const MANUAL: &str = "docs/performance.md";

/// The page of all other cases.
const METHODS: &str = "benchmarks/README.md";

const END: &str = "<!-- End of the results. -->";

/// A machine is busy if other work takes more than this share of its cores' time.
const MAX_UTILIZATION: f64 = 0.1;

/// How long the machine must be quiet, before the measurement and after it.
const WINDOW: Duration = Duration::from_secs(1);

/// How many windows are tried. It can take long to release what a benchmark has used.
const ATTEMPTS: usize = if cfg!(test) { 1 } else { 30 };

/// The part of the page that one case writes.
#[derive(Debug)]
pub(crate) struct Section {
    page: PathBuf,
    /// The directory for a copy of the page. Without one, the page itself is rewritten.
    copy: Option<PathBuf>,
    begin: String,
    /// The heading of the case's method, with the line ends around it.
    heading: String,
}

impl Section {
    /// Fails now if the results could not be written later.
    pub(crate) fn open(repository: &Path, case: &str, copy: Option<&Path>) -> Result<Self, String> {
        let begin =
            format!("<!-- Start of the results that `cargo xtask bench {case}` writes. -->");
        let is_in_manual = read(&repository.join(MANUAL))?.contains(&begin);
        let section = Self {
            page: repository.join(if is_in_manual { MANUAL } else { METHODS }),
            copy: copy.map(Path::to_owned),
            begin,
            heading: format!("\n### `{case}`\n"),
        };
        section.page_with("")?;
        match copy {
            Some(copy) => fs::create_dir_all(copy).map_err(|error| unwritable(copy, &error))?,
            None => require_quiet()?,
        }
        Ok(section)
    }

    /// Replaces the section, and returns the page's path. `conditions` introduce the results.
    pub(crate) fn write(&self, conditions: &str, results: &Results) -> Result<PathBuf, String> {
        if self.copy.is_none() {
            require_quiet()?;
        }
        let text = if self.page.ends_with(MANUAL) {
            results.without_goals()
        } else {
            results.markdown()
        };
        let page = self.page_with(&format!("{conditions}\n\n{text}"))?;
        let destination = match &self.copy {
            Some(copy) => copy.join(self.page.file_name().unwrap_or_default()),
            None => self.page.clone(),
        };
        let plots = results.plots.iter();
        let plots = plots.map(|(name, svg)| (destination.with_file_name(name), svg));
        for (path, text) in plots.chain([(destination.clone(), &page)]) {
            let created = path.parent().map_or(Ok(()), fs::create_dir_all);
            let written = created.and_then(|()| fs::write(&path, text));
            written.map_err(|error| unwritable(&path, &error))?;
        }
        Ok(destination)
    }

    /// The page as it is now, with `text` between this section's markers.
    fn page_with(&self, text: &str) -> Result<String, String> {
        let (page, begin) = (read(&self.page)?, &self.begin);
        let results = format!("{begin}\n\n{text}\n\n{END}");
        let written = match page.split_once(begin) {
            Some((before, rest)) => after_end(rest).map(|it| format!("{before}{results}{it}")),
            None => self.append(&page, &results),
        };
        written.ok_or_else(|| {
            let path = self.page.display();
            format!("{path} has no markers for this case; add these lines:\n{begin}\n{END}")
        })
    }

    /// Adds `results` at the end of the case's method. Returns `None` if `page` lacks the method.
    fn append(&self, page: &str, results: &str) -> Option<String> {
        let start = page.find(&self.heading)? + self.heading.len();
        // A line with a single `#` is a comment in a shell block.
        let length = page[start..].find("\n##");
        let (before, after) = page.split_at(length.map_or(page.len(), |it| start + it));
        Some(format!("{}\n\n{results}\n{after}", before.trim_end()))
    }
}

/// The text after the next end marker. Returns `None` if that marker ends another case's results.
fn after_end(text: &str) -> Option<&str> {
    let (old, after) = text.split_once(END)?;
    (!old.contains("<!-- Start")).then_some(after)
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

fn require_quiet() -> Result<(), String> {
    any_quiet((0..ATTEMPTS).map(|_| machine::utilization(WINDOW)))
}

/// Ends at the first window in which the machine is quiet.
fn any_quiet(windows: impl Iterator<Item = Result<f64, String>>) -> Result<(), String> {
    let mut used = 0.0;
    for window in windows {
        used = window?;
        if used <= MAX_UTILIZATION {
            return Ok(());
        }
    }
    Err(format!(
        "refusing to record on a busy machine: other work uses {:.0}% of its cores, and the limit \
         is {:.0}%. Stop that work, or write a copy of the page with --output DIR.",
        100.0 * used,
        100.0 * MAX_UTILIZATION
    ))
}

fn unwritable(path: &Path, error: &std::io::Error) -> String {
    let path = path.display();
    format!("cannot write {path}: {error}. Choose another directory with --output.")
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tempfile::TempDir;

    use super::*;
    use crate::measuring::Target;

    fn section(case: &str, text: &str) -> String {
        let begin =
            format!("<!-- Start of the results that `cargo xtask bench {case}` writes. -->");
        format!("{begin}\n\n{text}\n\n{END}\n")
    }

    /// A repository whose manual has the case `basic`.
    fn docs_with(methods: &str) -> TempDir {
        let docs = tempfile::tempdir().unwrap();
        for (name, text) in [(MANUAL, section("basic", "").as_str()), (METHODS, methods)] {
            let path = docs.path().join(name);
            fs::create_dir(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        docs
    }

    #[test]
    fn the_manual_gets_failures_but_no_goals() {
        let docs = docs_with("");
        let opened = Section::open(docs.path(), "basic", Some(docs.path())).unwrap();
        for (failed, expected) in [(0, "figures"), (2, "figures\n\nErrors: 2.")] {
            let missed = Target::at_least("Speed", 1.0, 2.0).required();
            let results = Results::new("figures", [missed, Target::none("Errors", failed)]);
            let written = opened.write("A machine.", &results).unwrap();
            let text = format!("A machine.\n\n{expected}");
            assert_eq!(read(&written).unwrap(), section("basic", &text));
        }
    }

    #[test]
    fn a_machine_that_becomes_quiet_is_accepted() {
        assert_eq!(any_quiet([0.9, 0.4, 0.05, 0.9].into_iter().map(Ok)), Ok(()));
        let error = any_quiet([0.9, 0.4].into_iter().map(Ok)).unwrap_err();
        assert!(error.contains("uses 40%"), "{error}");
    }

    #[test]
    fn only_the_section_of_the_case_is_replaced() {
        let page = |text| [("a", "1"), ("b", text), ("c", "3")].map(|(a, b)| section(a, b));
        let docs = docs_with(&page("stale").concat());
        let copy = docs.path().join("copy");
        let mut results = Results::new("figures", [Target::none("Errors", 0)]);
        results.plots.push(("plots/b.svg".into(), "<svg/>".into()));
        let opened = Section::open(docs.path(), "b", Some(&copy)).unwrap();
        let written = opened.write("A machine.", &results).unwrap();

        let read = |path| fs::read_to_string(path).unwrap();
        let text = format!(
            "A machine.\n\n{}\n\nfigures",
            Target::table(&results.targets)
        );
        assert_eq!(read(written), page(&text).concat());
        assert_eq!(read(copy.join("plots/b.svg")), "<svg/>");
        assert_eq!(read(docs.path().join(METHODS)), page("stale").concat());
    }

    #[test]
    fn the_first_results_of_a_case_follow_its_method() {
        let first = "# Title\n\n### `a`\n\n```sh\n# A comment\n```\n";
        let last = "\n### `b`\n\nA method.\n";
        let docs = docs_with(&[first, last].concat());
        let results = |case| section(case, "new");
        for (case, expected) in [
            ("a", format!("{first}\n{}{last}", results("a"))),
            ("b", format!("{first}{last}\n{}", results("b"))),
        ] {
            let opened = Section::open(docs.path(), case, Some(docs.path())).unwrap();
            assert_eq!(opened.page_with("new").unwrap(), expected);
        }
    }

    #[test]
    fn a_missing_marker_is_reported_before_the_measurement() {
        let docs = docs_with(&(section("a", "").replace(END, "") + &section("b", "")));
        for case in ["a", "c"] {
            let error = Section::open(docs.path(), case, Some(docs.path())).unwrap_err();
            assert!(error.contains("has no markers"), "{error}");
        }
    }

    #[test]
    fn a_busy_machine_is_refused_before_and_after_the_measurement() {
        let page = section("a", "old");
        let docs = docs_with(&page);
        let mut opened = Section::open(docs.path(), "a", Some(docs.path())).unwrap();
        opened.copy = None;
        let done = AtomicBool::new(false);
        let refusals = std::thread::scope(|scope| {
            // A quarter of the cores is above the limit, and leaves the others to other tests.
            for _ in 0..machine::cores().div_ceil(4) {
                scope.spawn(|| {
                    while !done.load(Ordering::Relaxed) {
                        std::hint::spin_loop();
                    }
                });
            }
            let before = Section::open(docs.path(), "a", None).err();
            let after = opened.write("", &Results::default()).err();
            done.store(true, Ordering::Relaxed);
            [before, after]
        });
        for refusal in refusals.map(Option::unwrap) {
            assert!(refusal.contains("busy machine"), "{refusal}");
        }
        assert_eq!(read(&docs.path().join(METHODS)).unwrap(), page);
    }
}
