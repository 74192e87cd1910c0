//! Consecutive operations on one tree.

use std::iter::Peekable;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::batch::{OperationRef, OperationRefs};

/// The remaining operations of a record, from which a leaf takes those that follow its last change.
pub(crate) struct Run<'r, 'o> {
    record: &'r Bytes,
    operations: &'o mut Peekable<OperationRefs<'r>>,
    tree: TreeId,
}

impl<'r, 'o> Run<'r, 'o> {
    pub(crate) fn new(
        record: &'r Bytes,
        operations: &'o mut Peekable<OperationRefs<'r>>,
        tree: TreeId,
    ) -> Self {
        Self { record, operations, tree }
    }

    /// The next operation, if it sets a key of the tree that is after `last` and before `end`.
    pub(crate) fn next_put(&mut self, last: &[u8], end: Option<&[u8]>) -> Option<(&'r [u8], &'r [u8])> {
        let wanted = self.tree;
        let is_near = |operation: &OperationRef<'_>| match operation {
            OperationRef::Put { tree, key, .. } => {
                *tree == wanted && *key > last && end.is_none_or(|end| *key < end)
            }
            _ => false,
        };
        match self.operations.next_if(is_near)? {
            OperationRef::Put { key, value, .. } => Some((key, value)),
            _ => None,
        }
    }

    /// A value of the record that can outlive it.
    pub(crate) fn shared(&self, value: &[u8]) -> Bytes {
        self.record.slice_ref(value)
    }
}
