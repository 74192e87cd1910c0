//! The right side of `innerJoin` and `outerJoin`.
//!
//! The predicate decides about each pair. If it compares values for equality, an index or a hash table spares it the pairs
//! for which it is certainly false.

use std::borrow::Cow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::vec::IntoIter;

use parking_lot::Mutex;
use photondb_base::inline_budget;
use photondb_datum::Datum;
use photondb_plan::Determinism;
use photondb_plan::read::Outcome;
use photondb_reql::TermId;
use photondb_table::Budget;

use super::pair;
use crate::deferred::Deferred;
use crate::encoding::{Decoded, Decoder, Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::explain::Explainer;
use crate::function::{Function, NativeFunction, Shortcut, is_true};
use crate::planner::{HashedRows, JoinIndex, JoinKeys};
use crate::row_expression::truth;
use crate::sequence::{Batch, Sequence, Source, Stage};

/// Maximum number of right rows that are compared with each left row.
const COMPARED_ROWS_MAX: usize = 1_000_000;
/// A right side of at most so many rows is hashed once that would have been cheaper than the lookups so far.
const HASHED_ROWS_MAX: u64 = 100_000;
/// The planner examines a right side of at most so many rows that is no table.
const EXAMINED_ROWS_MAX: usize = 1000;

pub(crate) struct RightSide {
    /// Its errors are raised for the first row of the left side.
    right: Deferred,
    /// Its errors are raised for the first pair of rows.
    predicate: Deferred,
    site: TermId,
    pub(super) outer: bool,
    /// The value of `right`, if the planner has asked for it.
    evaluated: Mutex<Option<Result<Sequence>>>,
    lookups: OnceLock<Option<Lookups>>,
    loaded: OnceLock<Result<Loaded>>,
}

/// A right side whose documents are found in an index.
struct Lookups {
    index: JoinIndex,
    stages: Vec<Stage>,
    predicate: Arc<Function>,
    /// The keys and documents so far.
    cost: AtomicU64,
}

/// A right side that has been read completely.
struct Loaded {
    rows: HashedRows,
    /// `None` if there are no rows.
    predicate: Option<Arc<Function>>,
    keys: Option<JoinKeys>,
    /// The places of the rows whose keys are not known. They are compared with each left row.
    keyless: Vec<u64>,
}

/// A row of the left side that is being joined.
pub(super) struct LeftRow {
    row: Datum,
    candidates: Candidates,
    /// Number of rows of the right side that it was joined with.
    matches: usize,
}

/// The right rows that a left row has yet to be compared with.
enum Candidates {
    Undetermined,
    /// All loaded rows from a place on.
    From(u64),
    At(IntoIter<u64>),
    LookedUp(IntoIter<Datum>),
}

impl RightSide {
    pub(super) fn new(call: &Invocation<'_>, outer: bool) -> Result<Self> {
        let right = Deferred::new(call.expression(1)?, call.frame);
        let predicate = Deferred::new(call.expression(2)?, call.frame);
        Ok(Self::of(right, predicate, call.site, outer))
    }

    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(Self::of(Deferred::decode(input)?, Deferred::decode(input)?, input.site()?, input.flag()?))
    }

    fn of(right: Deferred, predicate: Deferred, site: TermId, outer: bool) -> Self {
        Self {
            right,
            predicate,
            site,
            outer,
            evaluated: Mutex::default(),
            lookups: OnceLock::new(),
            loaded: OnceLock::new(),
        }
    }

    pub(super) fn explain(&self, env: &Arc<Environment>, explainer: &Explainer) -> Result<()> {
        if let Some(Lookups { index, .. }) = self.lookups(env) {
            let (table, name) = (&index.read.table.name, index.read.index_name());
            explainer.note_rewrite(format!(
                "joins `{table}` by looking up `{name}` instead of comparing all pairs"
            ));
            return explainer.look_up(env, &index.read, Outcome::Joined);
        }

        if self.loaded(env).is_ok_and(|loaded| loaded.keys.is_some()) {
            explainer.note_rewrite("joins through a hash table instead of comparing all pairs".to_owned());
            explainer.note(self.site, "finds the partners of each row in a hash table of the other sequence");
        } else {
            explainer.note(self.site, "compares each row with each of the other sequence");
        }
        Ok(())
    }

    fn evaluate(&self, env: &Arc<Environment>) -> Result<Sequence> {
        Sequence::from_value(self.right.value(env)?)
    }

    /// The predicate, if it and the rows may be evaluated before the left side has a row.
    pub(super) fn early_predicate(&self, env: &Arc<Environment>) -> Option<Arc<Function>> {
        if env.is_repeatable() { self.predicate.function(env) } else { None }
    }

    /// The rows, if they start from a table and have not been loaded.
    pub(super) fn table_rows(&self, env: &Arc<Environment>) -> Option<Sequence> {
        if self.loaded.get().is_some() {
            return None;
        }
        self.evaluated.lock().get_or_insert_with(|| self.evaluate(env)).as_ref().ok()?.try_clone()
    }

    pub(super) fn few_rows(&self, env: &Arc<Environment>) -> Option<Sequence> {
        let rows = self.loaded(env).ok()?.rows.in_memory().filter(|rows| rows.len() <= EXAMINED_ROWS_MAX)?;
        Some(Sequence::new(Source::Items(rows.to_vec().into()), false, self.site))
    }

    fn lookups(&self, env: &Arc<Environment>) -> Option<&Lookups> {
        let plan = || {
            let predicate = self.early_predicate(env)?;
            let rows = self.table_rows(env)?;
            let index = JoinIndex::of(env, &predicate, &rows)?;
            Some(Lookups { index, stages: rows.stages, predicate, cost: AtomicU64::new(0) })
        };
        self.lookups.get_or_init(plan).as_ref()
    }

    fn loaded(&self, env: &Arc<Environment>) -> Result<&Loaded> {
        let loaded = self.loaded.get_or_init(|| self.load(env).map_err(|error| error.at(self.site)));
        loaded.as_ref().map_err(EvalError::clone)
    }

    fn load(&self, env: &Arc<Environment>) -> Result<Loaded> {
        let evaluated = self.evaluated.lock().take();
        let mut right = evaluated.unwrap_or_else(|| self.evaluate(env))?;
        right.site = self.site;

        let keys = self.predicate.function(env).and_then(|predicate| JoinKeys::of(env, &predicate));
        let mut loaded = Loaded { rows: HashedRows::new(), predicate: None, keys, keyless: Vec::new() };
        right.for_each(env, &mut |row| {
            let keys = loaded
                .keys
                .as_ref()
                .filter(|_| env.explainer().is_none())
                .and_then(|keys| keys.right.of(env, &row));
            let place = loaded.rows.add(env, keys.as_deref().unwrap_or_default(), row)?;
            if keys.is_none() {
                loaded.keyless.push(place);
            }
            if loaded.keyless.len() > COMPARED_ROWS_MAX {
                return Err(EvalError::resource(format!(
                    "The right side of a join has more than {COMPARED_ROWS_MAX} rows.  Swap the sides or use \
                     `eqJoin` with an index."
                )));
            }
            Ok(())
        })?;

        if loaded.rows.row(0)?.is_some() {
            loaded.predicate = Some(Function::from_value(self.predicate.value(env)?, Shortcut::Constant)?);
        }
        Ok(loaded)
    }

    /// Begins to join some rows.
    pub(super) fn begin(&self, env: &Arc<Environment>, rows: Vec<Datum>) -> Result<Vec<LeftRow>> {
        if rows.is_empty() || env.explainer().is_some() {
            return Ok(Vec::new());
        }

        let mut looked_up = match self.lookups(env).filter(|_| self.loaded.get().is_none()) {
            Some(lookups) => lookups.find(env, &rows, self.site)?.into_iter(),
            None => IntoIter::default(),
        };
        let left_row = |row| LeftRow {
            row,
            candidates: looked_up.next().unwrap_or(Candidates::Undetermined),
            matches: 0,
        };
        Ok(rows.into_iter().map(left_row).collect())
    }

    /// Continues to join a row. Returns it if the batch becomes full before its end.
    pub(super) fn join(
        &self,
        env: &Arc<Environment>,
        mut left: LeftRow,
        batch: &mut Batch,
        out: &mut Vec<Datum>,
    ) -> Result<Option<LeftRow>> {
        let predicate = match (&left.candidates, self.lookups(env)) {
            (Candidates::LookedUp(_), Some(lookups)) => Some(&lookups.predicate),
            _ => self.loaded(env)?.predicate.as_ref(),
        };

        while let Some(predicate) = predicate
            && let Some(right) = self.next_candidate(env, &mut left)?
        {
            inline_budget::before_steps(1)?;
            if !holds(env, predicate, &left.row, &right)? {
                continue;
            }

            left.matches += 1;
            if self.outer {
                // RethinkDB collects the pairs of a row in an array.
                env.check_array_size(left.matches)?;
            }
            out.push(pair(left.row.clone(), Some(right.into_owned())));
            if batch.is_full(out) {
                return Ok(Some(left));
            }
        }

        if self.outer && left.matches == 0 {
            out.push(pair(left.row, None));
        }
        Ok(None)
    }

    fn next_candidate(&self, env: &Arc<Environment>, left: &mut LeftRow) -> Result<Option<Cow<'_, Datum>>> {
        match &mut left.candidates {
            Candidates::Undetermined => {
                left.candidates = self.loaded(env)?.candidates(env, &left.row)?;
                self.next_candidate(env, left)
            }
            Candidates::From(place) => {
                let Some((row, next)) = self.loaded(env)?.rows.row(*place)? else { return Ok(None) };
                *place = next;
                Ok(Some(row))
            }
            Candidates::At(places) => {
                let Some(place) = places.next() else { return Ok(None) };
                Ok(self.loaded(env)?.rows.row(place)?.map(|(row, _)| row))
            }
            Candidates::LookedUp(rows) => Ok(rows.next().map(Cow::Owned)),
        }
    }
}

impl Lookups {
    /// The candidates of each row. Empty if the whole right side should be loaded instead.
    fn find(&self, env: &Arc<Environment>, rows: &[Datum], site: TermId) -> Result<Vec<Candidates>> {
        let cost = self.cost.fetch_add(rows.len() as u64, Ordering::Relaxed) + rows.len() as u64;
        if self.index.right_rows <= cost.min(HASHED_ROWS_MAX) {
            return Ok(Vec::new());
        }

        let mut candidates = Vec::with_capacity(rows.len());
        for mut documents in self.index.look_up(env, rows)?.unwrap_or_default() {
            self.cost.fetch_add(documents.len() as u64, Ordering::Relaxed);
            if !self.stages.is_empty() && !documents.is_empty() {
                let mut staged =
                    Sequence::new(Source::Items(std::mem::take(&mut documents).into()), false, site);
                staged.stages.clone_from(&self.stages);
                staged.for_each(env, &mut |row| {
                    documents.push(row);
                    Ok(())
                })?;
            }
            candidates.push(Candidates::LookedUp(documents.into_iter()));
        }
        Ok(candidates)
    }
}

impl Loaded {
    fn candidates(&self, env: &Arc<Environment>, left: &Datum) -> Result<Candidates> {
        let Some(keys) = self.keys.as_ref().and_then(|keys| keys.left.of(env, left)) else {
            return Ok(Candidates::From(0));
        };

        let mut places = self.rows.find(env, &keys)?;
        if !self.keyless.is_empty() {
            places.extend(&self.keyless);
            places.sort();
        }
        Ok(Candidates::At(places.into_iter()))
    }
}

fn holds(env: &Arc<Environment>, predicate: &Function, left: &Datum, right: &Datum) -> Result<bool> {
    if let Ok(answer) = predicate.answer(env, &[left.view(), right.view()]) {
        return Ok(truth(answer));
    }
    predicate.datum(env, &[left.clone(), right.clone()]).map(|answer| is_true(&answer))
}

/// Returns all pairs for a row of the left side.
impl NativeFunction for RightSide {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        let mut pairs = Vec::new();
        for left in self.begin(env, arguments.to_vec())? {
            let mut batch = Batch::begin(&Budget { rows_max: usize::MAX, bytes_max: usize::MAX }, &pairs);
            self.join(env, left, &mut batch, &mut pairs)?;
        }
        env.array(pairs)
    }

    fn determinism(&self) -> Determinism {
        self.right.determinism().join(self.predicate.determinism())
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::RIGHT_SIDE);
        self.right.write(out)?;
        self.predicate.write(out)?;
        out.site(self.site)?;
        out.flag(self.outer);
        Some(())
    }
}
