//! The timers or deliveries of a table: which function they call, and who may decide that.
//!
//! A timer has no caller, so its function runs with the rights of its owner. Only that owner and administrators can start
//! timers, or change the function meanwhile. Only administrators can connect a table to a destination.

mod checks;
mod rule;

use std::sync::Arc;

use photondb_base::IndexKind;
use photondb_datum::{Datum, DatumRef, Text};
use photondb_storage::{Batch, Engine};
use photondb_table::{IndexLayout, timers};

pub(crate) use self::checks::check;
pub use self::checks::takes_arguments;
pub use self::rule::{DELIVER, DUE, REQUEST_BODY, SCHEDULE, TIMER_SETTINGS, TIMERS_PAUSED, TimerRule};
use crate::codec::{self, FORMAT_VERSION_TIMERS};
use crate::command::Edit;
use crate::declarations::function_users::FUNCTION_TABLE_PREFIX;
use crate::error::CatalogError;
use crate::hidden_index::HiddenIndex;
use crate::model::Table;
use crate::sql_text::function_table;
use crate::state::State;

type Result<T> = std::result::Result<T, CatalogError>;

/// The timers of a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Timers {
    /// `None` if it has none.
    pub rule: Option<TimerRule>,
    /// Whether they wait for a user to resume them. That outlasts a change of the rule.
    pub is_paused: bool,
    /// The index by the times of [`TimerRule::Due`], or by the lanes of [`TimerRule::Deliver`].
    pub index: Option<HiddenIndex>,
}

/// Changes of [`Timers`]. `None` keeps the current value.
#[derive(Clone, Debug, Default)]
pub struct TimersEdit {
    /// The inner `None` ends them.
    pub rule: Option<Option<TimerRule>>,
    /// See [`Timers::is_paused`].
    pub is_paused: Option<bool>,
}

impl Timers {
    /// Its fields of `table_config`.
    pub fn describe(&self) -> impl Iterator<Item = (&'static str, Datum)> {
        let paused = self.is_paused.then_some((TIMERS_PAUSED, Datum::Bool(true)));
        self.rule.iter().map(TimerRule::describe).chain(paused)
    }

    pub(crate) fn index_layout(&self) -> Option<IndexLayout> {
        let index = self.index.as_ref()?;
        let layout = match self.rule {
            Some(TimerRule::Deliver { .. }) => {
                index.layout(format!("requests by {}", index.field), timers::index_by_lane(&index.field))
            }
            _ => index.layout(format!("timers in {}", index.field), timers::index_by_time(&index.field)),
        };
        Some(IndexLayout { kind: IndexKind::Ordered { multi: false, unique: false }, ..layout })
    }

    /// The part of a table's record, unless it has nothing to say.
    pub(crate) fn record(&self) -> Option<Datum> {
        let index = self.index.as_ref().map(|index| ("index", index.record()));
        (*self != Self::default()).then(|| Datum::object(self.describe().chain(index)))
    }

    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self> {
        let rule = TIMER_SETTINGS.into_iter().find_map(|setting| {
            let rule = TimerRule::read(setting, &record.get(setting)?.to_datum());
            Some(rule.ok_or(CatalogError::Damaged("timers")))
        });
        Ok(Self {
            rule: rule.transpose()?,
            is_paused: record.get(TIMERS_PAUSED).is_some(),
            index: record.get("index").map(HiddenIndex::read).transpose()?,
        })
    }
}

impl Table {
    /// The definitions of the functions for which it stands, as SQL has stored them.
    pub fn overloads(&self) -> Vec<Datum> {
        let functions = self.declarations().sql_note("functions");
        functions.as_ref().and_then(Datum::as_array).map(|all| all.to_vec()).unwrap_or_default()
    }

    /// The fields that the function of its timers gets. In a user table, the user is its caller instead.
    pub fn timer_key(&self) -> Vec<Text> {
        let declarations = self.declarations();
        match &declarations.key_columns[..] {
            [] => vec![self.primary_key.clone()],
            [_, own @ ..] if declarations.is_per_user() => own.to_vec(),
            columns => columns.to_vec(),
        }
    }

    /// The name of these functions.
    pub fn function_name(&self) -> &str {
        self.name.strip_prefix(FUNCTION_TABLE_PREFIX).unwrap_or(&self.name)
    }

    /// The user who owns them all. `None` if there are several, or that user was dropped.
    pub fn function_owner(&self) -> Option<Text> {
        let overloads = self.overloads();
        let mut owners = overloads.iter().map(|function| function.get("owner"));
        let first = owners.next()?;
        if !owners.all(|owner| owner == first) {
            return None;
        }
        first?.as_text().filter(|owner| !owner.is_empty()).cloned()
    }
}

impl State {
    /// The tables with one of the [`TIMER_SETTINGS`].
    pub fn tables_with_timers(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.unsettled_tables().filter(|table| table.timers.rule.is_some())
    }

    /// The table that stands for the function of a table's timers.
    pub fn timer_function(&self, table: &Table) -> Option<&Arc<Table>> {
        let function = match table.timers.rule.as_ref()? {
            TimerRule::Schedule { .. } => self.table_by_id(table.id),
            rule => self.table(&self.database_name(table), &function_table(rule.function()?)).ok(),
        };
        function.filter(|function| !function.overloads().is_empty())
    }
}

pub(crate) fn set(edit: &mut Edit, table: &mut Table, changes: TimersEdit) -> Result<()> {
    let rule = changes.rule.unwrap_or_else(|| table.timers.rule.clone());
    let is_paused = changes.is_paused.unwrap_or(table.timers.is_paused);
    if rule == table.timers.rule && is_paused == table.timers.is_paused {
        return Ok(());
    }

    // Servers of the last release could not load the table.
    if !edit.state.is_upgraded() {
        return Err(refused("Timers can only be set when the upgrade of the cluster is finished."));
    }
    edit.state.require_format(FORMAT_VERSION_TIMERS);

    let indexed = |rule: &Option<TimerRule>| match rule.as_ref()? {
        TimerRule::Due { field, .. } => Some((DUE, field.clone())),
        // Without an order, each row has its own lane.
        TimerRule::Deliver { order, .. } => {
            Some((DELIVER, order.as_ref().unwrap_or(&table.primary_key).clone()))
        }
        TimerRule::Schedule { .. } => None,
    };
    let wanted = indexed(&rule);
    if wanted != indexed(&table.timers.rule) {
        if let Some(former) = &table.timers.index {
            edit.batch.drop_tree(former.tree);
        }
        table.timers.index =
            wanted.map(|(_, field)| HiddenIndex::new(field, edit.new_tree_beside(table.tree), false));
    }
    table.timers.rule = rule;
    table.timers.is_paused = is_paused;
    Ok(())
}

/// Pauses all timers in the data of a server that does not run. Returns the database and the name of their tables.
pub fn pause_timers(engine: &dyn Engine) -> Result<Vec<(Text, Text)>> {
    let snapshot = engine.snapshot();
    let Some(state) = crate::load::load(snapshot.as_ref())? else { return Ok(Vec::new()) };
    let mut batch = Batch::new();
    let mut names = Vec::new();
    for table in state.tables_with_timers() {
        let mut table = Table::clone(table);
        table.timers.is_paused = true;
        codec::put_table(&mut batch, &table);
        names.push((state.database_name(&table), table.name));
    }

    engine.wait_durable(engine.append(batch)?)?;
    Ok(names)
}

fn refused(message: impl Into<String>) -> CatalogError {
    CatalogError::Declarations(message.into())
}
