//! Proving that a formula fails for no row.

use std::ops::Range;
use std::sync::Arc;

use photondb_datum::{Datum, FieldLookup, Text};
use photondb_reql::TermType as T;
use photondb_table::Types;

use super::analysis::{Action, Analysis, Input, Presence, Step};
use super::formula::{BASE, Formula, InputId};
use super::table_facts::TableFacts;
use crate::path::Path;
use crate::terms::string;

/// A survey may read so many documents for each one that the query has paid for in full.
const SURVEYED_PER_READ_ROW: u64 = 4;
/// A calculation with at most so many nodes does not overflow. See [`Types::NUMBER_MAX`].
const CALCULATION_SIZE_MAX: usize = 11;

impl<'a> Analysis<'a> {
    /// Runs proofs that must not look at the data.
    pub(super) fn statically<R>(&self, prove: impl FnOnce() -> R) -> R {
        let before = self.is_static.replace(true);
        let result = prove();
        self.is_static.set(before);
        result
    }

    fn is_proven(&self, step: &Step) -> bool {
        match step.action {
            Action::Keep => self.is_within(&step.formula, Types::ANY),
            Action::Require(types) => self.is_within(&step.formula, types),
        }
    }

    pub(crate) fn never_fails(&self) -> bool {
        self.are_proven(0..self.steps.len())
    }

    pub(super) fn are_proven(&self, steps: Range<usize>) -> bool {
        self.steps[steps].iter().all(|step| self.is_proven(step))
    }

    /// The number of first steps that fail for no row. Proofs can be costly, so it ends with the last useful condition.
    pub(super) fn proven_steps(&self, is_useful: impl Fn(&Step) -> bool) -> usize {
        let last = self.steps.iter().rposition(|step| step.action == Action::Keep && is_useful(step));
        self.steps
            .iter()
            .take(last.map_or(0, |last| last + 1))
            .take_while(|step| self.is_proven(step))
            .count()
    }

    /// Whether a formula has one of some types for every row. It then raises no error, except that for a missing value
    /// if the types allow it.
    pub(super) fn is_within(&self, formula: &Formula, allowed: Types) -> bool {
        // An operand may be missing if the result may be.
        let missing = allowed & Types::MISSING;
        let has = |operand: &Formula, types: Types| self.is_within(operand, types | missing);
        let may_be_object = allowed.contains(Types::OBJECT);

        match formula {
            Formula::Constant(value) => allowed.contains(Types::of(value.view())),
            Formula::Field { input, path } => self.is_field_within(formula, *input, path, allowed),
            Formula::Call(term, operands) => {
                self.is_always_indexed(formula, allowed)
                    || self.is_call_within(formula, *term, operands, allowed)
            }
            Formula::Object(fields) => {
                may_be_object && fields.iter().all(|(_, value)| has(value, Types::VALUES))
            }
            Formula::Merged(parts) => {
                may_be_object
                    && parts.iter().all(|part| has(part, Types::OBJECT))
                    && self.are_inner_objects_mergeable(&parts[0], &parts[1])
            }
            Formula::Projected(object, _) => may_be_object && has(object, Types::OBJECT | null_if(missing)),
            Formula::Unknown { gives, needs } => {
                allowed.contains(*gives) && needs.iter().all(|(needed, types)| has(needed, *types))
            }
            Formula::Opaque => false,
        }
    }

    /// Whether the objects that a patch spells out can be merged into the fields that they meet. Times and geometries
    /// are objects too, and become invalid if they get other fields.
    fn are_inner_objects_mergeable(&self, object: &Formula, patch: &Formula) -> bool {
        let no_object = Types::ANY - Types::OBJECT - Types::TIMES - Types::OTHER;
        patch.inner_objects().iter().all(|(name, new)| {
            let old = self.field_of(object, name);
            let kind =
                if let Formula::Constant(value) = new { Types::of(value.view()) } else { Types::OBJECT };
            if self.is_within(&old, no_object) {
                true
            } else if kind == Types::OBJECT {
                self.is_within(&old, no_object | Types::OBJECT) && self.are_inner_objects_mergeable(&old, new)
            } else {
                Types::TIMES.contains(kind) && self.is_within(&old, no_object | Types::TIMES)
            }
        })
    }

    fn is_call_within(&self, call: &Formula, term: T, operands: &[Formula], allowed: Types) -> bool {
        let missing = allowed & Types::MISSING;
        let null = null_if(missing);
        let has = |operand: &Formula, types: Types| self.is_within(operand, types | missing);
        let all_have =
            |operands: &[Formula], types: Types| operands.iter().all(|operand| has(operand, types));
        let gives = |types: Types| allowed.contains(types);

        match (term, operands) {
            (T::Eq | T::Ne | T::Lt | T::Le | T::Gt | T::Ge | T::Not, _) => {
                gives(Types::BOOL) && all_have(operands, Types::VALUES)
            }
            (T::And | T::Or, _) => gives(Types::BOOL) && all_have(operands, allowed),
            (T::Default, [value, fallback]) => {
                has(fallback, allowed) && has(value, allowed | Types::NULL | Types::MISSING)
            }
            (T::Branch, [test, values @ ..]) if values.len() == 2 => {
                all_have(values, allowed) && has(test, Types::VALUES)
            }
            (T::TypeOf, [value]) => gives(Types::STRING) && has(value, Types::VALUES),

            (T::GetField, [object, Formula::Constant(Datum::String(_))]) => {
                gives(Types::ANY) && has(object, Types::OBJECT | null)
            }
            (T::HasFields, [object, selectors @ ..]) => {
                gives(Types::BOOL) && are_selectors(selectors) && has(object, Types::OBJECT)
            }
            (T::MakeArray, _) => gives(Types::ARRAYS) && all_have(operands, Types::VALUES),
            (T::Contains, [list, sought @ ..]) => {
                gives(Types::BOOL) && all_have(sought, Types::VALUES) && has(list, Types::ARRAYS | null)
            }
            (T::Count, [list]) => gives(Types::NUMBER) && has(list, Types::ARRAYS | Types::STRINGS | null),
            (T::IsEmpty, [list]) => gives(Types::BOOL) && has(list, Types::ARRAYS | null),
            (T::Nth | T::Bracket, [list, Formula::Constant(Datum::Number(position))]) => {
                gives(Types::ANY) && f64::from(*position as i16) == *position && has(list, Types::ARRAYS)
            }

            (T::Upcase | T::Downcase, [text]) => gives(Types::STRINGS) && has(text, Types::STRINGS | null),
            (T::CoerceTo, [value, Formula::Constant(Datum::String(name))]) => {
                name.eq_ignore_ascii_case("string")
                    && gives(Types::STRINGS)
                    && has(value, Types::NUMBERS | Types::STRINGS | Types::BOOL)
            }
            (T::Match, [text, Formula::Constant(Datum::String(pattern))]) => {
                gives(Types::OBJECT | Types::NULL)
                    && string::is_match(pattern, "").is_ok()
                    && has(text, Types::STRINGS | null)
            }
            (T::Add, _) if gives(Types::STRINGS) && all_have(operands, Types::STRINGS) => true,
            (T::Add | T::Sub | T::Mul | T::Div | T::Floor | T::Ceil | T::Round, _) => {
                gives(Types::NUMBERS)
                    && call.size() <= CALCULATION_SIZE_MAX
                    && self.is_calculation(call, missing)
            }

            (T::During, [_, _, _, ..]) => gives(Types::BOOL) && all_have(&operands[..3], Types::TIMES),
            (T::ToEpochTime | T::Year | T::Month | T::Day | T::DayOfWeek | T::Hours | T::Minutes, [time]) => {
                gives(Types::NUMBER) && has(time, Types::TIME)
            }
            (T::ToIso8601, [time]) => gives(Types::STRINGS) && has(time, Types::TIME),
            (T::Date, [time]) => gives(Types::TIMES) && has(time, Types::TIME),
            _ => false,
        }
    }

    /// Whether it only combines numbers of moderate size.
    fn is_calculation(&self, formula: &Formula, missing: Types) -> bool {
        match formula {
            Formula::Call(T::Add | T::Sub | T::Mul | T::Floor | T::Ceil | T::Round, operands) => {
                operands.iter().all(|operand| self.is_calculation(operand, missing))
            }
            Formula::Call(T::Div, operands) => match &operands[..] {
                [dividend, Formula::Constant(Datum::Number(divisor))] => {
                    divisor.abs() * Types::NUMBER_MAX >= 1.0 && self.is_calculation(dividend, missing)
                }
                _ => false,
            },
            number => self.is_within(number, Types::NUMBER | missing),
        }
    }

    fn is_field_within(&self, field: &Formula, input: InputId, path: &Arc<[Text]>, allowed: Types) -> bool {
        let (table, presence) = match self.inputs.get(input) {
            Some(Input::Table(table, presence)) => (table, presence),
            Some(Input::Rows(rows)) => {
                let path: Vec<_> = path.iter().cloned().map(FieldLookup::new).collect();
                return rows.iter().all(|row| allowed.contains(Types::at(row.view(), &path)));
            }
            None => return false,
        };

        let without_document = if path.is_empty() { Types::NULL } else { Types::MISSING };
        let is_presence_allowed = match presence {
            Presence::Always => true,
            Presence::Optional => allowed.contains(Types::MISSING),
            Presence::FoundBy(key) if !allowed.contains(without_document) => self.is_always_found(key, table),
            Presence::FoundBy(key) => {
                // Lookups of lookups are not followed, because proving them could take exponential time.
                (0..input).any(|earlier| key.is_of(earlier) && !self.is_looked_up(earlier))
                    && self.is_within(key, Types::PRIMARY_KEYS | allowed & Types::MISSING)
            }
        };
        if !is_presence_allowed {
            return false;
        }

        match &path[..] {
            [] => allowed.contains(Types::OBJECT),
            [_] if allowed.contains(Types::ANY) => true,
            [name] if *name == table.read.table.primary_key && allowed.contains(Types::VALUES) => true,
            _ if self.is_always_indexed(field, allowed) => true,
            _ => self.survey(|rows| table.types(path, rows)).is_some_and(|types| allowed.contains(types)),
        }
    }

    fn is_always_found(&self, key: &Formula, table: &TableFacts<'a>) -> bool {
        let Formula::Field { input, path } = key else { return false };
        let Some(Input::Table(referring, Presence::Always)) = self.inputs.get(*input) else { return false };
        self.survey(|rows| referring.refers_to(path, table, rows).then_some(())).is_some()
    }

    fn is_looked_up(&self, input: InputId) -> bool {
        matches!(self.inputs[input], Input::Table(_, Presence::FoundBy(_)))
    }

    /// Whether an index shows that a formula has a value for each document. That works for any terms, and reads none.
    fn is_always_indexed(&self, formula: &Formula, allowed: Types) -> bool {
        if self.is_static.get() || !allowed.contains(Types::VALUES) || !formula.is_of(BASE) {
            return false;
        }
        let table = self.base();
        let mut indexes = table.indexes().iter();
        indexes
            .any(|index| index.parts().iter().any(|part| part.is_same(formula)) && table.is_complete(index))
    }

    /// Runs a survey, which gets the number of documents that it may read. `None` also if the query is cheap enough
    /// without one.
    pub(super) fn survey<R>(&self, survey: impl FnOnce(u64) -> Option<R>) -> Option<R> {
        if self.is_static.get() {
            return None;
        }
        let cost =
            *self.unproven_cost.get_or_init(|| self.statically(|| self.fewest_rows(&self.proven_bounds())));
        if cost < self.few_rows() {
            return None;
        }

        let paid = if self.env.explainer().is_some() { cost } else { cost.min(self.advance.budget()) };
        let found = survey(if paid < cost { paid } else { cost.saturating_mul(SURVEYED_PER_READ_ROW) });
        // A transaction never gets a survey.
        if found.is_none() && paid < cost && self.env.transaction().is_none() {
            self.advance.try_again_later();
        }
        found
    }
}

/// Most terms treat null like a missing value.
fn null_if(missing: Types) -> Types {
    if missing == Types::NONE { Types::NONE } else { Types::NULL }
}

fn are_selectors(selectors: &[Formula]) -> bool {
    selectors.iter().all(|selector| match selector {
        Formula::Constant(selector) => Path::of_arguments(std::slice::from_ref(selector)).is_ok(),
        _ => false,
    })
}
