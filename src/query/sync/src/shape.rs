//! Shapes: the queries that a replica follows.

use std::fmt;

use photondb_datum::Text;
use photondb_plan::shapes::RelationTerm;
use photondb_reql::{Ast, ReqlError, TermId, TermType, decode_term, encode};

use crate::limits::{SHAPES_BYTES_MAX, SHAPES_MAX};

const DEFAULT_DATABASE: &str = "test";
/// Maximum number of relations that lead to the rows of a shape.
const RELATIONS_MAX: usize = 4;

/// The name that a table has on the server and in its replicas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName {
    /// Its database.
    pub database: Text,
    /// Its name there.
    pub name: Text,
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.database, self.name)
    }
}

/// A query that selects whole rows of one table, by their own content or by their relation to another such query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The table.
    pub table: TableName,
    /// The term in the drivers' JSON. Equal queries have the same text.
    pub query: Text,
}

impl Shape {
    /// Reads a term in the drivers' JSON.
    pub fn parse(query: &str) -> Result<(Self, Ast), ReqlError> {
        let ast = decode_term(query.as_bytes())?;
        Ok((Self::of(&ast)?, ast))
    }

    /// Checks the form of a query.
    pub fn of(ast: &Ast) -> Result<Self, ReqlError> {
        let table = selected_table(ast, ast.root(), RELATIONS_MAX).ok_or_else(|| {
            ReqlError::logic(format!(
                "A shape is a table, perhaps with `get`, `getAll`, `between` and `filter`. Their arguments cannot depend on \
                 the time, on chance or on other rows, except in `getAll(r.args(SHAPE(\"field\")))`, up to {RELATIONS_MAX} levels deep."
            ))
        })?;
        Ok(Self { table, query: String::from_utf8_lossy(&encode(ast, ast.root())).into_owned().into() })
    }
}

/// Fails if there are too many shapes, or their queries are too long.
pub(crate) fn check_sizes<'a>(queries: impl Iterator<Item = &'a Text>) -> Result<(), ReqlError> {
    let (count, bytes) = queries.fold((0, 0), |(count, bytes), query| (count + 1, bytes + query.len()));
    if count <= SHAPES_MAX && bytes <= SHAPES_BYTES_MAX {
        return Ok(());
    }
    Err(ReqlError::resource_limit(format!(
        "A replica may follow {SHAPES_MAX} shapes, whose queries have {SHAPES_BYTES_MAX} bytes together."
    )))
}

fn selected_table(ast: &Ast, mut term: TermId, relations_max: usize) -> Option<TableName> {
    while matches!(
        ast.term_type(term),
        TermType::Get | TermType::GetAll | TermType::Between | TermType::Filter
    ) {
        if let Some(relation) = RelationTerm::of(ast, term) {
            selected_table(ast, relation.parent, relations_max.checked_sub(1)?)?;
            term = relation.table;
            break;
        }

        let (input, arguments) = ast.args(term).split_first()?;
        let mut others = arguments.iter().chain(ast.optargs(term).iter().map(|(_, option)| option));
        term = others.all(|other| ast.determinism(*other).allows_sharing()).then_some(*input)?;
    }
    if ast.term_type(term) != TermType::Table || !ast.optargs(term).is_empty() {
        return None;
    }
    let text = |id: &TermId| ast.constant(*id)?.as_text().cloned();
    let (name, rest) = ast.args(term).split_last()?;
    let database = match rest {
        [] => DEFAULT_DATABASE.into(),
        [database] if ast.term_type(*database) == TermType::Db => text(ast.args(*database).first()?)?,
        _ => return None,
    };
    Some(TableName { database, name: text(name)? })
}
