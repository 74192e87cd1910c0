//! The shapes that one replica follows on this server. Everything here may block.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use photondb_base::TableId;
use photondb_catalog::State;
use photondb_exec::{HeldMemory, PlannedShape, ShapeAllowance, StatementCaller};
use photondb_plan::feed::Wake;
use photondb_reql::{Ast, Entity, Reason, ReqlError, TermType};
use photondb_sync::limits::SCAN_BYTES_MAX;
use photondb_sync::{
    Audience, FollowedShape, RejectionKind, Sender, SentShape, ServerMessage, Shape, TableFacts, TableName,
};

use super::processor_time;
use crate::database::OpenDatabase;

/// Time after which a refused shape is tried again, although the catalog is the same. It may be within its limits by then.
const REFUSAL_PERIOD: Duration = Duration::from_secs(60);

pub(super) struct Subscription {
    pub(super) sender: Sender,
    /// The tables as the replica knows them.
    pub(super) tables: BTreeMap<TableName, (TableId, TableFacts)>,
    audience: Audience,
    uid: Option<photondb_datum::Text>,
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
        let audience =
            if caller.restricted_limits().is_some() { Audience::Restricted } else { Audience::Privileged };
        let uid = caller.principal().uid();
        let mut tables = BTreeMap::new();
        let mut described = vec![None; followed.len()];
        let mut messages = Vec::new();
        let mut plans = Vec::new();
        let mut shapes = Vec::new();
        for (position, FollowedShape { query, digests }) in followed.into_iter().enumerate() {
            match plan(database, &allowance, &query) {
                Err(error) => messages.push(refusal(&state, position, &query, error)?),
                Ok((name, plan)) => {
                    let changed = || ReqlError::op_failed("The tables have changed during the load.");
                    let table = state.table_by_id(plan.table()).ok_or_else(changed)?;
                    let (_, facts) = tables
                        .entry(name)
                        .or_insert_with(|| (table.id, TableFacts::of(table, audience, uid.as_ref())));
                    described[position] = Some(facts.clone());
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
                audience,
                uid,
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
            Some(ServerMessage::Refused(..) | ServerMessage::Suspended(..)) => self.has_refusal = true,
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
    pub(super) fn is_outdated(&mut self, state: &State) -> bool {
        if state.version() == self.catalog_version {
            return self.has_refusal && self.opened.elapsed() > REFUSAL_PERIOD;
        }
        let is_current = |(name, known): (&TableName, &(TableId, TableFacts))| {
            state.table(&name.database, &name.name).is_ok_and(|table| {
                (table.id, TableFacts::of(table, self.audience, self.uid.as_ref())) == *known
            })
        };
        if self.has_refusal || !self.tables.iter().all(is_current) {
            return true;
        }

        // Otherwise every later checkpoint would describe the tables again.
        self.catalog_version = state.version();
        false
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

/// The message for a shape that cannot be planned, unless the trouble may pass.
fn refusal(
    state: &State,
    position: usize,
    query: &str,
    error: ReqlError,
) -> Result<ServerMessage, ReqlError> {
    let reason = RejectionKind::Invalid.with(&error.message);
    let Ok((Shape { table, .. }, ast)) = Shape::parse(query) else {
        return Ok(ServerMessage::Refused(position, reason));
    };

    // A wrong name in one shape must not hold up the others.
    match error.reason {
        Reason::Missing(_) if state.table(&table.database, &table.name).is_err() => {
            Ok(ServerMessage::Refused(position, reason))
        }
        Reason::Missing(Entity::Database | Entity::Table | Entity::Index)
            if has_unknown_name(state, &ast) =>
        {
            Ok(ServerMessage::Suspended(position, reason))
        }
        _ => ServerMessage::refusal(position, error),
    }
}

/// Whether the query itself names a table or an index that does not exist. Otherwise a rule does.
fn has_unknown_name(state: &State, ast: &Ast) -> bool {
    ast.terms().filter(|(_, term)| *term == TermType::Table).any(|(id, _)| {
        let Ok(Shape { table, .. }) = Shape::of(&ast.extract(id)) else { return false };
        let Ok(table) = state.table(&table.database, &table.name) else { return true };
        let Some(index) = ast.parent(id).and_then(|reader| ast.optarg(reader, "index")) else { return false };
        let name = ast.constant(index).and_then(|name| name.as_text());
        name.is_none_or(|name| *name != table.primary_key && !table.indexes.contains_key(name))
    })
}
