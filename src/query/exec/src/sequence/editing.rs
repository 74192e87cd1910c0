//! The changes that the planner makes to a sequence which has not been read.

use std::sync::Arc;

use photondb_datum::Array;

use super::{Sequence, Source, Stage, TableRead};

impl Sequence {
    /// The read of the table from which it starts, through any joins.
    pub(crate) fn base_read(&self) -> Option<&TableRead> {
        match &self.source {
            Source::Table(read) => Some(read),
            Source::Join(left, _) => left.base_read(),
            _ => None,
        }
    }

    /// The left side of its first join, or the sequence itself.
    pub(crate) fn base_mut(&mut self) -> &mut Self {
        match self.source {
            Source::Join(ref mut left, _) => left.base_mut(),
            _ => self,
        }
    }

    pub(super) fn joins(&self) -> usize {
        if let Source::Join(left, _) = &self.source { 1 + left.joins() } else { 0 }
    }

    /// The same stages and joins for other documents than those of its table.
    pub(crate) fn over(&self, documents: Array) -> Self {
        self.with_source(match &self.source {
            Source::Join(left, joiner) => Source::Join(Box::new(left.over(documents)), Arc::clone(joiner)),
            _ => Source::Items(documents),
        })
    }

    /// A copy, if it starts from a table.
    pub(crate) fn try_clone(&self) -> Option<Self> {
        Some(self.with_source(match &self.source {
            Source::Table(read) => Source::Table(read.clone()),
            Source::Join(left, joiner) => Source::Join(Box::new(left.try_clone()?), Arc::clone(joiner)),
            _ => return None,
        }))
    }

    /// A copy, if its rows can be read twice.
    pub(crate) fn try_repeat(&self) -> Option<Self> {
        match self.source {
            Source::Range(start, end) => Some(self.with_source(Source::Range(start, end))),
            _ => self.try_clone(),
        }
    }

    fn with_source(&self, source: Source) -> Self {
        Self {
            source,
            stages: self.stages.clone(),
            stage_sites: self.stage_sites.clone(),
            table: self.table.clone(),
            watch: None,
            ..*self
        }
    }

    /// Adds a stage that no term of the query stands for. Profiles and plans count it to the table.
    pub(crate) fn insert_stage(&mut self, position: usize, stage: Stage) {
        self.stages.insert(position, stage);
        if position <= self.stage_sites.len() {
            self.stage_sites.insert(position, self.base_read().map_or(self.site, |read| read.site));
        }
    }

    pub(crate) fn remove_stage(&mut self, position: usize) {
        self.stages.remove(position);
        if position < self.stage_sites.len() {
            self.stage_sites.remove(position);
        }
    }

    /// Removes the stages from a position on.
    pub(crate) fn take_stages(&mut self, position: usize) -> Vec<Stage> {
        self.stage_sites.truncate(position);
        self.stages.split_off(position)
    }
}
