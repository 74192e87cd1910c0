//! The steps of a large insert, taken for many rows together.
//!
//! Most rows of a load arrive packed, with all their columns in the stored form. For these, each step before the indexes
//! only has to find that it would change nothing, which it can do on borrowed bytes and without any latch. If that is not so
//! for one row of a chunk, or the table runs code for its rows, all of the chunk take the steps one by one.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Object, key};

use super::triggered::Stage;
use super::{Task, TaskKind, Writer};
use crate::local::declared::OpenDeclarations;
use crate::local::row;
use crate::local::table::TableState;
use crate::local::transaction::LOAD_ROWS_MIN;
use crate::write::{Conflict, ReturnChanges};

/// The tasks for many documents that all have their primary keys in the stored form. These share one buffer.
pub(super) fn keyed_tasks<'a>(
    state: &TableState,
    documents: &'a [Datum],
    conflict: &'a Conflict,
) -> Option<Vec<Task<'a>>> {
    if documents.len() < LOAD_ROWS_MIN {
        return None;
    }

    let validators = state.declarations.iter().flat_map(|declared| &declared.validators);
    let columns: Vec<_> = validators.flat_map(|it| &it.columns).filter(|column| column.is_key).collect();
    let mut encoded = Vec::new();
    let mut keys = Vec::with_capacity(documents.len());
    for document in documents {
        let row = document.as_object()?;
        if !columns.iter().all(|column| column.is_complete_in(row, row.view())) {
            return None;
        }
        let key = row.find(&state.key_field)?;
        key::append_primary(key.view(), &mut encoded)?;
        keys.push((key, encoded.len()));
    }

    let encoded = Bytes::from(encoded);
    let mut start = 0;
    let task = |(document, (key_datum, end))| {
        let key = encoded.slice(std::mem::replace(&mut start, end)..end);
        Task { key: Ok(key), key_datum, kind: TaskKind::Insert(document, conflict) }
    };
    Some(documents.iter().zip(keys).map(task).collect())
}

impl Writer<'_> {
    /// The state of the table, if many inserted documents would be stored as they are, should their keys be free.
    pub(super) fn state_if_finished(&self, tasks: &[Task<'_>]) -> Option<Arc<TableState>> {
        if tasks.len() < LOAD_ROWS_MIN {
            return None;
        }

        let state = self.table.state();
        let is_finished = |task: &Task<'_>| match task.kind {
            TaskKind::Insert(Datum::Object(row), _) => self.is_finished(&state, row),
            _ => false,
        };
        (self.only_checks_rows(&state) && tasks.iter().all(is_finished)).then_some(state)
    }

    /// Whether a new row has no steps but its defaults, its types and its checks.
    fn only_checks_rows(&self, state: &TableState) -> bool {
        let op = self.op;
        let is_plain_write = op.rules.is_none()
            && op.return_changes == ReturnChanges::No
            && self.stage == Stage::Whole
            && self.triggers.is_none();
        let is_plain = |declared: &OpenDeclarations| {
            let layout = &declared.layout;
            let runs_sql = declared.has_triggers || declared.has_sql_constraints;
            let has_old_fields = !layout.leftovers.is_empty() || !layout.former_columns.is_empty();
            let annotates = declared.digit_columns.is_some() || layout.current.table_type.is_some();
            !runs_sql && !has_old_fields && !annotates && declared.file_columns.is_empty()
        };
        is_plain_write
            && (state.hook.is_none() || op.skip.hook())
            && state.declarations.as_deref().is_none_or(is_plain)
    }

    #[inline]
    fn is_finished(&self, state: &TableState, row: &Object) -> bool {
        let view = row.view();
        let mut validators = state.declarations.iter().flat_map(|declared| &declared.validators);
        row::is_stored_form(view)
            && validators
                .all(|it| it.is_met_by(row, view, self.op.now_seconds, self.op.own_checks.as_deref()))
    }
}
