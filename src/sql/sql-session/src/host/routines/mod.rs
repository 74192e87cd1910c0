//! Stored functions and triggers. Their statements run within the one that has called them: on its thread, in its
//! transaction, and within its limits.

mod bodies;
mod commands;
mod constraints;
mod erasure;
mod frame;
mod lookup;
mod named_call;
mod queue;
mod rows;
mod triggers;
mod vector_trigger;
mod verification;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::{Mutex, ReentrantMutex};
use photondb_base::TableId;
use photondb_datum::Text;
use photondb_exec::StatementTables;
use photondb_sql_plan::{Language, Routine, RoutineType};
use photondb_sql_value::budget::measure;
use photondb_sql_value::{Error, Kind, Result, RoutineCall, SqlState, Type, Value};
use photondb_table::Transaction;

pub(super) use self::bodies::Bodies;
use self::erasure::Author;
use self::frame::Frame;
pub(crate) use self::named_call::call_for_reql;
pub(super) use self::triggers::StatementTriggers;
pub(crate) use self::triggers::triggers_for_reql;
pub use self::verification::verify_constraints;
use super::Host;
use super::environment::StatementEnvironment;
use super::registration::ChannelAction;
use crate::errors::{read_only, require_worker};
use crate::interpreter::{CallSite, Content, Expected, Interpreter, Invocation, RowKind, RowValue, Typed};

/// Bodies stay in the catalog, and definitions split them into tokens to find their calls.
const BODY_BYTES_MAX: usize = 4 << 20;

/// Whether the statements within one may write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Writes {
    Allowed,
    /// It has no transaction, or one that only reads.
    Refused,
    /// It belongs to a function that is `STABLE` or `IMMUTABLE`.
    NotVolatile,
}

/// What a statement knows to run others within itself.
pub(super) struct Nesting {
    /// Its own tables.
    handle: StatementTables,
    writes: Writes,
    /// The number of functions around it.
    depth: usize,
    /// Whether one of them has `SECURITY DEFINER`, or a timer runs them.
    has_owner_rights: bool,
    /// Whether it is a part of the erasure of a user.
    is_erasure: bool,
    /// If it has the rights of an erasure, who has written the definition that it evaluates. No function inherits these rights.
    author: Mutex<Option<Author>>,
    /// The triggers among them.
    triggers_around: i32,
    /// Whether its foreign keys are carrying out their actions.
    is_in_actions: AtomicBool,
    pub(super) session_user: Text,
    /// Its place in the innermost of those functions.
    call_site: Option<Arc<CallSite>>,
    /// Its functions share a fork, so they run one after the other, whichever threads evaluate it.
    turn: ReentrantMutex<()>,
}

impl Nesting {
    /// The result of `pg_trigger_depth()`. In PostgreSQL, the action of a foreign key is a trigger itself.
    pub(super) fn trigger_depth(&self) -> i32 {
        self.triggers_around + i32::from(self.is_in_actions.load(Relaxed))
    }
}

impl StatementEnvironment {
    /// Lets a statement of a client call stored functions.
    pub(super) fn allow_routines(&self, handle: &StatementTables, writes: Writes) {
        let session_user = self.names.caller.principal().user().clone();
        self.nesting.get_or_init(|| Nesting {
            handle: handle.clone(),
            writes,
            depth: 0,
            has_owner_rights: handle.is_timer(),
            is_erasure: handle.erased_user().is_some(),
            author: Mutex::new(handle.erased_user().map(|_| Author::Unknown)),
            triggers_around: 0,
            is_in_actions: AtomicBool::new(false),
            session_user,
            call_site: None,
            turn: ReentrantMutex::new(()),
        });
    }

    fn nesting(&self) -> Result<&Nesting> {
        self.nesting.get().ok_or_else(|| Error::unsupported("calling a stored function in this place"))
    }

    fn set_in_actions(&self, is_in_actions: bool) {
        if let Some(nesting) = self.nesting.get() {
            nesting.is_in_actions.store(is_in_actions, Relaxed);
        }
    }

    fn host(&self) -> Result<Arc<Host>> {
        Ok(Host::of(&self.names.descriptions.database()?))
    }

    /// Fails unless a statement of a function may have this effect.
    pub(super) fn check_nested_write(&self, command: &str) -> Result<()> {
        match self.nesting()?.writes {
            Writes::Allowed => Ok(()),
            Writes::NotVolatile => Err(Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("{command} is not allowed in a non-volatile function"),
            )),
            Writes::Refused if self.names.facts.settings.is_read_only() => Err(read_only(command)),
            Writes::Refused => Err(Error::unsupported(format!("{command} in a function that is called in this way"))
                .with_hint("A function only writes if a query or a write calls it directly. If it has the name of a built-in one, name its schema.")),
        }
    }

    /// The transaction of a statement within a function.
    pub(super) fn nested_fork(&self) -> Option<&Transaction> {
        self.nesting.get()?.handle.fork()
    }

    pub(super) fn has_nested_locks(&self) -> bool {
        self.changes.lock().has_nested_locks
    }

    /// Sends the notifications of functions with the commit of a transaction that no session keeps.
    pub(super) fn notify_after_commit(&self, fork: &Transaction) -> Result<()> {
        let actions: Vec<_> = self.take_notifications().into_iter().map(ChannelAction::Notify).collect();
        if !actions.is_empty() {
            let (channels, database) =
                (Arc::clone(&self.host()?.channels), Arc::clone(&self.names.facts.database));
            fork.after_commit(Arc::new(move || channels.commit(&database, None, &actions)));
        }
        Ok(())
    }

    pub(super) fn call_stored(&self, call: RoutineCall<'_>) -> Result<Vec<Value>> {
        require_worker()?;
        let dropped = || Error::new(SqlState::UNDEFINED_FUNCTION, "a function of the statement was dropped");
        let holder = self.names.state.table_by_id(TableId(call.table)).ok_or_else(dropped)?;
        let routine = self.names.overloads(holder).into_iter().nth(call.position).ok_or_else(dropped)?;
        photondb_sql_schema::check_execute(&self.names.state, self.names.caller.principal(), &routine)?;
        if routine.is_strict && call.arguments.iter().any(Value::is_null) {
            return Ok(if routine.is_set { Vec::new() } else { vec![Value::Null] });
        }

        let expected = match call.fields {
            Some(fields) => {
                Expected::Row(fields.names.iter().cloned().zip(fields.types.iter().copied()).collect())
            }
            None if call.result.is(Kind::Record) => Expected::Record,
            None if call.result.is(Kind::Void) => Expected::Nothing,
            None => Expected::Value(call.result),
        };
        let arguments = call.arguments.iter().cloned().zip(call.types.iter().copied()).collect();
        let parameters = self.parameters(&routine, arguments)?;
        self.run_function(&routine, parameters, expected, Vec::new())
    }

    /// Runs a function, which also has some `implicit` variables.
    fn run_function(
        &self,
        routine: &Routine,
        parameters: Vec<Content>,
        expected: Expected,
        implicit: Vec<crate::interpreter::Slot>,
    ) -> Result<Vec<Value>> {
        let host = self.host()?;
        let body = host.bodies.of(routine, self.names.state.version())?;
        let invocation =
            Invocation { routine, body: &body.block, title: Arc::clone(&body.title), parameters, expected };
        Frame::new(self, &host, routine)?.run(async |frame| {
            let mut interpreter = Interpreter::new(frame);
            implicit.into_iter().try_for_each(|slot| interpreter.push(slot))?;
            interpreter.call_stored(invocation).await
        })
    }

    /// A value for each parameter. Those without an argument are null.
    fn parameters(&self, routine: &Routine, arguments: Vec<Typed>) -> Result<Vec<Content>> {
        let element = routine.inputs().zip(&arguments).find_map(|(input, (_, ty))| input.ty.element_of(*ty));
        let mut arguments = arguments.into_iter();
        let content = |parameter: &photondb_sql_plan::Parameter| {
            let (value, _) =
                parameter.mode.is_input().then(|| arguments.next()).flatten().unwrap_or_default();
            let ty = parameter.ty.value_type(element.unwrap_or_default());
            if !ty.is(Kind::Record) {
                return Ok(Content::Value((value, ty)));
            }
            let row = match self.fields_of(&parameter.ty)? {
                Some(fields) => RowValue::empty(fields, RowKind::Declared),
                None => RowValue::empty([], RowKind::Record),
            };
            rows::with_record(row, &value).map(Content::Row)
        };
        routine.parameters.iter().map(content).collect()
    }

    /// The columns of a type that is the row of a table.
    fn fields_of(&self, ty: &RoutineType) -> Result<Option<Vec<(String, Type)>>> {
        let RoutineType::Row(name) = ty else { return Ok(None) };
        let missing =
            || Error::new(SqlState::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", name.name));
        let table = self.names.row_type(name).ok_or_else(missing)?;
        Ok(Some(table.columns.iter().map(|column| (column.name.clone(), column.ty)).collect()))
    }

    /// Checks a new function. As in PostgreSQL, only the language SQL is checked against the tables.
    pub(super) fn check_routine(&self, routine: &Routine) -> Result<()> {
        let host = self.host()?;
        if routine.body.len() > BODY_BYTES_MAX {
            let message = format!("the body of a function can have at most {} MiB", BODY_BYTES_MAX >> 20);
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        // This also checks its settings.
        let frame = Frame::new(self, &host, routine)?;
        if self.current_settings().show("check_function_bodies")?.1 == "off" {
            return Ok(());
        }
        let (block, _) =
            measure(|| photondb_sql_plan::procedural::parse_body(routine.language, &routine.body))?;
        commands::check_commands(&block)?;
        if routine.language != Language::Sql {
            check_returns(routine, &block)?;
        }
        let is_recursive = photondb_sql_plan::procedural::called_names(&routine.body)
            .iter()
            .any(|(_, called)| called.name == routine.place.name);
        if routine.language != Language::Sql
            || is_recursive
            || routine.inputs().any(|input| input.ty.is_polymorphic())
        {
            return Ok(());
        }

        let result = routine.result.value_type(Type::default());
        let expected = match self.fields_of(&routine.result)? {
            Some(fields) => Expected::Row(fields),
            None if routine.outputs().count() > 1 => Expected::Row(
                routine
                    .outputs()
                    .map(|output| (String::new(), output.ty.value_type(Type::default())))
                    .collect(),
            ),
            None if result.is(Kind::Record) => Expected::Record,
            None if result.is(Kind::Void) => Expected::Nothing,
            None => Expected::Value(result),
        };
        let parameters = self.parameters(routine, Vec::new())?;
        let invocation = Invocation { routine, body: &block, title: Arc::default(), parameters, expected };
        frame.run(async |frame| Interpreter::new(frame).check_stored(invocation).await)
    }
}

/// Whether a table has other triggers in a newer state of the catalog.
pub(super) fn has_other_triggers(
    newer: &photondb_catalog::State,
    table: &Arc<photondb_catalog::Table>,
) -> bool {
    newer.table_by_id(table.id).is_some_and(|known| {
        !Arc::ptr_eq(known, table)
            && known.declarations().sql_note("triggers") != table.declarations().sql_note("triggers")
    })
}

/// Fails if a `RETURN` of PL/pgSQL has a value where it must have none, or the reverse.
fn check_returns(routine: &Routine, block: &photondb_sql_plan::procedural::Block) -> Result<()> {
    let without_value = if routine.is_set {
        Some("returning set")
    } else if routine.result == RoutineType::Trigger {
        None
    } else if routine.result.value_type(Type::default()).is(Kind::Void) {
        Some("returning void")
    } else {
        routine.outputs().next().map(|_| "with OUT parameters")
    };

    let mut result = Ok(());
    block.visit(&mut |instruction| {
        let photondb_sql_plan::procedural::Instruction::Return(value) = instruction else { return };
        match (value, without_value) {
            (Some(_), Some(kind)) => {
                let message = format!("RETURN cannot have a parameter in function {kind}");
                result = Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
            }
            (None, None) => {
                result = Err(Error::new(SqlState::SYNTAX_ERROR, "missing expression after RETURN"))
            }
            _ => {}
        }
    });
    result
}
