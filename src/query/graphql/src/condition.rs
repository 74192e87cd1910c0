//! The argument `where`. A comparison with a field that is null or missing is false, and `not` makes it true.

use photondb_catalog::graphql::ExposedField;
use photondb_datum::{Datum, Text};
use photondb_reql::{TermId, TermType as T};
use photondb_table::ScalarType;

use crate::arguments::{Arguments, entries, items};
use crate::error::{Error, Result};
use crate::rows::KEY_TYPES;
use crate::scalars::{check_order, is_indexable, is_ordered, to_operand};
use crate::source::Source;
use crate::tree::{Tree, Variable};

pub(crate) enum Condition {
    All(Vec<Self>),
    Any(Vec<Self>),
    Not(Box<Self>),
    /// A column is neither null nor missing.
    Present(Text),
    /// Compares a column with a value. For `Contains`, the value is a list that contains it.
    Compare(Text, T, Datum),
    /// A column has this type of ReQL.
    HasType(Text, &'static str),
}

/// Reads the conditions on one table.
pub(crate) struct ConditionReader<'a> {
    pub(crate) source: &'a Source,
    pub(crate) arguments: &'a Arguments<'a>,
    pub(crate) is_for_write: bool,
}

impl ConditionReader<'_> {
    /// The conditions that must all hold.
    pub(crate) fn read(&self, value: &Datum) -> Result<Vec<Condition>> {
        self.arguments.count_condition()?;
        let mut all = Vec::new();
        for (name, value) in entries(value) {
            refuse_null(&name, &value)?;
            match name.as_str() {
                "and" => {
                    let parts: Vec<_> = items(&value)
                        .iter()
                        .map(|item| self.read_part(&name, item))
                        .collect::<Result<_>>()?;
                    self.refuse_empty(&name, parts.is_empty())?;
                    all.extend(parts.into_iter().flatten());
                }
                "or" => {
                    let branches = items(&value)
                        .into_iter()
                        .map(|item| self.read_part(&name, &item).map(Condition::All));
                    all.push(Condition::Any(branches.collect::<Result<_>>()?));
                }
                "not" => all.push(Condition::All(self.read(&value)?).negated()),
                _ => self.read_comparisons(self.source.field(&name)?, &value, &mut all)?,
            }
        }
        Ok(all)
    }

    fn read_part(&self, connective: &str, part: &Datum) -> Result<Vec<Condition>> {
        self.refuse_empty(connective, entries(part).next().is_none())?;
        self.read(part)
    }

    /// JavaScript sends an empty object for `{eq: undefined}`.
    fn refuse_empty(&self, name: &str, is_empty: bool) -> Result<()> {
        if self.is_for_write && is_empty {
            return Err(Error::Invalid(format!(
                "In `where`, `{name}` has an empty condition, which would match all rows."
            )));
        }
        Ok(())
    }

    fn read_comparisons(&self, field: &ExposedField, filter: &Datum, all: &mut Vec<Condition>) -> Result<()> {
        self.refuse_empty(&field.name, entries(filter).next().is_none())?;
        let column = || field.column.clone();
        for (operator, value) in entries(filter) {
            self.arguments.count_condition()?;
            refuse_null(&operator, &value)?;
            let relation = match operator.as_str() {
                // An object or an array is returned as null there.
                "isNull" if !value.is_truthy() && !field.is_declared && is_indexable(field) => {
                    all.push(Condition::Any(KEY_TYPES.map(|name| Condition::HasType(column(), name)).into()));
                    continue;
                }
                "isNull" => {
                    let present = Condition::Present(column());
                    all.push(if value.is_truthy() { present.negated() } else { present });
                    continue;
                }
                "in" => {
                    let values: Result<Vec<_>> =
                        items(&value).iter().map(|item| to_operand(field, item)).collect();
                    all.push(Condition::Compare(column(), T::Contains, values?.into()));
                    continue;
                }
                "eq" => T::Eq,
                "ne" => T::Ne,
                _ if !is_ordered(field) => {
                    return Err(Error::Invalid(format!("`{}` has no order for `{operator}`.", field.name)));
                }
                "lt" => T::Lt,
                "le" => T::Le,
                "gt" => T::Gt,
                _ => T::Ge,
            };
            let operand = to_operand(field, &value)?;
            let uses_order = !matches!(relation, T::Eq | T::Ne);
            if uses_order {
                check_order(field, &operand)?;
            }

            // ReQL orders all values, so that any string is greater than any number.
            let may_be_mixed =
                !(field.is_declared && is_indexable(field)) && field.column_type.scalar != ScalarType::BigInt;
            if may_be_mixed && uses_order {
                all.push(Condition::HasType(column(), operand.type_name()));
            }
            all.push(Condition::Compare(column(), relation, operand));
        }
        Ok(())
    }
}

fn refuse_null(name: &str, value: &Datum) -> Result<()> {
    if value.is_null() {
        return Err(Error::Invalid(format!(
            "In `where`, `{name}` is null. Use `isNull` to find null, or leave it out."
        )));
    }
    Ok(())
}

impl Condition {
    pub(crate) fn negated(self) -> Self {
        Self::Not(Box::new(self))
    }

    /// Whether it only holds for rows whose value in an indexable field can be a key.
    pub(crate) fn implies_key(&self, field: &ExposedField) -> bool {
        match self {
            Self::All(parts) => parts.iter().any(|part| part.implies_key(field)),
            Self::Any(parts) => parts.iter().all(|part| part.implies_key(field)),
            Self::Not(_) => false,
            Self::HasType(name, _) | Self::Compare(name, T::Eq | T::Contains, _) => *name == field.column,
            Self::Present(name) | Self::Compare(name, ..) => field.is_declared && *name == field.column,
        }
    }

    /// A term that never fails.
    fn term(&self, tree: &Tree, source: &Source, row: Variable) -> TermId {
        let if_present = |column: &Text, test| {
            if source.is_required(column) { test } else { tree.term(T::And, [tree.has(row, column), test]) }
        };
        match self {
            Self::All(parts) => tree.term(T::And, parts.iter().map(|part| part.term(tree, source, row))),
            Self::Any(parts) => tree.term(T::Or, parts.iter().map(|part| part.term(tree, source, row))),
            Self::Not(inner) => tree.term(T::Not, [inner.term(tree, source, row)]),
            Self::Present(column) => tree.has(row, column),
            Self::Compare(column, relation, value) => {
                let mut operands = [tree.field(row, column), tree.value(value.clone())];
                if *relation == T::Contains {
                    operands.reverse();
                }
                if_present(column, tree.term(*relation, operands))
            }
            Self::HasType(column, name) => {
                let found = tree.term(T::TypeOf, [tree.field(row, column)]);
                if_present(column, tree.term(T::Eq, [found, tree.value(*name)]))
            }
        }
    }
}

/// The rows for which all conditions hold.
pub(crate) fn filter<'c>(
    tree: &Tree,
    source: &Source,
    rows: TermId,
    conditions: impl IntoIterator<Item = &'c Condition>,
) -> TermId {
    let mut conditions = conditions.into_iter().peekable();
    if conditions.peek().is_none() {
        return rows;
    }
    tree.each(T::Filter, rows, |row| tree.term(T::And, conditions.map(|it| it.term(tree, source, row))))
}
