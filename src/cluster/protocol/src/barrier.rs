//! Keeps one state of a group visible while readers reach their other groups.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::message::{BarrierRequest, ViewId};
use crate::state::GroupState;

/// Open -> frozen for the readers that have waited -> open, or frozen in a newer state for the next ones.
#[derive(Default)]
pub(crate) struct Barrier {
    frozen: Option<GroupState>,
    holders: BTreeMap<ViewId, Holder>,
    waiting: BTreeMap<ViewId, BarrierRequest>,
    /// How often the visible state has changed, or a reader has stopped waiting.
    pub(crate) turns: u64,
}

struct Holder {
    ticket: u64,
    until: Duration,
}

impl Barrier {
    pub(crate) fn request(
        &mut self,
        reader: ViewId,
        request: BarrierRequest,
        newest: &GroupState,
        now: Duration,
    ) {
        // A holder with a later ticket may be waiting for this reader in another group.
        let precedes_a_holder =
            self.holders.iter().any(|(other, holder)| (request.ticket, reader) <= (holder.ticket, *other));

        let may_join = self.frozen.as_ref().is_some_and(|frozen| {
            let delays_nobody = frozen.index == newest.index;
            // Otherwise, the reader could miss a table or an index that its catalog has.
            let has_same_tables = Arc::ptr_eq(&frozen.records, &newest.records);
            delays_nobody || precedes_a_holder && has_same_tables
        });

        if may_join {
            self.admit(reader, request, now);
        } else {
            self.waiting.insert(reader, request);
        }
    }

    fn admit(&mut self, reader: ViewId, request: BarrierRequest, now: Duration) {
        let until = now + Duration::from_millis(request.duration_ms);
        self.holders.insert(reader, Holder { ticket: request.ticket, until });
    }

    /// Drops the holders whose time is over. If none is left, opens, or freezes the newest state for those that wait.
    pub(crate) fn advance(&mut self, now: Duration, freeze: impl FnOnce() -> GroupState) {
        self.holders.retain(|_, holder| holder.until > now);
        if !self.holders.is_empty() {
            return;
        }

        let next = std::mem::take(&mut self.waiting);
        if self.is_frozen() || !next.is_empty() {
            self.turns += 1;
        }
        self.frozen = if next.is_empty() { None } else { Some(freeze()) };
        for (reader, request) in next {
            self.admit(reader, request, now);
        }
    }

    pub(crate) fn is_waiting(&self, reader: ViewId) -> bool {
        self.waiting.contains_key(&reader)
    }

    /// The index of the state that is frozen for a reader.
    pub(crate) fn index_for(&self, reader: ViewId) -> Option<u64> {
        self.holders.get(&reader)?;
        Some(self.frozen.as_ref()?.index)
    }

    /// Returns the frozen state if the reader has held it until now.
    pub(crate) fn release(&mut self, reader: ViewId) -> Option<GroupState> {
        if self.waiting.remove(&reader).is_some() {
            self.turns += 1;
        }
        self.holders.remove(&reader)?;
        self.frozen.clone()
    }

    pub(crate) fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    /// Whether an answer may reveal the state at an index of the log.
    pub(crate) fn is_visible(&self, index: u64) -> bool {
        self.frozen.as_ref().is_none_or(|frozen| index <= frozen.index)
    }
}
