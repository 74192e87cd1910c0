//! An application with the real replica, on an engine in memory.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TreeId;
use photondb_datum::{Datum, json, packed};
use photondb_storage::{Batch, Direction, Engine, KeyRange, MemoryEngine};
use photondb_sync::{
    LocalTables, Mutation, MutationLimits, Replica, RowId, RowUpdate, ServerMessage, SyncError, TableFacts,
    TableName,
};
use photondb_table::TableError;

use super::server::Connection;
use super::{Rows, field, shape};

const ROWS: TreeId = TreeId(20);
const NOW_MS: u64 = 1;

struct Tables(Arc<MemoryEngine>);

impl LocalTables for Tables {
    fn define(&mut self, _table: &TableName, _facts: &TableFacts) -> Result<(), SyncError> {
        Ok(())
    }

    fn set_limits(&mut self, _limits: MutationLimits) {}

    fn row(&self, table: &TableName, key: &Datum) -> Result<Option<Datum>, TableError> {
        let stored = self.0.snapshot().get(ROWS, &RowId::new(table, key)?.key)?;
        Ok(stored.map(packed::decode).transpose()?)
    }

    fn update(&self, prepare: &mut dyn FnMut() -> Result<RowUpdate, TableError>) -> Result<(), TableError> {
        let RowUpdate { rows, mut batch } = prepare()?;
        for (row, document) in rows {
            store(&row, document.as_ref(), &mut batch);
        }
        Ok(self.0.commit(batch).map(drop)?)
    }
}

fn store(row: &RowId, document: Option<&Datum>, batch: &mut Batch) {
    match document {
        Some(document) => batch.put(ROWS, &row.key, packed::encode(document)),
        None => batch.delete(ROWS, &row.key),
    }
}

fn open(engine: &Arc<MemoryEngine>) -> Replica {
    Replica::open(engine.clone(), Box::new(Tables(Arc::clone(engine)))).expect("it opens")
}

pub(super) struct Client {
    pub(super) engine: Arc<MemoryEngine>,
    pub(super) replica: Replica,
    pub(super) connection: Option<Connection>,
    pub(super) shapes: BTreeSet<u64>,
    /// All mutations that its directory has ever had.
    pub(super) written: Vec<Mutation>,
    /// Whether another directory has some of them, so that a checkpoint may contain one before its answer.
    pub(super) has_twin: bool,
    /// Whether a shape was suspended, and no complete load has followed yet.
    pub(super) is_suspended: bool,
    /// Its inputs and outputs as JSON, if they are recorded.
    pub(super) events: Option<Vec<String>>,
}

impl Client {
    pub(super) fn new(engine: MemoryEngine) -> Self {
        let engine = Arc::new(engine);
        Self {
            replica: open(&engine),
            engine,
            connection: None,
            shapes: BTreeSet::new(),
            written: Vec::new(),
            has_twin: false,
            is_suspended: false,
            events: None,
        }
    }

    pub(super) fn copy(&mut self) -> Self {
        self.has_twin = true;
        Self {
            shapes: self.shapes.clone(),
            written: self.written.clone(),
            has_twin: true,
            ..Self::new(self.engine.duplicate())
        }
    }

    pub(super) fn restart(&mut self) {
        self.replica = open(&self.engine);
    }

    pub(super) fn disconnect(&mut self) -> Option<Connection> {
        self.record("disconnect", "null");
        self.replica.disconnect();
        self.connection.take()
    }

    pub(super) fn toggle_shape(&mut self, number: u64) -> Result<(), SyncError> {
        let shape = shape(number);
        let is_new = self.shapes.insert(number);
        self.record_value(if is_new { "follow" } else { "unfollow" }, &Datum::String(shape.query.clone()));
        if is_new {
            return self.replica.follow(&shape);
        }
        self.shapes.remove(&number);
        self.replica.unfollow(&shape)
    }

    pub(super) fn rows(&self) -> Rows {
        let mut cursor = self.engine.snapshot().range(ROWS, KeyRange::all(), Direction::Forward);
        let rows = std::iter::from_fn(|| packed::decode(cursor.next().expect("readable")?.1).ok());
        rows.map(|row| (field(&row, "id"), row)).collect()
    }

    pub(super) fn write(&mut self, mutation: Mutation) -> Result<(), TableError> {
        let mut batch = Batch::new();
        for write in &mutation.writes {
            store(&RowId::new(&write.table, &write.key)?, write.new.as_ref(), &mut batch);
        }
        mutation.clone().enqueue(MutationLimits::default(), self.engine.snapshot().as_ref(), &mut batch)?;
        self.record_value("write", &mutation.describe());
        self.written.push(mutation);
        Ok(self.engine.commit(batch).map(drop)?)
    }

    /// Handles the next message, if one has arrived, and sends what it has. Returns whether that was a checkpoint.
    pub(super) fn step(&mut self) -> Result<bool, SyncError> {
        let mut connection = self.connection.take().unwrap_or_else(Connection::new);
        let received = connection.replies.pop_front();
        if let Some(message) = &received {
            let text = message.encode().expect("JSON");
            self.record("receive", &text);
            self.replica
                .receive(ServerMessage::parse(text.as_bytes()).ok_or(SyncError::Protocol)?, NOW_MS)?;
            if self.replica.refusal().is_some() {
                self.is_suspended = true;
            } else if self.replica.is_live() {
                self.is_suspended = false;
            }
        }
        while let Some(message) = self.replica.next_message(NOW_MS)? {
            let text = message.encode().expect("JSON");
            self.record("send", &text);
            connection.requests.push_back(text);
        }
        self.record("send", "null");
        self.connection = Some(connection);
        Ok(received == Some(ServerMessage::Checkpoint))
    }

    pub(super) fn record_value(&mut self, kind: &str, value: &Datum) {
        if self.events.is_some() {
            self.record(kind, &json::to_string(value).expect("JSON"));
        }
    }

    fn record(&mut self, kind: &str, json: &str) {
        if let Some(events) = &mut self.events {
            events.push(format!(r#"["{kind}",{json}]"#));
        }
    }
}
