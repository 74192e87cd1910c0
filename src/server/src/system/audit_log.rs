//! `audit_log`: the last changes of users, permissions, databases, tables and indexes, and the last
//! failed logins. Empty while the audit log is off.
//!
//! The members of a cluster also store their events as [records](crate::records), so that they outlive the server on
//! which they have happened.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use photondb_base::{IdentifierFormat, inline_budget};
use photondb_datum::{Datum, Text, packed};
use photondb_reql::ReqlError;
use photondb_storage::StorageError;
use uuid::Uuid;

use super::{PRIMARY_KEY, Sources, SystemTable, time};
use crate::audit::AuditEvent;
use crate::records::{RecordChange, RecordKind};

const SERVER: &str = "server";
const TIME: &str = "time";
/// Maximum number of events that are stored at once.
const RECORDS_AT_ONCE_MAX: usize = 200;

pub(super) struct AuditLogTable(pub(super) Arc<Sources>);

impl SystemTable for AuditLogTable {
    fn name(&self) -> &'static str {
        "audit_log"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        if self.0.process.peers().is_none() {
            return self.own_rows(format);
        }
        let stored = stored_rows(&self.0, format).map_err(|error| ReqlError::op_failed(error.to_string()))?;
        // The latest events may not be stored yet.
        let rows = stored.into_iter().chain(self.0.rows_of_all(self, format)?);
        let by_time: BTreeMap<_, _> = rows.map(|row| ((row.get(TIME), row.get(PRIMARY_KEY)), row)).collect();
        Ok(by_time.into_values().collect())
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let server = self.0.server_label(format);
        let events = self.0.process.audit.events().into_iter();
        Ok(events.map(|event| describe(&event, event_id(&self.0, &event), server.clone())).collect())
    }
}

/// The records for the next events of this server, beginning with a number. Also returns the number after them.
pub fn audit_records(sources: &Sources, first: u64) -> (Vec<RecordChange>, u64) {
    let mut events = sources.process.audit.events();
    events.retain(|event| event.number >= first);
    events.truncate(RECORDS_AT_ONCE_MAX);
    let record = |event: &AuditEvent| {
        let kind = if event.is_failed_login() { RecordKind::FailedLogin } else { RecordKind::AuditEvent };
        let created_ms = event.at.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        let id = event_id(sources, event);
        let value = Datum::array([describe(event, id, sources.server_name()), sources.server_id()]);
        RecordChange::Insert(kind.key(created_ms, id.as_bytes()), packed::encode(&value))
    };
    (events.iter().map(record).collect(), events.last().map_or(first, |last| last.number + 1))
}

fn stored_rows(sources: &Sources, format: IdentifierFormat) -> Result<Vec<Datum>, StorageError> {
    inline_budget::before_waiting()?;
    let snapshot = sources.engine.snapshot();
    let mut values = RecordKind::AuditEvent.values(snapshot.as_ref())?;
    values.extend(RecordKind::FailedLogin.values(snapshot.as_ref())?);
    let row = |value| match (&packed::decode(value).ok()?.as_array()?.to_vec()[..], format) {
        ([row, _], IdentifierFormat::Name) => Some(row.clone()),
        ([Datum::Object(row), id], IdentifierFormat::Uuid) => {
            Some(Datum::Object(row.clone().with(Text::from_static(SERVER), id.clone())))
        }
        _ => None,
    };
    Ok(values.into_iter().filter_map(row).collect())
}

/// In a cluster, the first half of an id distinguishes servers and their starts.
fn event_id(sources: &Sources, event: &AuditEvent) -> Uuid {
    let started = sources.process.activity.started_at().duration_since(UNIX_EPOCH).unwrap_or_default();
    let prefix = sources.process.peers().map_or(0, |_| sources.query_prefix() ^ started.as_millis() as u64);
    Uuid::from_u64_pair(prefix, event.number)
}

fn describe(event: &AuditEvent, id: Uuid, server: Datum) -> Datum {
    Datum::object([
        ("client_address", Datum::string(event.client.to_string())),
        ("event", Datum::from(event.kind)),
        (PRIMARY_KEY, Datum::string(id.to_string())),
        ("message", Datum::string(event.text.as_str())),
        (SERVER, server),
        (TIME, time(event.at)),
        ("user", Datum::String(event.user.clone())),
    ])
}
