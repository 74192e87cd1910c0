//! The changes of the tables of an aggregate or a join, divided at snapshots.
//!
//! A commit has one position in the log, so it is wholly before or wholly after each snapshot.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use photondb_base::{LogPositions, TableId};
use photondb_plan::feed::{Squash, Wake};
use photondb_plan::live::{Difference, LiveInput};
use photondb_reql::ReqlError;
use photondb_table::{Budget, Change, ReadSnapshot, Shards};

use crate::error::{closed, failed};
use crate::expression::{Expression, Product};
use crate::hub::{FeedRequest, Hubs, Reader};
use crate::interest::Interest;

/// The subscriptions of a result.
pub(crate) struct Inputs {
    shards: Arc<dyn Shards>,
    inputs: Vec<Input>,
    tables: Vec<TableId>,
    /// The result includes all changes up to here.
    positions: LogPositions,
    /// Number of lost changes that may be after `positions`.
    lost: u64,
}

struct Input {
    reader: Reader,
    /// Changes that were taken, but are newer than the last snapshot.
    early: Vec<Arc<Change>>,
    /// Whether further changes may be waiting, for which the callback will not be called.
    has_more: bool,
}

/// What has happened up to a snapshot.
pub(crate) struct Progress {
    pub(crate) snapshot: ReadSnapshot,
    /// The changed documents of each input, or the number of changes if some of them were lost.
    pub(crate) changes: Result<Vec<Vec<Difference>>, u64>,
}

impl Inputs {
    /// Subscribes to the inputs, with the settings of `expression`. At most `rows_max` changes are kept for each.
    pub(crate) fn open(
        hubs: &Hubs,
        expression: &Expression,
        inputs: &[LiveInput],
        rows_max: usize,
    ) -> Result<Self, ReqlError> {
        let subscribe = |input: &LiveInput| {
            let interest = Interest::of(&input.scope)?;
            let expression = Expression {
                table: input.table,
                interest,
                product: Product::Steps,
                ..expression.clone().within(input.view.clone(), input.filter.clone())
            };
            let request = FeedRequest { expression, identity: None, squash: Squash::Off, rows_max };
            Ok(Input { reader: hubs.join(input.table, request)?, early: Vec::new(), has_more: false })
        };
        Ok(Self {
            shards: Arc::clone(&expression.context.shards),
            inputs: inputs.iter().map(subscribe).collect::<Result<_, ReqlError>>()?,
            tables: inputs.iter().map(|input| input.table).collect(),
            positions: LogPositions::default(),
            lost: 0,
        })
    }

    /// Sets the callback for changes. It is called after an `advance` that has left nothing behind.
    pub(crate) fn on_ready(&self, wake: &Wake) {
        for input in &self.inputs {
            input.reader.on_ready(Arc::clone(wake));
        }
    }

    /// Sets a callback that may block, for when many changes are waiting.
    pub(crate) fn on_backlog(&self, consumer: &Wake) {
        for input in &self.inputs {
            input.reader.channel().on_backlog(Arc::clone(consumer));
        }
    }

    /// Whether another `advance` is needed, for which the callback may not be called.
    pub(crate) fn is_behind(&self) -> bool {
        self.lost > 0 || self.inputs.iter().any(|input| input.has_more || !input.early.is_empty())
    }

    /// Takes a snapshot, and the changes between the last one and it. May wait for a commit.
    pub(crate) fn advance(&mut self) -> Result<Progress, ReqlError> {
        let (mut snapshot, just_lost) = self.take()?;
        let mut lost = just_lost + std::mem::take(&mut self.lost);
        let is_complete = lost == 0;
        if just_lost > 0 {
            // The lost changes may be newer than the snapshot.
            (snapshot, self.lost) = self.take()?;
        }
        let before = std::mem::replace(&mut self.positions, snapshot.positions().clone());
        let mut changes = Vec::with_capacity(self.inputs.len());
        for input in &mut self.inputs {
            let included =
                input.early.extract_if(.., |change| self.positions.include(change.log, change.position));
            let taken =
                included.inspect(|_| lost += 1).filter(|change| !before.include(change.log, change.position));
            changes.push(combine(taken));
        }
        Ok(Progress { snapshot, changes: if is_complete { Ok(changes) } else { Err(lost) } })
    }

    /// Takes a snapshot, and at least all changes up to it. Returns how many were lost, too.
    fn take(&mut self) -> Result<(ReadSnapshot, u64), ReqlError> {
        let (first, others) = self.tables.split_first().ok_or_else(without_input)?;
        let snapshot = self.shards.delivered_snapshot(*first, others).map_err(|error| failed(&error))?;
        let lost = self.inputs.iter_mut().map(Input::take).sum::<Result<u64, _>>()?;
        Ok((snapshot, lost))
    }
}

impl Input {
    /// Takes at least the changes that have arrived so far. Returns how many were lost.
    fn take(&mut self) -> Result<u64, ReqlError> {
        self.reader.channel().evaluate_all();

        // The callback is only called again after a read that has found nothing. Writers may keep that from happening.
        let mut lost = 0;
        for _ in 0..2 {
            let pending = self.reader.take(Budget { rows_max: usize::MAX, bytes_max: usize::MAX });
            if let Some(why) = pending.closed {
                return Err(closed(why));
            }
            lost += pending.lost()?;
            self.early.extend(pending.waiting.iter().filter_map(|waiting| waiting.last.change().cloned()));

            self.has_more = pending.has_more || !pending.is_empty();
            if !self.has_more {
                break;
            }
        }
        Ok(lost)
    }
}

/// The error for a plan without tables.
pub(crate) fn without_input() -> ReqlError {
    ReqlError::internal("a changefeed without a table")
}

/// Combines the changes of each document. Omits documents that are as they were.
fn combine(changes: impl Iterator<Item = Arc<Change>>) -> Vec<Difference> {
    let mut differences: Vec<Difference> = Vec::new();
    let mut places = HashMap::new();
    for change in changes {
        match places.entry(change.key.clone()) {
            Entry::Occupied(place) => {
                let difference: &mut Difference = &mut differences[*place.get()];
                difference.new.clone_from(&change.new);
            }
            Entry::Vacant(place) => {
                place.insert(differences.len());
                differences.push(Difference { old: change.old.clone(), new: change.new.clone() });
            }
        }
    }
    differences.retain(|difference| difference.old != difference.new);
    differences
}
