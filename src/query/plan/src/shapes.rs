//! The interface of shapes: the selections of rows that an application's replica follows.

use photondb_base::IndexId;
use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, ReqlError, TermId, TermType};

use crate::feed::{FeedPlan, Wake};
use crate::live::{Difference, LiveRows};

/// The plan of a shape.
pub struct ShapePlan {
    /// Selects its rows, apart from the relation.
    pub rows: FeedPlan,
    /// Keeps only the rows that are related to those of another selection.
    pub relation: Option<Box<Relation>>,
}

/// Relates the rows of a shape to those of a parent, whose own rows are not sent.
pub struct Relation {
    /// The parent.
    pub parent: ShapePlan,
    /// Where its rows have the keys.
    pub keys: KeyField,
    /// The index in which these are looked up. `None` for the primary key.
    pub index: Option<IndexId>,
    /// Whether the table of the related rows allows long primary keys.
    pub has_long_keys: bool,
}

/// The field of a parent's rows by which related rows are found.
#[derive(Clone, Debug)]
pub enum KeyField {
    /// It has one key, as in `parent("id")`.
    Value(Text),
    /// It has an array of keys, as in `parent.concatMap(row => row("labels"))`.
    Elements(Text),
}

/// A term of the form `table.getAll(r.args(parent("field")), {index})`.
pub struct RelationTerm {
    /// The input of `getAll`.
    pub table: TermId,
    /// The selection of the parent.
    pub parent: TermId,
    /// Where its rows have the keys.
    pub keys: KeyField,
    /// The option `index`.
    pub index: Option<Text>,
}

impl RelationTerm {
    /// `None` if the term has another form.
    pub fn of(ast: &Ast, id: TermId) -> Option<Self> {
        let parts = |id: TermId| (ast.term_type(id), ast.args(id));
        let text = |id: TermId| ast.constant(id)?.as_text().cloned();
        let field = |id: TermId| match parts(id) {
            (TermType::Bracket | TermType::GetField, &[input, name]) => Some((input, text(name)?)),
            _ => None,
        };

        let (TermType::GetAll, &[table, arguments]) = parts(id) else { return None };
        let (TermType::Args, &[mut values]) = parts(arguments) else { return None };
        if ast.term_type(table) != TermType::Table || ast.determinism(values).allows_sharing() {
            return None;
        }
        let index = match ast.optargs(id) {
            [] => None,
            [(name, index)] if name.as_str() == "index" => Some(text(*index)?),
            _ => return None,
        };

        // These terms do not change which keys there are.
        loop {
            values = match parts(values) {
                (TermType::CoerceTo, &[input, target]) if text(target)?.eq_ignore_ascii_case("array") => {
                    input
                }
                (TermType::Distinct, &[input]) if ast.optargs(values).is_empty() => input,
                _ => break,
            };
        }
        if let Some((parent, name)) = field(values) {
            // The field of a single row is itself the array of arguments.
            let is_row = ast.term_type(parent) == TermType::Get;
            let keys = if is_row { KeyField::Elements(name) } else { KeyField::Value(name) };
            return Some(Self { table, parent, keys, index });
        }

        let (TermType::ConcatMap, &[parent, function]) = parts(values) else { return None };
        let (TermType::Func, &[_, body]) = parts(function) else { return None };
        let (row, name) = field(body)?;
        let is_parameter = matches!(ast.term_type(row), TermType::Var | TermType::ImplicitVar);
        is_parameter.then_some(Self { table, parent, keys: KeyField::Elements(name), index })
    }
}

/// Some shapes, which move together from one snapshot to the next. Each is known by its position. All methods may block.
pub trait Shapes: Send {
    /// Sets the callback for changes after the last [`Shapes::advance`].
    fn on_ready(&mut self, wake: Wake);

    /// Moves to the newest snapshot. Returns the changed rows of each shape, or `None` if changes were lost.
    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>, ReqlError>;

    /// Whether there are further changes, for which the callback may not be called.
    fn is_behind(&self) -> bool;

    /// The rows of a shape in the snapshot. A row may occur several times.
    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>, ReqlError>;

    /// A row that the scan of this snapshot has returned, by its primary key.
    fn get(&self, shape: usize, key: &Datum) -> Result<Option<Datum>, ReqlError>;

    /// Releases the snapshot, which is not read any more.
    fn release(&mut self);

    /// Fails if the reader may no longer see the same rows. Must be called between reading rows and sending them.
    fn check_rights(&self) -> Result<(), ReqlError> {
        Ok(())
    }
}
