//! The TypeScript type of the keys of an index.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::DeclaredColumn;
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, TermId, TermType as T};
use photondb_table::ColumnType;

use super::Description;
use super::declared::value_type;
use super::shape::Shape;
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::session::Session;

/// The type follows from declared columns if possible, and otherwise from the sample. It stays unknown for indexes that
/// are not searched by the values of their function.
pub fn keys_of(
    session: &mut Session,
    table: &Description,
    sample: &Term,
    index: &Datum,
) -> Result<String, CommandError> {
    let is_set = |option: &str| field(index, &[option]).is_truthy();
    let Some(TextQuery { ast, .. }) = function_of(index).filter(|_| !is_set("geo") && !is_set("kind")) else {
        return Ok("unknown".to_owned());
    };

    let keys = DeclaredKeys { ast: &ast, table };
    let declared = ast.args(ast.root()).last().and_then(|body| keys.key(*body, is_set("multi")));
    match declared {
        Some(text) => Ok(text),
        None => Ok(sampled_keys(session, sample, Term::from(&ast), is_set("multi"))?.text(3)),
    }
}

/// Takes the function out of the text `indexCreate('name', function(row) { return …; }, {options})`.
fn function_of(index: &Datum) -> Option<TextQuery> {
    let (name, query) = index.get("index").zip(index.get("query"))?;
    let arguments = query.as_str()?.strip_prefix(&format!("indexCreate('{}', ", name.as_str()?))?;
    let (body, _) = arguments.rsplit_once("; }")?;
    TextQuery::parse(&format!("{body}; }}")).ok()
}

/// Evaluates the function for the sample. If it fails, the keys are unknown.
fn sampled_keys(
    session: &mut Session,
    sample: &Term,
    function: Term,
    is_multi: bool,
) -> Result<Shape, CommandError> {
    let mut keys = Shape::default();
    let value_of = |row| Term::call(T::Funcall, &[function, row], &[]).default(Datum::Null);
    let values = match session.run(&sample.map(Term::function(value_of))) {
        Err(error) if error.query().is_some() => return Ok(keys),
        values => values?,
    };
    for value in values.as_array().into_iter().flatten() {
        let each = match value {
            Datum::Array(items) if is_multi => items.to_vec(),
            value => vec![value],
        };
        // Indexes have no entries for null and objects.
        each.iter().filter(|key| !key.is_null() && !key.is_plain_object()).for_each(|key| keys.add(key));
    }
    Ok(keys)
}

/// The function of an index that consists of declared columns.
struct DeclaredKeys<'a> {
    ast: &'a Ast,
    table: &'a Description,
}

impl DeclaredKeys<'_> {
    fn key(&self, id: TermId, is_multi: bool) -> Option<String> {
        match (self.ast.term_type(id), self.ast.args(id)) {
            // An index of only some rows.
            (T::Branch, [_, key, other]) if self.is_null(*other) => self.key(*key, is_multi),
            (T::MakeArray, [first, rest @ ..]) if !is_multi => {
                // The first parts alone can be a bound.
                let optional = |part: &TermId| Some(format!(", ({})?", self.part(*part)?));
                let rest: String = rest.iter().map(optional).collect::<Option<_>>()?;
                Some(format!("[{}{rest}]", self.part(*first)?))
            }
            _ => self.column(id).map(|column| self.values_of(column, is_multi)),
        }
    }

    fn part(&self, id: TermId) -> Option<String> {
        let column = self.column(id)?;
        let text = self.values_of(column, false);
        Some(if column.is_nullable { format!("{text} | null") } else { text })
    }

    fn values_of(&self, column: &DeclaredColumn, is_multi: bool) -> String {
        let column_type =
            ColumnType { is_array: column.column_type.is_array && !is_multi, ..column.column_type };
        value_type(column_type, &self.table.labels(&column.name))
    }

    /// The column whose values a query gives for a term.
    fn column(&self, id: TermId) -> Option<&DeclaredColumn> {
        let ast = self.ast;
        match (ast.term_type(id), ast.args(id)) {
            (T::Bracket | T::GetField, [row, name]) if ast.term_type(*row) == T::Var => {
                self.table.columns.get(ast.constant(*name)?.as_str()?).filter(|column| !column.has_json())
            }
            (T::Default, [value, fallback]) if self.is_null(*fallback) => self.column(*value),
            // SQL puts a nullable column behind a flag, which queries leave out.
            (T::Branch, [_, _, wrapped]) => match (ast.term_type(*wrapped), ast.args(*wrapped)) {
                (T::MakeArray, [flag, value]) if matches!(ast.constant(*flag), Some(Datum::Bool(_))) => {
                    self.column(*value)
                }
                _ => None,
            },
            _ => None,
        }
    }

    fn is_null(&self, id: TermId) -> bool {
        self.ast.constant(id).is_some_and(Datum::is_null)
    }
}
