//! The shapes that one replica follows on this server. Everything here may block.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use photondb_base::{Cancel, TableId};
use photondb_catalog::{Principal, State, Table};
use photondb_exec::PlannedShape;
use photondb_plan::feed::Wake;
use photondb_reql::{Reason, ReqlError};
use photondb_sync::limits::SCAN_BYTES_MAX;
use photondb_sync::{FollowedShape, Sender, SentShape, ServerMessage, Shape, TableFacts, TableName};

use super::rejection;
use crate::database::OpenDatabase;

/// Time after which a refused shape is tried again, although the catalog is the same. It may be within its limits by then.
const REFUSAL_PERIOD: Duration = Duration::from_secs(60);

pub(super) struct Subscription {
    pub(super) sender: Sender,
    /// The tables as the replica knows them.
    pub(super) tables: BTreeMap<TableName, (TableId, TableFacts)>,
    pub(super) has_refusal: bool,
    catalog_version: u64,
    opened: Instant,
}

impl Subscription {
    /// Begins to follow the shapes that the principal may have. Returns the first messages, too.
    pub(super) fn open(
        database: &OpenDatabase,
        principal: &Principal,
        followed: Vec<FollowedShape>,
        wake: Wake,
    ) -> Result<(Self, Vec<ServerMessage>), ReqlError> {
        let state = database.catalog.state();
        let mut tables = BTreeMap::new();
        let mut described = vec![None; followed.len()];
        let mut messages = Vec::new();
        let mut plans = Vec::new();
        let mut shapes = Vec::new();
        for (position, FollowedShape { query, digests }) in followed.into_iter().enumerate() {
            match plan(database, principal, &query) {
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
            let mut source = database.executor.open_shapes(plans)?;
            source.on_ready(wake);
            let limits = database.executor.restricted_limits(principal);
            sender =
                Sender::new(source, shapes, limits.map_or(SCAN_BYTES_MAX, |limits| limits.memory_bytes_max))?;
        }
        Ok((
            Self { sender, tables, has_refusal, catalog_version: state.version(), opened: Instant::now() },
            messages,
        ))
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
    principal: &Principal,
    query: &str,
) -> Result<(TableName, PlannedShape), ReqlError> {
    let (Shape { table, .. }, ast) = Shape::parse(query)?;
    let caller = database.executor.statement_caller(principal.clone(), Cancel::default(), None);
    let planned = database.executor.plan_shape(&caller, ast).map_err(|error| {
        let state = database.catalog.state();
        let has_no_rows = state.table(&table.database, &table.name).is_ok_and(|table| table.is_plain_view());
        if has_no_rows { error.because(Reason::ReadOnly) } else { error }
    })?;
    Ok((table, planned))
}

fn facts(table: &Table) -> TableFacts {
    TableFacts {
        primary_key: table.primary_key.clone(),
        merge: table.sync.merge.clone(),
        needs_key: !table.declarations().key_holds_uuids(&table.primary_key),
    }
}
