//! Applying the stages of a pipeline to columns, as far as kernels support them.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use photondb_datum::column::{Column, Tag};
use photondb_table::FieldPath;

use super::column_groups::GroupColumns;
use super::contest::Contest;
use crate::environment::Environment;
use crate::function::Function;
use crate::kernel::{Kernel, Operand, key_columns, refine};
use crate::sequence::{FilterDefault, GroupStage, Stage, Terminal};
use crate::typed::DecimalSum;

/// What remains to be done for the rows that have passed all stages.
pub(super) enum LastStep<'a> {
    /// Their documents are needed.
    Documents,
    /// These values are the results, or the input of the aggregation.
    Values(Rc<Column<'a>>),
    /// They are counted, and these numbers are added up.
    Totals(Option<Rc<Column<'a>>>),
    /// Only those with the best keys are needed.
    Contest(Contest<'a>),
}

/// A batch of rows on its way through the stages.
pub(super) struct ColumnStages<'a> {
    env: &'a Arc<Environment>,
    kernel: Kernel<'a>,
    row: Operand<'a>,
    /// For each row: [`Tag::True`] if it has passed so far, [`Tag::False`] if it was dropped, and [`Tag::Unknown`] if its
    /// document has to pass through the whole pipeline.
    pub(super) selection: Vec<Tag>,
    pub(super) groups: Option<GroupColumns<'a>>,
    has_filtered: bool,
}

/// The fields whose columns spare some stages and an aggregation the reading of documents.
pub(crate) fn column_fields(
    env: &Arc<Environment>,
    stages: &[Stage],
    terminal: Option<&Terminal>,
) -> Vec<FieldPath> {
    let fields = RefCell::default();
    let mut probe = ColumnStages::new(env, Kernel::probe(&fields), Vec::new());
    match probe.run(stages, terminal) {
        LastStep::Documents if !probe.has_filtered => Vec::new(),
        _ => fields.take(),
    }
}

/// Whether some stages and an aggregation need hardly any documents if their fields are cached.
pub(crate) fn is_answered_by_columns(env: &Arc<Environment>, stages: &[Stage], terminal: &Terminal) -> bool {
    let fields = RefCell::default();
    let mut probe = ColumnStages::new(env, Kernel::probe(&fields), Vec::new());
    !matches!(probe.run(stages, Some(terminal)), LastStep::Documents)
}

impl<'a> ColumnStages<'a> {
    pub(super) fn new(env: &'a Arc<Environment>, kernel: Kernel<'a>, selection: Vec<Tag>) -> Self {
        Self { env, kernel, row: Operand::document(), selection, groups: None, has_filtered: false }
    }

    pub(super) fn run(&mut self, stages: &'a [Stage], terminal: Option<&'a Terminal>) -> LastStep<'a> {
        let passed = stages.iter().try_for_each(|stage| self.stage(stage));
        passed.and_then(|()| self.last_step(terminal)).unwrap_or(LastStep::Documents)
    }

    fn stage(&mut self, stage: &'a Stage) -> Option<()> {
        match stage {
            Stage::Filter { predicate, default } => {
                let if_missing = match default {
                    FilterDefault::Skip => Tag::False,
                    FilterDefault::Keep => Tag::True,
                    FilterDefault::Fail | FilterDefault::Value(_) => Tag::Unknown,
                };
                let truths = predicate.truths(self.env, &self.kernel, &self.row)?;
                refine(&mut self.selection, Tag::True, &truths, |tag| {
                    if tag == Tag::Missing { if_missing } else { tag }
                });
                self.has_filtered = true;
                Some(())
            }
            Stage::Map(function) => {
                self.map(function.operand(self.env, &self.kernel, &self.row)?, Tag::Unknown)
            }
            Stage::Apply(transform) => self.map(self.row.field(transform.field()?)?, Tag::False),
            Stage::Group(stage) if self.groups.is_none() && !stage.multi && !stage.by_index => {
                self.group(stage)
            }
            Stage::Group(_) | Stage::ConcatMap(_) | Stage::Repeat(_) | Stage::Meter(..) => None,
        }
    }

    fn map(&mut self, row: Operand<'a>, if_missing: Tag) -> Option<()> {
        self.require(&*self.kernel.column(&row)?, if_missing, |tag| tag != Tag::Unknown);
        self.row = row;
        Some(())
    }

    fn group(&mut self, stage: &'a GroupStage) -> Option<()> {
        let items = match &stage.functions[..] {
            [only] => only.item_columns(self.env, &self.kernel, &self.row),
            _ => None,
        };
        // If an element of an array is missing, the whole group is null.
        let if_missing = if items.is_some() { Tag::Unknown } else { Tag::True };
        let is_array = items.is_some() || stage.functions.len() > 1;
        let parts = items.or_else(|| key_columns(stage.functions.iter().map(|by| self.column(Some(by)))))?;
        parts.iter().for_each(|part| self.require(part, if_missing, is_complete));
        self.groups = Some(GroupColumns::new(parts, is_array)?);
        Some(())
    }

    fn last_step(&mut self, terminal: Option<&'a Terminal>) -> Option<LastStep<'a>> {
        Some(match terminal {
            Some(Terminal::Count) => LastStep::Totals(None),
            Some(Terminal::Sum(by) | Terminal::Average(by) | Terminal::Decimals { by, .. }) => {
                let numbers = self.column(by.as_deref())?;
                refine(&mut self.selection, Tag::True, numbers.tags(), |tag| Tag::from(tag != Tag::Null));
                self.require(&numbers, Tag::False, |tag| tag == Tag::Number);
                if let Some(Terminal::Decimals { .. }) = terminal {
                    self.require_small_integers(numbers.payloads());
                }
                LastStep::Totals(Some(numbers))
            }
            Some(Terminal::Extreme { maximum, by }) => {
                let key = self.column(by.as_deref())?;
                self.require(&key, Tag::False, |tag| tag != Tag::Unknown);
                LastStep::Contest(Contest { keys: vec![key], is_descending: *maximum, winners: 1 })
            }
            Some(Terminal::First(first)) => {
                let keys = key_columns(first.keys().functions().map(|by| self.column(Some(by))))?;
                keys.iter().for_each(|key| self.require(key, Tag::True, |tag| tag != Tag::Unknown));
                LastStep::Contest(Contest {
                    keys,
                    is_descending: first.is_descending()?,
                    winners: first.limit(),
                })
            }
            _ => {
                let values = self.column(None)?;
                self.require(&values, Tag::Unknown, is_complete);
                LastStep::Values(values)
            }
        })
    }

    /// The results of a function, or the rows themselves.
    fn column(&self, by: Option<&'a Function>) -> Option<Rc<Column<'a>>> {
        match by {
            Some(by) => self.kernel.column(&by.operand(self.env, &self.kernel, &self.row)?),
            None => self.kernel.column(&self.row),
        }
    }

    /// Leaves the rows to their documents whose numbers could make the sum of this batch inexact.
    fn require_small_integers(&mut self, numbers: &[f64]) {
        for (selected, number) in self.selection.iter_mut().zip(numbers) {
            if !DecimalSum::is_small_integer(*number, numbers.len()) && *selected == Tag::True {
                *selected = Tag::Unknown;
            }
        }
    }

    /// Leaves the rows whose tags are not supported to their documents.
    fn require(&mut self, column: &Column<'_>, if_missing: Tag, is_supported: impl Fn(Tag) -> bool) {
        let verdict = |tag| match tag {
            Tag::Missing => if_missing,
            _ if is_supported(tag) => Tag::True,
            _ => Tag::Unknown,
        };
        if column.common_tag().map(verdict) != Some(Tag::True) {
            refine(&mut self.selection, Tag::True, column.tags(), verdict);
        }
    }
}

/// Whether a column has the whole value.
fn is_complete(tag: Tag) -> bool {
    matches!(tag, Tag::False | Tag::True | Tag::Null | Tag::Number | Tag::String)
}
