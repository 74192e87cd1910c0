//! Open feeds. They deliver state rows, initial values, and then the changes of their members.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::TableId;
use photondb_plan::feed::{FeedDelivery, FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::ReqlError;
use photondb_table::Budget;
use smallvec::SmallVec;

use crate::context::FeedContext;
use crate::member::Member;
use crate::row::RowFormat;

/// The current phase of a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Nothing has been delivered.
    Opening,
    /// Delivering the initial values of the member with this number.
    Initial(usize),
    Changes,
}

/// The parts of a feed.
pub(crate) type Members = SmallVec<[Box<dyn Member>; 1]>;

/// The tables whose changes a feed reveals.
pub(crate) struct Sources {
    context: Arc<FeedContext>,
    tables: SmallVec<[TableId; 1]>,
}

impl Sources {
    pub(crate) fn new(context: &Arc<FeedContext>, tables: impl IntoIterator<Item = TableId>) -> Self {
        Self { context: Arc::clone(context), tables: tables.into_iter().collect() }
    }
}

/// A feed with one member, or several for a union.
pub(crate) struct Feed {
    sources: Sources,
    members: Members,
    kind: FeedKind,
    format: Arc<RowFormat>,
    delivery: Option<Arc<dyn FeedDelivery>>,
    include_initial: bool,
    include_states: bool,
    phase: Phase,
    /// The member to read first. It changes with each batch, so that a busy one does not delay the
    /// others.
    turn: usize,
}

impl Feed {
    pub(crate) fn new(
        sources: Sources,
        members: Members,
        kind: FeedKind,
        format: Arc<RowFormat>,
        delivery: Option<Arc<dyn FeedDelivery>>,
        include_initial: bool,
        include_states: bool,
    ) -> Self {
        let phase = Phase::Opening;
        Self { sources, members, kind, format, delivery, include_initial, include_states, phase, turn: 0 }
    }

    fn push(&self, row: FeedRow, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let Some(delivery) = &self.delivery else {
            out.push(row);
            return Ok(());
        };
        let mut rows = Vec::new();
        delivery.deliver(row.into_datum(), &mut rows)?;
        out.extend(rows.into_iter().map(FeedRow::Own));
        Ok(())
    }

    fn push_state(&self, name: &'static str, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        if self.include_states { self.push(FeedRow::Own(self.format.state(name)), out) } else { Ok(()) }
    }

    fn open(&mut self, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        if self.include_initial {
            self.phase = Phase::Initial(0);
            self.push_state("initializing", out)
        } else {
            self.phase = Phase::Changes;
            self.push_state("ready", out)
        }
    }

    fn initial(&mut self, at: usize, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let mut rows = Vec::new();
        let more = match self.members.get_mut(at) {
            Some(member) => member.initial(budget, &mut rows)?,
            None => false,
        };
        for row in rows {
            self.push(row, out)?;
        }
        if more {
            return Ok(());
        }
        self.phase = Phase::Initial(at + 1);
        if at + 1 >= self.members.len() {
            self.phase = Phase::Changes;
            self.push_state("ready", out)?;
        }
        Ok(())
    }

    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let count = self.members.len();
        let start = out.len();
        for step in 0..count {
            let rows = out.len() - start;
            if rows >= budget.rows_max {
                break;
            }
            let left = Budget { rows_max: budget.rows_max - rows, ..*budget };
            let at = (self.turn + step) % count;
            if let Some(member) = self.members.get_mut(at) {
                member.changes(&left, out)?;
            }
        }
        self.turn = (self.turn + 1) % count.max(1);
        Ok(())
    }

    fn first_rows(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let start = out.len();
        while out.len() - start < budget.rows_max {
            match self.phase {
                Phase::Opening => self.open(out)?,
                Phase::Initial(at) => self.initial(at, budget, out)?,
                Phase::Changes => break,
            }
        }
        Ok(true)
    }

    fn next_rows(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let start = out.len();
        loop {
            match self.phase {
                Phase::Opening => self.open(out)?,
                Phase::Initial(at) => self.initial(at, budget, out)?,
                Phase::Changes => {
                    // Deliver existing rows first, because an error in a change would discard them.
                    if out.len() == start {
                        self.changes(budget, out)?;
                    }
                    return Ok(true);
                }
            }
            if out.len() - start >= budget.rows_max {
                return Ok(true);
            }
        }
    }

    /// Reads rows. Changes arrive when they are applied, so the rows are [held back](photondb_table::Seen) until the hard
    /// writes of their tables are durable.
    fn reveal(
        &mut self,
        out: &mut Vec<FeedRow>,
        read: impl FnOnce(&mut Self, &mut Vec<FeedRow>) -> Result<bool, ReqlError>,
    ) -> Result<bool, ReqlError> {
        let start = out.len();
        let more = read(self, out);
        if out.len() > start || more.is_err() {
            let Sources { context, tables } = &self.sources;
            context.note_changes(tables.iter().copied()).inspect_err(|_| out.truncate(start))?;
        }
        more
    }
}

impl FeedStream for Feed {
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        self.reveal(out, |feed, out| feed.first_rows(budget, out))
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        self.reveal(out, |feed, out| feed.next_rows(budget, out))
    }

    fn on_ready(&mut self, wake: Wake) {
        for member in &mut self.members {
            member.on_ready(Arc::clone(&wake));
        }
    }

    fn prepare(&mut self) {
        for member in &mut self.members {
            member.prepare();
        }
    }

    fn may_block(&self) -> bool {
        (self.include_initial && self.phase != Phase::Changes)
            || self.members.iter().any(|member| member.may_block())
    }

    fn prepares_by_reading(&self) -> bool {
        self.members.iter().any(|member| member.prepares_by_reading())
    }

    fn due_in(&self) -> Option<Duration> {
        self.members.iter().filter_map(|member| member.due_in_us()).min().map(Duration::from_micros)
    }

    fn kind(&self) -> FeedKind {
        self.kind
    }

    fn includes_states(&self) -> bool {
        // As in RethinkDB, the response notes of unions do not mention states.
        self.include_states && self.members.len() == 1
    }
}
