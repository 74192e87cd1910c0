//! Dropping deep trees without recursion.

use crate::datum::Datum;

/// Trees up to this depth are dropped recursively.
const RECURSION_DEPTH_MAX: u32 = 128;

/// Empties `items`, the children of a node with nesting depth `depth`. Deep trees are dismantled
/// with a work list, because every level of a recursive drop needs stack.
pub(crate) fn drop_items(depth: u32, take: impl FnOnce() -> Vec<Datum>) {
    if depth <= RECURSION_DEPTH_MAX {
        return;
    }
    let mut pending = take();
    while let Some(datum) = pending.pop() {
        match datum {
            // `into_vec` would copy shared or packed arrays. Dropping those frees nothing deep.
            Datum::Array(array) => array.take_unshared(&mut pending),
            Datum::Object(object) => object.take_unshared(&mut pending),
            _ => {}
        }
    }
}
