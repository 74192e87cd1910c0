//! Converting an index from the previous version of its method, while it is searched and written.
//!
//! The tree gets the new entries next to the old ones. Writes maintain both until the entry that the method's
//! [`build`](crate::IndexMethod::build) returns switches searches to the new ones. Then the old ones are removed. An
//! interrupted conversion begins again.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::sorted::run_keys;
use super::{Build, Builder, Job, guarded};
use crate::error::TableError;
use crate::index_method::PreviousVersion;
use crate::local::outdated::{Versions, is_current};
use crate::local::table::{OpenIndex, OpenTable};

impl Builder {
    /// Whether other servers of the cluster may only know the previous version of methods.
    pub(crate) fn is_upgrading(&self) -> bool {
        self.is_upgrading.load(Ordering::SeqCst)
    }

    /// Sets [`Self::is_upgrading`]. Returns whether that ends an upgrade.
    pub(crate) fn set_upgrading(&self, is_upgrading: bool) -> bool {
        self.is_upgrading.swap(is_upgrading, Ordering::SeqCst) && !is_upgrading
    }

    /// Converts an index in the background, if it needs that and nothing prevents it.
    pub(crate) fn convert_soon(self: &Arc<Self>, table: &Arc<OpenTable>, index: &Arc<OpenIndex>) {
        if !self.is_upgrading()
            && index.ready.load(Ordering::SeqCst)
            && index.conversion.is_pending.swap(false, Ordering::SeqCst)
        {
            self.enqueue(Job::Convert { table: Arc::clone(table), index: Arc::clone(index) });
        }
    }
}

impl Build<'_> {
    /// Converts the index. If that fails, it remains usable, and the next start tries again.
    pub(super) fn convert_and_report(&self) {
        let Self { table, index, .. } = *self;
        let Some(previous) = index.previous() else { return };
        let name = index.name.read().clone();
        tracing::info!(table = %table.id, index = %index.id, %name, "an index of an earlier version is converted");
        let Err(failure) = guarded(|| self.convert(previous)) else {
            return tracing::info!(table = %table.id, index = %index.id, %name, "the index has been converted");
        };
        index.changed.stop();
        if self.check_wanted().is_ok() {
            tracing::error!(table = %table.id, index = %index.id, %name, %failure, "the conversion of an index failed");
            *index.conversion.error.lock() =
                Some(format!("Its conversion to this version failed: {failure}."));
            // It frees the space, which the next attempt does otherwise.
            drop(self.reset(previous));
        }
    }

    fn convert(&self, previous: &PreviousVersion) -> Result<(), TableError> {
        if self.reset(previous)? {
            let method = self.index.usable_definition()?.method.as_ref();
            self.alone(|| self.index.conversion.set_written(Versions::Both))?;
            self.fill(method, usize::MAX)?;
            self.complete(method)?;
        }
        self.alone(|| self.index.conversion.set_written(Versions::Current))?;
        self.clear(&previous.keys)
    }

    /// Removes all new entries unless they are complete. Returns whether they are missing.
    fn reset(&self, previous: &PreviousVersion) -> Result<bool, TableError> {
        if is_current(&self.builder.engine.snapshot(), self.index, self.table.state().layout.tree)? {
            return Ok(false);
        }
        self.alone(|| self.index.conversion.set_written(Versions::Previous))?;
        self.clear(&[run_keys()])?;
        self.clear(&previous.new_keys)?;
        Ok(true)
    }
}
