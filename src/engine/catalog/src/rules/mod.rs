//! The `rules` of a table: which rows restricted users may read and write.
//!
//! Their functions are ReQL text, which only the evaluator understands.

mod field;
mod field_rules;
mod parse;
mod stored;

use photondb_datum::{Datum, Text};

pub use field::{FieldKind, RuleField};
pub use field_rules::FieldRule;
pub use parse::RulesError;
pub use stored::TableRules;
pub(crate) use stored::{has_unfinished_index, set};

/// The value of `rules`.
#[derive(Clone, Debug, PartialEq)]
pub struct Rules {
    /// The field that assigns a row to a `uid`.
    pub owner: Option<RuleField>,
    /// Maximum number of rows for each owner.
    pub rows_max: Option<u64>,
    /// The names and functions of the values that are added to `auth`.
    pub with: Vec<(Text, Text)>,
    /// A row is visible if one of them holds. That of `owner` is the first.
    pub read: Vec<ReadClause>,
    /// Which rows may be inserted.
    pub insert: WriteRule,
    /// Which rows may be changed.
    pub update: WriteRule,
    /// Which rows may be deleted.
    pub delete: WriteRule,
    /// The fields that not everyone may read or write.
    pub field_rules: Vec<FieldRule>,
    /// Whether rows may get fields that a table from `CREATE TABLE` has not declared.
    pub allows_undeclared: bool,
    /// Whether they only stand in for rules that will follow. Then they have no clauses, and deny every write.
    pub is_paused: bool,
    described: Datum,
}

/// A reason why a row is visible.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadClause {
    /// Its place in the rules: `owner`, `read` or `read[0]`.
    pub name: Text,
    /// The value that the user set.
    pub described: Datum,
    /// What it compares.
    pub test: ClauseTest,
    /// The function `where`, which must hold, too.
    pub condition: Option<Text>,
}

/// What a clause compares. Arrays match by any element.
#[derive(Clone, Debug, PartialEq)]
pub enum ClauseTest {
    /// Nothing.
    None,
    /// A field of the row with the field of `auth` that has this name.
    FieldAndAuth(RuleField, Text),
    /// A field of the row with a constant.
    FieldAndValue(RuleField, Datum),
    /// A field of `auth` with a constant.
    AuthAndValue(Text, Datum),
    /// A field of the row with the primary keys of the rows that the user sees in another table.
    Reference(RuleField, LookedUpTable),
}

/// A table that rules read, in `with` or `references`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LookedUpTable {
    /// Its database. `None` for that of the table with the rules.
    pub database: Option<Text>,
    /// Its name.
    pub name: Text,
}

/// Which rows may be written in one way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteRule {
    /// None.
    Deny,
    /// Those that are visible before and after the write.
    Visible,
    /// Those that belong to the user before and after the write.
    Owned,
    /// Those for which this function returns `true`.
    Function(Text),
}

impl Rules {
    /// Maximum number of references that lead from one table to the next.
    pub const REFERENCE_DEPTH_MAX: usize = 8;

    /// The value of `rules` that closes a table for a moment.
    pub fn paused() -> Datum {
        Datum::object([(parse::PAUSED, Datum::Bool(true))])
    }

    /// The tables that the clauses refer to, possibly with repetitions.
    pub fn referenced_tables(&self) -> impl Iterator<Item = &LookedUpTable> {
        self.read.iter().filter_map(|clause| match &clause.test {
            ClauseTest::Reference(_, table) => Some(table),
            _ => None,
        })
    }

    /// Whether they have `with` or `references`.
    pub(crate) fn reads_tables(&self) -> bool {
        !self.with.is_empty() || self.referenced_tables().next().is_some()
    }

    /// The value of `rules`, without the keys that were null.
    pub fn describe(&self) -> Datum {
        self.described.clone()
    }

    /// The fields of rows that the clauses compare, possibly with repetitions.
    pub fn fields(&self) -> impl Iterator<Item = &RuleField> {
        self.read.iter().filter_map(ReadClause::field)
    }
}

impl ReadClause {
    /// The field of rows that it compares.
    pub fn field(&self) -> Option<&RuleField> {
        match &self.test {
            ClauseTest::FieldAndAuth(field, _)
            | ClauseTest::FieldAndValue(field, _)
            | ClauseTest::Reference(field, _) => Some(field),
            ClauseTest::None | ClauseTest::AuthAndValue(..) => None,
        }
    }
}
