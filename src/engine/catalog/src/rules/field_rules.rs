//! The rules for single fields of a row.

use photondb_datum::{Datum, Text};

use super::parse::{clauses, object, without_nulls};
use super::{ClauseTest, ReadClause, Rules, RulesError};
use crate::model::Table;
use crate::sql_text::has_name;

/// Maximum number of fields with rules.
const FIELDS_MAX: usize = 256;
const PLACE: &str = "fields";

/// Who may read and write a field of the rows that they see.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldRule {
    /// A field at the top of a row.
    pub name: Text,
    /// It is shown if one of them holds.
    pub read: Vec<ReadClause>,
    /// It may get a value if one of them holds.
    pub write: Vec<ReadClause>,
}

impl FieldRule {
    /// Whether some user who sees a row may not see this field.
    pub fn may_hide(&self) -> bool {
        self.read.iter().all(|clause| clause.test != ClauseTest::None)
    }
}

/// Parses the value of `fields`. `row_clauses` decide which rows are visible.
pub(super) fn parse(
    setting: &Datum,
    primary_key: &str,
    row_clauses: &[ReadClause],
) -> Result<Vec<FieldRule>, RulesError> {
    let fields = without_nulls(object(PLACE, setting, &[])?);
    if fields.len() > FIELDS_MAX {
        return Err(RulesError::new(PLACE, format!("It can have at most {FIELDS_MAX} fields.")));
    }
    let rules: Vec<_> =
        fields.iter().map(|(name, rule)| field_rule(&name, &rule, primary_key)).collect::<Result<_, _>>()?;

    // Whether a clause holds tells something about the value that it compares.
    let deciding = || row_clauses.iter().chain(rules.iter().flat_map(|rule| &rule.read));
    for rule in rules.iter().filter(|rule| rule.may_hide()) {
        let compares =
            |clause: &&ReadClause| clause.field().and_then(|field| field.path().next()) == Some(&rule.name);
        let is_own = |clause: &ReadClause| rule.read.iter().any(|own| own.test == clause.test);
        if let Some(clause) = deciding().filter(compares).find(|clause| !is_own(clause)) {
            let problem = format!(
                "`{}` compares this field, and would reveal it. Add the same clause here.",
                clause.name
            );
            return Err(RulesError::new(&format!("{PLACE}.{}.read", rule.name), problem));
        }
    }
    Ok(rules)
}

fn field_rule(name: &str, setting: &Datum, primary_key: &str) -> Result<FieldRule, RulesError> {
    let place = format!("{PLACE}.{name}");
    if name == primary_key {
        return Err(RulesError::new(&place, "The primary key cannot have a rule."));
    }
    if name.contains('.') {
        return Err(RulesError::new(&place, "Only fields at the top of a row can have rules."));
    }

    let parts = without_nulls(object(&place, setting, &["read", "write"])?);
    let part = |key: &str, value: Datum| {
        let clauses = clauses(&format!("{place}.{key}"), Some(value), primary_key)?;
        let is_plain =
            |it: &&ReadClause| it.condition.is_none() && !matches!(it.test, ClauseTest::Reference(..));
        match clauses.iter().find(|clause| !is_plain(clause)) {
            Some(clause) => Err(RulesError::new(
                &clause.name,
                "The rule of a field has neither `where` nor `references`.",
            )),
            None => Ok(clauses),
        }
    };
    let read = part("read", parts.get("read").unwrap_or(Datum::Bool(true)))?;
    let write = parts.get("write").map_or_else(|| Ok(read.clone()), |write| part("write", write))?;
    Ok(FieldRule { name: name.into(), read, write })
}

impl Rules {
    /// Whether they may hide a field from a user who sees its row.
    pub fn hides_fields(&self) -> bool {
        self.field_rules.iter().any(FieldRule::may_hide)
    }
}

impl Table {
    /// Whether a user who sees a row may not see this field of it.
    pub fn may_hide(&self, field: &str) -> bool {
        let mut rules = self.rules.iter().flat_map(|stored| &stored.rules.field_rules);
        rules.any(|rule| rule.may_hide() && self.fields_under(rule).any(|name| *name == *field))
    }

    /// The field of a rule, and the generated columns that are computed from it and have no rule of their own.
    pub fn fields_under<'a>(&'a self, rule: &'a FieldRule) -> impl Iterator<Item = &'a Text> {
        let has_no_rule = |column: &&Text| {
            self.rules.iter().flat_map(|stored| &stored.rules.field_rules).all(|other| other.name != **column)
        };
        std::iter::once(&rule.name).chain(self.generated_from(&rule.name).filter(has_no_rule))
    }

    /// The generated columns that read a field.
    pub(super) fn generated_from<'a>(&'a self, field: &'a str) -> impl Iterator<Item = &'a Text> {
        let declarations = self.declarations();
        let reads_field = move |column: &&Text| {
            let expression =
                declarations.sql_note("columns").and_then(|notes| notes.get(column)?.get("generated"));
            expression.as_ref().and_then(Datum::as_str).is_some_and(|text| has_name(text, field))
        };
        declarations.columns.iter().map(|column| &column.name).filter(reads_field)
    }
}
