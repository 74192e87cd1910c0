//! Adapts queries to the declared columns of their tables.
//!
//! Long decimals, integers and intervals are stored as strings, which ReQL would order by their characters. Dates, UUIDs and
//! others have [several spellings](spellings), and the indexes of SQL have [their own keys](sql_keys). So before a query is
//! planned, its syntax tree is examined for the terms through which such values flow, and [conversions](values) are inserted
//! where they are compared, ordered or added up. Where the flow is unknown, a check makes the query fail instead. In a query
//! on declared timestamps, times keep their microseconds. Other queries stay as they are.

mod arithmetic;
mod comparisons;
mod equal_values;
mod index_key;
mod indexes;
mod last_release;
mod methods;
mod rewriter;
mod shape;
mod spellings;
pub mod sql_keys;
mod sums;
mod values;

use std::sync::Arc;

use photondb_catalog::{State, Table};
use photondb_datum::{Datum, Text, pseudo};
use photondb_plan::{FunctionTemplate, lower_function};
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, Query, ReqlError, StartQuery, TermId, TermType, decode_query};

pub(crate) use self::equal_values::without_keys;
pub(crate) use self::index_key::Probe;
use self::index_key::has_sql_indexes;
pub(crate) use self::last_release::has_new_conversion;
use self::rewriter::Rewriter;
use self::shape::Shape;
pub(crate) use self::sums::{DecimalSum, returns_addends};
pub(crate) use self::values::Conversion;
use crate::tables::TableStore;
use crate::terms::table::DEFAULT_DATABASE;

type Result<T> = std::result::Result<T, ReqlError>;

/// Where a query finds its tables.
pub(crate) struct Tables<'a> {
    state: &'a State,
    /// That of tables without one. `None` if it is computed.
    database: Option<Text>,
    /// For probes. Without them, an index of a `bigint` column is assumed to have the order of its numbers.
    shards: Option<&'a TableStore>,
}

/// The table that a term names.
enum Named<'a> {
    Table(&'a Arc<Table>),
    /// It does not exist, or is a system table.
    Missing,
    Computed,
}

/// A query for the declarations in one state of the catalog.
pub(crate) struct Adapted {
    pub(crate) ast: Ast,
    /// For each of its nodes, that of the original.
    pub(crate) origins: Vec<TermId>,
    pub(crate) options: Vec<(Text, TermId)>,
    /// Its placeholders, each with the position of one of the original.
    pub(crate) placeholders: Vec<(TermId, usize)>,
}

impl<'a> Tables<'a> {
    /// Those of a query with these global options.
    pub(crate) fn of_query(
        state: &'a State,
        shards: &'a TableStore,
        ast: &Ast,
        options: &[(Text, TermId)],
    ) -> Self {
        let database = match options.iter().find(|(name, _)| *name == *"db") {
            Some((_, id)) => database_name(ast, *id),
            None => Some(Text::from_static(DEFAULT_DATABASE)),
        };
        Self { state, database, shards: Some(shards) }
    }

    /// Those of a stored function or query.
    pub(crate) fn of_database(state: &'a State, database: &Text) -> Self {
        Self { state, database: Some(database.clone()), shards: None }
    }

    fn named(&self, ast: &Ast, id: TermId) -> Named<'a> {
        let (database, name) = match *ast.args(id) {
            [name] => (self.database.clone(), name),
            [database, name] => (database_name(ast, database), name),
            _ => return Named::Missing,
        };
        match (database, ast.constant(name).and_then(|name| name.as_str())) {
            (Some(database), Some(name)) => {
                self.state.table(&database, name).map_or(Named::Missing, Named::Table)
            }
            _ => Named::Computed,
        }
    }

    /// The tables that a query may use.
    fn used(&self, ast: &Ast) -> Vec<&'a Arc<Table>> {
        let mut tables = Vec::new();
        for (id, _) in ast.terms().filter(|(_, term)| *term == TermType::Table) {
            match self.named(ast, id) {
                Named::Table(table) => tables.push(table),
                Named::Missing => {}
                Named::Computed => return self.state.tables().collect(),
            }
        }
        tables
    }

    /// Whether a query may use a table of some kind.
    fn uses(&self, ast: &Ast, is_wanted: fn(&Table) -> bool) -> bool {
        ast.terms().filter(|(_, term)| *term == TermType::Table).any(|(id, _)| match self.named(ast, id) {
            Named::Table(table) => is_wanted(table),
            Named::Missing => false,
            Named::Computed => self.state.tables().any(|table| is_wanted(table)),
        })
    }

    /// Whether a server of the last release may have to evaluate a part of a query.
    fn may_run_on_last_release(&self, ast: &Ast) -> bool {
        let stores_function = ast.has(TermType::IndexCreate) || ast.has(TermType::SetWriteHook);
        !self.state.is_upgraded() && (stores_function || self.uses(ast, |table| table.partitioning.is_used()))
    }

    /// Whether the times in a query keep their microseconds.
    pub(crate) fn has_timestamps(&self, ast: &Ast) -> bool {
        self.uses(ast, |table| table.declarations().columns.iter().any(|it| it.column_type.is_timestamp()))
    }

    /// `None` if the query stays as it is. The result only holds while its probes do.
    pub(crate) fn adapt(
        &self,
        ast: &Ast,
        options: &[(Text, TermId)],
        placeholders: &[TermId],
    ) -> Result<(Option<Adapted>, Vec<Probe>)> {
        if !self.uses(ast, needs_conversions) {
            return Ok((None, Vec::new()));
        }
        let mut rewriter = Rewriter::new(ast, Some(self), placeholders);
        rewriter.keeps_microseconds = self.has_timestamps(ast);
        let root = rewriter.visit(ast.root())?.id;
        if rewriter.measures_intervals && self.may_run_on_last_release(ast) {
            // Such a server would compare the text of an interval with a length.
            let message = "Intervals cannot be compared in partitions, indexes and hooks until the upgrade of the cluster is finished.";
            return Err(rewriter.error(message.to_owned()));
        }

        let options = options.iter().map(|(name, id)| Ok((name.clone(), rewriter.visit(*id)?.id)));
        let options = options.collect::<Result<_>>()?;
        let probes = std::mem::take(&mut rewriter.probes);
        Ok((rewriter.finish(root, options), probes))
    }
}

fn needs_conversions(table: &Table) -> bool {
    table.declarations().columns.iter().any(|column| is_converted(column.column_type))
        || has_sql_indexes(table)
}

fn is_converted(column_type: photondb_table::ColumnType) -> bool {
    column_type.stores_numbers_as_strings() || spellings::has_spellings(column_type)
}

fn database_name(ast: &Ast, id: TermId) -> Option<Text> {
    match (ast.term_type(id), ast.args(id)) {
        (TermType::Db, [name]) => ast.constant(*name)?.as_text().cloned(),
        _ => None,
    }
}

/// Decodes a query again, with the microseconds of its times.
pub(crate) fn decode_with_microseconds(text: &[u8]) -> Result<Box<StartQuery>> {
    match pseudo::keeping_microseconds(|| decode_query(text))? {
        Query::Start(query) => Ok(query),
        _ => Err(ReqlError::internal("a query has changed its type")),
    }
}

/// Adapts a query that runs once.
#[inline(never)]
pub(crate) fn adapt_query(query: &mut StartQuery, state: &State, shards: &TableStore) -> Result<()> {
    let tables = Tables::of_query(state, shards, &query.ast, &query.optargs);
    if let Some(text) = query.ast.text_with_microseconds().filter(|_| tables.has_timestamps(&query.ast)) {
        *query = *decode_with_microseconds(text)?;
    }
    if let (Some(adapted), _) = tables.adapt(&query.ast, &query.optargs, &[])? {
        let original = std::mem::replace(&mut query.ast, adapted.ast);
        query.ast.set_origins(Arc::new(original), adapted.origins);
        query.optargs = adapted.options.into();
    }
    Ok(())
}

/// Adapts a function of row rules, whose parameters after the first are rows of a table. Claims that are strings stay
/// strings: otherwise, users with different names could match the same number.
pub(crate) fn adapt_rule(
    template: Arc<FunctionTemplate>,
    table: Option<&Arc<Table>>,
    tables: Option<&Tables<'_>>,
) -> Result<Arc<FunctionTemplate>> {
    let ast = template.ast.as_ref();
    let row = table.map_or(Shape::Plain, Shape::of_rows);
    if row.is_plain() && !tables.is_some_and(|tables| tables.uses(ast, needs_conversions)) {
        return Ok(template);
    }
    let mut rewriter = Rewriter::new(ast, tables, &[]);
    if let Some(table) = table {
        rewriter.note_types(table);
    }
    rewriter.converts_strings = false;
    let root = rewriter.function(ast.root(), &[Shape::Plain, row.clone(), row])?.id;
    match rewriter.finish(root, Vec::new()) {
        Some(adapted) => lower_function(Arc::new(adapted.ast)),
        None => Ok(template),
    }
}

/// The type of a column whose values have several spellings, for [`stored_for_rule`].
pub(crate) fn long_type(table: &Table, column: &str) -> Option<Datum> {
    let column_type = table.declarations().column(column)?.column_type;
    is_converted(column_type).then(|| column_type.scalar.to_string().into())
}

/// A value, or an array of them, as a column of a [`long_type`] would store it. As in [`adapt_rule`], claims that are strings stay.
pub(crate) fn stored_for_rule(value: Datum, long_type: Option<&Datum>, is_claim: bool) -> Datum {
    let Some(name) = long_type.cloned() else { return value };
    let places = if value.as_array().is_some() { Datum::array([Datum::Bool(true), name]) } else { name };
    let conversion = if is_claim { Conversion::StoredFromNumbers } else { Conversion::Stored };
    conversion.apply_at(value.clone(), &places).unwrap_or(value)
}

/// Fails if the query of a view in a database would misread declared values. A view keeps the text that it was given.
pub fn check_view_numbers(state: &State, database: &Text, query: &str) -> Result<()> {
    let ast = TextQuery::parse(query).map_err(|error| ReqlError::logic(error.message))?.ast;
    let tables = Tables::of_database(state, database);
    let mut rewriter = Rewriter::new(&ast, Some(&tables), &[]);
    rewriter.visit(ast.root())?;
    if rewriter.has_misread_values {
        return Err(ReqlError::logic(
            "It compares, adds up or looks up declared values in another form than the stored one. Write literals in the \
             stored form, convert long numbers with `coerceTo(\"number\")`, or create the view in SQL.",
        ));
    }
    Ok(())
}
