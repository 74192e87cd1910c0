//! `contains`, `offsetsOf` and the argument of `count`: searching a sequence for elements.

use std::sync::Arc;

use hashbrown::HashMap;
use photondb_base::inline_budget;
use photondb_datum::{Datum, DatumRef};
use photondb_plan::feed::FeedKind;
use photondb_plan::{Determinism, Operation};
use photondb_reql::{TermId, TermType};
use photondb_table::Budget;

use crate::encoding::{Encoder, part};
use crate::environment::Environment;
use crate::error::Result;
use crate::evaluate::Invocation;
use crate::feeds::FeedInput;
use crate::function::{Function, NativeFunction};
use crate::kernel::{Kernel, Operand, Truths};
use crate::planner::{Formula, SUBQUERY_COST, count_search, search_by_filter};
use crate::row_expression::{Answer, Comparison, Members};
use crate::sequence::{Batch, FilterDefault, INNER_BUDGET, RowRef, RowStream, Sequence, keeps};
use crate::value::{Kind, Value};

/// Number of elements from which `contains` uses a hash table.
const HASHED_FROM: usize = 16;
/// The rows that `contains` reads at once.
const SEARCH_BUDGET: Budget = Budget { rows_max: 256, bytes_max: 1 << 20 };

/// The condition of `count` and `offsetsOf`: a function is a predicate as in `filter`; with any
/// other value, rows must be equal to it.
pub(crate) fn sought(call: &Invocation<'_>, position: usize) -> Result<Arc<Function>> {
    let value = call.value(position)?;
    if let Kind::Function(_) = value.kind {
        return Function::predicate(call.env, value, call.site);
    }
    let site = value.site;
    Ok(Arc::new(Function::native(Arc::new(Equals(value.into_datum()?)), site)))
}

/// Whether a row is equal to a value.
pub(crate) struct Equals(pub(crate) Datum);

impl NativeFunction for Equals {
    fn call(&self, _env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        Ok(Datum::Bool(arguments.first() == Some(&self.0)))
    }

    fn answer<'a>(&'a self, rows: &[DatumRef<'a>]) -> Answer<'a> {
        Ok(DatumRef::Bool(rows.first() == Some(&self.0.view())))
    }

    fn truths<'a>(&'a self, kernel: &Kernel<'a>, row: &Operand<'a>) -> Option<Truths> {
        kernel.compare(Comparison::Equal, row, &Operand::Constant(self.0.view()))
    }

    fn formula(&self, row: &Formula) -> Formula {
        Formula::Call(TermType::Eq, vec![row.clone(), Formula::Constant(self.0.clone())])
    }

    fn determinism(&self) -> Determinism {
        Determinism::ALWAYS
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::EQUALS);
        out.datum(&self.0);
        Some(())
    }
}

/// The arguments of `contains` that no row has matched yet. A row matches at most one element and
/// one function, so an element that is given twice must occur twice.
struct Missing {
    elements: Elements,
    functions: Vec<Arc<Function>>,
}

enum Elements {
    Few(Vec<Datum>),
    /// How many more times each element must occur.
    Many(HashMap<Datum, usize>),
}

impl Elements {
    fn new(elements: Vec<Datum>) -> Self {
        if elements.len() < HASHED_FROM {
            return Self::Few(elements);
        }
        let mut counts = HashMap::with_capacity(elements.len());
        for element in elements {
            *counts.entry(element).or_insert(0) += 1;
        }
        Self::Many(counts)
    }

    fn remove(&mut self, row: &Datum) {
        match self {
            Self::Few(elements) => {
                if let Some(position) = elements.iter().position(|element| element == row) {
                    elements.swap_remove(position);
                }
            }
            Self::Many(counts) => {
                if let Some(count) = counts.get_mut(row) {
                    *count -= 1;
                    if *count == 0 {
                        counts.remove(row);
                    }
                }
            }
        }
    }

    fn is_empty(&self) -> bool {
        match self {
            Self::Few(elements) => elements.is_empty(),
            Self::Many(counts) => counts.is_empty(),
        }
    }
}

impl Missing {
    fn of_arguments(call: &Invocation<'_>) -> Result<Self> {
        let (mut elements, mut functions) = (Vec::new(), Vec::new());
        for position in 1..call.count() {
            let value = call.value(position)?;
            match value.kind {
                Kind::Function(function) => functions.push(function),
                kind => elements.push(Value::new(kind, value.site).into_datum()?),
            }
        }
        Ok(Self { elements: Elements::new(elements), functions })
    }

    /// The rows that match the only argument, if the planner may look for them.
    fn as_filter(&self, call: &Invocation<'_>, rows: &Sequence) -> Option<Sequence> {
        let Elements::Few(elements) = &self.elements else { return None };
        match (&elements[..], &self.functions[..]) {
            ([], [function]) => search_by_filter(call.env, rows, || Arc::clone(function)),
            ([element], []) => search_by_filter(call.env, rows, || {
                Arc::new(Function::native(Arc::new(Equals(element.clone())), call.site))
            }),
            _ => None,
        }
    }

    /// Whether the rows match all arguments, and how many were read to find that out.
    fn search(&mut self, env: &Arc<Environment>, mut sequence: Sequence) -> Result<(bool, u64)> {
        sequence.rows_needed = Some(SEARCH_BUDGET.rows_max as u64);
        let mut stream = sequence.open(env)?;
        let mut rows = Vec::new();
        let mut rows_read = 0;
        loop {
            env.check_cancelled()?;
            let more = stream.next_batch(&SEARCH_BUDGET, &mut rows)?;
            inline_budget::before_steps(rows.len())?;
            rows_read += rows.len() as u64;
            for row in rows.drain(..) {
                self.remove(env, &row)?;
                if self.elements.is_empty() && self.functions.is_empty() {
                    return Ok((true, rows_read));
                }
            }
            if !more {
                return Ok((false, rows_read));
            }
        }
    }

    /// Removes the arguments that a row matches. Unlike in `filter`, every error of a function is
    /// reported.
    fn remove(&mut self, env: &Arc<Environment>, row: &Datum) -> Result<()> {
        self.elements.remove(row);
        for (position, function) in self.functions.iter().enumerate() {
            let holds = match function.predicate_result(env, row.view()) {
                Ok(holds) => holds,
                Err(_) => function.holds(env, row)?,
            };
            if holds {
                self.functions.swap_remove(position);
                break;
            }
        }
        Ok(())
    }
}

/// `contains`: whether all given elements occur and each function accepts an element. Without
/// arguments, whether the sequence has any element.
pub(crate) fn contains(call: &Invocation<'_>) -> Result<Value> {
    let rows = call.value(0)?;
    let members = rows.as_datum().and_then(|rows| members(call, rows));
    let sequence = Sequence::from_value(rows)?;
    let mut missing = Missing::of_arguments(call)?;
    if let (Some(members), Elements::Few(wanted)) = (members, &missing.elements)
        && let [wanted] = &wanted[..]
    {
        return call.answer(Datum::Bool(members.contain(wanted.view())));
    }
    sequence.refuse_infinite()?;

    let (is_found, rows_read) = match missing.as_filter(call, &sequence) {
        Some(matches) => (!matches.has_no_rows(call.env)?, 0),
        None => missing.search(call.env, sequence)?,
    };
    count_search(call, SUBQUERY_COST + rows_read);
    call.answer(Datum::Bool(is_found))
}

/// A hash table of the elements, if each call of a function searches the same array for one value.
fn members<'a>(call: &Invocation<'a>, rows: &Datum) -> Option<&'a Members> {
    let [_, wanted] = &call.call.arguments[..] else { return None };
    let array = rows
        .as_array()
        .filter(|array| array.len() >= HASHED_FROM && !matches!(wanted.operation, Operation::Function(_)))?;
    call.kept(0, rows)?.members.get(|| Members::new(call.env, array))
}

/// `offsetsOf`: the positions of the elements that a predicate accepts, as an array for an array
/// and otherwise as a stream.
pub(crate) fn offsets_of(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let wanted = sought(call, 1)?;
    let sequence = Sequence::from_value(value)?;
    let (eager, site) = (sequence.eager, sequence.site);
    let stream = Offsets {
        env: Arc::clone(call.env),
        rows: sequence.into_stream(call.env),
        wanted,
        position: 0,
        read: Vec::new(),
    };
    call.answer_sequence(Sequence::found(Box::new(stream), eager, site))
}

struct Offsets {
    env: Arc<Environment>,
    rows: Box<dyn RowStream>,
    wanted: Arc<Function>,
    /// Position of the next row.
    position: u64,
    read: Vec<Datum>,
}

impl RowStream for Offsets {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        while !batch.is_full(out) {
            self.env.check_cancelled()?;
            // Read no more rows than the batch has room for results.
            let rows_max = batch.left(out).rows_max.min(INNER_BUDGET.rows_max);
            let more = self.rows.next_batch(&Budget { rows_max, ..INNER_BUDGET }, &mut self.read)?;
            inline_budget::before_steps(self.read.len())?;
            for row in self.read.drain(..) {
                if keeps(&self.env, &self.wanted, &FilterDefault::Skip, &RowRef::Owned(row))? {
                    out.push(Datum::Number(self.position as f64));
                }
                self.position += 1;
            }
            if !more {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn endless(&self) -> Option<TermId> {
        self.rows.endless()
    }

    fn feed(&self) -> Option<FeedKind> {
        self.rows.feed()
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.rows.take_feeds(inputs);
    }
}
