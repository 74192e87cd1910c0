//! `getNearest` on indexes that answer queries of their own, such as text searches. With several
//! indexes, their results are combined.

use std::sync::Arc;

use hashbrown::HashMap;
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
use crate::function::Function;
use crate::memory::{Purpose, Reservation};
use crate::sequence::{
    FilterDefault, INNER_BUDGET, IndexRef, RowRef, Sequence, Source, Stage, TableRead, TableSource, keeps,
};
use crate::tables::{Read, TableHandle};
use crate::terms::{geometry, table};
use crate::value::{Kind, Value, wrong_type};

/// Default of `max_results`.
const RESULTS_MAX: i64 = 100;
/// Maximum number of indexes in one search.
const INDEXES_MAX: usize = 8;
/// The field of a query with the condition that documents must fulfil.
const WHERE: &str = "where";
/// The programs of a search in their byte form.
const DESCRIBED_ROWS: u8 = 0;
const CONDITION: u8 = 1;
/// The field of a match with its distance.
const DISTANCE: &str = "dist";
/// The field of a match with its score.
const SCORE: &str = "score";

/// A match contributes the reciprocal of its rank and this number to the combined score. The larger
/// the number, the more does a document gain from being found by several indexes.
const RANK_OFFSET: f64 = 60.0;
/// Number of matches of each index, for each combined result.
const MATCHES_PER_RESULT: usize = 4;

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

struct Search {
    read: TableRead,
    indexes: Vec<SearchedIndex>,
    query: Datum,
    condition: Option<Arc<Function>>,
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
        let (query, condition) = query_and_condition(call)?;
        check_fields(&indexes, &query).map_err(|error| error.at(call.site))?;
        let results_max = results_max(call)?;
        let distance_max = call.option("max_dist")?.map(Value::into_number).transpose()?;
        if distance_max.is_some() && !indexes.iter().any(|index| index.method.has_distances()) {
            return Err(EvalError::logic("`max_dist` can only be used with an index that has distances."));
        }
        Ok(Self { read, indexes, query, condition, results_max, distance_max })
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
        let mut memory = Reservation::new(Purpose::Rows);
        let rows = match self.indexes.as_slice() {
            [index] => {
                let op = self.operation(env, index, self.query.clone(), self.results_max, candidates);
                self.matches(env, &table, op, None, &mut memory)?
            }
            indexes => {
                let snapshot = table.snapshot()?;
                let matches_max = self.results_max.saturating_mul(MATCHES_PER_RESULT);
                let mut lists = Vec::with_capacity(indexes.len());
                for index in indexes {
                    let query = part_of_query(&self.query, index.method.query_fields());
                    let op = self.operation(env, index, query, matches_max, candidates.clone());
                    lists.push(self.matches(env, &table, op, Some(snapshot.clone()), &mut memory)?);
                }
                combined(lists, &self.read.table.primary_key, self.results_max)
            }
        };
        call.answer(env.array(rows)?)
    }

    /// The documents that can fulfil the condition, if another index finds few enough.
    fn candidates(&self, call: &Invocation<'_>) -> Result<Option<Arc<[bytes::Bytes]>>> {
        let Some(predicate) = &self.condition else { return Ok(None) };
        let filter = Stage::Filter { predicate: Arc::clone(predicate), default: FilterDefault::Skip };
        let mut sequence = Sequence::table(self.read.clone(), call.site).with(filter);
        sequence.plan(call.env, None)?;
        Ok(match sequence.source {
            Source::Table(read) => match read.source {
                TableSource::Found(found) => Some(found.keys),
                _ => None,
            },
            _ => None,
        })
    }

    fn operation(
        &self,
        env: &Arc<Environment>,
        index: &SearchedIndex,
        query: Datum,
        matches_max: usize,
        candidates: Option<Arc<[bytes::Bytes]>>,
    ) -> NearestOp {
        let filter = self.condition.as_ref().map(|predicate| -> Arc<dyn Program> {
            Arc::new(Condition { env: Arc::clone(env), predicate: Arc::clone(predicate) })
        });
        NearestOp { index: index.id, query, matches_max, filter, candidates }
    }

    /// The matches in one index, the best first: the document and what the index reports about it.
    fn matches(
        &self,
        env: &Arc<Environment>,
        table: &TableHandle<'_, Read>,
        op: NearestOp,
        snapshot: Option<ReadSnapshot>,
        memory: &mut Reservation,
    ) -> Result<Vec<Datum>> {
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
        let (mut rows, mut batch) = (Vec::new(), Vec::new());
        loop {
            env.check_cancelled()?;
            let more = stream.next_batch(INNER_BUDGET, &mut batch)?;
            for row in batch.drain(..) {
                if let Some(distance_max) = self.distance_max
                    && let Some(Datum::Number(distance)) = row.get(DISTANCE)
                    && distance > distance_max
                {
                    return Ok(rows);
                }
                memory.grow(&env.memory, size_of::<Datum>() + row.memory_bytes())?;
                rows.push(row);
            }
            if !more {
                return Ok(rows);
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

/// The query for the indexes, and the condition in its field `where`. The field can contain a function,
/// which no value can. So it is read from the object literal.
fn query_and_condition(call: &Invocation<'_>) -> Result<(Datum, Option<Arc<Function>>)> {
    let condition = |value: Value| {
        let site = value.site;
        match value.kind {
            Kind::Function(_) | Kind::Datum(Datum::Object(_)) => Function::predicate(call.env, value, site),
            _ => Err(EvalError::logic("`where` must be a function or an object, as in `filter`.").at(site)),
        }
    };
    let expression = call.expression(1)?;
    if let Operation::Call(literal) = &expression.operation
        && literal.term == TermType::MakeObj
    {
        let (mut query, mut found) = (ObjectBuilder::new(), None);
        for (name, value) in &literal.options {
            if name.as_str() == WHERE {
                found = Some(condition(evaluate::value(call.env, value, call.frame)?)?);
            } else {
                query.insert(name.clone(), evaluate::datum(call.env, value, call.frame)?);
            }
        }
        return Ok((Datum::Object(query.build()), found));
    }
    let value = call.value(1)?;
    let site = value.site;
    match value.into_datum()? {
        Datum::Object(query) => match query.get(WHERE) {
            None => Ok((Datum::Object(query), None)),
            Some(pattern) => {
                let query = Datum::Object(query.without(WHERE));
                Ok((query, Some(condition(Value::datum(pattern, site))?)))
            }
        },
        other => Ok((other, None)),
    }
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
            known.push(WHERE);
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

/// Combines matches by reciprocal rank fusion, which compares only ranks: the scores of different
/// indexes have no common scale.
fn combined(lists: Vec<Vec<Datum>>, primary_key: &Text, results_max: usize) -> Vec<Datum> {
    let mut results: HashMap<Datum, (f64, Object)> = HashMap::new();
    for list in lists {
        for (position, row) in list.into_iter().enumerate() {
            let Datum::Object(row) = row else { continue };
            let key = row.get("doc").and_then(|document| document.get(primary_key)).unwrap_or(Datum::Null);
            let gain = 1.0 / (RANK_OFFSET + 1.0 + position as f64);
            let row = row.without(SCORE).without(DISTANCE);
            let result = results.entry(key).or_insert_with(|| (0.0, row.clone()));
            result.0 += gain;
            for (name, value) in row.iter() {
                if result.1.get(&name).is_none() {
                    result.1 = result.1.clone().with(name, value);
                }
            }
        }
    }
    let mut results: Vec<_> = results.into_iter().collect();
    let order = |(left_key, left): &(Datum, (f64, Object)), (right_key, right): &(Datum, (f64, Object))| {
        right.0.total_cmp(&left.0).then_with(|| left_key.cmp(right_key))
    };
    results.sort_by(order);
    results.truncate(results_max);
    let row = |(_, (score, row)): (Datum, (f64, Object))| {
        Datum::Object(row.with(Text::from(SCORE), Datum::Number(score)))
    };
    results.into_iter().map(row).collect()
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
        out.push(Datum::Object(description.with(Text::from("doc"), row.to_datum())));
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
