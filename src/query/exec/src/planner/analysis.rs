//! Restating the stages and joins of a sequence as steps.

use std::cell::{Cell, OnceCell};
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use photondb_datum::{Array, Text};
use photondb_plan::read::{Narrowing, Rewrites};
use photondb_reql::TermType as T;
use photondb_table::Types;

use super::advance::{Advance, Reliance};
use super::formula::{BASE, Formula, Projection};
use super::table_facts::TableFacts;
use crate::environment::Environment;
use crate::function::Function;
use crate::sequence::{FilterDefault, Sequence, Source, Stage, TableRead, TableSource};

/// Limits for the work of an analysis. What exceeds them is opaque.
const NODES_MAX: usize = 8192;
const STAGES_MAX: usize = 48;
/// The rows of a subquery or a join are used repeatedly, so tables are planned that are this many times smaller.
const REPETITIONS_EXPECTED: u64 = 32;
/// Reading so many times fewer rows than the smallest planned table has is cheaper than planning.
const FEW_ROWS_FRACTION: u64 = 16;

/// What a stage that is implemented in Rust does to each row.
pub(crate) enum Reshaping<'s> {
    Project(Projection),
    /// Merges the results of functions into it.
    Merge(Vec<Arc<Function>>),
    /// Takes a field, and drops the rows without it.
    Field(&'s Text),
    Zip,
    Other,
}

/// How a join finds the partners of a row.
pub(crate) enum JoinShape {
    /// They have the result of a function in an index.
    Lookup { key: Arc<Function>, right: TableRead },
    /// They are the rows for which a function of both is true.
    Predicate { predicate: Arc<Function>, right: Sequence },
}

/// Documents that formulas refer to.
pub(super) enum Input<'a> {
    Table(Rc<TableFacts<'a>>, Presence),
    Rows(Array),
}

/// Whether each row has a document of an input.
pub(super) enum Presence {
    Always,
    /// It is missing for a row without a partner in an outer join.
    Optional,
    /// It is the result of `get` for this key, and may be null.
    FoundBy(Formula),
}

/// Something that is evaluated for each row that gets so far.
pub(super) struct Step {
    pub(super) formula: Formula,
    pub(super) action: Action,
    /// Whether costly work precedes it, such as a join or a `merge`.
    pub(super) is_late: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    /// Drops the row unless the value exists and is true.
    Keep,
    /// May fail unless the value has one of these types.
    Require(Types),
}

/// What is known about one of the stages of the sequence itself.
pub(super) struct StageSummary {
    pub(super) steps: Range<usize>,
    /// Whether it is a filter of documents whose steps contain the results of its subqueries.
    pub(super) has_evaluated_subquery: bool,
    /// Whether it is a `merge` of fields that the next stage drops.
    pub(super) is_unused: bool,
}

/// What a sequence does to the documents of its tables.
pub(crate) struct Analysis<'a> {
    pub(super) env: &'a Arc<Environment>,
    pub(crate) narrowing: Narrowing,
    pub(super) inputs: Vec<Input<'a>>,
    pub(super) steps: Vec<Step>,
    pub(super) stages: Vec<StageSummary>,
    /// The rows after all steps.
    pub(super) row: Formula,
    /// The first key by which they are sorted afterwards, if only the first ones are needed.
    pub(super) order: Option<Formula>,
    pub(super) rows_needed: Option<u64>,
    pub(super) is_late: bool,
    pub(super) advance: Advance,
    pub(super) reliance: Reliance,

    pub(super) nodes_left: usize,
    stages_left: usize,
    pub(super) may_evaluate_subqueries: bool,
    pub(super) has_evaluated_subquery: bool,
    /// Whether the term that is being translated is evaluated for every document that is read.
    pub(super) is_always_evaluated: bool,

    /// Whether proofs must hold for any documents, instead of those that the tables have now.
    pub(super) is_static: Cell<bool>,
    pub(super) unproven_cost: OnceCell<u64>,
    pub(super) source_condition: OnceCell<Option<Formula>>,
}

impl<'a> Analysis<'a> {
    /// An analysis for translating single functions.
    pub(super) fn without_tables(env: &'a Arc<Environment>) -> Self {
        Self {
            env,
            narrowing: env.options.narrowing,
            inputs: Vec::new(),
            steps: Vec::new(),
            stages: Vec::new(),
            row: Formula::Opaque,
            order: None,
            rows_needed: None,
            is_late: false,
            advance: Advance::unlimited(),
            reliance: Reliance::default(),
            nodes_left: NODES_MAX,
            stages_left: STAGES_MAX,
            may_evaluate_subqueries: false,
            has_evaluated_subquery: false,
            is_always_evaluated: false,
            is_static: Cell::new(true),
            unproven_cost: OnceCell::new(),
            source_condition: OnceCell::new(),
        }
    }

    /// Analyzes a sequence, unless it is too short for that to pay.
    pub(crate) fn of(env: &'a Arc<Environment>, sequence: &Sequence) -> Option<Box<Self>> {
        let read = sequence.base_read()?;
        let is_open_to_choice = match &read.source {
            TableSource::All | TableSource::Between(_) => read.choice.is_none(),
            TableSource::Keys(_) => read.index.is_some() && read.choice.is_none(),
            TableSource::Found(_) | TableSource::Raw(_) | TableSource::Search(_) => false,
        };
        if !is_open_to_choice || env.options.rewrites == Rewrites::NONE {
            return None;
        }

        let base = TableFacts::new(env, read)?;
        let mut narrowing = env.options.narrowing;
        if base.rows < narrowing.rows_min && is_within(env, read, &[T::Func, T::InnerJoin, T::OuterJoin]) {
            narrowing.rows_min /= REPETITIONS_EXPECTED;
        }
        if base.rows < narrowing.rows_min {
            return None;
        }

        // A range of primary keys may be in one partition, and must then not depend on the others.
        let is_worthwhile = match base.is_partitioned {
            true => base.is_scanned() || read.index.is_some(),
            false => base.source_rows()? >= narrowing.rows_min / FEW_ROWS_FRACTION,
        };
        if !is_worthwhile {
            return None;
        }

        let mut analysis = Box::new(Self::without_tables(env));
        analysis.narrowing = narrowing;
        analysis.rows_needed = sequence.rows_needed;
        analysis.advance = Advance::of(env, sequence, &base, is_within(env, read, &[T::Func]));
        analysis.is_static.set(false);
        analysis.row = analysis.source(&sequence.source, Some(base));
        analysis.add_stages(&sequence.stages);
        Some(analysis)
    }

    /// Analyzes the stages of a changefeed. What it finds holds for all future documents, too.
    pub(crate) fn of_feed(env: &'a Arc<Environment>, read: &TableRead, stages: &[Stage]) -> Option<Self> {
        let mut analysis = Self::without_tables(env);
        analysis.row =
            analysis.add_input(Input::Table(Rc::new(TableFacts::new(env, read)?), Presence::Always));
        analysis.add_stages(stages);
        Some(analysis)
    }

    pub(super) fn base(&self) -> &TableFacts<'a> {
        match &self.inputs[BASE] {
            Input::Table(table, _) => table,
            Input::Rows(_) => unreachable!("only sequences that start from a table are analyzed"),
        }
    }

    pub(crate) fn table_rows(&self) -> u64 {
        self.base().rows
    }

    /// Whether a scan needs no other server and no cold files.
    pub(crate) fn is_stored_here(&self) -> bool {
        self.base().is_stored_here
    }

    /// Whether the query may read the table once for each row of another sequence.
    pub(super) fn is_repeated(&self) -> bool {
        is_within(self.env, &self.base().read, &[T::Func])
    }

    /// So many rows are read in less time than a better way is found.
    pub(super) fn few_rows(&self) -> u64 {
        self.narrowing.rows_min / FEW_ROWS_FRACTION
    }

    /// Returns the formula for its documents.
    pub(super) fn add_input(&mut self, input: Input<'a>) -> Formula {
        self.inputs.push(input);
        Formula::document(self.inputs.len() - 1)
    }

    fn require(&mut self, formula: Formula, types: Types) {
        self.steps.push(Step { formula, action: Action::Require(types), is_late: self.is_late });
    }

    fn keep(&mut self, condition: Formula) {
        let step = |formula| Step { formula, action: Action::Keep, is_late: self.is_late };
        self.steps.extend(condition.into_conjuncts().into_iter().map(step));
    }

    /// Adds a step that no rewrite can pass, and returns the rows after it.
    fn barrier(&mut self) -> Formula {
        self.keep(Formula::Opaque);
        self.stages_left = 0;
        Formula::Opaque
    }

    /// The conditions among the first steps.
    pub(super) fn conditions(&self, steps: usize) -> impl Iterator<Item = &Formula> {
        self.steps.iter().take(steps).filter(|step| step.action == Action::Keep).map(|step| &step.formula)
    }

    pub(super) fn add_stages(&mut self, stages: &[Stage]) {
        for (position, stage) in stages.iter().enumerate() {
            let first_step = self.steps.len();
            let row = std::mem::replace(&mut self.row, Formula::Opaque);
            self.has_evaluated_subquery = false;
            self.row = self.stage(stage, row);

            if drops_last_patch(&self.row)
                && let [.., Stage::Apply(merge), Stage::Apply(projection)] = &stages[..=position]
                && matches!(projection.reshaping(), Reshaping::Project(_))
                && let Some(previous) = self.stages.last_mut()
            {
                previous.is_unused =
                    matches!(merge.reshaping(), Reshaping::Merge(patches) if patches.len() == 1);
            }
            self.stages.push(StageSummary {
                steps: first_step..self.steps.len(),
                has_evaluated_subquery: self.has_evaluated_subquery && self.row.is_base_document(),
                is_unused: false,
            });
        }
    }

    /// Adds the steps of a side of a join, and returns its rows.
    fn side(&mut self, sequence: &Sequence, base: Option<TableFacts<'a>>) -> Formula {
        let row = self.source(&sequence.source, base);
        sequence.stages.iter().fold(row, |row, stage| self.stage(stage, row))
    }

    fn source(&mut self, source: &Source, base: Option<TableFacts<'a>>) -> Formula {
        let row = match source {
            Source::Table(read) => base
                .or_else(|| TableFacts::new(self.env, read).filter(|table| table.source_rows().is_some()))
                .map(|table| self.add_input(Input::Table(Rc::new(table), Presence::Always))),
            Source::Items(rows) => Some(self.add_input(Input::Rows(rows.clone()))),
            Source::Join(left, joiner) => {
                let left = self.side(left, base);
                self.stages_left = self.stages_left.saturating_sub(1);
                let shape = if self.stages_left > 0 { joiner.shape(self.env) } else { None };
                shape.and_then(|shape| self.join(left, &shape, joiner.is_outer()))
            }
            _ => None,
        };
        row.unwrap_or_else(|| self.barrier())
    }

    fn join(&mut self, left: Formula, shape: &JoinShape, is_outer: bool) -> Option<Formula> {
        self.is_late = true;
        let first_step = self.steps.len();
        let mut right = match shape {
            JoinShape::Lookup { key, right } => {
                let table = Rc::new(TableFacts::new(self.env, right)?);
                let index = table.named_index()?;
                let key = self.apply(key, std::slice::from_ref(&left));
                self.require(key.clone(), Types::PRIMARY_KEYS | Types::NULL | Types::MISSING);

                if !index.is_multi && index.value.field_name().is_some() {
                    self.keep(Formula::Call(T::Eq, vec![key, index.value.moved_to(self.inputs.len())]));
                }
                self.add_input(Input::Table(table, Presence::Always))
            }
            JoinShape::Predicate { predicate, right } => {
                let right = self.side(right, None);
                let condition = self.apply(predicate, &[left.clone(), right.clone()]);

                // Unlike a filter, a join fails for a missing field.
                self.require(condition.clone(), Types::VALUES);
                self.keep(condition);
                right
            }
        };

        if is_outer {
            for step in self.steps[first_step..].iter_mut().filter(|step| step.action == Action::Keep) {
                step.action = Action::Require(Types::ANY);
            }
            right = self.optional(&right);
        }

        // This stands for the number of partners, which no formula describes.
        self.keep(Formula::unknown(Types::BOOL));
        Some(Formula::Object(vec![(Text::from_static("left"), left), (Text::from_static("right"), right)]))
    }

    fn optional(&mut self, row: &Formula) -> Formula {
        if let Formula::Field { input, path } = row
            && path.is_empty()
            && let Input::Table(table, Presence::Always) = &self.inputs[*input]
        {
            return self.add_input(Input::Table(Rc::clone(table), Presence::Optional));
        }
        Formula::unknown(Types::ANY)
    }

    /// Adds the steps of a stage, and returns the rows after it.
    fn stage(&mut self, stage: &Stage, row: Formula) -> Formula {
        let Some(stages_left) = self.stages_left.checked_sub(1) else { return self.barrier() };
        self.stages_left = stages_left;

        let inputs_before = self.inputs.len();
        let next = match stage {
            Stage::Filter { predicate, default: FilterDefault::Skip } => {
                self.may_evaluate_subqueries = !self.is_static.get();
                let is_always_evaluated = self.conditions(usize::MAX).next().is_none();
                self.is_always_evaluated = is_always_evaluated;
                let condition = self.apply(predicate, std::slice::from_ref(&row));
                self.may_evaluate_subqueries = false;

                self.is_late |= self.inputs.len() > inputs_before;
                self.keep(condition);
                row
            }
            Stage::Filter { predicate, default: FilterDefault::Keep } => {
                let condition = self.apply(predicate, std::slice::from_ref(&row));
                self.keep(Formula::test_of(condition, Types::ANY));
                row
            }
            Stage::Map(function) => {
                let mapped = self.apply(function, &[row]);
                self.require(mapped.clone(), Types::VALUES);
                mapped
            }
            Stage::Apply(transform) => self.reshape(transform.reshaping(), row),
            _ => self.barrier(),
        };

        let builds_object = matches!(next, Formula::Object(_) | Formula::Merged(_) | Formula::Projected(..));
        self.is_late |= builds_object || self.inputs.len() > inputs_before;
        next
    }

    fn reshape(&mut self, reshaping: Reshaping<'_>, mut row: Formula) -> Formula {
        // An earlier step has built such an object.
        if !matches!(row, Formula::Object(_)) {
            self.require(row.clone(), Types::OBJECT);
        }

        match reshaping {
            Reshaping::Project(projection) => Formula::Projected(Box::new(row), Arc::new(projection)),
            Reshaping::Merge(patches) if patches.len() <= self.stages_left => {
                self.stages_left -= patches.len();
                for patch in patches {
                    let patch = self.apply(&patch, std::slice::from_ref(&row));
                    self.require(patch.clone(), Types::OBJECT);
                    let may_fail_within = !patch.inner_objects().is_empty();
                    row = Formula::Merged(Box::new([row, patch]));
                    if may_fail_within {
                        self.require(row.clone(), Types::OBJECT);
                    }
                }
                row
            }
            Reshaping::Field(name) => {
                let field = self.field_of(&row, name);
                // The name of a type is true, whatever the value is.
                self.keep(Formula::Call(T::TypeOf, vec![field.clone()]));
                field
            }
            Reshaping::Zip if matches!(row, Formula::Object(_)) => {
                let left = self.field_of(&row, &Text::from_static("left"));
                let right = self.field_of(&row, &Text::from_static("right"));
                self.require(left.clone(), Types::OBJECT);
                self.require(right.clone(), Types::OBJECT | Types::MISSING);
                Formula::Merged(Box::new([left, right]))
            }
            _ => self.barrier(),
        }
    }
}

fn is_within(env: &Environment, read: &TableRead, terms: &[T]) -> bool {
    let mut above = std::iter::successors(Some(read.site), |site| env.ast.parent(*site));
    above.any(|site| terms.contains(&env.ast.term_type(site)))
}

/// Whether a row is a projection that drops all fields which were merged last.
fn drops_last_patch(row: &Formula) -> bool {
    let Formula::Projected(object, projection) = row else { return false };
    let Formula::Merged(parts) = &**object else { return false };
    matches!(&parts[1], Formula::Object(fields) if fields.iter().all(|(name, _)| projection.drops(name)))
}
