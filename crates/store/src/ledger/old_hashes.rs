//! The hashes below an anchor. A replica that adopted one fetches them from the top down, so that each
//! piece is checked against the tree that it already has.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::config::limits::FETCHED_HASHES;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;
use byzantine_proof::tree::{Frontier, Node};
use redb::{Durability, WriteTransaction};

use super::start::Start;
use super::table::NODES;
use super::tail::edge;
use super::tree::{self, TILE, TILE_HEIGHT, tile_start};
use super::{Ledger, Result};

/// Consecutive leaf hashes that begin a tile, and what the tree has to their left.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct OldHashes {
    /// The index of the first leaf.
    pub first: u64,
    /// The partial tiles of the tree that ends before it, the lowest first.
    pub before: Vec<Digest>,
    /// The leaves.
    pub leaves: Vec<Digest>,
}

impl Ledger {
    /// The last hashes below the leaf `end`; `None` if it does not have any.
    pub fn old_hashes(&self, end: u64) -> Result<Option<OldHashes>> {
        let lowest = end
            .saturating_sub(FETCHED_HASHES)
            .max(self.start().first_hash);
        if end > self.head().0 || lowest.next_multiple_of(TILE) >= end {
            return Ok(None);
        }
        let first = lowest.next_multiple_of(TILE);
        tree::gather(&*self.read()?, |node| {
            let before = partial_tiles(first).map(|(level, index)| node(level, index));
            let before = before.collect::<Option<_>>()?;
            let leaves = (first..end).map(|it| node(0, it)).collect::<Option<_>>()?;
            Some(OldHashes {
                first,
                before,
                leaves,
            })
        })
    }

    /// Whether its peers are still to be asked for old hashes.
    pub fn fetches_hashes(&self) -> bool {
        lock(&self.start).fetches_hashes
    }

    /// The leaf below which it lacks hashes that would fit into its volume.
    pub fn wanted_hashes(&self) -> Option<u64> {
        let first = lock(&self.start).first_hash;
        (first > self.first_fitting_hash()).then_some(first)
    }

    /// Rule 64: takes the hashes that end where its own begin, if they give its tree. Returns
    /// whether they did.
    pub fn take_hashes(&self, given: &OldHashes) -> Result<bool> {
        let Some((frontier, nodes)) = given.tree() else {
            return Ok(false);
        };
        let mut tail = lock(&self.tail);
        let before = self.start();
        if frontier.size() != before.first_hash
            || self.frontier(&*self.database.begin_read()?, frontier.size())? != frontier
        {
            return Ok(false);
        }
        let mut write = self.database.begin_write()?;
        write.set_durability(Durability::None)?;
        given.store(&write, &nodes)?;
        let start = Start {
            first_hash: given.first,
            ..before
        };
        self.move_start(&write, start)?;
        self.commit(write, &mut tail).map(|()| true)
    }

    /// It has all the old hashes that fit, or all that its peers have.
    pub fn stop_fetching_hashes(&self) -> Result<()> {
        let mut tail = lock(&self.tail);
        let mut write = self.database.begin_write()?;
        write.set_durability(Durability::None)?;
        let start = Start {
            fetches_hashes: false,
            ..self.start()
        };
        self.move_start(&write, start)?;
        self.commit(write, &mut tail)
    }
}

impl OldHashes {
    /// The tree that ends with the leaves, and the nodes that they complete. Every hash affects it.
    fn tree(&self) -> Option<(Frontier, Vec<Node>)> {
        let is_sound = self.first.is_multiple_of(TILE)
            && self.first < 1 << 62
            && (1..=FETCHED_HASHES).contains(&(self.leaves.len() as u64))
            && partial_tiles(self.first).count() == self.before.len();
        let before: BTreeMap<_, _> = partial_tiles(self.first).zip(&self.before).collect();
        let mut stored = |level, index| before.get(&(level, index)).map(|it| **it);
        let hashes = edge(self.first).map(|(level, index)| tree::derive(level, index, &mut stored));
        let hashes = hashes.collect::<Option<_>>().filter(|_| is_sound)?;
        let mut frontier = Frontier::from_parts(self.first, hashes).ok()?;
        let nodes = self.leaves.iter().flat_map(|it| frontier.append(*it));
        let nodes = nodes.collect();
        Some((frontier, nodes))
    }

    /// Only the anchor's own tile can be incomplete, and that one is not packed yet.
    fn store(&self, write: &WriteTransaction, completed: &[Node]) -> Result<()> {
        let whole = self.leaves.len() - self.leaves.len() % (1 << TILE_HEIGHT);
        tree::store_packed(write, self.first, &self.leaves[..whole])?;
        let mut nodes = write.open_table(NODES)?;
        for (place, hash) in partial_tiles(self.first).zip(&self.before) {
            nodes.insert(place, hash.as_bytes())?;
        }
        let unpacked = self.first + whole as u64;
        let is_stored = |it: &&Node| it.level >= TILE_HEIGHT || it.index << it.level >= unpacked;
        for node in completed.iter().filter(is_stored) {
            nodes.insert((node.level, node.index), node.hash.as_bytes())?;
        }
        Ok(())
    }
}

/// Level and index of the hashes in the partial tiles of a tree of `size` leaves.
fn partial_tiles(size: u64) -> impl Iterator<Item = (u8, u64)> {
    (0..64).step_by(TILE_HEIGHT.into()).flat_map(move |level| {
        let end = size >> level;
        (tile_start(end)..end).map(move |index| (level, index))
    })
}
