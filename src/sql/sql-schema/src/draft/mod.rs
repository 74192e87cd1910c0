//! The definition of a table while a statement changes it. Nothing is stored until the [change](crate::change) is committed.

mod columns;
mod computed;
mod computed_indexes;
mod constraints;
mod files;
mod indexes;
mod lexeme_indexes;
mod like;
mod sequences;
mod settings;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::Arc;

use photondb_base::{DatabaseId, TableId};
use photondb_catalog::{self as catalog, IndexOptions, State};
use photondb_datum::{Datum, Text};
use photondb_reql::TermType;
use photondb_reql::text::TextQuery;
use photondb_sql_functions::quote_identifier;
use photondb_sql_plan::{BoundStatement, Expr, Table, TableColumn, ast, identifier, parse_expression};
use photondb_sql_value::{Error, Result, SqlState, Type};
use photondb_table::Declarations;

pub(crate) use self::constraints::check_reference_types;
pub(crate) use self::files::cannot_convert;
use self::settings::Settings;
pub(crate) use self::settings::stream_access;
use crate::describe::{HIDDEN_KEY, describe, key_columns, needs_sample};
use crate::hidden_columns::{is_hidden_index, visible_declarations};
use crate::host::Host;
use crate::notes::Notes;

/// Maximum length of a generated name in bytes, as in PostgreSQL.
const NAME_BYTES_MAX: usize = 63;

/// A new or changed table.
pub(crate) struct Draft<'a> {
    pub host: &'a dyn Host,
    pub state: Arc<State>,
    pub old: Option<Arc<catalog::Table>>,
    /// The id of the old table, until the commit decides to replace that.
    pub id: TableId,
    pub database: DatabaseId,
    /// Its names and columns, by which expressions are bound.
    pub table: Table,
    /// The columns of the old table, which the expressions of steps read.
    pub old_columns: Vec<TableColumn>,
    /// This and the declarations lack the [hidden columns](crate::hidden_columns).
    pub primary_key: Text,
    pub declarations: Declarations,
    pub notes: Notes,
    /// The indexes that belong to no key.
    pub indexes: BTreeMap<String, IndexOptions>,
    pub content: Content,
    /// Complete documents that a copy gets in addition to those of the old table.
    pub loaded: Arc<[Datum]>,
    /// Whether its keys or identities change in a way that only a copy can do.
    pub needs_copy: bool,
    /// Whether the principal has asked for this change, which then needs permissions. Otherwise, it follows from another one.
    pub is_requested: bool,
    /// The identity columns that start again.
    pub restarted: Vec<Text>,
    /// The generated columns of a new table, whose calls are bound when all columns are known.
    unbound_columns: Vec<String>,
    /// The columns that row rules read. Rules distinguish a missing field from null, so a copy must not add these.
    pub ruled_columns: Vec<Text>,
    /// Whether its keys and indexes begin with the user.
    pub is_per_user: bool,
    pub settings: Settings,
    /// The former ids of the tables that the change replaces, by their new ones.
    pub predecessors: BTreeMap<TableId, TableId>,
}

/// Where the documents of a table come from.
pub(crate) enum Content {
    /// They stay as they are.
    Unchanged,
    /// They get some changes, in place or in a copy.
    Copy(Vec<Step>),
    /// They are the rows of a query.
    Query(Box<BoundStatement>),
    Empty,
}

/// A change of each document.
#[derive(Clone)]
pub(crate) enum Step {
    Remove(Text),
    Rename(Text, Text),
    Compute(Text, Type, Expr),
    /// Casts each value of an undeclared field from its own type.
    Convert(Text, Type),
    /// Computes a field unless the document has it.
    Complete(Text, Type, Expr),
    /// Changes nothing, but fails if the check with this name is false.
    Verify(Text, Expr),
    /// Fills a new identity column.
    Number(Text),
}

impl<'a> Draft<'a> {
    /// A table without columns.
    pub fn new(host: &'a dyn Host, state: &Arc<State>, database: &catalog::Database, name: &str) -> Self {
        Self {
            host,
            state: Arc::clone(state),
            old: None,
            id: host.catalog().new_table_id(),
            database: database.id,
            table: Table { schema: database.name.to_string(), name: name.to_owned(), ..Table::default() },
            old_columns: Vec::new(),
            primary_key: HIDDEN_KEY.into(),
            declarations: Declarations::NONE,
            notes: Notes { infers_columns: Some(false), ..Notes::default() },
            indexes: BTreeMap::new(),
            content: Content::Unchanged,
            loaded: Arc::default(),
            needs_copy: false,
            is_requested: true,
            is_per_user: false,
            ruled_columns: Vec::new(),
            restarted: Vec::new(),
            unbound_columns: Vec::new(),
            settings: Settings::default(),
            predecessors: BTreeMap::new(),
        }
    }

    /// An existing table, without its inferred columns.
    pub fn from_table(host: &'a dyn Host, state: &Arc<State>, old: &Arc<catalog::Table>) -> Self {
        let keys = old.declarations().indexes(&old.primary_key);
        let own = old.confirmed_indexes().filter(|index| keys.iter().all(|key| *key.name != index.name));
        let own = own.filter(|index| !is_hidden_index(old, &index.name));
        let (primary_key, declarations) = visible_declarations(old);
        let table = describe(state, old, &[]);
        let notes = Notes::read(old);
        let mut declarations = declarations.into_owned();
        declarations.checks.retain(|check| notes.checked_enum(&check.name).is_none());
        Self {
            host,
            state: Arc::clone(state),
            old: Some(Arc::clone(old)),
            id: old.id,
            database: old.database,
            old_columns: table.columns.clone(),
            table,
            primary_key,
            declarations,
            notes,
            indexes: own.map(|index| (index.name.to_string(), indexes::options(index))).collect(),
            content: Content::Unchanged,
            loaded: Arc::default(),
            needs_copy: false,
            is_requested: false,
            is_per_user: old.declarations().is_per_user(),
            ruled_columns: Vec::new(),
            restarted: Vec::new(),
            unbound_columns: Vec::new(),
            settings: Settings::default(),
            predecessors: BTreeMap::new(),
        }
    }

    /// Adds the columns that the session has inferred. They stay visible if others are declared.
    pub fn infer_columns(&mut self) -> Result<()> {
        if self.old.as_deref().is_some_and(needs_sample)
            && let Some(seen) = self.host.schema().table(Some(&self.table.schema), &self.table.name)?
        {
            self.notes.infers_columns = Some(true);
            self.table.columns.clone_from(&seen.columns);
            self.old_columns.clone_from(&seen.columns);
        }
        Ok(())
    }

    /// Has the documents of an existing table changed. Without a step, they are copied.
    pub fn rewrite(&mut self, step: Option<Step>) {
        self.needs_copy |= step.is_none();
        match &mut self.content {
            Content::Copy(steps) => steps.extend(step),
            Content::Unchanged if self.old.is_some() => {
                self.content = Content::Copy(step.into_iter().collect())
            }
            _ => {}
        }
    }

    /// Makes it a table that stands for something else, and can have no rows.
    pub fn refuse_rows(&mut self, kind: &str) {
        let function = format!("row => r.error(\"The table stands for {kind} of SQL.\")").into();
        let name = kind.rsplit(' ').next().unwrap_or(kind).into();
        self.declarations.checks = vec![photondb_table::Check { name, function }];
    }

    pub fn steps(&self) -> &[Step] {
        if let Content::Copy(steps) = &self.content { steps } else { &[] }
    }

    pub fn key_columns(&self) -> &[Text] {
        key_columns(&self.declarations, &self.primary_key)
    }

    pub fn position(&self, column: &str) -> Result<usize> {
        self.table.columns.iter().position(|known| known.name == column).ok_or_else(|| {
            let message = format!("column \"{column}\" of relation \"{}\" does not exist", self.table.name);
            Error::new(SqlState::UNDEFINED_COLUMN, message)
        })
    }

    /// PostgreSQL's name for a constraint or an index, with a number if that is taken.
    pub fn generated_name(&self, columns: &[Text], label: &str) -> String {
        let columns = columns.iter().map(Text::as_str).collect::<Vec<_>>().join("_");
        let name = |number: usize| {
            let label = if number == 0 { label.to_owned() } else { format!("{label}{number}") };
            let mut parts = [self.table.name.clone(), columns.clone(), label];
            while parts.iter().filter(|part| !part.is_empty()).map(|part| part.len() + 1).sum::<usize>()
                > NAME_BYTES_MAX + 1
            {
                let longer = usize::from(parts[0].len() <= parts[1].len());
                parts[longer].pop();
            }
            parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("_")
        };
        (0..)
            .map(name)
            .find(|name| self.constraint(name).is_none() && !self.is_relation(name))
            .unwrap_or_default()
    }
}

/// Calls `visit` for each column that an expression names, and removes the names of tables from it.
fn visit_columns(expr: &mut ast::Expr, mut visit: impl FnMut(&mut ast::Ident)) {
    // The parser takes the name of an argument for an expression.
    let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(expr, |expr| {
        if let ast::Expr::Function(ast::Function { args: ast::FunctionArguments::List(list), .. }) = expr {
            for argument in &mut list.args {
                if let ast::FunctionArg::ExprNamed { name: ast::Expr::Identifier(name), arg, operator } =
                    argument
                {
                    let name = name.clone();
                    let arg = arg.clone();
                    let operator = operator.clone();
                    *argument = ast::FunctionArg::Named { name, arg, operator };
                }
            }
        }
        ControlFlow::Continue(())
    });

    let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(expr, |expr| {
        if let ast::Expr::CompoundIdentifier(parts) = expr
            && let Some(last) = parts.pop()
        {
            *expr = ast::Expr::Identifier(last);
        }
        if let ast::Expr::Identifier(name) = expr {
            visit(name);
        }
        ControlFlow::Continue(())
    });
}

/// The text of an expression as it is stored, and the columns that it names.
pub(crate) fn normalized(mut expr: &ast::Expr) -> (String, Vec<Text>) {
    while let ast::Expr::Nested(inner) = expr {
        expr = inner;
    }
    let mut expr = expr.clone();
    let mut names = Vec::new();
    visit_columns(&mut expr, |ident| {
        let name = identifier(ident);
        *ident = if ident.quote_style.is_some() { column_ident(&name) } else { ast::Ident::new(&name) };
        names.push(name.into());
    });
    names.sort();
    names.dedup();
    (expr.to_string(), names)
}

/// The text of an expression in which each `nextval` keeps its usual form. `sqlparser` writes the names of types in capitals.
pub(crate) fn stored_text(expr: &ast::Expr) -> String {
    with_usual_sequences(&expr.to_string())
}

fn with_usual_sequences(text: &str) -> String {
    text.replace("'::REGCLASS)", "'::regclass)")
}

/// An identifier that is only quoted if necessary.
pub(crate) fn column_ident(name: &str) -> ast::Ident {
    let needs_quotes =
        quote_identifier(name) != name || !matches!(parse_expression(name), Ok(ast::Expr::Identifier(_)));
    if needs_quotes { ast::Ident::with_quote('"', name) } else { ast::Ident::new(name) }
}

/// Whether the text of an expression names a column.
pub fn mentions(text: &str, column: &str) -> bool {
    parse_expression(text).is_ok_and(|expr| normalized(&expr).1.contains(&column.into()))
}

fn with_renamed_column(text: &str, old: &str, new: &str) -> Result<String> {
    let mut expr = parse_expression(text)?;
    visit_columns(&mut expr, |ident| {
        if identifier(ident) == old {
            *ident = column_ident(new);
        }
    });
    Ok(expr.to_string())
}

/// Whether the text of a ReQL query may read a field, also as the key of an object, like `filter({city: "Oslo"})`.
pub(crate) fn reql_query_mentions(text: &str, field: &str) -> bool {
    fn has_name(value: &Datum, field: &str) -> bool {
        match value {
            Datum::Array(items) => items.iter().any(|item| has_name(&item, field)),
            Datum::Object(fields) => {
                fields.iter().any(|(key, value)| key.as_str() == field || has_name(&value, field))
            }
            value => value.as_str() == Some(field),
        }
    }
    let is_in_tree = |TextQuery { ast, .. }: TextQuery| {
        ast.terms().any(|(id, term)| {
            let options = ast.optargs(id);
            let mut operands = ast.args(id).iter().chain(options.iter().map(|(_, value)| value));
            term == TermType::MakeObj && options.iter().any(|(key, _)| key.as_str() == field)
                || operands.any(|operand| ast.constant(*operand).is_some_and(|value| has_name(value, field)))
        })
    };
    reql_mentions(text, field) || TextQuery::parse(text).is_ok_and(is_in_tree)
}

/// Whether the text of a ReQL function may read a field.
pub(crate) fn reql_mentions(text: &str, field: &str) -> bool {
    text.split(['"', '\'', '`', '.']).any(|part| part.trim_end_matches('\\') == field)
}

pub(crate) fn repeated_column(name: &str) -> Error {
    Error::new(SqlState::DUPLICATE_COLUMN, format!("column \"{name}\" specified more than once"))
}
