//! `getNearest` on indexes that answer queries of their own, such as text searches. With several
//! indexes, their results are combined.

use std::sync::Arc;

use photondb_base::{IndexId, IndexKind};
use photondb_datum::{Datum, Object, ObjectBuilder, Text};
use photondb_plan::Operation;
use photondb_plan::read::Outcome;
use photondb_reql::TermType;
use photondb_table::{
    Direction, Flow, IndexMethod, NearestOp, Program, ProgramError, ReadOp, ReadSnapshot, Row, RowMachine,
    RowOrder, Source as ReadSource,
};

use crate::encoding::{Decoded, Decoder, Encode, encode_search, unknown};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::{self, Invocation};
use crate::explain::unknown_value;
use crate::function::{Function, Shortcut};
use crate::memory::{Purpose, Reservation};
use crate::planner::Analysis;
use crate::sequence::{FilterDefault, INNER_BUDGET, IndexRef, RowRef, Sequence, Stage, TableRead, keeps};
use crate::tables::{Read, TableHandle};
use crate::terms::ranking::{ADDED_RANKS, DISTANCE, DOCUMENT, Ranking, combined};
use crate::terms::{geometry, table};
use crate::value::{Kind, Value, wrong_type};

/// Default of `max_results`.
const RESULTS_MAX: i64 = 100;
/// Maximum number of indexes in one search.
const INDEXES_MAX: usize = 8;
/// The field of a query with the condition that documents must fulfil.
const WHERE: &str = "where";
/// The field of a query with the function that returns the group of a document.
const GROUP: &str = "group";
/// The programs of a search in their byte form.
const DESCRIBED_ROWS: u8 = 0;
const CONDITION: u8 = 1;
/// A search for groups asks for this many matches for each result, and for this many times more until it has enough.
const MATCHES_PER_GROUP: usize = 4;
/// Estimated memory that an index needs for each match that it keeps while it searches.
const MATCH_BYTES: usize = 128;
/// So many matches are not counted towards the memory limit.
const MATCHES_UNCOUNTED: usize = 256;

/// Reads the option `max_results`. Returns at most one more than the array limit, so that too many
/// results are noticed.
pub(super) fn results_max(call: &Invocation<'_>) -> Result<usize> {
    let results = match call.option("max_results")? {
        None => RESULTS_MAX,
        Some(value) => {
            let site = value.site;
            let results = value.into_integer()?;
            if results <= 0 {
                return Err(EvalError::logic("max_results must be positive.").at(site));
            }
            results
        }
    };
    Ok(usize::try_from(results).unwrap_or(usize::MAX).min(call.env.options.array_size_max + 1))
}

pub(crate) fn get_nearest(call: &Invocation<'_>) -> Result<Value> {
    let read = table::table_argument(call, 0)?;
    match searched_indexes(call, &read)? {
        Some(names) => Search::new(call, *read, &names)?.run(call),
        None => geometry::get_nearest(call, *read),
    }
}

/// Whether a term is `getNearest` on an index that answers queries of its own.
pub(crate) fn is_search(call: &Invocation<'_>, position: usize) -> Result<bool> {
    let expression = call.expression(position)?;
    match &expression.operation {
        Operation::Call(inner) if inner.term == TermType::GetNearest && !inner.spliced => {
            let inner = Invocation { call: inner, site: expression.site, first: None, ..*call };
            let read = table::table_argument(&inner, 0)?;
            Ok(searched_indexes(&inner, &read)?.is_some())
        }
        _ => Ok(false),
    }
}

/// The names in the option `index`, unless it is the name of another kind of index, or of none.
fn searched_indexes(call: &Invocation<'_>, read: &TableRead) -> Result<Option<Vec<Text>>> {
    // The option is evaluated again for a geospatial index.
    let is_constant = call.call.option("index").is_some_and(|index| index.determinism.allows_folding());
    if !is_constant || read.table.system {
        return Ok(None);
    }
    match call.option_datum("index")? {
        Some(Datum::String(name)) => {
            let state = call.env.query()?.catalog();
            let index = state.table_by_id(read.table.id).and_then(|table| table.indexes.get(name.as_str()));
            let is_named = match index {
                Some(index) => matches!(index.kind, IndexKind::Named(_)),
                // Report the missing index, and not that the query is no point.
                None => name != read.table.primary_key && is_text_or_object(call)?,
            };
            Ok(is_named.then(|| vec![name]))
        }
        Some(Datum::Array(names)) if !names.is_empty() => {
            let name = |name: Datum| match name {
                Datum::String(name) => Ok(name),
                other => Err(wrong_type("STRING", &other)),
            };
            let names = names.iter().map(name).collect::<Result<Vec<_>>>()?;
            if names.len() > INDEXES_MAX {
                return Err(EvalError::logic(format!("get_nearest takes at most {INDEXES_MAX} indexes.")));
            }
            Ok(Some(names))
        }
        _ => Ok(None),
    }
}

/// Whether the query cannot be a point: a string, or an object literal that is no pseudo-type.
fn is_text_or_object(call: &Invocation<'_>) -> Result<bool> {
    let datum = match &call.expression(1)?.operation {
        Operation::Constant(datum) => datum.clone(),
        Operation::Placeholder(position) => call.env.binding(*position)?,
        Operation::Call(literal) => return Ok(literal.term == TermType::MakeObj),
        _ => return Ok(false),
    };
    Ok(matches!(datum, Datum::String(_) | Datum::Object(_)) && datum.pseudo_type().is_none())
}

/// An index that is searched.
struct SearchedIndex {
    name: Text,
    id: IndexId,
    kind: Arc<str>,
    method: Arc<dyn IndexMethod>,
}

/// The fields of a query object that can contain functions.
#[derive(Default)]
struct QueryFunctions {
    condition: Option<Arc<Function>>,
    group: Option<Arc<Function>>,
}

struct Search {
    read: TableRead,
    indexes: Vec<SearchedIndex>,
    query: Datum,
    functions: QueryFunctions,
    results_max: usize,
    distance_max: Option<f64>,
}

impl Search {
    fn new(call: &Invocation<'_>, read: TableRead, names: &[Text]) -> Result<Self> {
        for option in ["unit", "geo_system"] {
            if call.call.option(option).is_some() {
                let message = format!("`{option}` can only be used with a geospatial index.");
                return Err(EvalError::logic(message));
            }
        }
        let indexes =
            names.iter().map(|name| searched_index(call, &read, name)).collect::<Result<Vec<_>>>()?;
        let (query, functions) = query_and_functions(call)?;
        check_fields(&indexes, &query).map_err(|error| error.at(call.site))?;
        let results_max = results_max(call)?;
        let distance_max = call.option("max_dist")?.map(Value::into_number).transpose()?;
        if distance_max.is_some() && !indexes.iter().any(|index| index.method.has_distances()) {
            return Err(EvalError::logic("`max_dist` can only be used with an index that has distances."));
        }
        Ok(Self { read, indexes, query, functions, results_max, distance_max })
    }

    fn run(self, call: &Invocation<'_>) -> Result<Value> {
        let env = call.env;
        let table = env.query()?.open_table::<Read>(&self.read.table)?;
        if let Some(explainer) = env.explainer() {
            for index in &self.indexes {
                let index = Some(IndexRef { name: index.name.clone(), found: Ok(index.id) });
                explainer.look_up(env, &TableRead { index, ..self.read.clone() }, Outcome::Nearest)?;
            }
            return call.answer(Datum::array([unknown_value()]));
        }
        let candidates = self.candidates(call)?;
        let is_read_again = self.indexes.len() > 1 || self.functions.group.is_some();
        let snapshot = is_read_again.then(|| table.snapshot()).transpose()?;
        let rank = |index, query, depth| {
            let op = self.operation(env, index, query, candidates.clone());
            self.ranking(env, &table, op, snapshot.as_ref(), depth)
        };
        let rows = match self.indexes.as_slice() {
            [index] => rank(index, self.query.clone(), 0)?.into_results(table.view().is_some()),
            indexes => {
                let rankings = indexes.iter().map(|index| {
                    rank(index, part_of_query(&self.query, index.method.query_fields()), ADDED_RANKS)
                });
                combined(rankings.collect::<Result<_>>()?, &self.read.table.primary_key, self.results_max)
            }
        };
        call.answer(env.array(rows)?)
    }

    /// The documents that can fulfil the condition, if another index finds few enough.
    fn candidates(&self, call: &Invocation<'_>) -> Result<Option<Arc<[bytes::Bytes]>>> {
        let Some(predicate) = &self.functions.condition else { return Ok(None) };
        let filter = Stage::Filter { predicate: Arc::clone(predicate), default: FilterDefault::Skip };
        let sequence = Sequence::table(self.read.clone(), call.site).with(filter);
        if let Some(analysis) = Analysis::of(call.env, &sequence) {
            return analysis.found_keys();
        }
        Ok(None)
    }

    fn operation(
        &self,
        env: &Arc<Environment>,
        index: &SearchedIndex,
        query: Datum,
        candidates: Option<Arc<[bytes::Bytes]>>,
    ) -> NearestOp {
        let filter = self.functions.condition.as_ref().map(|predicate| -> Arc<dyn Program> {
            Arc::new(Condition { env: Arc::clone(env), predicate: Arc::clone(predicate) })
        });
        NearestOp { index: index.id, query, matches_max: self.results_max, filter, candidates }
    }

    /// The matches in one index that can be results, including the first `depth`.
    fn ranking(
        &self,
        env: &Arc<Environment>,
        table: &TableHandle<'_, Read>,
        mut op: NearestOp,
        snapshot: Option<&ReadSnapshot>,
        depth: usize,
    ) -> Result<Ranking<'_>> {
        let group = self.functions.group.as_deref();
        loop {
            let factor = if group.is_some() { MATCHES_PER_GROUP } else { 1 };
            op.matches_max = op.matches_max.saturating_mul(factor).max(depth);
            let mut ranking = Ranking::new(group, self.results_max, depth);
            self.read_matches(env, table, op.clone(), snapshot.cloned(), &mut ranking)?;
            if ranking.is_complete() || ranking.offered() < op.matches_max {
                return Ok(ranking);
            }
        }
    }

    /// Offers the matches of an index to a ranking, the best first, as long as it needs any.
    fn read_matches(
        &self,
        env: &Arc<Environment>,
        table: &TableHandle<'_, Read>,
        op: NearestOp,
        snapshot: Option<ReadSnapshot>,
        ranking: &mut Ranking<'_>,
    ) -> Result<()> {
        let mut working_memory = Reservation::new(Purpose::Search);
        if op.matches_max > MATCHES_UNCOUNTED {
            let rows =
                usize::try_from(table.estimate(&ReadOp::all(self.read.table.id))?).unwrap_or(usize::MAX);
            working_memory.grow(&env.memory, op.matches_max.min(rows).saturating_mul(MATCH_BYTES))?;
        }
        let op = ReadOp {
            table: self.read.table.id,
            source: ReadSource::Nearest(op),
            direction: Direction::Forward,
            mode: self.read.mode,
            snapshot,
            program: Some(Arc::new(DescribedRows(Arc::clone(env)))),
            index_values: true,
        };
        let mut stream = env.task("Perform search on shard.", || table.read(op))?;
        let is_too_far = |row: &Datum| {
            self.distance_max
                .is_some_and(|max| matches!(row.get(DISTANCE), Some(Datum::Number(found)) if found > max))
        };
        let mut batch = Vec::new();
        loop {
            env.check_cancelled()?;
            let more = stream.next_batch(INNER_BUDGET, &mut batch)?;
            for row in batch.drain(..) {
                if ranking.is_complete() || is_too_far(&row) {
                    return Ok(());
                }
                ranking.offer(env, row)?;
            }
            if !more {
                return Ok(());
            }
        }
    }
}

fn searched_index(call: &Invocation<'_>, read: &TableRead, name: &Text) -> Result<SearchedIndex> {
    let found = table::index(call, &read.table, name)?;
    let IndexKind::Named(kind) = found.kind else {
        let message = format!("Index `{name}` cannot be searched together with others.");
        return Err(EvalError::logic(message));
    };
    let method = call.env.query()?.services.tables.index_method(read.table.id, found.id)?;
    Ok(SearchedIndex { name: name.clone(), id: found.id, kind, method })
}

impl QueryFunctions {
    const FIELDS: [&'static str; 2] = [WHERE, GROUP];

    /// Takes the value of one of the [`FIELDS`](Self::FIELDS).
    fn set(&mut self, env: &Arc<Environment>, name: &str, value: Value) -> Result<()> {
        let site = value.site;
        let refused = |message| Err(EvalError::logic(message).at(site));
        let writes = || env.ast.extract(site).terms().any(|(_, term)| term.info().effect.is_write());
        match (name, &value.kind) {
            (_, Kind::Function(_)) if writes() => {
                return refused(
                    "Cannot nest writes or meta ops in stream operations.  Use FOR_EACH instead.",
                );
            }
            (WHERE, Kind::Function(_) | Kind::Datum(Datum::Object(_))) => {
                self.condition = Some(Function::predicate(env, value, site)?);
            }
            (WHERE, _) => return refused("`where` must be a function or an object, as in `filter`."),
            (_, Kind::Function(_) | Kind::Datum(Datum::String(_))) => {
                self.group = Some(Function::from_value(value, Shortcut::Field)?);
            }
            _ => return refused("`group` must be a function or the name of a field."),
        }
        Ok(())
    }
}

/// The query for the indexes, and its fields that can contain functions, which no value can. So they are read from the
/// object literal.
fn query_and_functions(call: &Invocation<'_>) -> Result<(Datum, QueryFunctions)> {
    let mut functions = QueryFunctions::default();
    let expression = call.expression(1)?;
    if let Operation::Call(literal) = &expression.operation
        && literal.term == TermType::MakeObj
    {
        let mut query = ObjectBuilder::new();
        for (name, value) in &literal.options {
            if QueryFunctions::FIELDS.contains(&name.as_str()) {
                functions.set(call.env, name, evaluate::value(call.env, value, call.frame)?)?;
            } else {
                query.insert(name.clone(), evaluate::datum(call.env, value, call.frame)?);
            }
        }
        return Ok((Datum::Object(query.build()), functions));
    }
    let value = call.value(1)?;
    let site = value.site;
    let mut query = value.into_datum()?;
    for name in QueryFunctions::FIELDS {
        if let Datum::Object(fields) = &mut query
            && let Some(value) = fields.get(name)
        {
            functions.set(call.env, name, Value::datum(value, site))?;
            *fields = std::mem::take(fields).without(name);
        }
    }
    Ok((query, functions))
}

/// Checks that each field of a query object is read by one of the indexes, and that each index has the
/// field with its name. Kinds check values that are no objects themselves.
fn check_fields(indexes: &[SearchedIndex], query: &Datum) -> Result<()> {
    // For example a point, which only a geospatial index could search. Binary data can be a vector.
    if query.as_object().is_some_and(|object| object.is_pseudo())
        && let [SearchedIndex { name, kind, .. }, ..] = indexes
    {
        let found = query.type_name();
        let message = format!("Index `{name}` is of the kind `{kind}`.  It cannot be searched with {found}.");
        return Err(EvalError::logic(message));
    }
    let Datum::Object(query) = query else {
        return match indexes {
            [_] => Ok(()),
            _ => Err(EvalError::logic(
                "A search of several indexes needs an object, with a field for each kind.",
            )),
        };
    };
    let mut known: Vec<&str> =
        indexes.iter().flat_map(|index| index.method.query_fields()).copied().collect();
    for (name, _) in query.iter() {
        if !known.contains(&name.as_str()) {
            known.extend(QueryFunctions::FIELDS);
            known.sort_unstable();
            known.dedup();
            let known = known.join("`, `");
            let message = format!("Unknown field `{name}` in the search.  It can have `{known}`.");
            return Err(EvalError::logic(message));
        }
    }
    if let Some(index) = indexes.iter().find(|index| query.get(&index.kind).is_none()) {
        let SearchedIndex { name, kind, .. } = index;
        let message =
            format!("The search of index `{name}` needs the field `{kind}`, as in {{{kind}: ...}}.");
        return Err(EvalError::logic(message));
    }
    Ok(())
}

fn part_of_query(query: &Datum, fields: &[&str]) -> Datum {
    let fields = fields.iter().filter_map(|name| Some((*name, query.get(name)?)));
    Datum::object(fields)
}

/// Adds the document to what an index reports about it.
struct DescribedRows(Arc<Environment>);

impl Program for DescribedRows {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(DescribingMachine)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        encode_search(&self.0, |out| {
            out.byte(DESCRIBED_ROWS);
            Some(())
        })
    }

    fn row_order(&self) -> RowOrder {
        RowOrder::Kept
    }
}

struct DescribingMachine;

impl RowMachine for DescribingMachine {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        let description = match row.index_value {
            Some(Datum::Object(description)) => description.clone(),
            _ => Object::default(),
        };
        out.push(Datum::Object(description.with(Text::from(DOCUMENT), row.to_datum())));
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _out: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        Ok(())
    }
}

/// The condition in the field `where`. Returns a row for each document that fulfils it.
#[derive(Clone)]
struct Condition {
    env: Arc<Environment>,
    predicate: Arc<Function>,
}

impl Program for Condition {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(self.clone())
    }

    fn encode(&self) -> Option<Vec<u8>> {
        encode_search(&self.env, |out| {
            out.byte(CONDITION);
            self.predicate.encode(out)
        })
    }

    fn row_order(&self) -> RowOrder {
        RowOrder::Kept
    }
}

/// Decodes a program of a search.
pub(crate) fn decode_search(input: &mut Decoder<'_>, env: &Arc<Environment>) -> Decoded<Arc<dyn Program>> {
    Ok(match input.byte()? {
        DESCRIBED_ROWS => Arc::new(DescribedRows(Arc::clone(env))),
        CONDITION => Arc::new(Condition { env: Arc::clone(env), predicate: input.function()? }),
        _ => return unknown(),
    })
}

impl RowMachine for Condition {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        self.env.check_cancelled()?;
        let row = RowRef::View(row.document, Some(row.storage));
        if keeps(&self.env, &self.predicate, &FilterDefault::Skip, &row)? {
            out.push(Datum::Null);
        }
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _out: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        Ok(())
    }
}
