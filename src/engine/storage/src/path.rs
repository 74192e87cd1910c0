//! The path from the root of a tree to a leaf. It is kept between searches for nearby keys.

use std::cmp::Ordering;

use crate::error::StorageError;
use crate::handle::Handle;
use crate::node::{Root, child_index};
use crate::range::Direction;
use crate::view::{View, malformed_catalog};

/// The nodes from the root of a tree to a leaf. The search for a key near the previous one begins
/// at the lowest node that certainly contains both.
#[derive(Default)]
pub(crate) struct Path {
    /// Internal nodes from the root, each with the index of the child on the path.
    levels: Vec<(Handle, usize)>,
    leaf: Option<Handle>,
    /// Whether the last search ended in the same leaf as the one before.
    is_near: bool,
}

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reached {
    /// The tree is empty.
    Nothing,
    /// The leaf of the previous search.
    SameLeaf,
    OtherLeaf,
}

impl Path {
    /// The leaf at the end of the path. `None` before the first search and after an error.
    #[inline]
    pub(crate) fn leaf(&self) -> Option<&Handle> {
        self.leaf.as_ref()
    }

    /// Replaces the leaf by one whose keys and values can be shared, if possible. Indexes of
    /// entries do not change.
    pub(crate) fn make_leaf_shareable(&mut self) {
        self.leaf = self.leaf.take().map(Handle::shareable);
    }

    /// Finds the leaf that contains `key`, or would contain it. If recent keys were near each
    /// other, the search begins at the bottom of the path. Otherwise it begins at the root: the
    /// upper nodes are in the processor's cache, while the old leaf may not be.
    pub(crate) fn seek(&mut self, view: &View, root: &Root, key: &[u8]) -> Result<Reached, StorageError> {
        let mut start = 0;
        if self.is_near {
            if self.leaf.as_ref().is_some_and(|leaf| begins_before(leaf, key)) && self.ends_after(key) {
                return Ok(Reached::SameLeaf);
            }
            // Only the parent knows the start of the first child's range and the end of the last
            // one's.
            let surely_below = |(node, _): &(Handle, usize)| spans(node, 1, key);
            start = self.levels.iter().rposition(surely_below).unwrap_or(0);
        }
        let reached = self.seek_below(view, root, key, start)?;
        self.is_near = reached == Reached::SameLeaf;
        Ok(reached)
    }

    /// Whether the leaf's range ends after a key, according to the nodes above it. The last leaf of
    /// a tree has no end, so ascending keys stay in it.
    fn ends_after(&self, key: &[u8]) -> bool {
        let next = self.levels.iter().rev().find(|(node, child)| child + 1 < node.count());
        next.is_none_or(|(node, child)| node.compare(child + 1, key) == Ordering::Greater)
    }

    /// Loads the leaf that contains `key`, or would contain it, into the cache, and leads the path
    /// to its parent. A leaf that is in memory is not read, because that would mostly be a cache
    /// miss.
    pub(crate) fn warm(&mut self, view: &View, root: &Root, key: &[u8]) -> Result<(), StorageError> {
        let is_below =
            |(node, child): &(Handle, usize)| *child > 0 && node.compare(*child, key) != Ordering::Greater;
        if self.levels.last().is_some_and(is_below) && self.ends_after(key) {
            return Ok(());
        }
        let choose = |node: &Handle| child_index(node.search(key));
        let turn = self.levels.iter().position(|(node, child)| choose(node) != *child);
        let Some((node, _)) = turn.and_then(|depth| self.levels.drain(depth..).next()) else {
            match (&root.node, self.levels.is_empty()) {
                (Some(top), true) => return self.warm_below(view, view.load(top)?, choose),
                _ => return Ok(()),
            }
        };
        self.warm_below(view, node, choose)
    }

    fn warm_below(
        &mut self,
        view: &View,
        mut node: Handle,
        choose: impl Fn(&Handle) -> usize,
    ) -> Result<(), StorageError> {
        while !node.is_leaf() {
            let child = choose(&node);
            let below = match node.has_leaf_in_memory(child) {
                true => Ok(None),
                false => view.load_child(&node, child),
            };
            self.levels.push((node, child));
            match below {
                Ok(Some(below)) => node = below,
                Ok(None) => break,
                Err(error) => {
                    self.levels.clear();
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Continues from a level whose node certainly contains the key.
    fn seek_below(
        &mut self,
        view: &View,
        root: &Root,
        key: &[u8],
        start: usize,
    ) -> Result<Reached, StorageError> {
        let choose = |node: &Handle| child_index(node.search(key));
        for depth in start..self.levels.len() {
            let Some((node, passed)) = self.levels.get_mut(depth) else { break };
            let child = choose(node);
            if std::mem::replace(passed, child) != child {
                self.levels.truncate(depth + 1);
                self.leaf = None;
                break;
            }
        }
        if self.leaf.is_some() {
            return Ok(Reached::SameLeaf);
        }
        let found = if self.levels.is_empty() {
            self.descend(view, root, choose)?
        } else {
            self.finish(view, choose)?
        };
        Ok(if found { Reached::OtherLeaf } else { Reached::Nothing })
    }

    /// Moves to the first leaf, or backward to the last one. Returns `false` for an empty tree.
    pub(crate) fn seek_end(
        &mut self,
        view: &View,
        root: &Root,
        direction: Direction,
    ) -> Result<bool, StorageError> {
        self.descend(view, root, |node| outermost(node, direction))
    }

    /// Moves to the neighbouring leaf. Returns `false` if there is none. An error changes nothing.
    pub(crate) fn step(&mut self, view: &View, direction: Direction) -> Result<bool, StorageError> {
        let neighbour = |(node, child): &(Handle, usize)| match direction {
            Direction::Forward => Some(child + 1).filter(|next| *next < node.count()),
            Direction::Backward => child.checked_sub(1),
        };
        let turn = self.levels.iter().enumerate().rev();
        let turn = turn.filter_map(|(depth, level)| Some((depth, level, neighbour(level)?))).next();
        let Some((depth, (node, _), child)) = turn else { return Ok(false) };
        let mut way = Self { levels: vec![(node.clone(), child)], ..Self::default() };
        way.finish(view, |node| outermost(node, direction))?;
        self.levels.truncate(depth);
        self.levels.append(&mut way.levels);
        self.leaf = way.leaf;
        Ok(true)
    }

    fn descend(
        &mut self,
        view: &View,
        root: &Root,
        choose: impl Fn(&Handle) -> usize,
    ) -> Result<bool, StorageError> {
        self.levels.clear();
        self.leaf = None;
        let Some(node) = &root.node else { return Ok(false) };
        let top = view.load(node)?;
        if top.is_leaf() {
            self.leaf = Some(top);
            return Ok(true);
        }
        let child = choose(&top);
        self.levels.push((top, child));
        self.finish(view, choose)
    }

    /// Descends from the lowest node of the path to a leaf.
    fn finish(&mut self, view: &View, choose: impl Fn(&Handle) -> usize) -> Result<bool, StorageError> {
        loop {
            let Some((node, child)) = self.levels.last() else { return Ok(false) };
            let loaded = match view.load_child(node, *child) {
                Ok(Some(loaded)) => loaded,
                failed => {
                    let error = failed.err().unwrap_or_else(malformed_catalog);
                    self.levels.clear();
                    return Err(error);
                }
            };
            if loaded.is_leaf() {
                self.leaf = Some(loaded);
                return Ok(true);
            }
            let child = choose(&loaded);
            self.levels.push((loaded, child));
        }
    }
}

/// Whether a key is at or after the first one of a leaf.
fn begins_before(leaf: &Handle, key: &[u8]) -> bool {
    leaf.count() > 0 && leaf.compare(0, key) != Ordering::Greater
}

/// Whether a key is between entry `first` and the last entry of a node, inclusive.
fn spans(node: &Handle, first: usize, key: &[u8]) -> bool {
    first < node.count()
        && node.compare(first, key) != Ordering::Greater
        && node.compare(node.count() - 1, key) != Ordering::Less
}

/// The index of the first child, or backward of the last one.
fn outermost(node: &Handle, direction: Direction) -> usize {
    match direction {
        Direction::Forward => 0,
        Direction::Backward => node.count().saturating_sub(1),
    }
}
