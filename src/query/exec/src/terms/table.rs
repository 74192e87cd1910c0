//! Databases, tables, and reads by key.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use photondb_base::{IdentifierFormat, IndexId, IndexKind};
use photondb_catalog::{NameKind, SYSTEM_DATABASE, SYSTEM_DATABASE_ID, check_name};
use photondb_datum::{Datum, Text};
use photondb_plan::read::Outcome;
use photondb_plan::{Input, Operation};
use photondb_reql::{SERIALIZABLE, SNAPSHOT, TermType};
use photondb_table::{DatumRange, ReadMode};

use crate::encoding::{Decoded, Decoder, Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::explain::unknown_value;
use crate::restricted::allow_list;
use crate::sequence::{IndexRef, RowCount, Sequence, Stage, TableRead, TableSource};
use crate::tables::Read;
use crate::terms::array;
use crate::terms::write::SelectionConditions;
use crate::transaction::system_table as transactions;
use crate::value::{DatabaseRef, Kind, Row, RowOrigin, TableRef, Value};

/// The database of queries without the option `db`.
pub(crate) const DEFAULT_DATABASE: &str = "test";

pub(crate) fn db(call: &Invocation<'_>) -> Result<Value> {
    let name = named(call.value(0)?, NameKind::Database)?;
    Ok(Value::new(Kind::Database(database(call, &name)?), call.site))
}

/// An argument that must be a valid name. Errors refer to the argument.
fn named(value: Value, kind: NameKind) -> Result<Text> {
    let site = value.site;
    let name = value.into_text()?;
    check_name(kind, &name).map_err(|error| EvalError::from(error).at(site))?;
    Ok(name)
}

/// The same for a table. One that exists may have a name that only SQL can give.
pub(crate) fn table_name(call: &Invocation<'_>, database: &DatabaseRef, value: Value) -> Result<Text> {
    let site = value.site;
    let name = value.into_text()?;
    let Err(error) = check_name(NameKind::Table, &name) else { return Ok(name) };

    // Restricted principals, keys and tokens must not learn which tables exist.
    let query = call.env.query()?;
    let may_exist = if query.is_restricted() || query.principal.limits().is_some() {
        photondb_catalog::check_sql_table_name(&name).is_ok()
    } else {
        query.catalog().table(&database.name, &name).is_ok()
    };
    if may_exist { Ok(name) } else { Err(EvalError::from(error).at(site)) }
}

pub(crate) fn database(call: &Invocation<'_>, name: &Text) -> Result<DatabaseRef> {
    let query = call.env.query()?;
    let state = query.catalog();
    let found =
        if query.is_restricted() { state.database(name) } else { state.database_for(&query.principal, name) };
    match found {
        Ok(database) => Ok(DatabaseRef { id: database.id, name: name.clone() }),
        // Restricted principals must not learn which databases exist. For them, no table of this one can be opened.
        Err(_) if name.as_str() == SYSTEM_DATABASE || query.is_restricted() => {
            Ok(DatabaseRef { id: SYSTEM_DATABASE_ID, name: name.clone() })
        }
        Err(error) => Err(error.into()),
    }
}

/// The database of a term that names none: the query's option `db`. The option is evaluated only
/// when it is needed, so a query can create the database that it uses.
pub(crate) fn default_database(call: &Invocation<'_>) -> Result<DatabaseRef> {
    let Some(value) = call.query_option("db")? else {
        return match &call.env.options.database {
            Some(database) => Ok(database.clone()),
            None => database(call, &Text::from(DEFAULT_DATABASE)),
        };
    };
    match value.kind {
        Kind::Database(database) => Ok(database),
        kind => Err(Value::new(kind, value.site).type_error("DATABASE")),
    }
}

pub(crate) fn table(call: &Invocation<'_>) -> Result<Value> {
    let first = call.value(0)?;
    let (mode, identifiers) = options(call)?;
    let (database, name) = match first.kind {
        kind if call.count() == 1 => (default_database(call)?, Value::new(kind, first.site)),
        Kind::Database(database) => (database, call.value(1)?),
        kind => return Err(Value::new(kind, first.site).type_error("DATABASE")),
    };
    let name = table_name(call, &database, name)?;
    let mut table = TableRef { identifiers, ..resolve(call, database, name)? };
    if call.option_bool("accept_incomplete")? == Some(true) {
        table.may_lack_documents = false;
    }
    Ok(Value::new(Kind::Table(Box::new(TableRead::all(Arc::new(table), mode, call.site))), call.site))
}

/// The read mode and the identifier format, from the options of the term or of the query.
fn options(call: &Invocation<'_>) -> Result<(ReadMode, IdentifierFormat)> {
    if call.option("use_outdated")?.is_some() {
        return Err(EvalError::logic(
            "The `use_outdated` optarg is no longer supported.  Use the `read_mode` optarg instead.",
        ));
    }
    let mode = match call.option_text("read_mode")? {
        None => ReadMode::Single,
        Some(mode) => match mode.as_str() {
            "single" | "_debug_direct" => ReadMode::Single,
            "majority" => ReadMode::Majority,
            "outdated" if call.env.query()?.is_restricted() => {
                return Err(allow_list::refused("The read mode `outdated`"));
            }
            "outdated" => ReadMode::Outdated,
            other if [SERIALIZABLE, SNAPSHOT].iter().any(|mode| other.eq_ignore_ascii_case(mode)) => {
                return Err(EvalError::logic(format!(
                    "The read mode `{}` applies to a whole query.  Pass it to `run`, as a plain string in lower case.",
                    other.to_ascii_lowercase()
                )));
            }
            other => {
                return Err(EvalError::logic(format!(
                    "Read mode `{other}` unrecognized (options are \"majority\", \"single\", and \"outdated\")."
                )));
            }
        },
    };
    let format = call.option_text("identifier_format")?;
    let identifiers = match format.as_ref().map_or("name", |format| format.as_str()) {
        "name" => IdentifierFormat::Name,
        "uuid" => IdentifierFormat::Uuid,
        other => {
            return Err(EvalError::logic(format!(
                "Identifier format `{other}` unrecognized (options are \"name\" and \"uuid\")."
            )));
        }
    };
    Ok((mode, identifiers))
}

fn resolve(call: &Invocation<'_>, database: DatabaseRef, name: Text) -> Result<TableRef> {
    let query = call.env.query()?;
    let state = query.catalog();
    if database.name.as_str() == SYSTEM_DATABASE && !query.is_restricted() {
        let primary_key = match name.as_str() {
            transactions::NAME => Some(transactions::ID),
            _ => call.env.query()?.services.system_tables.primary_key(&name),
        };
        let Some(primary_key) = primary_key else {
            return Err(EvalError::no_table(format!("{}.{name}", database.name)));
        };
        return Ok(TableRef {
            id: crate::request::system_table_id(&name),
            database,
            name,
            primary_key: Text::from(primary_key),
            system: true,
            identifiers: IdentifierFormat::Name,
            configuration: false,
            view: None,
            needs_caller: false,
            may_fire_triggers: false,
            is_plain_view: false,
            may_lack_documents: false,
            conditions: None,
        });
    }
    let (table, view) = match query.views() {
        None => (state.table_for(&query.principal, &database.name, &name)?.as_ref(), None),
        Some(views) => {
            views.open(call.env, &state, &database, &name).map(|(table, view)| (table, Some(view)))?
        }
    };
    Ok(TableRef {
        id: table.id,
        primary_key: table.primary_key.clone(),
        database,
        name,
        system: false,
        identifiers: IdentifierFormat::Name,
        configuration: false,
        view,
        needs_caller: table.declarations().needs_caller(),
        may_fire_triggers: state.may_fire_triggers(table),
        is_plain_view: table.is_plain_view(),
        may_lack_documents: state.may_lack_documents(table),
        conditions: SelectionConditions::of_table(call),
    })
}

/// An argument that must be a table. Selections and tables restricted to a range are errors.
pub(crate) fn table_argument(call: &Invocation<'_>, position: usize) -> Result<Box<TableRead>> {
    table_read(call.value(position)?)
}

fn table_read(value: Value) -> Result<Box<TableRead>> {
    match value.kind {
        Kind::Table(read) => Ok(read),
        kind => Err(Value::new(kind, value.site).type_error("TABLE")),
    }
}

/// Makes a read use an index of ordered values. A read that is already restricted to a range must use
/// the same index.
pub(crate) fn through_index(call: &Invocation<'_>, read: &mut TableRead, name: &Text) -> Result<()> {
    match select_index(call, read, name)? {
        Some(IndexKind::Named(kind)) => {
            let message = format!(
                "Index `{name}` is of the kind `{kind}`, which has no order.  Search it with get_nearest."
            );
            Err(EvalError::logic(message).at(call.env.ast.root()))
        }
        _ => {
            read.note_index();
            Ok(())
        }
    }
}

/// Makes a read use an index, and returns its kind. `None` for the primary key, and for an index that
/// cannot be read.
fn select_index(call: &Invocation<'_>, read: &mut TableRead, name: &Text) -> Result<Option<IndexKind>> {
    let restricted = !matches!(read.source, TableSource::All);
    if restricted && name != read.index_name() {
        return Err(EvalError::logic(format!(
            "Cannot order by index `{name}` after calling BETWEEN on index `{}`.",
            read.index_name()
        ))
        .at(read.site));
    }
    if !restricted && read.order.is_some() && name != read.index_name() {
        return Err(EvalError::logic(format!(
            "Cannot call BETWEEN on index `{name}` after ordering on index `{}`.",
            read.index_name()
        ))
        .at(read.site));
    }
    if *name == read.table.primary_key {
        read.index = None;
        return Ok(None);
    }
    let found = index(call, &read.table, name).and_then(|index| {
        if !matches!(index.kind, IndexKind::Geo { .. }) {
            return Ok(index);
        }
        Err(EvalError::logic(format!(
            "Index `{name}` is a geospatial index.  Only get_nearest and get_intersecting can use a geospatial \
             index."
        ))
        .at(call.env.ast.root()))
    });
    let (found, kind) = match found {
        Ok(FoundIndex { id, kind }) => (Ok(id), Some(kind)),
        Err(error) => (Err(error), None),
    };
    read.index = Some(IndexRef { name: name.clone(), found });
    Ok(kind)
}

/// Facts about an index that a read needs.
pub(crate) struct FoundIndex {
    pub(crate) id: IndexId,
    pub(crate) kind: IndexKind,
}

/// Finds a secondary index by name. As in RethinkDB, errors refer to the whole query, except for system
/// tables.
pub(crate) fn index(call: &Invocation<'_>, table: &TableRef, name: &Text) -> Result<FoundIndex> {
    let site = if table.system { call.site } else { call.env.ast.root() };
    find_index(call, table, name).map_err(|error| error.at(site))
}

fn find_index(call: &Invocation<'_>, table: &TableRef, name: &Text) -> Result<FoundIndex> {
    let missing =
        || EvalError::no_index(format!("Index `{name}` was not found on table `{}`.", table.full_name()));
    if table.system {
        // RethinkDB's message for these tables has no full stop.
        let message = format!("Index `{name}` was not found on table `{}`", table.full_name());
        return Err(EvalError::no_index(message));
    }
    let state = call.env.query()?.catalog();
    let config = state.table_by_id(table.id).ok_or_else(missing)?;
    let index = config.indexes.get(name.as_str()).ok_or_else(missing)?;
    table.view.as_ref().map_or(Ok(()), |view| view.check_index(index.id))?;
    let progress = call.env.query()?.index_progress(table, index.id)?;
    if let Some(error) = progress.error.as_ref().filter(|_| !progress.ready) {
        return Err(super::index::unusable(name, table, error));
    }
    if !progress.ready {
        return Err(EvalError::failed(format!(
            "Index `{name}` on table `{}` was accessed before its construction was finished.",
            table.full_name()
        )));
    }
    Ok(FoundIndex { id: index.id, kind: index.kind.clone() })
}

/// A row that was read from a table, which can be written to.
pub(crate) fn row(table: &Arc<TableRef>, datum: Datum, site: photondb_reql::TermId) -> Value {
    let key = match &datum {
        Datum::Object(object) => object.get(&table.primary_key).unwrap_or(Datum::Null),
        _ => Datum::Null,
    };
    Value::new(
        Kind::Row(Box::new(Row { table: Arc::clone(table), key, datum, origin: RowOrigin::Key })),
        site,
    )
}

/// The first row in the order of an index, which can be written to.
pub(crate) fn first_row(read: Box<TableRead>, datum: Datum, site: photondb_reql::TermId) -> Value {
    let table = Arc::clone(&read.table);
    let key = datum.get(&table.primary_key).unwrap_or(Datum::Null);
    Value::new(Kind::Row(Box::new(Row { table, key, datum, origin: RowOrigin::First(read) })), site)
}

pub(crate) fn get(call: &Invocation<'_>) -> Result<Value> {
    row_by_key(call, true)
}

/// The row of a write whose first argument is `get`, without its contents. The write itself reads
/// the row.
pub(crate) fn unread_row(call: &Invocation<'_>) -> Result<Option<Value>> {
    let expression = call.expression(0)?;
    match &expression.operation {
        Operation::Call(get) if call.call.input == Input::Row && call.first.is_none() => {
            let get = Invocation { call: get, site: expression.site, ..*call };
            let row = call.env.within_term(get.site, || row_by_key(&get, false));
            row.map(Some).map_err(|error| error.at(expression.site))
        }
        _ => Ok(None),
    }
}

/// `get`: a row of a table. If `must_read` is false, the contents of the row may be missing.
fn row_by_key(call: &Invocation<'_>, must_read: bool) -> Result<Value> {
    let value = call.value(0)?;
    let key = call.value(1)?.into_datum()?;
    let read = table_read(value)?;
    let table = Arc::clone(&read.table);
    let datum = if table.system {
        let read = TableRead { source: TableSource::Keys(vec![key.clone()]), ..*read };
        Sequence::table(read, call.site).first(call.env, 0)?
    } else if let Some(explainer) = call.env.explainer() {
        let read = TableRead { source: TableSource::Keys(vec![key.clone()]), ..*read };
        explainer.look_up(call.env, &read, if must_read { Outcome::Row } else { Outcome::WrittenRow })?;
        Some(unknown_value())
    } else if must_read {
        let handle = call.env.query()?.open_table::<Read>(&table)?;
        let found = call.env.task("Perform read on shard.", || handle.get(&key, read.mode));
        // RethinkDB reads the row when the enclosing term needs it, so errors refer to that term.
        let reader = call.env.ast.parent(call.site).unwrap_or(call.site);
        found.map_err(|error| EvalError::from(error).at(reader))?
    } else {
        None
    };
    let datum = datum.unwrap_or(Datum::Null);
    Ok(Value::new(Kind::Row(Box::new(Row { table, key, datum, origin: RowOrigin::Key })), call.site))
}

pub(crate) fn get_all(call: &Invocation<'_>) -> Result<Value> {
    let mut read = table_argument(call, 0)?;
    let kind = match call.option_text("index")? {
        Some(name) => select_index(call, &mut read, &name)?,
        None => None,
    };
    let mut keys = Vec::with_capacity(call.count());
    for position in 1..call.count() {
        let value = call.value(position)?;
        let site = value.site;
        let key = value.into_datum()?;
        if key.is_null() {
            return Err(EvalError::absent("Keys cannot be NULL.").at(site));
        }
        if key.is_geometry() {
            let message = "Cannot use a geospatial index with `get_all`. Use `get_intersecting` instead.";
            return Err(EvalError::logic(message).at(site));
        }
        if read.index.is_none() && !read.table.system && !matches!(key, Datum::MinVal | Datum::MaxVal) {
            call.env.query()?.check_key(&read.table, &key)?;
        }
        keys.push(key);
    }
    if let Some(IndexKind::Named(kind)) = kind {
        return search(call, *read, &kind, keys);
    }
    // Rows are returned in the order of their keys. A key that is given twice returns its rows
    // twice.
    keys.sort();
    let copies = read.index.as_ref().and_then(|_| Copies::of(&keys));
    read.source = TableSource::Keys(keys);
    read.note_index();
    let table = Arc::clone(&read.table);
    let mut rows = Sequence::table(*read, call.site);
    if let Some(copies) = copies {
        rows = rows.with(Stage::Repeat(Arc::new(copies)));
    }
    Ok(Value::new(Kind::Selection(table, Box::new(rows)), call.site))
}

/// The rows that match a query of an index's own, such as a text search.
fn search(call: &Invocation<'_>, mut read: TableRead, kind: &str, queries: Vec<Datum>) -> Result<Value> {
    let Ok([query]) = <[Datum; 1]>::try_from(queries) else {
        return Err(EvalError::logic(format!("An index of the kind `{kind}` takes one query.")));
    };
    read.source = TableSource::Search(query);
    let table = Arc::clone(&read.table);
    Ok(Value::new(Kind::Selection(table, Box::new(Sequence::table(read, call.site))), call.site))
}

/// The keys of a secondary index that are given more than once, with their number.
pub(crate) struct Copies(BTreeMap<Datum, usize>);

impl Copies {
    /// Counts sorted keys. `None` if no key is repeated.
    fn of(keys: &[Datum]) -> Option<Self> {
        let mut copies = BTreeMap::new();
        for pair in keys.windows(2) {
            if let [first, second] = pair
                && first == second
            {
                *copies.entry(first.clone()).or_insert(1) += 1;
            }
        }
        (!copies.is_empty()).then_some(Self(copies))
    }

    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let copies = input.list(|input| Ok((input.datum()?, input.size()?)))?;
        Ok(Self(copies.into_iter().collect()))
    }
}

impl RowCount for Copies {
    fn count(&self, _env: &Arc<Environment>, _row: &Datum, index_value: Option<&Datum>) -> Result<usize> {
        Ok(index_value.and_then(|value| self.0.get(value)).copied().unwrap_or(1))
    }

    fn uses_index_value(&self) -> bool {
        true
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::COPIES);
        let copies: Vec<_> = self.0.iter().collect();
        out.list(&copies, |out, (key, count)| {
            out.datum(key);
            out.number(**count as u64);
            Some(())
        })
    }
}

pub(crate) fn between(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let (Kind::Table(mut read) | Kind::TableSlice(mut read)) = value.kind else {
        return Err(value.type_error("TABLE_SLICE"));
    };
    let left_open = array::is_open(call, "left_bound", false)?;
    let right_open = array::is_open(call, "right_bound", true)?;
    let left = bound_argument(call, 1, left_open)?;
    let right = bound_argument(call, 2, right_open)?;
    let name = match call.option_text("index")? {
        Some(name) => name,
        None if read.order.is_some() => read.index_name().clone(),
        None => read.table.primary_key.clone(),
    };
    if !matches!(read.source, TableSource::All) {
        return Err(EvalError::logic("Cannot perform multiple BETWEENs on the same table.").at(read.site));
    }
    through_index(call, &mut read, &name)?;
    read.source = TableSource::Between(DatumRange::new(left, right));
    read.note_index();
    Ok(Value::new(Kind::TableSlice(read), call.site))
}

fn bound_argument(call: &Invocation<'_>, position: usize, open: bool) -> Result<Bound<Datum>> {
    let value = call.value(position)?;
    let site = value.site;
    Ok(match value.into_datum()? {
        Datum::Null if call.call.term == TermType::BetweenDeprecated => Bound::Unbounded,
        Datum::Null => {
            return Err(EvalError::logic(
                "Cannot use `null` in BETWEEN, use `r.minval` or `r.maxval` to denote unboundedness.",
            )
            .at(site));
        }
        datum if open => Bound::Excluded(datum),
        datum => Bound::Included(datum),
    })
}
