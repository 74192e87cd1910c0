//! Comparing ranges of a tree in two snapshots. Subtrees that both share are not read.
//!
//! Nodes are recognized by their address in memory or on disk, which cannot be reused while the older snapshot exists.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::error::StorageError;
use crate::handle::Handle;
use crate::node::{Body, NodeRef, Value, child_index};
use crate::read_set::Span;
use crate::stub::{self, is_stub, is_value_of};
use crate::view::{View, malformed_catalog};

/// A part of a tree that has not been compared yet.
enum Part<'a> {
    /// A node with its distance from the entries, and the spans that may overlap it.
    Node(NodeRef, u16, &'a [Span]),
    Entry(Bytes, Value),
}

/// The remaining parts of a tree. The next one is the last.
struct Side<'a> {
    view: &'a View,
    parts: Vec<Part<'a>>,
}

/// Whether a tree has the same entries in two views, within sorted spans that do not overlap.
pub(crate) fn have_same_entries(
    old: &View,
    new: &View,
    tree: TreeId,
    spans: &[Span],
) -> Result<bool, StorageError> {
    let (mut old, mut new) = (Side::new(old, tree, spans)?, Side::new(new, tree, spans)?);
    loop {
        match (old.parts.last(), new.parts.last()) {
            (None, None) => return Ok(true),
            (Some(Part::Node(left, ..)), Some(Part::Node(right, ..))) if is_same_node(left, right) => {}
            (Some(Part::Entry(left_key, left)), Some(Part::Entry(right_key, right))) => {
                if left_key != right_key || !is_same_value(tree, (old.view, left), (new.view, right))? {
                    return Ok(false);
                }
            }
            (Some(Part::Entry(..)), None) | (None, Some(Part::Entry(..))) => return Ok(false),
            _ => {
                if old.height() >= new.height() {
                    old.open_next()?
                } else {
                    new.open_next()?
                }
                continue;
            }
        }
        old.parts.pop();
        new.parts.pop();
    }
}

fn is_same_node(left: &NodeRef, right: &NodeRef) -> bool {
    match (left, right) {
        (NodeRef::Memory(left), NodeRef::Memory(right)) => Arc::ptr_eq(left, right),
        (NodeRef::Disk(left), NodeRef::Disk(right)) => left.pointer == right.pointer,
        _ => false,
    }
}

/// A stub equals the value that it replaces, and other stubs of it.
fn is_same_value(tree: TreeId, left: (&View, &Value), right: (&View, &Value)) -> Result<bool, StorageError> {
    match (left.1, right.1) {
        (Value::Slot(left), Value::Slot(right)) if left == right => return Ok(true),
        (Value::Large(left), Value::Large(right)) if Arc::ptr_eq(left, right) => return Ok(true),
        _ => {}
    }
    let view = right.0;
    let (left, right) = (left.0.bytes(left.1.clone())?, right.0.bytes(right.1.clone())?);
    if left != right && is_stub(&left) && is_stub(&right) {
        // In other trees, any value can look like a stub.
        return Ok(stub::is_same_value(&left, &right) && view.has_cold_stubs(tree)?);
    }
    let replaces = |stub: &[u8], value: &[u8]| is_stub(stub) && is_value_of(stub, value);
    Ok(left == right || replaces(&left, &right) || replaces(&right, &left))
}

impl<'a> Side<'a> {
    fn new(view: &'a View, tree: TreeId, spans: &'a [Span]) -> Result<Self, StorageError> {
        // The height of a root is only known when it has been read.
        let root = view.root(tree)?.node.map(|node| Part::Node(node, u16::MAX, spans));
        Ok(Self { view, parts: root.into_iter().collect() })
    }

    /// The distance of the next part from the entries.
    fn height(&self) -> u16 {
        match self.parts.last() {
            Some(Part::Node(_, height, _)) => *height,
            Some(Part::Entry(..)) | None => 0,
        }
    }

    /// Replaces the next node by its children or entries within the spans.
    fn open_next(&mut self) -> Result<(), StorageError> {
        let Some(Part::Node(node, _, spans)) = self.parts.pop() else { return Ok(()) };
        let (node, start) = (self.view.load(&node)?, self.parts.len());
        if node.is_leaf() {
            self.push_entries(&node, spans)?
        } else {
            self.push_children(&node, spans)?
        }
        self.parts.get_mut(start..).unwrap_or_default().reverse();
        Ok(())
    }

    fn push_entries(&mut self, leaf: &Handle, spans: &[Span]) -> Result<(), StorageError> {
        let rank = |key: &[u8]| leaf.search(key).unwrap_or_else(|index| index);
        for span in spans {
            for index in rank(&span.start)..span.end.as_deref().map_or(leaf.count(), rank) {
                let value = leaf.value(index).ok_or_else(malformed_catalog)?;
                self.parts.push(Part::Entry(leaf.key(index), value));
            }
        }
        Ok(())
    }

    fn push_children(&mut self, node: &Handle, spans: &'a [Span]) -> Result<(), StorageError> {
        let child_of = |key: &[u8]| child_index(node.search(key));
        // Each child that a span reaches, with the numbers of its first and last span.
        let mut reached: Vec<(usize, usize, usize)> = Vec::new();
        for (number, span) in spans.iter().enumerate() {
            let last = span.end.as_deref().map_or(node.count().saturating_sub(1), child_of);
            for child in child_of(&span.start)..=last {
                match reached.last_mut() {
                    Some((known, _, last_span)) if *known == child => *last_span = number,
                    _ => reached.push((child, number, number)),
                }
            }
        }
        for (index, first, last) in reached {
            let (child, height) = child_with_height(node, index).ok_or_else(malformed_catalog)?;
            self.parts.push(Part::Node(child, height, spans.get(first..=last).unwrap_or_default()));
        }
        Ok(())
    }
}

fn child_with_height(node: &Handle, index: usize) -> Option<(NodeRef, u16)> {
    match node {
        Handle::Page(page) => Some((page.child(index)?.0.into(), page.level().into())),
        Handle::Memory(node) | Handle::Shared(node, _) => match &node.body {
            Body::Internal(internal) => Some((internal.child(index)?.node.clone(), node.level.into())),
            Body::Leaf(_) => None,
        },
    }
}
