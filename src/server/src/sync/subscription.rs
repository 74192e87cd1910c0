//! The shapes that one replica follows on this server. Everything here may block.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use photondb_base::TableId;
use photondb_catalog::{State, Table};
use photondb_exec::{HeldMemory, PlannedShape, ShapeAllowance, StatementCaller};
use photondb_plan::feed::Wake;
use photondb_reql::{Reason, ReqlError};
use photondb_sync::limits::SCAN_BYTES_MAX;
use photondb_sync::{FollowedShape, Sender, SentShape, ServerMessage, Shape, TableFacts, TableName};
use rustix::time::{ClockId, clock_gettime};

use super::rejection;
use crate::database::OpenDatabase;

/// Time after which a refused shape is tried again, although the catalog is the same. It may be within its limits by then.
const REFUSAL_PERIOD: Duration = Duration::from_secs(60);

pub(super) struct Subscription {
    pub(super) sender: Sender,
    /// The tables as the replica knows them.
    pub(super) tables: BTreeMap<TableName, (TableId, TableFacts)>,
    has_refusal: bool,
    catalog_version: u64,
    opened: Instant,
    /// Counts the most keys that the load has held, until it ends.
    key_memory: Option<HeldMemory>,
    key_bytes: usize,
}

impl Subscription {
    /// Begins to follow the shapes that the caller may have. Returns the first messages, too.
    pub(super) fn open(
        database: &OpenDatabase,
        caller: &StatementCaller,
        followed: Vec<FollowedShape>,
        wake: Wake,
    ) -> Result<(Self, Vec<ServerMessage>), ReqlError> {
        let allowance = database.executor.shape_allowance(caller.clone(), processor_time);
        let state = database.catalog.state();
        let mut tables = BTreeMap::new();
        let mut described = vec![None; followed.len()];
        let mut messages = Vec::new();
        let mut plans = Vec::new();
        let mut shapes = Vec::new();
        for (position, FollowedShape { query, digests }) in followed.into_iter().enumerate() {
            match plan(database, &allowance, &query) {
                Err(error) => messages.push(ServerMessage::Refused(position, rejection(error)?)),
                Ok((name, plan)) => {
                    let changed = || ReqlError::op_failed("The tables have changed during the load.");
                    let table = state.table_by_id(plan.table()).ok_or_else(changed)?;
                    described[position] = Some(facts(table));
                    tables.insert(name, (table.id, facts(table)));
                    shapes.push((SentShape { position, primary_key: table.primary_key.clone() }, digests));
                    plans.push(plan);
                }
            }
        }
        let has_refusal = !messages.is_empty();
        messages.insert(0, ServerMessage::Shapes(described));
        let mut sender = Sender::default();
        if !plans.is_empty() {
            let mut source = database.executor.open_shapes(allowance, plans)?;
            source.on_ready(wake);
            let limits = caller.restricted_limits();
            sender =
                Sender::new(source, shapes, limits.map_or(SCAN_BYTES_MAX, |limits| limits.memory_bytes_max))?;
        }

        // The keys have a budget of their own, because a scan takes all of it before it divides its work.
        let key_memory = caller.restricted_limits().map(|limits| {
            database
                .executor
                .statement_caller(
                    caller.principal().clone(),
                    caller.cancel().clone(),
                    Some(limits.memory_bytes_max),
                )
                .hold_rows()
        });
        Ok((
            Self {
                sender,
                tables,
                has_refusal,
                catalog_version: state.version(),
                opened: Instant::now(),
                key_memory,
                key_bytes: 0,
            },
            messages,
        ))
    }

    /// See [`Sender::load`]. If the server lacks memory, it fails instead of refusing a shape.
    pub(super) fn load(&mut self) -> Result<Option<ServerMessage>, ReqlError> {
        let message = self.sender.load()?;
        match message {
            Some(ServerMessage::Refused(..)) => self.has_refusal = true,
            Some(ServerMessage::Checkpoint) => self.key_memory = None,
            _ => {}
        }

        if let Some(memory) = &mut self.key_memory {
            let added = self.sender.load_bytes().saturating_sub(self.key_bytes);
            memory.grow(added)?;
            self.key_bytes += added;
        }
        Ok(message)
    }

    /// Whether opening it again might have another result.
    pub(super) fn is_outdated(&self, state: &State) -> bool {
        if state.version() == self.catalog_version {
            return self.has_refusal && self.opened.elapsed() > REFUSAL_PERIOD;
        }
        let is_current = |(name, known): (&TableName, &(TableId, TableFacts))| {
            state.table(&name.database, &name.name).is_ok_and(|table| (table.id, facts(table)) == *known)
        };
        self.has_refusal || !self.tables.iter().all(is_current)
    }
}

fn plan(
    database: &OpenDatabase,
    allowance: &ShapeAllowance,
    query: &str,
) -> Result<(TableName, PlannedShape), ReqlError> {
    let (Shape { table, .. }, ast) = Shape::parse(query)?;
    let planned = database.executor.plan_shape(allowance, ast).map_err(|error| {
        let state = database.catalog.state();
        let has_no_rows = state.table(&table.database, &table.name).is_ok_and(|table| table.is_plain_view());
        if has_no_rows { error.because(Reason::ReadOnly) } else { error }
    })?;
    Ok((table, planned))
}

/// How long this thread has computed.
fn processor_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

fn facts(table: &Table) -> TableFacts {
    TableFacts {
        primary_key: table.primary_key.clone(),
        merge: table.sync.merge.clone(),
        needs_key: !table.declarations().key_holds_uuids(&table.primary_key),
    }
}
