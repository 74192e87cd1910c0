//! The triggers of one statement. Generated columns, and the checks that only SQL can evaluate, follow those before a row.

use std::collections::{HashMap, VecDeque};
use std::hash::RandomState;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{Permission, Table as StoredTable};
use photondb_datum::{Datum, Text};
use photondb_exec::StatementTables;
use photondb_server::database::OpenDatabase;
use photondb_sql_exec::{Context, Evaluator, NoStatistics, PreparedExpressions};
use photondb_sql_plan::{
    Column, ColumnId, RoutineType, Table, Timing, Trigger, TriggerEvent, TriggerState, bind_table_expression,
    parse_expression,
};
use photondb_sql_schema::{mentions, root_database, schema_name};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value, budget, stored};
use photondb_table::{Checked, RefusedRow, RowChange, TableError, Triggers, Verb, Violation};

use super::Writes;
use super::frame::Frame;
use super::rows::RowForm;
use crate::host::Host;
use crate::host::environment::StatementEnvironment;
use crate::host::execution::Runner;
use crate::host::names::Sampling;
use crate::host::plans::Operation;
use crate::interpreter::{Content, Expected, Interpreter, RowValue, Slot, text};
use crate::request::SessionFacts;
use crate::settings::Settings;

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
    /// The kinds of changes whose triggers for statements have begun, in their order.
    begun: Vec<Change>,
    /// The changed rows that have triggers after them.
    waiting: VecDeque<Change>,
    /// Tables only pass on a message.
    error: Option<Error>,
}

/// The change of a row, or that of a statement, which has no rows.
#[derive(Clone)]
struct Change {
    table: TableId,
    event: TriggerEvent,
    old: Datum,
    new: Datum,
    assigned: Option<Vec<Text>>,
}

struct FiringTable {
    stored: Arc<StoredTable>,
    table: Arc<Table>,
    /// Those that run in this session.
    triggers: Vec<Trigger>,
    /// The expressions of the generated columns, of the checks, and of the fields for indexes.
    expressions: Option<Evaluator>,
    /// The names and types of those fields.
    index_fields: Vec<(Text, Type)>,
}

/// The triggers for a write that knows no SQL. It has default settings, and its session has no process.
pub(crate) fn triggers_for_reql(
    database: &Arc<OpenDatabase>,
    handle: StatementTables,
    table: TableId,
) -> Option<Arc<dyn Triggers>> {
    let host = Host::of(database);
    let caller = host.executor.caller_of(&handle).ok()?;
    let state = caller.catalog().state();
    let now_us = (handle.now_seconds() * 1e6) as i64;
    let facts = SessionFacts {
        database: root_database(&state, &state.database_name(state.table_by_id(table)?)).into(),
        settings: Settings::new(caller.principal().user()),
        process_id: 0,
        transaction_time_us: now_us,
        statement_time_us: now_us,
        temporary_schema: None,
        acting_user: None,
        sequence_values: Vec::new(),
    };
    let runner = Runner { host: &host, caller: &caller, facts: &facts, overlay: None, locks: None };
    let resources = runner.resources(handle, RandomState::new());
    resources.environment.allow_routines(&resources.handle, Writes::Allowed);
    let context = runner.context(&resources, Arc::default());
    let environment = Arc::clone(&resources.environment);
    Some(Arc::new(StatementTriggers { environment, context, writer: Writer::Other, state: Mutex::default() }))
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

fn event_of(verb: Verb) -> TriggerEvent {
    match verb {
        Verb::Insert => TriggerEvent::Insert,
        Verb::Delete => TriggerEvent::Delete,
        Verb::Update | Verb::Replace => TriggerEvent::Update,
    }
}

impl Change {
    fn of_row(change: RowChange<'_>) -> Self {
        let RowChange { table, old, new, assigned } = change;
        Self {
            table,
            event: event_of(change.verb()),
            old: old.clone(),
            new: new.clone(),
            assigned: assigned.map(<[_]>::to_vec),
        }
    }

    /// Whether it concerns a trigger, apart from the condition of that.
    fn fires(&self, trigger: &Trigger) -> bool {
        let is_set = |column: &String| match &self.assigned {
            Some(assigned) => assigned.iter().any(|name| name.as_str() == column),
            None => self.old.get(column) != self.new.get(column),
        };
        trigger.events.contains(&self.event)
            && (self.event != TriggerEvent::Update
                || trigger.columns.is_empty()
                || trigger.columns.iter().any(is_set))
    }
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

    /// Computes the generated columns of a new row, tests the checks, and fills the fields for indexes.
    fn completed(&self, document: Datum) -> Result<Datum> {
        let (Some(expressions), Some(mut fields)) = (&self.expressions, document.as_object().cloned()) else {
            return Ok(document);
        };
        let Table { columns, checks, name: table, .. } = &*self.table;
        let read = |column: &photondb_sql_plan::TableColumn| match column.generated {
            None if !column.is_inferred => self.form().value(&document, column),
            _ => Ok(Value::Null),
        };
        let mut row: Vec<_> = columns.iter().map(read).collect::<Result<_>>()?;

        let mut numbers = 0..;
        let generated = columns.iter().enumerate().filter(|(_, column)| column.generated.is_some());
        for ((position, column), number) in generated.zip(&mut numbers) {
            row[position] = expressions.evaluate(number, &row)?;
            fields = self.form().with_value(fields, &column.name, &row[position], column.ty)?;
        }
        for (check, number) in checks.iter().filter(|check| check.needs_sql).zip(&mut numbers) {
            if expressions.evaluate(number, &row)? == Value::Bool(false) {
                let message =
                    format!("new row for relation \"{table}\" violates check constraint \"{}\"", check.name);
                return Err(Error::new(SqlState::CHECK_VIOLATION, message)
                    .with_table(table)
                    .with_constraint(&check.name));
            }
        }
        for ((field, ty), number) in self.index_fields.iter().zip(numbers) {
            fields = fields.with(field.clone(), stored::to_datum(&expressions.evaluate(number, &row)?, *ty)?);
        }
        Ok(Datum::Object(fields))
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

        let mut firing = FiringTable { stored, table, triggers, expressions: None, index_fields: Vec::new() };
        self.prepare_expressions(&mut firing)?;
        let firing = Arc::new(firing);
        self.state.lock().tables.insert(id, Arc::clone(&firing));
        Ok(firing)
    }

    fn prepare_expressions(&self, firing: &mut FiringTable) -> Result<()> {
        let table = &*firing.table;
        let generated =
            table.columns.iter().filter_map(|column| Some((column.generated.as_ref()?, column.ty)));
        let checks = table
            .checks
            .iter()
            .filter(|check| check.needs_sql)
            .map(|check| (&check.condition, Type::new(Kind::Bool)));
        let schema = self.environment.names.lookup(Sampling::QUERIES);
        let bind = |(text, ty): (&String, Type)| {
            bind_table_expression(&parse_expression(text)?, table, Some(ty), &schema)
        };
        let mut expressions: Vec<_> = generated.chain(checks).map(bind).collect::<Result<_>>()?;
        for (field, text) in table.indexes.iter().flat_map(|index| &index.computed_fields) {
            let expression = bind_table_expression(&parse_expression(text)?, table, None, &schema)?;
            firing.index_fields.push((field.as_str().into(), expression.ty.without_modifier()));
            expressions.push(expression);
        }
        if expressions.is_empty() {
            return Ok(());
        }

        let input: Vec<_> = (0..)
            .zip(&table.columns)
            .map(|(id, column)| Column { id: ColumnId(id), ty: column.ty })
            .collect();
        firing.expressions =
            Some(PreparedExpressions::new(expressions, &input, &NoStatistics)?.start(&self.context));
        Ok(())
    }

    /// Runs a trigger, unless its condition is not true. Returns its result.
    fn run(
        &self,
        firing: &FiringTable,
        trigger: &Trigger,
        event: TriggerEvent,
        [old, new]: [&RowValue; 2],
    ) -> Result<Option<Value>> {
        let environment = self.environment.as_ref();
        let rows =
            || [("old", old), ("new", new)].map(|(name, row)| Slot::new(name, Content::Row(row.clone())));
        if let Some(condition) = &trigger.condition
            && !environment.condition_holds(&firing.table, condition, rows())?
        {
            return Ok(None);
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
            ("tg_op", text(event.keyword())),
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
            .collect();
        Ok(environment
            .run_function(&*function.ok_or_else(missing)?, Vec::new(), Expected::Record, implicit)?
            .pop())
    }

    /// Runs the triggers of one timing whose results do not matter.
    fn run_all(&self, change: &Change, timing: Timing, is_for_rows: bool) -> Result<()> {
        let firing = self.table(change.table)?;
        let row = |document| firing.form().row(if is_for_rows { document } else { &Datum::Null });
        for trigger in firing.triggers(timing, is_for_rows).filter(|trigger| change.fires(trigger)) {
            self.run(&firing, trigger, change.event, [&row(&change.old)?, &row(&change.new)?])?;
        }
        Ok(())
    }

    fn begin_statement(&self, change: &Change) -> Result<()> {
        let mut state = self.state.lock();
        if state.begun.iter().any(|begun| (begun.table, begun.event) == (change.table, change.event)) {
            return Ok(());
        }
        state.begun.push(change.clone());
        drop(state);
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
            match self.run(&firing, trigger, change.event, [&old, &new])? {
                None => {}
                Some(Value::Record(returned)) => {
                    change.new = form.with_returned(&change.new, &new, &returned)?
                }
                Some(_) => return Ok(None),
            }
        }
        firing.completed(change.new).map(Some)
    }

    /// Runs the triggers that have waited.
    pub(in crate::host) fn finish_statement(&self) -> Result<()> {
        let next = || self.state.lock().waiting.pop_front();
        while let Some(change) = next() {
            self.run_all(&change, Timing::After, true)?;
        }
        // As in PostgreSQL, an upsert ends its updates before its inserts.
        let begun = std::mem::take(&mut self.state.lock().begun);
        begun.iter().rev().try_for_each(|change| self.run_all(change, Timing::After, false))?;

        match self.environment.nesting()?.handle.fork().filter(|_| self.writer == Writer::Other) {
            Some(fork) => self.environment.notify_after_commit(fork),
            None => Ok(()),
        }
    }

    /// Does some work for a table. An error that concerns one row refuses it, and any other one fails the write.
    fn checked<T>(&self, work: impl FnOnce() -> Result<T>) -> Checked<T> {
        let cancel = self.environment.names.caller.cancel();
        let result = match self.writer {
            Writer::Sql | Writer::SqlSteps => work(),
            Writer::Other => budget::scope(&self.context.budget, cancel, None, work),
        };
        let error = match result {
            Ok(value) => return Ok(Ok(value)),
            Err(error) => self.state.lock().error.insert(error).clone(),
        };

        let message = format!("Error in a trigger ({}): {}", error.state(), error.message());
        match &error.state().code()[..2] {
            _ if cancel.is_cancelled() => Err(TableError::Cancelled),
            "08" | "40" | "57" | "58" | "XX" => Err(TableError::unavailable(message)),
            _ => Ok(Err(RefusedRow::new(Violation::WriteHook, message))),
        }
    }
}

impl Triggers for StatementTriggers {
    fn begin(&self, table: TableId, verb: Verb, assigned: Option<&[Text]>) -> Checked<()> {
        let assigned = assigned.map(<[_]>::to_vec);
        self.checked(|| {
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
        self.checked(|| self.before_row(Change::of_row(change)))
    }

    fn after(&self, change: RowChange<'_>) {
        let mut state = self.state.lock();
        // The transaction counts the memory of these rows.
        if state
            .tables
            .get(&change.table)
            .is_none_or(|firing| firing.triggers(Timing::After, true).next().is_some())
        {
            state.waiting.push_back(Change::of_row(change));
        }
    }

    fn begin_actions(&self) {
        self.environment.set_in_actions(true);
    }

    fn finish(&self) -> Checked<()> {
        self.environment.set_in_actions(false);
        match self.writer {
            Writer::SqlSteps => Ok(Ok(())),
            Writer::Sql | Writer::Other => self.checked(|| self.finish_statement()),
        }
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
        if condition.reads_tables {
            return Err(Error::unsupported("a subquery in the condition of a trigger"));
        }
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
