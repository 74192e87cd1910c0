//! `eqJoin`: joins rows with the documents whose key equals one of their values.

use std::sync::Arc;
use std::vec::IntoIter;

use photondb_datum::Datum;
use photondb_plan::feed::FeedKind;
use photondb_plan::read::Outcome;
use photondb_reql::TermId;
use photondb_table::{Budget, Flow, KeysOp};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::feeds::FeedInput;
use crate::function::{Function, Shortcut};
use crate::memory::{Purpose, Reservation};
use crate::planner::JoinShape;
use crate::sequence::{INNER_BUDGET, Joiner, RowStream, Sequence, TableRead, TableSource};
use crate::tables::Read;
use crate::terms::table;
use crate::value::{self, Value};

use super::pair;

/// Number of left rows whose keys are looked up together.
const LEFT_ROWS_MAX: usize = 1024;
/// Maximum number of documents that are kept for them. If there are more, they are read separately
/// for each left row.
const MATCHES_MAX: usize = 8192;
/// Total size of these documents in bytes.
const MATCHES_BYTES_MAX: usize = 16 * 1024 * 1024;

pub(crate) fn eq_join(call: &Invocation<'_>) -> Result<Value> {
    let left = call.sequence(0)?;
    let mut read = table::table_argument(call, 2)?;
    let by = call.function(1, Shortcut::Field)?;
    // The pairs are always in the order of the left side. As in RethinkDB, the option `ordered`
    // reverses the pairs of each row.
    let reversed = call.option_bool("ordered")?.unwrap_or(false);
    let is_outer = call.option_bool("outer")?.unwrap_or(false);
    // Errors about the name refer to the whole term.
    if let Some(index) = call.option_datum("index")? {
        let index = value::text(&index)?;
        table::through_index(call, &mut read, &index)?;
    }
    if let Some(explainer) = call.env.explainer() {
        explainer.look_up(call.env, &read, Outcome::Joined)?;
    }
    let join = EqualityJoin { by, reversed, right: *read, is_outer };
    call.answer_sequence(left.join(call.env, Arc::new(join), call.site))
}

/// The arguments of `eqJoin`. See [`EqualityStream`].
struct EqualityJoin {
    by: Arc<Function>,
    reversed: bool,
    right: TableRead,
    is_outer: bool,
}

impl Joiner for EqualityJoin {
    fn open(self: Arc<Self>, env: &Arc<Environment>, left: Box<dyn RowStream>) -> Box<dyn RowStream> {
        Box::new(EqualityStream {
            env: Arc::clone(env),
            left,
            more: true,
            by: Arc::clone(&self.by),
            reversed: self.reversed,
            right: self.right.clone(),
            is_outer: self.is_outer,
            rows: Vec::new(),
            keyed: Vec::new(),
            returned: 0,
            postponed: None,
            matches: Matches::default(),
            memory: Reservation::new(Purpose::Join),
        })
    }

    fn shape(&self, _: &Arc<Environment>) -> Option<JoinShape> {
        Some(JoinShape::Lookup { key: Arc::clone(&self.by), right: self.right.clone() })
    }

    fn is_outer(&self) -> bool {
        self.is_outer
    }
}

/// The pairs, in the order of the left side.
struct EqualityStream {
    env: Arc<Environment>,
    left: Box<dyn RowStream>,
    /// Whether the left side has more rows after `rows`.
    more: bool,
    by: Arc<Function>,
    /// Whether the documents for a row are in descending key order.
    reversed: bool,
    right: TableRead,
    /// Whether left rows without a partner are returned, too.
    is_outer: bool,
    /// The current left rows.
    rows: Vec<Datum>,
    /// For each key, the position of its row.
    keyed: Vec<usize>,
    /// Number of these rows that an outer join has returned at least once.
    returned: usize,
    /// A match that waits for the earlier rows without one.
    postponed: Option<(usize, Datum)>,
    matches: Matches,
    /// Counts the matches of a changefeed, which keeps them for as long as its reader pauses.
    memory: Reservation,
}

/// The documents for some left rows, with the positions of their keys.
enum Matches {
    /// All documents.
    Found(IntoIter<(usize, Datum)>),
    /// Too many documents to be kept in memory.
    Streamed(MatchStream),
}

impl Default for Matches {
    fn default() -> Self {
        Self::Found(Vec::new().into_iter())
    }
}

impl EqualityStream {
    /// The position of the next left row, and its partner. `None` at the end. Reads at most
    /// `rows_max` further left rows at once.
    fn next_match(&mut self, rows_max: usize) -> Result<Option<(usize, Option<Datum>)>> {
        loop {
            let found = match &mut self.matches {
                _ if self.postponed.is_some() => self.postponed.take(),
                Matches::Found(found) => found.next(),
                Matches::Streamed(stream) => stream.next(&self.env, &self.right, &self.by)?,
            };
            let position = found.as_ref().map_or(self.rows.len(), |(key, _)| self.keyed[*key]);

            if self.is_outer && self.returned < position {
                self.postponed = found;
                self.returned += 1;
                return Ok(Some((self.returned - 1, None)));
            }
            if let Some((_, document)) = found {
                self.returned = position + 1;
                return Ok(Some((position, Some(document))));
            }
            if !self.more {
                return Ok(None);
            }

            self.env.check_cancelled()?;
            self.fill(rows_max.clamp(1, LEFT_ROWS_MAX))?;
        }
    }

    /// Reads more left rows and looks up their keys.
    fn fill(&mut self, rows_max: usize) -> Result<()> {
        self.rows.clear();
        self.keyed.clear();
        self.returned = 0;
        self.matches = Matches::default();
        self.memory = Reservation::new(Purpose::Join);

        let budget = Budget { rows_max, ..INNER_BUDGET };
        let mut rows = Vec::new();
        self.more = self.left.next_batch(&budget, &mut rows)?;
        let mut keys = Vec::with_capacity(rows.len());
        let mut failed = None;
        for (position, row) in rows.iter().enumerate() {
            match self.by.datum(&self.env, std::slice::from_ref(row)) {
                Ok(Datum::Null) => {}
                Ok(key) => {
                    keys.push(key);
                    self.keyed.push(position);
                }
                Err(error) if error.is_absent() => {}
                Err(error) => {
                    failed = Some(error);
                    break;
                }
            }
        }
        // Report errors about keys before those about later rows.
        self.matches = self.look_up(keys)?;
        self.rows = rows;
        failed.map_or(Ok(()), Err)
    }

    fn look_up(&mut self, keys: Vec<Datum>) -> Result<Matches> {
        if keys.is_empty() {
            return Ok(Matches::default());
        }
        let TableRead { table, index, mode, .. } = &self.right;
        if table.system {
            return Ok(Matches::Streamed(MatchStream::new(keys)));
        }
        let handle = self.env.query()?.open_table::<Read>(table)?;
        let index = index.as_ref().map(|index| index.id()).transpose()?;
        let op = KeysOp { table: table.id, index, keys, mode: *mode };
        let mut found: Vec<(usize, Datum)> = Vec::with_capacity(op.keys.len());
        let (mut bytes, mut too_many) = (0, false);
        let looked_up = handle.look_up(&op, &mut |positions, document| {
            bytes += document.memory_bytes();
            found.extend(positions.iter().map(|position| (*position, document.clone())));
            too_many = found.len() > MATCHES_MAX || bytes > MATCHES_BYTES_MAX;
            if too_many { Flow::Stop } else { Flow::Continue }
        });
        looked_up.map_err(|error| EvalError::of_read(error, index.is_some()))?;
        if too_many {
            return Ok(Matches::Streamed(MatchStream::new(op.keys)));
        }
        if self.left.feed().is_some() {
            self.memory.grow(&self.env.memory, bytes)?;
        }
        if self.reversed {
            found.reverse();
        }
        found.sort_by_key(|(position, _)| *position);
        Ok(Matches::Found(found.into_iter()))
    }
}

impl RowStream for EqualityStream {
    fn feed(&self) -> Option<FeedKind> {
        self.left.feed()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let rows_end = out.len().saturating_add(budget.rows_max.max(1));
        let mut bytes = 0;
        while out.len() < rows_end && bytes < budget.bytes_max {
            let Some((position, document)) = self.next_match(rows_end - out.len())? else {
                return Ok(false);
            };
            let row = self.rows[position].clone();
            bytes += row.packed_bytes() + document.as_ref().map_or(0, Datum::packed_bytes);
            out.push(pair(row, document));
        }
        Ok(true)
    }

    fn skip(&mut self, _env: &Arc<Environment>, count: u64, _surplus: &mut Vec<Datum>) -> Result<u64> {
        for skipped in 0..count {
            let left = usize::try_from(count - skipped).unwrap_or(usize::MAX);
            if self.next_match(left)?.is_none() {
                return Ok(skipped);
            }
        }
        Ok(count)
    }

    fn endless(&self) -> Option<TermId> {
        self.left.endless()
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.left.take_feeds(inputs);
    }
}

/// The documents for some keys, read one key after the other.
struct MatchStream {
    keys: Vec<Datum>,
    /// Number of keys that have been started.
    begun: usize,
    /// The remaining documents for the last of these.
    stream: Option<Box<dyn RowStream>>,
    read: IntoIter<Datum>,
}

impl MatchStream {
    fn new(keys: Vec<Datum>) -> Self {
        Self { keys, begun: 0, stream: None, read: Vec::new().into_iter() }
    }

    fn next(
        &mut self,
        env: &Arc<Environment>,
        right: &TableRead,
        by: &Function,
    ) -> Result<Option<(usize, Datum)>> {
        loop {
            if let Some(document) = self.read.next() {
                return Ok(Some((self.begun - 1, document)));
            }
            env.check_cancelled()?;
            if let Some(stream) = &mut self.stream {
                let mut documents = Vec::new();
                if !stream.next_batch(&INNER_BUDGET, &mut documents)? {
                    self.stream = None;
                }
                self.read = documents.into_iter();
                continue;
            }
            let Some(key) = self.keys.get(self.begun) else { return Ok(None) };
            self.begun += 1;
            let read = TableRead { source: TableSource::Keys(vec![key.clone()]), ..right.clone() };
            self.stream = Some(Sequence::table(read, by.site).open(env)?);
        }
    }
}
