//! Compaction: returns space to the file system that is lost in partly filled slabs. Nodes and
//! values in the emptiest slabs, and in those at the far end of a file that is too long, move into
//! gaps of other slabs.
//!
//! To move a node or a value, it is marked as changed although its content stays the same. The next
//! checkpoint writes it to a new place, with the same guarantees as for any other change.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::link::DiskNode;
use crate::node::{Body, NodeRef};
use crate::open_options::OpenOptions;
use crate::page::{PackedValue, Page};
use crate::pointer::Pointer;
use crate::shared::Shared;
use crate::slab::{CLASS_EXTENT, CLASS_EXTENT_BODY, CLASS_FREE, SLAB_BYTES, Slab, locate};
use crate::space::Space;
use crate::view::{TreeSnapshot, View};

/// Bytes that are moved at most before a checkpoint writes them.
const PASS_BYTES_MAX: u64 = 8 * 1024 * 1024;
/// The same bound as a fraction of the memory for changes and pages.
const PASS_PART_MAX: u64 = 8;
/// Files are compacted only if more than this fraction of the used bytes is lost in gaps.
const LOST_PART_MIN: u64 = 16;
/// Slabs are emptied only if at least this fraction of them is lost in gaps.
const SLAB_LOST_PART_MIN: u64 = 16;
/// Compaction ends after a pass that frees less than this fraction of the slabs it emptied.
const GAIN_PART_MIN: u64 = 16;
/// The file may be longer than necessary by this fraction of the slabs in use.
const LONGER_PART_MAX: u32 = 4;
/// Passes allowed in addition to those that would move all used bytes once.
const PASSES_MORE_MAX: u64 = 4;

/// Number of slabs in the data file, and the bytes used in them.
#[derive(Clone, Copy)]
pub(crate) struct Usage {
    pub slabs: u64,
    pub slabs_free: u64,
    pub slot_bytes_used: u64,
}

impl Usage {
    fn of(space: &Space) -> Self {
        let (slabs, slabs_free) = (u64::from(space.slab_count()), u64::from(space.free_slabs()));
        Self { slabs, slabs_free, slot_bytes_used: space.live_bytes() }
    }

    /// Whether enough space is lost to justify the writes.
    pub(crate) fn is_worth_compacting(&self, options: &OpenOptions) -> bool {
        let lost = self.lost_bytes();
        let has_lost = lost > options.compact_lost_bytes && lost > self.slot_bytes_used / LOST_PART_MIN;
        has_lost || self.is_long(options)
    }

    /// Bytes in used slabs that belong to no slot in use.
    fn lost_bytes(&self) -> u64 {
        (self.slabs_used() * SLAB_BYTES).saturating_sub(self.slot_bytes_used)
    }

    pub(crate) fn slabs_used(&self) -> u64 {
        self.slabs.saturating_sub(self.slabs_free)
    }

    /// Whether the file is much longer than necessary.
    fn is_long(&self, options: &OpenOptions) -> bool {
        self.slabs_free * SLAB_BYTES > options.compact_lost_bytes
            && self.slabs_free > self.slabs_used() / u64::from(LONGER_PART_MAX)
    }
}

/// A node or value to be moved.
struct Move {
    tree: TreeId,
    /// A key that leads to it.
    key: Bytes,
    what: Movable,
}

enum Movable {
    /// The node at this level.
    Node(u8),
    /// The value of the key.
    Value(Pointer),
}

/// Collects the nodes and values in the slabs that are to be emptied.
struct Search<'a> {
    view: &'a View,
    victims: &'a HashMap<u32, Slab>,
    tree: TreeId,
    found: Vec<Move>,
    bytes_left: u64,
}

/// Compacts until a pass gains too little, or `should_continue` returns `false`.
pub(crate) fn compact(shared: &Shared, should_continue: impl Fn() -> bool) -> Result<(), StorageError> {
    // Frees slots that only waited for snapshots that have ended.
    shared.checkpoint()?;
    let result = run_passes(shared, should_continue);
    shared.checkpointer.lock().space.reopen();
    result
}

fn run_passes(shared: &Shared, should_continue: impl Fn() -> bool) -> Result<(), StorageError> {
    let usage = || Usage::of(&shared.checkpointer.lock().space);
    let mut before = usage();
    if !before.is_worth_compacting(&shared.options) {
        return Ok(());
    }
    for _ in 0..before.slot_bytes_used / pass_bytes(&shared.options) + PASSES_MORE_MAX {
        let victims = close_victims(shared);
        let view = shared.view();
        for one in search(&view, &victims)? {
            if !should_continue() {
                return Ok(());
            }
            if !shared.reserve.allows_moving(shared) {
                break;
            }
            one.apply(shared, &view)?;
        }
        drop(view);
        shared.checkpoint()?;
        let now = usage();
        let came_free = before.slabs_used().saturating_sub(now.slabs_used());
        let gain = came_free + before.slabs.saturating_sub(now.slabs);
        if gain <= victims.len() as u64 / GAIN_PART_MIN {
            break;
        }
        before = now;
    }
    Ok(())
}

fn pass_bytes(options: &OpenOptions) -> u64 {
    PASS_BYTES_MAX.min(options.cache_bytes_max / PASS_PART_MAX).max(SLAB_BYTES)
}

/// Chooses the slabs to empty and closes them for new slots. Returns none if snapshots still keep
/// slots that were moved earlier.
fn close_victims(shared: &Shared) -> HashMap<u32, Slab> {
    let mut checkpointer = shared.checkpointer.lock();
    let space = &mut checkpointer.space;
    space.reopen();
    if space.busy_bytes() > space.live_bytes() {
        return HashMap::new();
    }
    let victims = victims(space, &shared.options);
    space.close(victims.keys().copied());
    victims
}

/// The slabs that one pass empties: first the last ones of a file that is too long, then the
/// emptiest.
fn victims(space: &Space, options: &OpenOptions) -> HashMap<u32, Slab> {
    let is_long = Usage::of(space).is_long(options);
    let used = space.slab_count() - space.free_slabs();
    let length_max = used + used / LONGER_PART_MAX / 2;
    let mut found = Vec::new();
    let mut is_after_extent = false;
    for index in 0..space.slab_count() {
        let slab = space.slab(index);
        let is_extent = matches!(slab.class, CLASS_EXTENT | CLASS_EXTENT_BODY);
        // The slab ends a value that begins in an earlier slab. Moving it would move the whole
        // value.
        let ends_extent = std::mem::replace(&mut is_after_extent, is_extent) && slab.live & 1 != 0;
        if is_extent || ends_extent || slab.class == CLASS_FREE {
            continue;
        }
        let live = slab.bytes(slab.live);
        if is_long && index >= length_max {
            found.push(((0, u64::from(u32::MAX - index)), index, slab));
        } else if SLAB_BYTES - live >= SLAB_BYTES / SLAB_LOST_PART_MIN {
            found.push(((1, live), index, slab));
        }
    }
    found.sort_unstable_by_key(|(order, ..)| *order);
    let mut bytes = 0;
    let within_pass = found.into_iter().take_while(|(.., slab)| {
        bytes += slab.bytes(slab.live);
        bytes <= pass_bytes(options)
    });
    within_pass.map(|(_, index, slab)| (index, slab)).collect()
}

fn search(view: &Arc<View>, victims: &HashMap<u32, Slab>) -> Result<Vec<Move>, StorageError> {
    let bytes_left = victims.values().map(|slab| slab.bytes(slab.live)).sum();
    let mut search = Search { view, victims, tree: TreeId(0), found: Vec::new(), bytes_left };
    for (tree, _) in TreeSnapshot(Arc::clone(view)).trees()? {
        if search.bytes_left == 0 {
            break;
        }
        search.tree = tree;
        if let Some(node) = view.root(tree)?.node {
            search.node(&node, Bytes::new(), None)?;
        }
    }
    Ok(search.found)
}

impl Search<'_> {
    /// Examines a node on the path to `key`, and everything below it.
    fn node(&mut self, node: &NodeRef, key: Bytes, level: Option<u8>) -> Result<(), StorageError> {
        if self.bytes_left == 0 {
            return Ok(());
        }
        match node {
            NodeRef::Disk(DiskNode { pointer, .. }) => {
                if level == Some(0) && !pointer.slots_below {
                    self.consider(pointer, &key, Movable::Node(0));
                    return Ok(());
                }
                let page = self.view.page(pointer)?;
                self.consider(pointer, &key, Movable::Node(page.level()));
                if page.is_leaf() {
                    self.values(&page);
                    return Ok(());
                }
                self.children(&page, &key)
            }
            NodeRef::Memory(memory) => match &memory.body {
                // The next checkpoint writes it to a new place anyway.
                Body::Leaf(_) => Ok(()),
                Body::Internal(internal) => {
                    let below = memory.level.checked_sub(1);
                    for (index, child) in internal.children().iter().enumerate() {
                        let own = || Bytes::copy_from_slice(internal.key(index));
                        self.node(&child.node, if index == 0 { key.clone() } else { own() }, below)?;
                    }
                    Ok(())
                }
            },
        }
    }

    fn children(&mut self, page: &Page, key: &Bytes) -> Result<(), StorageError> {
        for index in 0..page.count() {
            let Some((pointer, _)) = page.child(index) else { continue };
            // Searches never compare the key of a first child, so use the key that leads to its
            // parent.
            let key = if index == 0 { key.clone() } else { page.key(index) };
            self.node(&NodeRef::from(pointer), key, page.level().checked_sub(1))?;
        }
        Ok(())
    }

    fn values(&mut self, page: &Page) {
        for index in 0..page.count() {
            if let PackedValue::Slot(pointer) = page.value(index) {
                self.consider(&pointer, &page.key(index), Movable::Value(pointer));
            }
        }
    }

    fn consider(&mut self, pointer: &Pointer, key: &Bytes, what: Movable) {
        let Some((index, _)) = locate(pointer.offset) else { return };
        let room = self.victims.get(&index).and_then(|slab| slab.room(index, pointer));
        if let Some(room) = room {
            self.bytes_left = self.bytes_left.saturating_sub(room.bytes);
            self.found.push(Move { tree: self.tree, key: key.clone(), what });
        }
    }
}

impl Move {
    /// Marks the node or value as changed, so that the next checkpoint writes it to a new place.
    fn apply(&self, shared: &Shared, view: &View) -> Result<(), StorageError> {
        match &self.what {
            Movable::Node(level) => {
                // Reads the pages before taking the lock.
                view.warm(&view.root(self.tree)?, &self.key)?;
                shared.change(|state| state.rewrite_node(self.tree, &self.key, *level))
            }
            Movable::Value(pointer) => {
                let bytes = view.read(pointer)?;
                shared.change(|state| state.rewrite_value(self.tree, &self.key, pointer, bytes))
            }
        }
    }
}
