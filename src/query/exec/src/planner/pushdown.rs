//! Moving filters towards the table, and the reshaping of rows away from it.

use photondb_plan::read::Rewrite;
use photondb_reql::TermType as T;
use photondb_table::Types;

use super::analysis::{Action, Analysis, Step};
use super::formula::{BASE, Formula};
use super::formula_function::FilterRole;
use crate::error::Result;
use crate::sequence::{Sequence, Source, Stage, Terminal};
use crate::terms::order::OrderKeys;

impl Analysis<'_> {
    /// Applies all rewrites except the choice of an index for a scan.
    pub(crate) fn rewrite(&mut self, sequence: &mut Sequence, terminal: Option<&Terminal>) -> Result<()> {
        let is_table = matches!(sequence.source, Source::Table(_));
        if let Some(Terminal::Count) = terminal {
            if !self.take_reshaping(sequence).is_empty() {
                self.env.note_rewrite(|| "counts the rows without reshaping them".to_owned());
            }
            if is_table && self.count_in_index(sequence).is_some() {
                return Ok(());
            }
        }

        self.simplify_stages(sequence);
        self.add_semi_joins();
        self.filter_early(sequence);
        if is_table && !self.base().is_scanned() {
            self.improve_named_source(sequence, terminal)?;
        }
        Ok(())
    }

    /// Removes the last stages, as far as they return one row for each row and cannot fail.
    pub(crate) fn take_reshaping(&mut self, sequence: &mut Sequence) -> Vec<Stage> {
        while let Some(last) = self.stages.last()
            && self.env.allows(Rewrite::Projections)
            && self.steps[last.steps.clone()].iter().all(|step| step.action != Action::Keep)
            && self.are_proven(last.steps.clone())
        {
            self.steps.truncate(last.steps.start);
            self.stages.pop();
            self.row = Formula::Opaque;
        }
        sequence.take_stages(self.stages.len())
    }

    fn simplify_stages(&self, sequence: &mut Sequence) {
        for (position, stage) in self.stages.iter().enumerate().rev() {
            let steps = &self.steps[stage.steps.clone()];
            if stage.is_unused
                && self.env.allows(Rewrite::Projections)
                && self.are_proven(stage.steps.clone())
            {
                sequence.remove_stage(position);
                self.env.note_rewrite(|| "omits a `merge` whose fields are dropped again".to_owned());
            } else if stage.has_evaluated_subquery
                && steps.iter().all(|step| step.formula.is_of(BASE))
                && self.are_proven(stage.steps.clone())
                && let Some(filter) = conjunction(steps).to_filter(self.env, FilterRole::Required)
            {
                sequence.stages[position] = filter;
                self.env.note_rewrite(|| {
                    "runs the subquery of a `filter` once, because it does not use the row".to_owned()
                });
            }
        }
    }

    /// Tests the documents for the conditions that the query only tests after costly work.
    fn filter_early(&self, sequence: &mut Sequence) {
        if !self.env.allows(Rewrite::Filters) {
            return;
        }

        let is_movable =
            |step: &Step| step.is_late && step.action == Action::Keep && step.formula.is_of(BASE);
        let proven = &self.steps[..self.proven_steps(is_movable)];
        if !proven.iter().any(is_movable) {
            return;
        }

        let condition = conjunction(proven.iter().filter(|step| is_movable(step)));
        if let Some(filter) = condition.to_filter(self.env, FilterRole::Shortcut) {
            sequence.base_mut().insert_stage(0, filter);
            self.note_early_filter(&condition, "reshaped or joined");
        }
    }

    fn note_early_filter(&self, condition: &Formula, later: &str) {
        let table = &self.base().read.table.name;
        self.env.note_rewrite(|| match condition.field_paths().join("`, `") {
            fields if fields.is_empty() => format!("filters `{table}` before its rows are {later}"),
            fields => format!("filters `{table}` by `{fields}` before its rows are {later}"),
        });
    }

    /// Filters a sequence that is about to be sorted, as some stages after the sort will. Returns whether these stages then
    /// keep every row and fail for none, so that they need only see the rows that are needed.
    pub(crate) fn filter_before_sort(
        &mut self,
        sequence: &mut Sequence,
        keys: &OrderKeys,
        later: &[Stage],
    ) -> bool {
        let sorted_row = [self.row.clone()];
        let keys: Vec<_> = keys.functions().map(|key| self.apply(key, &sorted_row)).collect();
        let (first_stage, first_step) = (self.stages.len(), self.steps.len());
        self.add_stages(later);
        if !keys.iter().all(|key| self.is_within(key, Types::ANY)) {
            return false;
        }

        // The filters right after the sort see the same rows as before it.
        let mut next_step = first_step;
        for (stage, summary) in later.iter().zip(&self.stages[first_stage..]) {
            let is_movable = matches!(stage, Stage::Filter { .. }) && self.env.allows(Rewrite::Filters);
            if !is_movable || !self.are_proven(summary.steps.clone()) {
                break;
            }
            sequence.insert_stage(sequence.stages.len(), stage.clone());
            self.note_early_filter(&conjunction(&self.steps[summary.steps.clone()]), "sorted");
            next_step = summary.steps.end;
        }

        let rest = next_step..self.steps.len();
        let drops_rows = |step: &&Step| step.action == Action::Keep && !self.keeps_all(&step.formula);
        let conditions: Vec<_> = self.steps[rest.clone()].iter().filter(drops_rows).collect();
        if conditions.is_empty() {
            return self.env.allows(Rewrite::Projections) && self.are_proven(rest);
        }

        let condition = conjunction(conditions);
        if !self.env.allows(Rewrite::Filters) || !condition.is_of(BASE) || !self.are_proven(0..rest.end) {
            return false;
        }
        let Some(filter) = condition.to_filter(self.env, FilterRole::Required) else { return false };
        sequence.base_mut().insert_stage(0, filter);
        self.note_early_filter(&condition, "sorted");
        self.env.allows(Rewrite::Projections)
    }

    /// Whether a condition only drops rows without a field that all rows have.
    pub(super) fn keeps_all(&self, condition: &Formula) -> bool {
        matches!(condition, Formula::Call(T::TypeOf, _)) && self.is_within(condition, Types::VALUES)
    }
}

fn conjunction<'s>(steps: impl IntoIterator<Item = &'s Step>) -> Formula {
    Formula::Call(T::And, steps.into_iter().map(|step| step.formula.clone()).collect())
}
