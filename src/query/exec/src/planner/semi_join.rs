//! Starting a join from its right side, if conditions leave only a few rows of that.
//!
//! Their keys become a condition of the left side, for which an index can then be chosen. The join itself stays, and with it
//! the order of the pairs.

use photondb_datum::Datum;
use photondb_plan::read::Rewrite;
use photondb_reql::TermType as T;

use super::analysis::{Action, Analysis, Input, Presence, Step};
use super::bounds::BRANCHES_MAX;
use super::candidates::Candidate;
use super::formula::{BASE, Formula, InputId};
use super::formula_function::FilterRole;
use crate::explain::unknown_value;
use crate::sequence::{Sequence, Source, Stage, TableSource};

/// Two values that are equal in each row: one of an input, and one of an earlier input.
struct Link {
    own: Formula,
    earlier: Formula,
}

impl Analysis<'_> {
    pub(super) fn add_semi_joins(&mut self) {
        // The additional read would count towards the limit of a restricted user.
        let is_restricted = self.env.query().is_ok_and(|query| query.is_restricted());
        if self.inputs.len() == 1
            || is_restricted
            || !self.env.allows(Rewrite::Joins)
            || !self.env.is_repeatable()
        {
            return;
        }

        for input in (BASE + 1..self.inputs.len()).rev() {
            if !self.is_restricted(input, usize::MAX) {
                continue;
            }
            let proven =
                self.proven_steps(|step| step.formula.is_of(input) || link(&step.formula, input).is_some());
            if let Some(formula) = self.semi_join(input, proven) {
                self.steps.insert(proven, Step { formula, action: Action::Keep, is_late: true });
            }
        }
    }

    /// Whether the first steps leave only a part of an input.
    fn is_restricted(&self, input: InputId, steps: usize) -> bool {
        match &self.inputs[input] {
            Input::Table(table, _) if matches!(table.read.source, TableSource::All) => {
                self.conditions(steps).any(|condition| condition.is_of(input))
            }
            _ => true,
        }
    }

    /// The condition that a row has a partner in an input, according to the first steps.
    fn semi_join(&self, input: InputId, steps: usize) -> Option<Formula> {
        let conditions: Vec<_> =
            self.conditions(steps).filter(|it| it.is_of(input)).map(|it| it.moved_to(BASE)).collect();
        let link = match &self.inputs[input] {
            Input::Table(_, Presence::Optional) => return None,
            Input::Table(table, Presence::FoundBy(key)) => {
                conditions.iter().any(needs_document).then_some(())?;
                Link { own: Formula::field(input, &table.read.table.primary_key), earlier: key.clone() }
            }
            _ => self.conditions(steps).find_map(|condition| link(condition, input))?,
        };

        let left_rows = self.fewest_rows(&self.proven_bounds());
        if left_rows < self.narrowing.rows_min || !self.is_restricted(input, steps) {
            return None;
        }
        let site = self.env.ast.root();
        let rows = match &self.inputs[input] {
            // The join compares each left row with them anyway.
            Input::Rows(rows) => Sequence::new(Source::Items(rows.clone()), false, site),
            Input::Table(table, _) => {
                let bounds = self.bounds(&conditions);
                let candidates = table.indexes().iter().map(|index| Candidate::new(index, &bounds));
                let indexed = candidates.filter(|candidate| !candidate.prefix.is_empty());
                let cost = match indexed.map(|it| table.entries(it.index, it.range()).unwrap_or(0)).min() {
                    Some(entries) => entries,
                    None => table.source_rows().filter(|rows| *rows <= left_rows)?,
                };
                self.advance.affords(cost).then_some(())?;

                let is_whole = matches!(table.read.source, TableSource::All);
                Sequence::table(if is_whole { table.scan() } else { table.read.clone() }, site)
            }
        };

        if self.env.explainer().is_some() {
            self.env.note_rewrite(|| {
                "reads the right side of a join first, and if it has few rows, only their partners".to_owned()
            });
            return Some(link.earlier.among(Datum::array([unknown_value()])));
        }

        let has_key = Formula::Call(T::TypeOf, vec![link.own.clone()]);
        let filter = Formula::Call(T::And, conditions).to_filter(self.env, FilterRole::Required)?;
        let keys = rows.with(filter).with(has_key.to_filter(self.env, FilterRole::Required)?);
        let keys = keys.with(Stage::Map(link.own.to_function(self.env)?));
        let keys = keys.window(0, Some(BRANCHES_MAX as u64 + 1)).collect(self.env).ok()?;
        (keys.len() <= BRANCHES_MAX).then(|| link.earlier.among(Datum::Array(keys)))
    }
}

fn link(condition: &Formula, input: InputId) -> Option<Link> {
    let Formula::Call(T::Eq, operands) = condition else { return None };
    let [left, right] = &operands[..] else { return None };

    // A constant is of every input.
    let is_earlier = |value: &Formula| (0..input).any(|earlier| value.is_of(earlier));
    let is_link = |(own, earlier): &(&Formula, &Formula)| {
        own.is_of(input) && !is_earlier(own) && is_earlier(earlier) && !earlier.is_of(input)
    };
    let (own, earlier) = [(left, right), (right, left)].into_iter().find(is_link)?;
    Some(Link { own: own.clone(), earlier: earlier.clone() })
}

/// Whether a condition drops a row whose document is null, because it reads a field of it.
fn needs_document(condition: &Formula) -> bool {
    match condition {
        Formula::Field { path, .. } => !path.is_empty(),
        Formula::Call(T::Eq | T::Ne | T::Lt | T::Le | T::Gt | T::Ge | T::Contains | T::Match, operands) => {
            operands.iter().take(2).any(needs_document)
        }
        _ => false,
    }
}
