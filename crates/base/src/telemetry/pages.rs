//! The pages whose responses differ, and whether the app or a replica is the cause.
//!
//! A member is *opposed* on a request if more than f others gave another response. Beside a
//! deterministic app only faulty members are, so more than f opposed members prove the app's fault.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use byzantine_status::{Differences, DifferingPage};

/// The pages that differed last are kept.
const MAX_PAGES: usize = 64;

/// A longer method and path are cut.
const MAX_PAGE_BYTES: usize = 200;

/// A page forgets a member that has not been opposed there for this long.
const MEMORY_MS: u64 = 24 * 60 * 60 * 1000;

/// Beside an app that is not deterministic, a suspect was opposed twice as often as a correct
/// member, and this many times more. Chance rarely does that.
const MARGIN: u64 = 8;

/// News about one request whose responses differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Split {
    /// Its method and target.
    pub request: String,
    /// Whether this is the first news of it.
    pub is_new: bool,
    /// Whether it got a certified 502.
    pub has_failed: bool,
    /// The members that were not known to be opposed on it.
    pub opposed: Vec<u8>,
}

#[derive(Debug, Default)]
pub(super) struct Pages {
    /// The one that differed last comes last.
    known: VecDeque<Page>,
    /// The pages whose last compared responses differed only in order. They may not be known yet.
    reordered: VecDeque<String>,
    faults: usize,
}

#[derive(Debug, Default)]
struct Page {
    name: String,
    requests: u64,
    failed: u64,
    opposed: BTreeMap<u8, Opposition>,
}

#[derive(Debug, Default)]
struct Opposition {
    count: u64,
    last_ms: u64,
}

impl Pages {
    /// `faults` is the f of the request's configuration.
    pub(super) fn add(&mut self, split: &Split, faults: usize, now_ms: u64) {
        self.faults = faults;
        let name = name_of(&split.request);
        let at = self.known.iter().position(|it| it.name == name);
        let mut page = at.and_then(|at| self.known.remove(at)).unwrap_or_default();
        name.clone_into(&mut page.name);
        if split.is_new || at.is_none() {
            page.requests += 1;
            page.failed += u64::from(split.has_failed);
        }
        for member in &split.opposed {
            let it = page.opposed.entry(*member).or_default();
            (it.count, it.last_ms) = (it.count + 1, now_ms);
        }
        if self.known.len() == MAX_PAGES {
            self.known.pop_front();
        }
        self.known.push_back(page);
    }

    pub(super) fn set_reordered(&mut self, request: &str, is_reordered: bool) {
        let name = name_of(request);
        self.reordered.retain(|it| it != name);
        if is_reordered {
            self.reordered.truncate(MAX_PAGES - 1);
            self.reordered.push_front(name.to_owned());
        }
    }

    /// Whose fault the differences are, without the list of pages.
    pub(super) fn judge(&mut self, now_ms: u64) -> Differences {
        self.known.retain_mut(|page| {
            let is_recent = |it: &Opposition| now_ms.saturating_sub(it.last_ms) < MEMORY_MS;
            page.opposed.retain(|_, it| is_recent(it));
            !page.opposed.is_empty()
        });
        // A page that proves the app's fault counts against nobody.
        let (mut members, mut counts) = (BTreeSet::new(), BTreeMap::<u8, u64>::new());
        for page in &self.known {
            members.extend(page.opposed.keys().copied());
            if page.opposed.len() <= self.faults {
                for (member, it) in &page.opposed {
                    *counts.entry(*member).or_default() += it.count;
                }
            }
        }
        // One of the f+1 highest counts is a correct member's.
        let mut sorted: Vec<u64> = counts.values().copied().collect();
        sorted.sort_unstable();
        let usual = sorted.into_iter().nth_back(self.faults).unwrap_or(0);
        let mut found = Differences {
            nondeterministic: members.len() > self.faults,
            ..Differences::default()
        };
        counts.retain(|_, count| !found.nondeterministic || *count >= 2 * usual + MARGIN);
        found.suspects = counts.into_keys().collect();
        found
    }

    pub(super) fn list(&self) -> Vec<DifferingPage> {
        let listed = |page: &Page| {
            let mut it = DifferingPage::default();
            (it.page, it.requests, it.failed) = (page.name.clone(), page.requests, page.failed);
            it.replicas = page.opposed.keys().copied().collect();
            it.only_order = self.reordered.contains(&page.name);
            it
        };
        self.known.iter().map(listed).collect()
    }
}

fn name_of(request: &str) -> &str {
    let page = request.split_once('?').map_or(request, |it| it.0);
    &page[..page.floor_char_boundary(MAX_PAGE_BYTES)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(request: &str, opposed: &[u8]) -> Split {
        Split {
            request: request.to_owned(),
            is_new: true,
            has_failed: opposed.len() > 1,
            opposed: opposed.to_vec(),
        }
    }

    /// Whether the app is blamed, and the suspects, with f = 1.
    fn blame(splits: impl IntoIterator<Item = Split>) -> (bool, Vec<u8>) {
        let mut pages = Pages::default();
        splits.into_iter().for_each(|it| pages.add(&it, 1, 0));
        let found = pages.judge(0);
        (found.nondeterministic, found.suspects)
    }

    #[test]
    fn a_member_is_suspected_until_more_than_f_have_been_opposed() {
        let (one, other) = (split("GET /a", &[2]), split("GET /b", &[1]));
        assert_eq!(blame([]), (false, vec![]));
        assert_eq!(blame([one.clone()]), (false, vec![2]));
        assert_eq!(blame(vec![one.clone(); 100]), (false, vec![2]));
        assert_eq!(blame([one, other]), (true, vec![]));
        assert_eq!(blame([split("GET /a", &[0, 1, 2, 3])]), (true, vec![]));
    }

    #[test]
    fn a_liar_does_not_hide_behind_a_page_that_differs_on_all() {
        let with_lies = |lies: u64, page: fn(u64) -> String| {
            let tosses = (0..=u8::MAX).map(|it| split("GET /coin", &[it % 4]));
            blame(tosses.chain((0..lies).map(|it| split(&page(it), &[3]))))
        };
        let pages: [fn(u64) -> String; 2] = [|_| "GET /".to_owned(), |it| format!("GET /{it}")];
        for page in pages {
            assert_eq!(with_lies(MARGIN - 1, page), (true, vec![]));
            assert_eq!(with_lies(MARGIN, page), (true, vec![3]));
        }
    }

    #[test]
    fn uneven_luck_on_many_paths_makes_no_suspect() {
        let loser = |it: usize| [0, 0, 0, 1, 1, 2, 2, 3][it % 8];
        let tosses = (0..500).map(|it| split(&format!("GET /{it}"), &[loser(it)]));
        assert_eq!(blame(tosses), (true, vec![]));
    }

    #[test]
    fn an_old_difference_excuses_no_liar() {
        let mut pages = Pages::default();
        pages.add(&split("GET /", &[1]), 1, 0);
        pages.add(&split("GET /", &[2]), 1, MEMORY_MS - 1);
        assert!(pages.judge(MEMORY_MS - 1).excuses(2));
        assert_eq!(pages.judge(MEMORY_MS).suspects, [2]);
        assert_eq!(pages.judge(2 * MEMORY_MS), Differences::default());
        assert_eq!(pages.list(), []);
    }

    #[test]
    fn a_request_counts_once_for_its_page_and_pages_are_limited() {
        let mut pages = Pages::default();
        for it in 0..2 * MAX_PAGES {
            let long = format!("GET /{it}{}", "é".repeat(MAX_PAGE_BYTES));
            pages.add(&split(&long, &[0]), 1, 0);
            let mut news = split(&format!("GET /a?secret={it}"), &[0, 1]);
            pages.add(&news, 1, 0);
            (news.is_new, news.opposed) = (false, vec![3]);
            pages.add(&news, 1, 0);
        }
        let mut list = pages.list();
        assert_eq!(list.len(), MAX_PAGES);
        assert!(list.iter().all(|it| it.page.len() <= MAX_PAGE_BYTES));
        let newest = list.pop().unwrap();
        assert_eq!(
            (newest.page.as_str(), newest.replicas),
            ("GET /a", vec![0, 1, 3])
        );
        assert_eq!((newest.requests, newest.failed), (128, 128));
    }
}
