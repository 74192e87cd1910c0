//! The ranges to which conditions confine the values of a document.

use std::ops::Bound::{Excluded, Included, Unbounded};

use photondb_datum::Datum;
use photondb_reql::TermType as T;
use photondb_table::DatumRange;

use super::advance::BRANCH_COST;
use super::analysis::Analysis;
use super::formula::{BASE, Formula};
use crate::explain::is_unknown;

/// A disjunction with more branches gives no bounds.
pub(super) const BRANCHES_MAX: usize = 1000;
/// So many branches are hardly more work than a single condition.
const FREE_BRANCHES: usize = 4;
/// Further bounds are ignored, so that a set of them fits into a word.
const BOUNDS_MAX: usize = 32;

/// A formula has a value in a range, or has an element in it.
#[derive(Clone)]
pub(super) struct Bound {
    pub(super) subject: Formula,
    pub(super) is_element: bool,
    pub(super) range: DatumRange,
}

/// What holds for each document that some conditions keep.
#[derive(Clone, Default)]
pub(super) struct Bounds {
    pub(super) all: Vec<Bound>,
    /// Of each of these lists, at least one branch holds.
    pub(super) disjunctions: Vec<Vec<Self>>,
    /// Whether the conditions also drop documents for which `all` holds.
    pub(super) is_loose: bool,
}

impl Bounds {
    pub(super) fn of<'f>(conditions: impl IntoIterator<Item = &'f Formula>) -> Self {
        let mut bounds = Self::default();
        conditions.into_iter().for_each(|condition| bounds.add_condition(condition));
        bounds
    }

    /// The position of the bound for the value of a formula.
    pub(super) fn position(&self, subject: &Formula) -> Option<usize> {
        self.all.iter().position(|bound| !bound.is_element && bound.subject.is_same(subject))
    }

    pub(super) fn range(&self, subject: &Formula) -> Option<&DatumRange> {
        Some(&self.all[self.position(subject)?].range)
    }

    /// The values that are the same in all documents.
    pub(super) fn equalities(&self) -> impl Iterator<Item = (&Formula, &Datum)> {
        let values = self.all.iter().filter(|bound| !bound.is_element);
        values.filter_map(|bound| Some((&bound.subject, bound.range.as_point()?)))
    }

    pub(super) fn add(&mut self, bound: Bound) {
        match self.position(&bound.subject).filter(|_| !bound.is_element) {
            Some(known) => self.all[known].range = self.all[known].range.intersection(&bound.range),
            None if self.all.len() < BOUNDS_MAX && bound.subject.is_of(BASE) => self.all.push(bound),
            None => self.is_loose = true,
        }
    }

    pub(super) fn add_condition(&mut self, condition: &Formula) {
        let Formula::Call(term, operands) = condition else {
            self.is_loose = true;
            return;
        };

        match (*term, &operands[..]) {
            (T::And, _) => operands.iter().for_each(|operand| self.add_condition(operand)),
            (T::Or, _) => self.add_disjunction(operands.iter().map(|operand| Self::of([operand]))),
            (T::Eq | T::Lt | T::Le | T::Gt | T::Ge, [_, _, ..]) => {
                operands.windows(2).for_each(|pair| self.add_comparison(&pair[0], *term, &pair[1]));
            }
            (T::During, [time, start, end, options @ ..]) => {
                let is = |option: Option<&Formula>, wanted| matches!(option, Some(Formula::Constant(bound)) if bound.as_str() == Some(wanted));
                self.add_comparison(time, if is(options.first(), "open") { T::Gt } else { T::Ge }, start);
                self.add_comparison(time, if is(options.get(1), "closed") { T::Le } else { T::Lt }, end);
            }
            (T::Contains, [Formula::Constant(Datum::Array(values)), subject]) => {
                let equal = |value| Self::of([&subject.clone().compared(T::Eq, value)]);
                self.add_disjunction(values.iter().take(BRANCHES_MAX + 1).map(equal));
            }
            (T::Contains, [list, sought @ ..]) => {
                // A value that is sought twice must occur twice.
                self.is_loose |= sought.len() != 1;
                sought.iter().for_each(|value| self.add_element(list, value));
            }
            (T::Match, [text, Formula::Constant(Datum::String(pattern))]) => {
                self.is_loose = true;
                if let Some(range) = prefix_range(pattern) {
                    self.add_range(text, range);
                }
            }
            _ => self.is_loose = true,
        }
    }

    fn add_comparison(&mut self, left: &Formula, relation: T, right: &Formula) {
        let (subject, value, is_mirrored) = match (left, right) {
            (subject, Formula::Constant(value)) if is_key(value) => (subject, value.clone(), false),
            (Formula::Constant(value), subject) if is_key(value) => (subject, value.clone(), true),
            _ => {
                self.is_loose = true;
                return;
            }
        };
        let range = match (relation, is_mirrored) {
            (T::Lt, false) | (T::Gt, true) => DatumRange::new(Unbounded, Excluded(value)),
            (T::Le, false) | (T::Ge, true) => DatumRange::new(Unbounded, Included(value)),
            (T::Gt, false) | (T::Lt, true) => DatumRange::new(Excluded(value), Unbounded),
            (T::Ge, false) | (T::Le, true) => DatumRange::new(Included(value), Unbounded),
            _ => DatumRange::point(value),
        };
        self.add_range(subject, range);
    }

    fn add_range(&mut self, subject: &Formula, range: DatumRange) {
        if let Some((value, fallback)) = with_default(subject)
            && !range.contains(fallback)
        {
            self.add_range(value, range.clone());
        }
        self.add(Bound { subject: subject.clone(), is_element: false, range });
    }

    fn add_element(&mut self, list: &Formula, sought: &Formula) {
        if let Some((value, Datum::Array(fallback))) = with_default(list)
            && fallback.is_empty()
        {
            self.add_element(value, sought);
        }
        match sought {
            Formula::Constant(value) if is_key(value) => {
                self.add(Bound {
                    subject: list.clone(),
                    is_element: true,
                    range: DatumRange::point(value.clone()),
                });
            }
            _ => self.is_loose = true,
        }
    }

    fn add_disjunction(&mut self, alternatives: impl Iterator<Item = Self>) {
        let mut branches = Vec::new();
        for mut alternative in alternatives {
            match alternative.disjunctions.pop() {
                Some(nested) if alternative.all.is_empty() => {
                    self.is_loose = true;
                    branches.extend(nested);
                }
                _ => branches.push(alternative),
            }
            if branches.len() > BRANCHES_MAX {
                break;
            }
        }

        if let [only] = &branches[..] {
            self.is_loose |= only.is_loose;
            only.all.iter().for_each(|bound| self.add(bound.clone()));
            return;
        }
        self.is_loose = true;
        let has_room = branches.len() <= BRANCHES_MAX && self.disjunctions.len() < BOUNDS_MAX;
        if has_room && branches.iter().all(|branch| !branch.all.is_empty()) {
            self.disjunctions.push(branches);
        }
    }
}

impl Analysis<'_> {
    /// The bounds of some conditions, without those that have too many branches to be worth examining now.
    pub(super) fn bounds<'f>(&self, conditions: impl IntoIterator<Item = &'f Formula>) -> Bounds {
        let mut bounds = Bounds::default();
        conditions.into_iter().for_each(|condition| self.add_bounds(&mut bounds, condition));
        bounds
    }

    pub(super) fn add_bounds(&self, bounds: &mut Bounds, condition: &Formula) {
        let branches = branches(condition).saturating_sub(FREE_BRANCHES);
        if self.advance.affords(branches as u64 * BRANCH_COST) {
            bounds.add_condition(condition);
        } else {
            bounds.is_loose = true;
        }
    }
}

/// The number of branches in the disjunctions of a condition.
fn branches(condition: &Formula) -> usize {
    let Formula::Call(term, operands) = condition else { return 0 };
    match (term, &operands[..]) {
        (T::And, _) => operands.iter().map(branches).sum(),
        (T::Or, _) => operands.iter().map(|operand| branches(operand).max(1)).sum(),
        (T::Contains, [Formula::Constant(Datum::Array(values)), _]) => values.len(),
        _ => 0,
    }
}

fn with_default(formula: &Formula) -> Option<(&Formula, &Datum)> {
    let Formula::Call(T::Default, operands) = formula else { return None };
    let [value, Formula::Constant(fallback)] = &operands[..] else { return None };
    Some((value, fallback))
}

/// Whether the place of a value among the keys of an index is certain.
pub(super) fn is_key(value: &Datum) -> bool {
    matches!(value, Datum::Bool(_) | Datum::Number(_) | Datum::String(_))
        || value.is_time()
        || is_unknown(value)
}

/// The strings that a regular expression such as `^abc` can match.
fn prefix_range(pattern: &str) -> Option<DatumRange> {
    let rest = pattern.strip_prefix('^').filter(|rest| !rest.contains('|'))?;
    let is_literal = |character: char| character.is_alphanumeric() || " -_@/:,".contains(character);
    let length = rest.find(|character| !is_literal(character)).unwrap_or(rest.len());
    let mut prefix = rest[..length].to_owned();

    // What follows may make the last character optional, even from behind flags or an empty quotation.
    if !rest[length..].starts_with(['.', '[', '$']) && length < rest.len() {
        prefix.pop();
    }

    let mut end = prefix.clone();
    let last = end.pop()?;
    end.push(char::from_u32(u32::from(last) + 1)?);
    Some(DatumRange::new(Included(prefix.into()), Excluded(end.into())))
}
