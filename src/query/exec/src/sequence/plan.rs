//! Planning a sequence before it is read: its rewrites, and then the method of reading its table.
//!
//! A filter that uses an index is still applied to each of the documents, so the index may find too
//! many. They are read in the order of primary keys, like the whole table.

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_plan::read::{IndexUse, Method, ReadFacts, Rewrite, Use, plan_read};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::planner::{Analysis, Proviso};
use crate::sequence::read::{TableRead, TableSource};
use crate::sequence::{Sequence, Source, Stage, Terminal, is_answered_by_columns};
use crate::tables::{Read, TableHandle};

/// A scan of columns competes with an index that finds so many times fewer rows than a scan of documents does.
const COLUMN_SPEEDUP: u64 = 4;
/// In smaller tables, asking which of them is faster takes longer than it saves.
const COLUMN_CHOICE_ROWS_MIN: u64 = 50_000;

impl Sequence {
    /// Rewrites a sequence whose rows are returned.
    pub(super) fn plan(&mut self, env: &Arc<Environment>) -> Result<Proviso> {
        let mut analysis = self.analyze(env, None);
        self.plan_with(env, analysis.as_deref_mut(), None)?;
        Ok(analysis.map(|analysis| analysis.proviso()).unwrap_or_default())
    }

    /// Analyzes the sequence, if it has anything that could be rewritten.
    #[inline]
    pub(super) fn analyze<'a>(
        &self,
        env: &'a Arc<Environment>,
        terminal: Option<&Terminal>,
    ) -> Option<Box<Analysis<'a>>> {
        let has_choices = match (&self.source, terminal, &self.stages[..]) {
            (Source::Join(..), ..) => true,
            (Source::Table(_), None | Some(Terminal::Collect), [] | [Stage::Map(_) | Stage::Apply(_)]) => {
                false
            }
            (Source::Table(_), Some(Terminal::Count), []) => false,
            (source, ..) => matches!(source, Source::Table(_)),
        };
        if has_choices { Analysis::of(env, self) } else { None }
    }

    /// Rewrites the sequence, and decides how its rows are read. Without a terminal, they are returned.
    pub(super) fn plan_with(
        &mut self,
        env: &Arc<Environment>,
        mut analysis: Option<&mut Analysis<'_>>,
        terminal: Option<&Terminal>,
    ) -> Result<Method> {
        if let Some(analysis) = &mut analysis {
            analysis.rewrite(self, terminal)?;
        }
        let read = match &mut self.source {
            Source::Table(read) if !read.table.system => read,
            Source::Window { skip: 1.., .. } => {
                self.reshape_after_skipping(env);
                return Ok(Method::Read { parts: 1 });
            }
            _ => return Ok(Method::Read { parts: 1 }),
        };

        let analysis = analysis.as_deref();
        let narrowing = analysis.map_or(env.options.narrowing, |analysis| analysis.narrowing);
        let mut facts = TableFacts { env, read, stages: &self.stages, terminal, analysis };
        let method = plan_read(&mut facts, narrowing, env.options.parallelism)?;

        if let (Some(analysis), Method::Read { .. }) = (analysis, method) {
            if matches!(read.source, TableSource::All)
                && self.rows_needed.is_none()
                && env.query()?.views().is_none()
            {
                // Such a scan would only use up the budget of a short query, and then begin again.
                inline_budget::before_waiting()?;
            }
            analysis.advise(read);
        }
        Ok(method)
    }

    /// Moves stages out of a window, so that they do not run for the rows before it.
    fn reshape_after_skipping(&mut self, env: &Arc<Environment>) {
        let Source::Window { inner, skip, .. } = &mut self.source else { return };
        if !matches!(inner.stages.last(), Some(Stage::Map(_) | Stage::Apply(_))) {
            return;
        }

        inner.rows_needed = Some(*skip);
        let moved = Analysis::of(env, inner).map(|mut analysis| analysis.take_reshaping(inner));
        for (position, stage) in moved.into_iter().flatten().enumerate() {
            self.insert_stage(position, stage);
            env.note_rewrite(|| "skips rows before it reshapes the others".to_owned());
        }
    }
}

/// The facts about a read of a table.
struct TableFacts<'a, 'e> {
    env: &'a Arc<Environment>,
    read: &'a mut TableRead,
    stages: &'a [Stage],
    terminal: Option<&'a Terminal>,
    analysis: Option<&'a Analysis<'e>>,
}

impl TableFacts<'_, '_> {
    /// Whether a repeated scan would hardly read documents.
    fn scans_columns(&self) -> Result<bool> {
        let Some(terminal) = self.terminal.filter(|_| self.env.allows(Rewrite::Columns)) else {
            return Ok(false);
        };
        // A transaction that scans conflicts with every write.
        Ok(self.env.transaction().is_none()
            && self.open_table()?.uses_columns(&self.read.clone().into_operation(None)?)
            && is_answered_by_columns(self.env, self.stages, terminal))
    }

    fn open_table(&self) -> Result<TableHandle<'_, Read>> {
        self.env.query()?.open_table(&self.read.table)
    }
}

impl ReadFacts for TableFacts<'_, '_> {
    type Error = EvalError;

    fn usage(&self) -> Use {
        match self.terminal {
            None | Some(Terminal::Collect) => Use::Streamed,
            Some(Terminal::Count) => Use::Counted,
            Some(_) => Use::Reduced,
        }
    }

    fn has_stages(&self) -> bool {
        !self.stages.is_empty()
    }

    fn has_ranges(&self) -> bool {
        self.analysis.is_some_and(Analysis::filters_scan)
    }

    fn table_rows(&self) -> Result<u64> {
        Ok(self.analysis.map_or(0, Analysis::table_rows))
    }

    fn use_index(&mut self, rows_per_key_min: u64) -> Result<IndexUse> {
        let Some(analysis) = self.analysis else { return Ok(IndexUse::None) };
        if analysis.use_covering_index(self.read, self.stages, self.terminal) {
            return Ok(IndexUse::Used);
        }
        if self.terminal.is_some()
            && self.table_rows()? >= COLUMN_CHOICE_ROWS_MIN
            && analysis.is_stored_here()
        {
            let outcome = analysis.use_index(self.read, rows_per_key_min.saturating_mul(COLUMN_SPEEDUP))?;
            if outcome != IndexUse::TooManyRows || self.scans_columns()? {
                return Ok(outcome);
            }
        }
        analysis.use_index(self.read, rows_per_key_min)
    }

    fn rows(&self) -> Result<u64> {
        let table = self.open_table()?;
        match &self.read.source {
            TableSource::Found(found) => Ok(found.keys.len() as u64),
            TableSource::Keys(keys) if self.read.index.is_none() => Ok(keys.len() as u64),
            // Counting would take two more descents of the index for each row of the outer query.
            TableSource::Keys(_) if self.analysis.is_some_and(Analysis::reads_point_repeatedly) => Ok(0),
            // These cannot be divided, and counting them would be a search of its own.
            TableSource::Raw(_) | TableSource::Search(_) => Ok(0),
            _ => {
                let operation = self.read.clone().into_operation(None)?;
                Ok(table.estimate(&operation)?)
            }
        }
    }
}
