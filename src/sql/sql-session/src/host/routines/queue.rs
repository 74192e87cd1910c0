//! The triggers that wait for the end of a statement, in PostgreSQL's order.
//!
//! A statement and each action of a foreign key queue their rows, and then their own end. If the same kind of change of one
//! table ends several times, only the last end counts.

use std::collections::VecDeque;

use photondb_base::TableId;
use photondb_datum::{Datum, Text};
use photondb_sql_plan::{Trigger, TriggerEvent};

/// The change of a row, or that of a statement.
#[derive(Clone)]
pub(super) struct Change {
    pub(super) table: TableId,
    pub(super) event: TriggerEvent,
    pub(super) old: Datum,
    pub(super) new: Datum,
    pub(super) assigned: Option<Vec<Text>>,
}

impl Change {
    /// Whether it concerns a trigger, apart from the condition of that.
    pub(super) fn fires(&self, trigger: &Trigger) -> bool {
        let is_set = |column: &String| match &self.assigned {
            Some(assigned) => assigned.iter().any(|name| name.as_str() == column),
            None => self.old.get(column) != self.new.get(column),
        };
        // A vector is only computed again if the update sets a column that the arguments name after it.
        let is_built_in_idle =
            trigger.function.is_built_in() && !trigger.arguments.iter().skip(1).any(is_set);
        trigger.events.contains(&self.event)
            && !(self.event == TriggerEvent::Update && is_built_in_idle)
            && (self.event != TriggerEvent::Update
                || trigger.columns.is_empty()
                || trigger.columns.iter().any(is_set))
    }
}

/// Something that triggers run after.
pub(super) enum Due {
    Row(Change),
    Statement(Change),
}

#[derive(Default)]
pub(super) struct Queue {
    /// The kinds of changes that have begun, in their order.
    kinds: Vec<ChangeKind>,
    waiting: VecDeque<Entry>,
}

/// The inserts, the updates or the deletions of one table.
struct ChangeKind {
    first: Change,
    is_running: bool,
    queued_ends: usize,
    /// The old and the new versions of all rows, if a trigger has transition tables.
    rows: Vec<[Datum; 2]>,
}

enum Entry {
    Row(Change),
    /// The position of its kind.
    End(usize),
}

impl Queue {
    fn kind(&mut self, change: &Change) -> Option<&mut ChangeKind> {
        self.kinds
            .iter_mut()
            .find(|kind| (kind.first.table, kind.first.event) == (change.table, change.event))
    }

    /// Notes that a kind of change is running. Returns whether this is its first time.
    pub(super) fn begin(&mut self, change: &Change) -> bool {
        if let Some(kind) = self.kind(change) {
            kind.is_running = true;
            return false;
        }
        self.kinds.push(ChangeKind {
            first: change.clone(),
            is_running: true,
            queued_ends: 0,
            rows: Vec::new(),
        });
        true
    }

    /// Queues the ends of all running changes. An upsert ends its updates before its inserts.
    pub(super) fn end_running(&mut self) {
        for (position, kind) in self.kinds.iter_mut().enumerate().rev() {
            if std::mem::take(&mut kind.is_running) {
                kind.queued_ends += 1;
                self.waiting.push_back(Entry::End(position));
            }
        }
    }

    pub(super) fn push_row(&mut self, change: Change) {
        self.waiting.push_back(Entry::Row(change));
    }

    /// Keeps a row for the transition tables of its kind.
    pub(super) fn collect(&mut self, change: &Change) {
        if let Some(kind) = self.kind(change) {
            kind.rows.push([change.old.clone(), change.new.clone()]);
        }
    }

    /// Takes the rows that were collected for the kind of a change.
    pub(super) fn take_collected(&mut self, change: &Change) -> Vec<[Datum; 2]> {
        self.kind(change).map(|kind| std::mem::take(&mut kind.rows)).unwrap_or_default()
    }

    /// What is due next. After `None`, the queue is ready for another statement.
    pub(super) fn pop(&mut self) -> Option<Due> {
        while let Some(entry) = self.waiting.pop_front() {
            let kind = match entry {
                Entry::Row(change) => return Some(Due::Row(change)),
                Entry::End(position) => &mut self.kinds[position],
            };
            kind.queued_ends -= 1;
            if kind.queued_ends == 0 {
                return Some(Due::Statement(kind.first.clone()));
            }
        }
        self.kinds.clear();
        None
    }
}
