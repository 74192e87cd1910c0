//! `restore_points`: names for states of the database, which a restore finds in its backups.
//!
//! A point is the commit that stores its record. So it needs no clock, and is encrypted and expires with the log around it.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::IdentifierFormat;
use photondb_datum::{Datum, packed};
use photondb_exec::SystemWrite;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_storage::{Direction, Operation, StorageError};

use super::fields::Fields;
use super::{Sources, SystemTable, time};
use crate::records::{self, RECORDS, RecordChange, RecordKind};

const NAME_BYTES_MAX: usize = 100;

pub(super) struct RestorePoints {
    sources: Arc<Sources>,
    /// Keeps two clients from taking the same name.
    naming: Mutex<()>,
}

/// The name of the restore point that an operation of the log makes, if any.
pub fn restore_point_name(operation: &Operation) -> Option<&str> {
    let Operation::Put { tree: RECORDS, key, .. } = operation else { return None };
    name_in(key)
}

fn name_in(key: &[u8]) -> Option<&str> {
    let after_kind = key.strip_prefix(&[RecordKind::RestorePoint as u8])?;
    str::from_utf8(after_kind.get(size_of::<u64>()..)?).ok()
}

impl RestorePoints {
    pub(super) fn new(sources: Arc<Sources>) -> Self {
        Self { sources, naming: Mutex::default() }
    }

    fn key_of(&self, name: &str) -> Result<Option<Bytes>, StorageError> {
        let snapshot = self.sources.engine.snapshot();
        let mut cursor = snapshot.range(RECORDS, RecordKind::RestorePoint.since(0), Direction::Forward);
        while let Some(key) = cursor.next_key()? {
            if name_in(&key) == Some(name) {
                return Ok(Some(Bytes::copy_from_slice(&key)));
            }
        }
        Ok(None)
    }

    fn store(&self, change: RecordChange) -> Result<(), ReqlError> {
        records::store(self.sources.engine.as_ref(), &[change])
            .map_err(|error| ReqlError::op_indeterminate(error.to_string()))
    }

    fn create(&self, name: &str) -> Result<(), ReqlError> {
        let Some(backups) = &self.sources.backups else {
            return Err(failed("Restore points need incremental backups, which are not possible in memory."));
        };

        // A backup that is behind may go on with a full one, which would skip the point.
        let timeline = backups.flush_continuous().map_err(|reason| {
            failed(format!(
                "No restore point was made, because the continuous backup is behind or incomplete: {reason}."
            ))
        })?;

        let naming = self.naming.lock();
        if self.key_of(name).map_err(failed)?.is_some() {
            return Err(failed(format!("The restore point `{name}` exists already.")));
        }
        let time_ms = backups.now_ms();
        let row = Datum::object([
            ("id", Datum::from(name)),
            ("time", time(UNIX_EPOCH + Duration::from_millis(time_ms))),
            ("timeline", timeline.map_or(Datum::Null, |timeline| Datum::string(timeline.to_string()))),
        ]);
        self.store(RecordChange::Insert(
            RecordKind::RestorePoint.key(time_ms, name.as_bytes()),
            packed::encode(&row),
        ))?;
        drop(naming);

        let flushed = backups.flush_continuous();
        if let Some(error) = backups.trial_status().and_then(|status| status.error) {
            return Err(ReqlError::op_indeterminate(format!(
                "The restore point `{name}` was made, but the last trial restore of the continuous backup has failed: {error}"
            )));
        }
        let reason = match flushed {
            Ok(reached) if reached == timeline => return Ok(()),
            Ok(_) => "it has begun another timeline".to_owned(),
            Err(reason) => reason,
        };
        Err(ReqlError::op_indeterminate(format!(
            "The restore point `{name}` was made, but the continuous backup does not have it yet: {reason}."
        )))
    }
}

impl SystemTable for RestorePoints {
    fn name(&self) -> &'static str {
        "restore_points"
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let records =
            RecordKind::RestorePoint.values(self.sources.engine.snapshot().as_ref()).map_err(failed)?;
        records.into_iter().map(|record| packed::decode(record).map_err(failed)).collect()
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        if !self.sources.catalog.state().has_all_permissions(write.principal) {
            let text = "Only `admin` and the role `system` may change restore points.";
            return Err(ReqlError::new(ErrorKind::Permission, text));
        }

        let name = write.key.as_str().unwrap_or_default();
        if name.trim().is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            return Err(failed(format!(
                "The name of a restore point is one line of 1 to {NAME_BYTES_MAX} bytes."
            )));
        }
        if write.new.is_null() {
            return self
                .key_of(name)
                .map_err(failed)?
                .map_or(Ok(()), |key| self.store(RecordChange::Delete(key)));
        }
        if !write.old.is_null() {
            return Err(failed("A restore point cannot be changed."));
        }

        let mut fields = Fields::of(write.new)?;
        fields.require("id")?;
        fields.finish()?;
        self.create(name)
    }
}

fn failed(reason: impl ToString) -> ReqlError {
    ReqlError::op_failed(reason.to_string())
}
