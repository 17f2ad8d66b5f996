//! Which of the latest calls of the app got a certified 502.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use byzantine_status::RecentCalls;

/// Failures are forgotten this long after the last one, so that a quiet service recovers.
const MEMORY_MS: u64 = 5 * 60 * 1000;

#[derive(Debug, Default)]
pub(super) struct Calls {
    /// The page of each failed call, the latest last.
    latest: VecDeque<Option<Page>>,
    last_failure_ms: u64,
    /// The last two pages that have worked, so that one is not the failing page.
    working: [Option<Page>; 2],
}

/// Tells a method and path from others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Page(u64);

impl Page {
    /// Identifies a page by a hash of the method and the path, without the query.
    pub fn of(method: &str, target: &str) -> Self {
        let path = target.split_once('?').map_or(target, |it| it.0);
        Self(BuildHasherDefault::<DefaultHasher>::new().hash_one((method, path)))
    }
}

impl Calls {
    pub(super) fn add(&mut self, page: Page, has_failed: bool, time_ms: u64) {
        self.expire(time_ms);
        if self.latest.len() == RecentCalls::MAX as usize {
            self.latest.pop_front();
        }
        self.latest.push_back(has_failed.then_some(page));
        if has_failed {
            self.last_failure_ms = time_ms;
        } else if self.working[0] != Some(page) {
            self.working = [Some(page), self.working[0]];
        }
    }

    pub(super) fn recent(&mut self, now_ms: u64) -> RecentCalls {
        self.expire(now_ms);
        let (mut recent, mut failed) = (RecentCalls::default(), self.latest.iter().flatten());
        for call in &self.latest {
            recent.count += 1;
            recent.failed += u32::from(call.is_some());
        }
        recent.confined = failed.next().is_some_and(|page| {
            failed.all(|it| it == page) && self.working.iter().flatten().any(|it| it != page)
        });
        recent
    }

    fn expire(&mut self, now_ms: u64) {
        let is_old = now_ms.saturating_sub(self.last_failure_ms) >= MEMORY_MS;
        if is_old && self.latest.iter().any(Option::is_some) {
            self.latest.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One call a second, for one page. Each `x` fails. So does `y`, which like `o` is for another page.
    fn after(letters: &str) -> Calls {
        let mut calls = Calls::default();
        for (second, letter) in (0..).zip(letters.chars()) {
            let path = if "yo".contains(letter) { "/a" } else { "/" };
            let page = Page::of("GET", &format!("{path}?{second}"));
            calls.add(page, "xy".contains(letter), 1000 * second);
        }
        calls
    }

    #[test]
    fn a_service_fails_while_most_of_the_latest_calls_do() {
        for (letters, expected) in [
            ("", (0, 0, false)),
            ("xxx", (3, 3, false)),
            ("xxxxxxxxx", (9, 9, true)),
            ("x.x.x.x.x.x.x.x.x.x.x", (16, 8, false)),
            ("xxxxxxxxxxxxxxxxxxxx.......", (16, 9, true)),
            ("xxxxxxxxxxxxxxxxxxxx........", (16, 8, false)),
            ("o..xxxxxxxxxxxxxxxxxxxx", (16, 16, false)),
            ("oxxxxxxxxxxxxxxxxxxxxy", (16, 16, true)),
        ] {
            let it = after(letters).recent(60_000);
            let found = (it.count, it.failed, it.are_failing());
            assert_eq!(found, expected, "{letters}");
        }
    }

    #[test]
    fn failures_are_forgotten_some_time_after_the_last() {
        let (mut calls, end) = (after("xxxxxxxxx"), 8000 + MEMORY_MS);
        assert!(calls.recent(end - 1).are_failing());
        assert_eq!(calls.recent(end), RecentCalls::default());
        calls = after("xxxxxxxxx");
        calls.add(Page::default(), true, end);
        assert_eq!(calls.recent(end).failed, 1);
    }
}
