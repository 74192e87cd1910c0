//! References from nodes to the pages below them. They let a search descend a tree without asking
//! the cache, which would take a lock and several cache misses.

use std::sync::{Arc, Weak};

use parking_lot::RwLock;

use crate::page::{Packed, Page};
use crate::pointer::Pointer;

/// A weak reference to a page that was found earlier. If the page has left memory, only its
/// reference count remains allocated.
#[derive(Debug, Default)]
pub(crate) struct Link(RwLock<Weak<Packed>>);

/// A node on disk. The linked page may be an older copy than the one in the cache, but has the same
/// content, because pages never change.
#[derive(Clone, Debug)]
pub(crate) struct DiskNode {
    pub pointer: Pointer,
    pub link: Link,
}

impl Link {
    /// The page, if it is still in memory and no other thread is setting the link.
    pub(crate) fn page(&self) -> Option<Page> {
        self.0.try_read()?.upgrade().map(Page::from)
    }

    pub(crate) fn set(&self, page: &Page) {
        if let Some(mut link) = self.0.try_write() {
            *link = Arc::downgrade(page.packed());
        }
    }
}

/// A clone starts without links and finds its pages again.
impl Clone for Link {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl From<Pointer> for DiskNode {
    fn from(pointer: Pointer) -> Self {
        Self { pointer, link: Link::default() }
    }
}
