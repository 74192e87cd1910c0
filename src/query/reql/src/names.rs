//! The tables and indexes that a query names by constants.

use photondb_datum::Text;

use crate::ast::{Ast, TermId};
use crate::term::TermType;

/// A table as a query names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedTable {
    /// Its database, or `None` for the default one.
    pub database: Option<Text>,
    /// Its name.
    pub name: Text,
}

impl Ast {
    /// The table of a term `table`, unless it has options or depends on the evaluation.
    pub fn named_table(&self, id: TermId) -> Option<NamedTable> {
        if self.term_type(id) != TermType::Table {
            return None;
        }

        let text = |id: &TermId| self.constant(*id)?.as_text().cloned();
        let (database, name) = match (self.args(id), self.optargs(id)) {
            ([name], []) => (None, name),
            ([database, name], []) if self.term_type(*database) == TermType::Db => {
                (Some(text(self.args(*database).first()?)?), name)
            }
            _ => return None,
        };
        Some(NamedTable { database, name: text(name)? })
    }

    /// The index in the options of a term, with its table.
    pub fn named_index(&self, id: TermId) -> Option<(NamedTable, Text)> {
        let option = self.optarg(id, "index")?;
        let name = match self.term_type(option) {
            TermType::Asc | TermType::Desc => *self.args(option).first()?,
            _ => option,
        };
        let index = self.constant(name)?.as_text()?.clone();

        // A join searches its second table.
        let position = if self.term_type(id) == TermType::EqJoin { 2 } else { 0 };
        let mut source = *self.args(id).get(position)?;
        while self.term_type(source) != TermType::Table {
            source = *self.args(source).first()?;
        }
        Some((self.named_table(source)?, index))
    }
}
