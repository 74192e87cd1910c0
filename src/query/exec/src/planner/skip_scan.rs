//! Jumping from group to group in an index, if the groups are large and each needs only a count or its first rows.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use photondb_datum::Datum;
use photondb_plan::read::Rewrite;
use photondb_table::DatumRange;

use super::analysis::Analysis;
use super::bounds::{Bound, Bounds};
use super::candidates::Candidate;
use super::formula::Formula;
use super::ordered_walk::{FirstRowsPlan, Goal};
use super::table_facts::OrderedIndex;
use crate::memory::{Purpose, Reservation};
use crate::sequence::{Groups, Sequence, Source, Stage, TableRead, Terminal, TerminalAnswer};

/// A jump takes as long as reading so many documents by their keys, which the first rows of groups need anyway.
const LOOKUPS_PER_JUMP: u64 = 6;
/// Counts and distinct values come from columns instead, which is so many times faster.
const COLUMN_SPEEDUP: u64 = 8;
/// The size of the groups is judged after so many, and again whenever their number has doubled.
const GROUPS_UNJUDGED: u64 = 4;

/// The entries of an index, divided by the value of the part after a fixed prefix.
struct SkipScan<'s, 'a> {
    analysis: &'s Analysis<'a>,
    index: &'s OrderedIndex,
    bounds: Bounds,
    group: Formula,
    /// With smaller groups, reading all rows is cheaper.
    group_rows_min: u64,
}

impl Analysis<'_> {
    /// The result of a grouped sequence, or of `distinct`. `None` if all rows have to be read.
    pub(super) fn skip_scan(&self, sequence: &Sequence, terminal: &Terminal) -> Option<FirstRowsPlan> {
        let env = self.env;
        let table = self.base();
        let is_direct = !table.is_partitioned
            && table.read.table.view.is_none()
            && matches!(sequence.source, Source::Table(_));
        if !is_direct || !env.allows(Rewrite::Groups) || env.options.has_array_limit {
            return None;
        }

        let mut rows = sequence.try_clone()?;
        let stage = match (terminal, rows.stages.pop_if(|stage| matches!(stage, Stage::Group(_)))) {
            (Terminal::Count | Terminal::First(_) | Terminal::Extreme { .. }, Some(Stage::Group(stage)))
                if !stage.multi =>
            {
                Some(stage)
            }
            (Terminal::Distinct { .. }, None) if !rows.is_grouped() => None,
            _ => return None,
        };
        let mut analysis = Analysis::of(env, &rows)?;
        let row = analysis.row.clone();
        let group = match stage.as_ref().map(|stage| (stage.by_index, &stage.functions[..])) {
            None => row,
            Some((true, [])) => Formula::clone(&table.named_index()?.value),
            Some((false, [function])) => analysis.apply(function, &[row]),
            Some(_) => return None,
        };
        let goal = match terminal {
            Terminal::First(_) | Terminal::Extreme { .. } => Some(analysis.goal(terminal)?),
            _ => None,
        };

        let scan = SkipScan::choose(&analysis, group, goal.as_ref())?;
        if env.explainer().is_some() {
            let index = scan.index.description();
            env.note_rewrite(|| {
                format!("jumps from group to group in {index} instead, if the groups turn out to be large")
            });
            return None;
        }

        let values = scan.values()?;
        Some(FirstRowsPlan::Found(match terminal {
            Terminal::Distinct { counted: true } => {
                TerminalAnswer::Single(Datum::Number(values.len() as f64))
            }
            Terminal::Distinct { counted: false } => TerminalAnswer::Single(env.array(values).ok()?),
            _ => TerminalAnswer::Grouped(scan.groups(values, &rows, terminal, goal.as_ref())?),
        }))
    }
}

impl<'s, 'a> SkipScan<'s, 'a> {
    fn choose(analysis: &'s Analysis<'a>, group: Formula, goal: Option<&Goal>) -> Option<Self> {
        let table = analysis.base();
        let has_group = |index: &&OrderedIndex| {
            index.id.is_some() && !index.is_multi && index.parts().iter().any(|it| it.is_same(&group))
        };
        let mut indexes = table.indexes().iter().filter(has_group).peekable();
        indexes.peek()?;

        let conditions = analysis.conditions(usize::MAX).filter(|condition| !analysis.keeps_all(condition));
        let bounds = Some(analysis.bounds(conditions.chain([analysis.source_condition()?])))
            .filter(|it| !it.is_loose)?;
        let lookups = goal
            .map_or(LOOKUPS_PER_JUMP * COLUMN_SPEEDUP, |goal| LOOKUPS_PER_JUMP + goal.first.limit() as u64);
        let group_rows_min = lookups.saturating_mul(analysis.narrowing.rows_per_key_min);

        let mut scans = indexes.map(|index| Self {
            analysis,
            index,
            bounds: bounds.clone(),
            group: group.clone(),
            group_rows_min,
        });
        let scan = scans.find(|scan| scan.is_possible(goal))?;
        goal.map_or_else(|| analysis.never_fails(), |goal| analysis.fails_for_no_row(goal)).then_some(scan)
    }

    fn is_possible(&self, goal: Option<&Goal>) -> bool {
        let whole = Candidate::new(self.index, &self.bounds);
        let is_divided =
            self.index.parts().get(whole.prefix.len()).is_some_and(|part| part.is_same(&self.group));

        // Any value shows whether the entries of a group are in the wanted order.
        let is_sorted = |goal| {
            let bounds = self.bounds_within(DatumRange::point(Datum::Bool(true)));
            self.analysis.walk_of(Candidate::new(self.index, &bounds), goal, &bounds).is_some()
        };
        is_divided
            && whole.uses_all(&self.bounds)
            && goal.is_none_or(is_sorted)
            && self.analysis.base().is_complete(self.index)
    }

    fn bounds_within(&self, groups: DatumRange) -> Bounds {
        let mut bounds = self.bounds.clone();
        bounds.add(Bound { subject: self.group.clone(), is_element: false, range: groups });
        bounds
    }

    fn read(&self, groups: DatumRange) -> TableRead {
        let mut read = self.analysis.read_of(&Candidate::new(self.index, &self.bounds_within(groups)));
        read.pin(self.analysis.base().snapshot());
        read
    }

    fn count(&self, groups: DatumRange) -> Option<u64> {
        self.analysis.base().handle()?.count(&self.read(groups).into_operation(None).ok()?).ok()
    }

    /// The values of all groups in ascending order. `None` if the groups are too small.
    fn values(&self) -> Option<Vec<Datum>> {
        let env = self.analysis.env;
        let function = self.group.to_function(env)?;
        let mut values: Vec<Datum> = Vec::new();
        let mut memory = Reservation::new(Purpose::Groups);
        loop {
            let rest = DatumRange::new(values.last().cloned().map_or(Unbounded, Excluded), Unbounded);
            let Some(document) = Sequence::table(self.read(rest), env.ast.root()).first(env, 0).ok()? else {
                return Some(values);
            };

            // A group is named after its first row, and equal times or arrays may be written differently.
            let value = function.of_row(env, &document).ok()?.view().to_datum();
            matches!(value, Datum::Bool(_) | Datum::Number(_) | Datum::String(_)).then_some(())?;
            memory.grow(&env.memory, size_of::<Datum>() + value.memory_bytes()).ok()?;
            values.push(value.clone());

            let groups = values.len() as u64;
            let is_judged = groups >= GROUPS_UNJUDGED && groups.is_power_of_two();
            if is_judged
                && self.count(DatumRange::new(Unbounded, Included(value)))? / groups < self.group_rows_min
            {
                return None;
            }
        }
    }

    fn groups(
        &self,
        values: Vec<Datum>,
        rows: &Sequence,
        terminal: &Terminal,
        goal: Option<&Goal>,
    ) -> Option<Groups> {
        let mut groups = BTreeMap::new();
        let mut memory = Reservation::new(Purpose::Groups);
        for value in values {
            let group = DatumRange::point(value.clone());
            let result = match goal {
                None => Datum::Number(self.count(group)? as f64),
                Some(goal) => {
                    let bounds = self.bounds_within(group);
                    let walk = self.analysis.walk_of(Candidate::new(self.index, &bounds), goal, &bounds)?;
                    let mut first = self.analysis.walk(rows, goal, &walk, bounds).ok()??;
                    if let Terminal::First(_) = terminal { first.into() } else { first.pop()? }
                }
            };
            memory.grow(&self.analysis.env.memory, result.memory_bytes()).ok()?;
            groups.insert(value, result);
        }
        Some(Groups::Few(groups))
    }
}
