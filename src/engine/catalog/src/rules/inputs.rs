//! The tables and indexes that rules name.

use photondb_datum::Text;
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, TermId, TermType};

use super::{LookedUpTable, Rules};

/// A table that rules read, or an index by which they do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleInput {
    /// The table.
    pub table: LookedUpTable,
    /// The name of the index.
    pub index: Option<Text>,
}

impl Rules {
    /// What they name in `with` and `references`, possibly with repetitions.
    pub fn inputs(&self) -> Vec<RuleInput> {
        let whole = |table| RuleInput { table, index: None };
        let mut inputs: Vec<_> = self.referenced_tables().cloned().map(whole).collect();
        for (_, function) in &self.with {
            // A function that cannot be read closes its table.
            let Ok(TextQuery { ast, .. }) = TextQuery::parse(function) else { continue };
            for (id, term) in ast.terms() {
                match term {
                    TermType::Table => inputs.extend(LookedUpTable::of_term(&ast, id).map(whole)),
                    _ => inputs.extend(used_index(&ast, id)),
                }
            }
        }
        inputs
    }
}

/// The index in the options of a term.
fn used_index(ast: &Ast, id: TermId) -> Option<RuleInput> {
    let option = ast.optarg(id, "index")?;
    let name = match ast.term_type(option) {
        TermType::Asc | TermType::Desc => *ast.args(option).first()?,
        _ => option,
    };
    let index = ast.constant(name)?.as_text()?.clone();

    let position = if ast.term_type(id) == TermType::EqJoin { 2 } else { 0 };
    let mut source = *ast.args(id).get(position)?;
    while ast.term_type(source) != TermType::Table {
        source = *ast.args(source).first()?;
    }
    Some(RuleInput { table: LookedUpTable::of_term(ast, source)?, index: Some(index) })
}

impl LookedUpTable {
    /// The table that a term `table` names, unless that depends on the evaluation.
    pub fn of_term(ast: &Ast, id: TermId) -> Option<Self> {
        let text = |id: &TermId| ast.constant(*id)?.as_text().cloned();
        let (database, name) = match (ast.args(id), ast.optargs(id)) {
            ([name], []) => (None, name),
            ([database, name], []) if ast.term_type(*database) == TermType::Db => {
                (Some(text(ast.args(*database).first()?)?), name)
            }
            _ => return None,
        };
        Some(Self { database, name: text(name)? })
    }
}
