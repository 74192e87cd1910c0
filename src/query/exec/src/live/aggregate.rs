//! The result of `count`, `sum`, `avg`, `min` or `max`. A step subtracts the old rows and adds the new ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::live::{Difference, LiveQuery, LiveRows};
use photondb_reql::ReqlError;
use photondb_table::{Budget, Direction, ExactSum, ReadSnapshot};

use super::best_rows::{BestRows, Candidate, Place};
use super::flow::RunningFlow;
use super::relation::{Affected, Relation};
use super::selection::{Hit, Selection, copy};
use crate::environment::Environment;
use crate::error::Result;
use crate::memory::{Purpose, Reservation};
use crate::sequence::{Batch, Density, Partial, RowDetacher, RowRef, Terminal, finite};
use crate::terms::grouping::ungrouped;
use crate::typed::without_keys;

/// Number of rows that `min` and `max` keep of each group at first.
const BEST_ROWS_MIN: usize = 16;
/// The number is doubled each time that a group runs out of rows, up to this total for all groups.
const BEST_ROWS_TOTAL_MAX: usize = 4096;
/// Memory of an entry in the map of groups, including free entries.
const GROUP_BYTES: usize = 2 * size_of::<(Datum, Group)>();

pub(super) struct LiveAggregate {
    relation: Relation,
    groups: Groups,
}

/// The state of all groups. Without `group`, the only one is null.
struct Groups {
    env: Arc<Environment>,
    terminal: Terminal,
    is_grouped: bool,
    groups: BTreeMap<Datum, Group>,
    /// The groups that the current step has changed.
    touched: BTreeSet<Datum>,
    best_rows_max: usize,
    memory: Reservation,
}

#[derive(Default)]
struct Group {
    /// Number of rows that are relevant for the aggregate.
    rows: u64,
    sum: ExactSum,
    best: BestRows,
    /// The value that readers know.
    shown: Option<Datum>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sign {
    Add,
    Subtract,
}

impl LiveAggregate {
    pub(super) fn new(relation: Relation, terminal: Terminal) -> Self {
        let groups = Groups {
            env: Arc::clone(&relation.env),
            terminal,
            is_grouped: relation.is_grouped(),
            groups: BTreeMap::new(),
            touched: BTreeSet::new(),
            best_rows_max: BEST_ROWS_MIN,
            memory: Reservation::new(Purpose::Groups),
        };
        Self { relation, groups }
    }

    /// Computes all groups from a snapshot.
    fn load(&mut self, snapshot: &ReadSnapshot) -> Result<Vec<Difference>> {
        let env = self.relation.loading_env();
        self.relation.refresh(&env, snapshot)?;
        self.groups.clear()?;
        let at = self.relation.at(&env, snapshot)?;
        for (position, branch) in self.relation.branches.iter().enumerate() {
            let selection = &branch.selection;
            if matches!(self.groups.terminal, Terminal::Count)
                && branch.flow.is_empty()
                && let Some(count) = selection.count(&env, snapshot)?
            {
                self.groups.group(&Datum::Null)?.rows += count;
                continue;
            }
            let mut flow = branch.flow.start(&at);
            let add = |hit| self.groups.apply(Sign::Add, &mut flow, (position, selection), &hit);
            selection.hits(&env, snapshot)?.for_each(&env, add)?;
        }
        // Cancelled lookups end early.
        env.check_cancelled()?;
        self.groups.publish()
    }

    fn apply(&mut self, snapshot: &ReadSnapshot, changes: &[Vec<Difference>]) -> Result<Vec<Difference>> {
        let groups = &mut self.groups;
        self.relation.step(
            snapshot,
            changes,
            &mut |Affected { branch, selection, old, new, before, after }| {
                old.iter()
                    .try_for_each(|hit| groups.apply(Sign::Subtract, before, (branch, selection), hit))?;
                new.iter().try_for_each(|hit| groups.apply(Sign::Add, after, (branch, selection), hit))
            },
        )?;
        if !groups.lacks_best_row() {
            return groups.publish();
        }
        if 2 * groups.best_rows_max * groups.groups.len() <= BEST_ROWS_TOTAL_MAX {
            groups.best_rows_max *= 2;
        }
        self.load(snapshot)
    }
}

impl LiveQuery for LiveAggregate {
    fn start(&mut self, snapshot: &ReadSnapshot) -> std::result::Result<(), ReqlError> {
        self.restart(snapshot).map(drop)
    }

    fn step(
        &mut self,
        snapshot: &ReadSnapshot,
        changes: &[Vec<Difference>],
    ) -> std::result::Result<Vec<Difference>, ReqlError> {
        self.apply(snapshot, changes).map_err(|error| self.relation.to_reql(error))
    }

    fn restart(
        &mut self,
        snapshot: &ReadSnapshot,
    ) -> std::result::Result<Option<Vec<Difference>>, ReqlError> {
        self.load(snapshot).map(Some).map_err(|error| self.relation.to_reql(error))
    }

    fn rows(&self, _: &ReadSnapshot) -> std::result::Result<Box<dyn LiveRows>, ReqlError> {
        let Groups { groups, is_grouped, .. } = &self.groups;
        let values = groups.iter().filter_map(|(key, group)| Some((key.clone(), group.shown.clone()?)));
        let mut values: Vec<_> = values.collect();
        if values.is_empty() && !is_grouped {
            values.push((Datum::Null, Datum::Null));
        }
        Ok(Box::new(Values { values: values.into_iter(), is_grouped: *is_grouped }))
    }
}

impl Groups {
    /// A group, which is created if necessary.
    fn group(&mut self, key: &Datum) -> Result<&mut Group> {
        if !self.groups.contains_key(key) {
            let key = copy(key);
            self.memory.grow(&self.env.memory, GROUP_BYTES + key.memory_bytes())?;
            self.groups.insert(key, Group::default());
        }
        if !self.touched.contains(key) {
            self.touched.insert(copy(key));
        }
        Ok(self.groups.entry(key.clone()).or_default())
    }

    /// Removes all rows, but not what readers know.
    fn clear(&mut self) -> Result<()> {
        self.memory.shrink(usize::MAX);
        for (key, group) in &mut self.groups {
            *group = Group { shown: group.shown.take(), ..Group::default() };
            self.memory.grow(&self.env.memory, GROUP_BYTES + key.memory_bytes())?;
            self.touched.insert(key.clone());
        }
        if !self.is_grouped {
            self.group(&Datum::Null)?;
        }
        Ok(())
    }

    /// Adds or subtracts the rows of a hit.
    fn apply(
        &mut self,
        sign: Sign,
        flow: &mut RunningFlow,
        (branch, selection): (usize, &Selection),
        hit: &Hit,
    ) -> Result<()> {
        let (env, mut rows) = (Arc::clone(&flow.env), 0);
        flow.run(hit, &mut |row, _| {
            rows += 1;
            let (key, row) = match row {
                Datum::Array(pair) if self.is_grouped => {
                    (pair.get(0).unwrap_or(Datum::Null), pair.get(1).unwrap_or(Datum::Null))
                }
                row => (Datum::Null, row),
            };
            // The aggregate of this row alone has the errors of the query, and skips the same rows.
            let (mut own, mut detacher) = (self.terminal.start(), RowDetacher::new(Density::Complete));
            if self.terminal.add(&env, &mut detacher, &mut own, RowRef::Owned(row))?.is_none() {
                return Ok(());
            }
            let place = || Place {
                branch,
                is_backward: selection.direction == Direction::Backward,
                index_value: hit.index_value.clone(),
                primary_key: selection.key_of(&hit.document),
                ordinal: rows,
            };
            self.combine(sign, &key, own, place)
        })
    }

    /// Adds or subtracts the aggregate of a single row.
    fn combine(&mut self, sign: Sign, key: &Datum, own: Partial, place: impl Fn() -> Place) -> Result<()> {
        let maximum = matches!(self.terminal, Terminal::Extreme { maximum: true, .. });
        let rows_max = self.best_rows_max;
        let group = self.group(key)?;
        group.rows = group.rows.saturating_add_signed(if sign == Sign::Add { 1 } else { -1 });
        let (used, released) = match own {
            Partial::Sum(number) | Partial::Average { sum: number, .. } => {
                group.sum.add(if sign == Sign::Add { number } else { -number });
                (0, 0)
            }
            Partial::Decimals(addend) => {
                for part in addend.to_doubles() {
                    group.sum.add(if sign == Sign::Add { part } else { -part });
                }
                (0, 0)
            }
            Partial::Extreme(Some((key, row))) => {
                let row = Candidate { key, place: place(), row };
                match sign {
                    Sign::Add => group.best.add(&row, maximum, rows_max),
                    Sign::Subtract => (0, group.best.remove(&row, maximum)),
                }
            }
            _ => (0, 0),
        };
        if group.rows == 0 {
            (group.sum, group.best) = Default::default();
        }
        self.memory.shrink(released);
        self.memory.grow(&self.env.memory, used)
    }

    /// Whether the rows that `min` or `max` has kept of a group have run out.
    fn lacks_best_row(&self) -> bool {
        let mut touched = self.touched.iter().filter_map(|key| self.groups.get(key));
        matches!(self.terminal, Terminal::Extreme { .. })
            && touched.any(|group| group.rows > 0 && group.best.best().is_none())
    }

    /// Ends a step. Returns how the values have changed.
    fn publish(&mut self) -> Result<Vec<Difference>> {
        let mut differences = Vec::new();
        for key in std::mem::take(&mut self.touched) {
            // Readers know a group by the key with which it began. That of a later row can be another spelling.
            let Some((key, group)) = self.groups.range_mut(&key..=&key).next() else { continue };
            let key = key.clone();
            let new = match &self.terminal {
                _ if group.rows == 0 && self.is_grouped => None,
                Terminal::Count => Some(Datum::Number(group.rows as f64)),
                Terminal::Sum(_) | Terminal::Decimals { is_average: false, .. } => {
                    Some(finite(group.sum.value())?)
                }
                _ if group.rows == 0 => None,
                Terminal::Average(_) | Terminal::Decimals { .. } => {
                    Some(finite(group.sum.value() / group.rows as f64)?)
                }
                _ => group.best.best().cloned(),
            };
            let old = std::mem::replace(&mut group.shown, new.clone());
            if group.rows == 0 && self.is_grouped {
                self.groups.remove(&key);
                self.memory.shrink(GROUP_BYTES + key.memory_bytes());
            }
            if old != new {
                let row = |value| value_of(self.is_grouped, key.clone(), value);
                differences.push(Difference { old: old.map(row), new: new.map(row) });
            }
        }
        Ok(differences)
    }
}

/// The value of a group in a feed.
fn value_of(is_grouped: bool, group: Datum, reduction: Datum) -> Datum {
    if is_grouped { ungrouped(without_keys(group), reduction) } else { reduction }
}

/// The values of all groups at one time.
struct Values {
    values: std::vec::IntoIter<(Datum, Datum)>,
    is_grouped: bool,
}

impl LiveRows for Values {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> std::result::Result<bool, ReqlError> {
        let mut batch = Batch::begin(budget, out);
        for (group, reduction) in self.values.by_ref() {
            out.push(value_of(self.is_grouped, group, reduction));
            if batch.is_full(out) {
                break;
            }
        }
        Ok(self.values.len() > 0)
    }
}
