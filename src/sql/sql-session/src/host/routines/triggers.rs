//! The triggers of one statement. The tables decide when they run, and when their constraints are evaluated.

use std::collections::HashMap;
use std::hash::RandomState;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{Permission, Table as StoredTable};
use photondb_datum::{Datum, Object, Text};
use photondb_exec::StatementTables;
use photondb_server::database::OpenDatabase;
use photondb_sql_exec::Context;
use photondb_sql_plan::{RoutineType, Table, Timing, Trigger, TriggerEvent, TriggerState};
use photondb_sql_schema::{mentions, root_database, schema_name};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value, budget};
use photondb_table::{
    Checked, Constraints, FailedCheck, RefusedRow, RowChange, TableError, Triggers, Verb, Violation,
    take_drawn_identities,
};

use super::Writes;
use super::constraints::{TableConstraints, Verdict};
use super::frame::Frame;
use super::queue::{Change, Due, Queue};
use super::rows::RowForm;
use crate::host::Host;
use crate::host::environment::StatementEnvironment;
use crate::host::execution::Runner;
use crate::host::plans::Operation;
use crate::interpreter::{Content, Expected, Interpreter, RowValue, Slot, TransitionTable, text};
use crate::request::SessionFacts;
use crate::settings::Settings;

/// What the messages for other protocols blame.
const TRIGGER: &str = "a trigger";
const GENERATED_COLUMN: &str = "a generated column";
const CONSTRAINT: &str = "a check or a unique index";

pub(in crate::host) struct StatementTriggers {
    environment: Arc<StatementEnvironment>,
    context: Context,
    writer: Writer,
    state: Mutex<State>,
}

/// Who has written the rows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Writer {
    /// A statement of SQL, which takes the errors and the notifications.
    Sql,
    /// The same with writes within `WITH`. The triggers after each of them wait for the whole statement.
    SqlSteps,
    /// Another protocol. This has to apply the limits, and to pass the notifications on to the commit.
    Other,
}

#[derive(Default)]
struct State {
    tables: HashMap<TableId, Arc<FiringTable>>,
    constraints: HashMap<TableId, Arc<TableConstraints>>,
    queue: Queue,
    /// The old and the new rows of each kind of change, once a trigger has needed them.
    transitions: Vec<((TableId, TriggerEvent), Transitions)>,
    /// Whether the foreign keys are carrying out their actions.
    is_in_actions: bool,
    /// Tables only pass on a message.
    error: Option<Error>,
}

type Transitions = [Arc<TransitionTable>; 2];

struct FiringTable {
    stored: Arc<StoredTable>,
    table: Arc<Table>,
    /// Those that run in this session.
    triggers: Vec<Trigger>,
}

/// The triggers for a write that knows no SQL.
pub(crate) fn triggers_for_reql(
    database: &Arc<OpenDatabase>,
    handle: StatementTables,
    table: TableId,
) -> Option<Arc<dyn Triggers>> {
    let (environment, context) = without_session(database, handle, table, Writes::Allowed)?;
    Some(Arc::new(StatementTriggers { environment, context, writer: Writer::Other, state: Mutex::default() }))
}

/// What the functions of a table run in if no session calls them. It has default settings, and no process.
pub(super) fn without_session(
    database: &Arc<OpenDatabase>,
    handle: StatementTables,
    table: TableId,
    writes: Writes,
) -> Option<(Arc<StatementEnvironment>, Context)> {
    let host = Host::of(database);
    let caller = host.executor.caller_of(&handle).ok()?;
    let state = caller.catalog().state();
    let now_us = (handle.now_seconds() * 1e6) as i64;
    let settings = Settings::new(caller.principal().user());
    let facts = SessionFacts {
        database: root_database(&state, &state.database_name(state.table_by_id(table)?)).into(),
        settings: match handle.erased_user() {
            Some(uid) => settings.erasing(uid),
            None => settings,
        },
        process_id: 0,
        transaction_time_us: now_us,
        statement_time_us: now_us,
        temporary_schema: None,
        acting_user: None,
        sequence_values: Vec::new(),
    };
    let runner = Runner { host: &host, caller: &caller, facts: &facts, overlay: None, locks: None };
    let resources = runner.resources(handle, RandomState::new());
    resources.environment.allow_routines(&resources.handle, writes);
    let context = runner.context(&resources, Arc::default());
    Some((Arc::clone(&resources.environment), context))
}

/// Lets `UPDATE OF` a generated column also mean the columns from which that is computed.
fn with_inputs(trigger: &Trigger, table: &Table) -> Trigger {
    let named = table.columns.iter().filter(|column| trigger.columns.contains(&column.name));
    let expressions: Vec<_> = named.filter_map(|column| column.generated.as_ref()).collect();
    let inputs =
        table.columns.iter().filter(|input| expressions.iter().any(|text| mentions(text, &input.name)));

    let mut trigger = trigger.clone();
    trigger.columns.extend(inputs.map(|input| input.name.clone()));
    trigger
}

/// Whether an error says nothing about the row for which a function has run.
pub(super) fn is_of_server(error: &Error) -> bool {
    matches!(&error.state().code()[..2], "08" | "40" | "57" | "58" | "XX")
}

fn has_transition_tables(trigger: &Trigger) -> bool {
    trigger.old_table.is_some() || trigger.new_table.is_some()
}

fn event_of(verb: Verb) -> TriggerEvent {
    match verb {
        Verb::Insert => TriggerEvent::Insert,
        Verb::Delete => TriggerEvent::Delete,
        Verb::Update | Verb::Replace => TriggerEvent::Update,
    }
}

fn change_of_row(change: RowChange<'_>) -> Change {
    let RowChange { table, old, new, assigned } = change;
    let event = event_of(change.verb());
    Change { table, event, old: old.clone(), new: new.clone(), assigned: assigned.map(<[_]>::to_vec) }
}

impl FiringTable {
    fn form(&self) -> RowForm<'_> {
        RowForm { stored: &self.stored, table: &self.table }
    }

    fn triggers(&self, timing: Timing, is_for_rows: bool) -> impl Iterator<Item = &Trigger> {
        self.triggers
            .iter()
            .filter(move |trigger| trigger.timing == timing && trigger.is_for_rows == is_for_rows)
    }

    /// A new row as the triggers before it see it.
    fn without_generated(&self, document: &Datum) -> Datum {
        let Some(fields) = document.as_object() else { return document.clone() };
        let generated = self.table.columns.iter().filter(|column| column.generated.is_some());
        Datum::Object(generated.fold(fields.clone(), |fields, column| fields.without(&column.name)))
    }
}

impl StatementTriggers {
    pub(in crate::host) fn new(
        environment: &Arc<StatementEnvironment>,
        context: Context,
        operation: &Operation,
    ) -> Arc<Self> {
        let writer = if matches!(operation, Operation::Steps(_)) { Writer::SqlSteps } else { Writer::Sql };
        Arc::new(Self { environment: Arc::clone(environment), context, writer, state: Mutex::default() })
    }

    /// The error that has stopped the statement, if a trigger has raised it.
    pub(in crate::host) fn take_error(&self) -> Option<Error> {
        self.state.lock().error.take()
    }

    fn table(&self, id: TableId) -> Result<Arc<FiringTable>> {
        if let Some(known) = self.state.lock().tables.get(&id) {
            return Ok(Arc::clone(known));
        }
        let names = &self.environment.names;
        let stored = Arc::clone(names.state.table_by_id(id).ok_or_else(crate::errors::conflict)?);
        // The commit only notices the triggers that change after the first row.
        if super::has_other_triggers(&names.caller.catalog().state(), &stored) {
            return Err(crate::errors::conflict());
        }
        let table = names.descriptions.declared(&names.state, &stored);
        // Only those who could disable the triggers anyway can skip them.
        let is_replica = names.facts.settings.is_replica_role() && names.may(Permission::Config, &stored);
        let runs = |trigger: &&Trigger| match trigger.state {
            TriggerState::Enabled => !is_replica,
            TriggerState::Replica => is_replica,
            TriggerState::Always => true,
            TriggerState::Disabled => false,
        };
        let triggers =
            table.triggers.iter().filter(runs).map(|trigger| with_inputs(trigger, &table)).collect();

        let firing = Arc::new(FiringTable { stored, table, triggers });
        self.state.lock().tables.insert(id, Arc::clone(&firing));
        Ok(firing)
    }

    fn constraints_of(&self, id: TableId) -> Result<Arc<TableConstraints>> {
        if let Some(known) = self.state.lock().constraints.get(&id) {
            return Ok(Arc::clone(known));
        }
        let names = &self.environment.names;
        let stored = names.state.table_by_id(id).ok_or_else(crate::errors::conflict)?;
        let constraints = Arc::new(TableConstraints::new(names, &self.context, stored)?);
        self.state.lock().constraints.insert(id, Arc::clone(&constraints));
        Ok(constraints)
    }

    /// Runs a trigger, unless its condition is not true. Returns its result.
    fn run(
        &self,
        firing: &FiringTable,
        trigger: &Trigger,
        change: &Change,
        rows: [&RowValue; 2],
    ) -> Result<Option<Value>> {
        self.environment.for_author_of(&firing.stored, trigger, || self.call(firing, trigger, change, rows))
    }

    fn call(
        &self,
        firing: &FiringTable,
        trigger: &Trigger,
        change: &Change,
        [old, new]: [&RowValue; 2],
    ) -> Result<Option<Value>> {
        let environment = self.environment.as_ref();

        // The numbers of the rows so far precede those that the trigger draws.
        environment.sequences.lock().add_drawn(&environment.names, take_drawn_identities())?;

        let rows =
            || [("old", old), ("new", new)].map(|(name, row)| Slot::new(name, Content::Row(row.clone())));
        if let Some(condition) = &trigger.condition
            && !environment.condition_holds(&firing.table, condition, rows())?
        {
            return Ok(None);
        }

        if trigger.function.is_built_in() {
            return super::vector_trigger::run(trigger, &firing.table, new).map(Some);
        }
        let function = environment
            .names
            .overloads_of(&trigger.function)
            .into_iter()
            .find(|it| it.result == RoutineType::Trigger);
        let missing = || {
            let message = format!(
                "function {}() of trigger \"{}\" does not exist: create it again, or drop the trigger",
                trigger.function.name, trigger.name
            );
            Error::new(SqlState::UNDEFINED_FUNCTION, message)
        };
        let state = &environment.names.state;
        let Table { schema, name, oid, .. } = &*firing.table;
        let as_name = |name: &str| (Value::text(name), Type::new(Kind::Name));
        let arguments: Arc<[Value]> =
            trigger.arguments.iter().map(|argument| Value::text(argument)).collect();
        let facts = [
            ("tg_name", as_name(&trigger.name)),
            ("tg_when", text(trigger.timing.keyword())),
            ("tg_level", text(if trigger.is_for_rows { "ROW" } else { "STATEMENT" })),
            ("tg_op", text(change.event.keyword())),
            ("tg_relid", (Value::Int((*oid).into()), Kind::Oid.into())),
            ("tg_relname", as_name(name)),
            ("tg_table_name", as_name(name)),
            ("tg_table_schema", as_name(schema_name(state, root_database(state, schema), schema))),
            ("tg_nargs", (Value::Int(arguments.len() as i64), Kind::Int4.into())),
            (
                "tg_argv",
                (
                    if arguments.is_empty() { Value::Null } else { Value::Array(arguments) },
                    Type::new(Kind::Text).array(),
                ),
            ),
        ];
        let implicit = facts
            .into_iter()
            .map(|(name, value)| Slot::new(name, Content::Value(value)))
            .chain(rows())
            .chain(self.transition_tables(firing, trigger, change)?)
            .collect();
        let function = function.ok_or_else(missing)?;
        Ok(environment.run_function(&function, Vec::new(), Expected::Record, implicit)?.pop())
    }

    /// What a trigger names after `REFERENCING`. All triggers of one kind of change share the rows.
    fn transition_tables(
        &self,
        firing: &FiringTable,
        trigger: &Trigger,
        change: &Change,
    ) -> Result<Vec<Slot>> {
        if !has_transition_tables(trigger) {
            return Ok(Vec::new());
        }

        let kind = (change.table, change.event);
        let mut state = self.state.lock();
        let tables = match state.transitions.iter().find(|(known, _)| *known == kind) {
            Some((_, tables)) => tables.clone(),
            None => {
                let rows = state.queue.take_collected(change);
                let side = |side: usize| {
                    let documents = rows.iter().map(|row| &row[side]).filter(|row| !row.is_null());
                    firing.form().transition_table(documents, &self.context.budget)
                };
                let tables = [side(0)?, side(1)?];
                state.transitions.push((kind, tables.clone()));
                tables
            }
        };

        let named = [&trigger.old_table, &trigger.new_table].into_iter().zip(tables);
        Ok(named
            .filter_map(|(name, table)| Some(Slot::new(name.as_deref()?, Content::Table(table))))
            .collect())
    }

    /// Runs the triggers of one timing whose results do not matter.
    fn run_all(&self, change: &Change, timing: Timing, is_for_rows: bool) -> Result<()> {
        let firing = self.table(change.table)?;
        let row = |document| firing.form().row(if is_for_rows { document } else { &Datum::Null });
        for trigger in firing.triggers(timing, is_for_rows).filter(|trigger| change.fires(trigger)) {
            self.run(&firing, trigger, change, [&row(&change.old)?, &row(&change.new)?])?;
        }
        Ok(())
    }

    fn begin_statement(&self, change: &Change) -> Result<()> {
        if !self.state.lock().queue.begin(change) {
            return Ok(());
        }
        self.run_all(change, Timing::Before, false)
    }

    fn before_row(&self, mut change: Change) -> Result<Option<Datum>> {
        self.begin_statement(&change)?;
        let firing = self.table(change.table)?;
        let form = firing.form();
        for trigger in firing.triggers(Timing::Before, true) {
            if !change.fires(trigger) {
                continue;
            }
            let [old, new] = [form.row(&change.old)?, form.row(&firing.without_generated(&change.new))?];
            match self.run(&firing, trigger, &change, [&old, &new])? {
                None => {}
                Some(Value::Record(returned)) => {
                    change.new = form.with_returned(&change.new, &new, &returned)?
                }
                Some(_) => return Ok(None),
            }
        }
        Ok(Some(change.new))
    }

    /// Runs the triggers that have waited.
    pub(in crate::host) fn finish_statement(&self) -> Result<()> {
        self.state.lock().queue.end_running();
        let next = || self.state.lock().queue.pop();
        while let Some(due) = next() {
            match due {
                Due::Row(change) => self.run_all(&change, Timing::After, true)?,
                Due::Statement(change) => self.run_all(&change, Timing::After, false)?,
            }
        }
        self.state.lock().transitions.clear();

        match self.environment.nesting()?.handle.fork().filter(|_| self.writer == Writer::Other) {
            Some(fork) => self.environment.notify_after_commit(fork),
            None => Ok(()),
        }
    }

    /// Does some work for a table. An error that concerns one row refuses it, and any other one fails the write.
    fn checked<T>(&self, culprit: &str, work: impl FnOnce() -> Result<T>) -> Checked<T> {
        let cancel = self.environment.names.caller.cancel();
        let result = match self.writer {
            Writer::Sql | Writer::SqlSteps => work(),
            Writer::Other => budget::scope(&self.context.budget, cancel, None, work),
        };
        let error = match result {
            Ok(value) => return Ok(Ok(value)),
            Err(error) => self.state.lock().error.insert(error).clone(),
        };

        let message = format!("Error in {culprit} ({}): {}", error.state(), error.message());
        if cancel.is_cancelled() {
            return Err(TableError::Cancelled);
        }
        if is_of_server(&error) {
            return Err(TableError::unavailable(message));
        }
        Ok(Err(RefusedRow::new(Violation::WriteHook, message)))
    }
}

impl Triggers for StatementTriggers {
    fn begin(&self, table: TableId, verb: Verb, assigned: Option<&[Text]>) -> Checked<()> {
        let mut state = self.state.lock();
        if state.is_in_actions {
            state.queue.end_running();
        }
        drop(state);

        let assigned = assigned.map(<[_]>::to_vec);
        self.checked(TRIGGER, || {
            self.begin_statement(&Change {
                table,
                event: event_of(verb),
                old: Datum::Null,
                new: Datum::Null,
                assigned,
            })
        })
    }

    fn before(&self, change: RowChange<'_>) -> Checked<Option<Datum>> {
        self.checked(TRIGGER, || self.before_row(change_of_row(change)))
    }

    fn after(&self, change: RowChange<'_>) {
        let change = change_of_row(change);
        let mut state = self.state.lock();
        let firing = state.tables.get(&change.table).cloned();

        // The transaction counts the memory of these rows.
        let wants_all_rows = |trigger: &Trigger| has_transition_tables(trigger) && change.fires(trigger);
        if firing.as_ref().is_some_and(|firing| firing.triggers.iter().any(wants_all_rows)) {
            state.queue.collect(&change);
        }
        if firing.is_none_or(|firing| firing.triggers(Timing::After, true).next().is_some()) {
            state.queue.push_row(change);
        }
    }

    fn begin_actions(&self) {
        self.environment.set_in_actions(true);
        let mut state = self.state.lock();
        state.is_in_actions = true;
        state.queue.end_running();
    }

    fn may_change_keys(&self) -> bool {
        self.writer != Writer::Other
    }

    fn constraints(&self) -> &dyn Constraints {
        self
    }

    fn finish(&self) -> Checked<()> {
        self.environment.set_in_actions(false);
        self.state.lock().is_in_actions = false;
        match self.writer {
            Writer::SqlSteps => Ok(Ok(())),
            Writer::Sql | Writer::Other => self.checked(TRIGGER, || self.finish_statement()),
        }
    }
}

impl Constraints for StatementTriggers {
    fn generate(&self, table: TableId, row: Object) -> Checked<Object> {
        self.checked(GENERATED_COLUMN, || self.constraints_of(table)?.generate(row))
    }

    fn enforce(&self, table: TableId, row: Object) -> Checked<Object> {
        let mut failed = None;
        let enforced = self.checked(CONSTRAINT, || {
            let constraints = self.constraints_of(table)?;
            match constraints.enforce(row)? {
                Verdict::Passed(row) => Ok(row),
                Verdict::Failed(name) => Err(constraints.violation(failed.insert(name))),
            }
        });

        // Other protocols get the same refusal as for a check that the table evaluates.
        let Some(name) = failed else { return enforced };
        let message = format!("The document fails the check `{name}`.");
        Ok(Err(RefusedRow::new(Violation::Check(FailedCheck { name: name.into(), raised: None }), message)))
    }
}

impl StatementEnvironment {
    fn condition_holds(&self, table: &Table, condition: &str, rows: [Slot; 2]) -> Result<bool> {
        let host = self.host()?;
        let condition = host.bodies.condition(condition)?;
        Frame::at_home(self, &host, &table.schema)?.run(async |frame| {
            let mut interpreter = Interpreter::new(frame);
            rows.into_iter().try_for_each(|slot| interpreter.push(slot))?;
            interpreter.holds(Some(&condition)).await
        })
    }

    /// Checks the names and the types in the condition of a new trigger.
    pub(in crate::host) fn check_trigger_condition(&self, table: &Table, condition: &str) -> Result<()> {
        let stored = self.names.state.table_by_id(TableId(table.id)).ok_or_else(crate::errors::conflict)?;
        let row = RowForm { stored, table }.row(&Datum::Null)?;
        let host = self.host()?;
        let condition = host.bodies.condition(condition)?;
        let ty = Frame::at_home(self, &host, &table.schema)?.run(async |frame| {
            let mut interpreter = Interpreter::new(frame);
            ["old", "new"]
                .into_iter()
                .try_for_each(|name| interpreter.push(Slot::new(name, Content::Row(row.clone()))))?;
            interpreter.type_of(&condition).await
        })?;
        if !ty.is(Kind::Bool) && !table.is_sampled {
            return Err(Error::new(
                SqlState::DATATYPE_MISMATCH,
                format!("argument of WHEN must be type boolean, not type {ty}"),
            ));
        }
        Ok(())
    }
}
