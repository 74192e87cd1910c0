//! Reads that need the index values of rows: to return these values, or to sort rows with equal
//! values by further keys.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_reql::TermId;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::Result;
use crate::explain::Expected;
use crate::memory::{Purpose, Reservation};
use crate::sequence::open::RowStream;
use crate::sequence::read::TableRead;
use crate::sequence::{Output, Refinement, Sequence, Source};

/// The rows in index order. Rows with equal index values are sorted by further keys.
pub(super) fn open_refined(
    env: &Arc<Environment>,
    read: TableRead,
    refinement: Arc<dyn Refinement>,
    site: TermId,
) -> Result<Box<dyn RowStream>> {
    let pairs = Sequence::table(read, site).open_with(env, None, Output::Pairs)?;
    Ok(Box::new(RefinedStream {
        env: Arc::clone(env),
        pairs,
        refinement,
        current: None,
        equal: Vec::new(),
        ready: VecDeque::new(),
        memory: Reservation::new(Purpose::Sort),
        more: true,
    }))
}

impl Sequence {
    /// The index values of the rows of a read, in index order.
    pub(crate) fn index_values(env: &Arc<Environment>, read: TableRead, site: TermId) -> Result<Self> {
        let read = Self::table(read, site);
        let values = env.expecting(Expected::Values, || read.open_with(env, None, Output::IndexValues))?;
        Ok(Self::new(Source::Stream(values), false, site))
    }
}

/// Collects rows with equal index values, and sorts them.
struct RefinedStream {
    env: Arc<Environment>,
    pairs: Box<dyn RowStream>,
    refinement: Arc<dyn Refinement>,
    current: Option<Datum>,
    equal: Vec<Datum>,
    ready: VecDeque<Datum>,
    memory: Reservation,
    more: bool,
}

impl RefinedStream {
    fn flush(&mut self) -> Result<()> {
        self.refinement.sort(&self.env, &mut self.equal)?;
        self.ready.extend(self.equal.drain(..));
        Ok(())
    }

    fn fill(&mut self, budget: &Budget) -> Result<()> {
        let mut pairs = Vec::new();
        self.more = self.pairs.next_batch(budget, &mut pairs)?;
        for pair in pairs {
            let Datum::Array(pair) = pair else { continue };
            let (Some(value), Some(row)) = (pair.get(0), pair.get(1)) else { continue };
            if self.current.as_ref() != Some(&value) {
                self.flush()?;
                self.current = Some(value);
            }
            self.memory.grow(&self.env.memory, size_of::<Datum>() + row.memory_bytes())?;
            self.equal.push(row);
            self.env.check_array_size(self.equal.len())?;
        }
        if !self.more {
            self.flush()?;
        }
        Ok(())
    }
}

impl RowStream for RefinedStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        while self.ready.is_empty() && self.more {
            self.env.check_cancelled()?;
            self.fill(budget)?;
        }
        let count = self.ready.len().min(budget.rows_max.max(1));
        for row in self.ready.drain(..count) {
            self.memory.shrink(size_of::<Datum>() + row.memory_bytes());
            out.push(row);
        }
        Ok(self.more || !self.ready.is_empty())
    }
}
