//! One running function: whose rights and settings it has, and how its statements run.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll, Waker};

use parking_lot::{Mutex, ReentrantMutex};
use photondb_base::Cancel;
use photondb_catalog::KeyScope;
use photondb_exec::{HeldMemory, StatementCaller};
use photondb_sql_catalog::Source;
use photondb_sql_exec::Row;
use photondb_sql_functions::quote_identifier;
use photondb_sql_plan::{Enumeration, OutputColumn, Routine, RoutineType, Stability, Syntax};
use photondb_sql_schema::{root_database, schema_name};
use photondb_sql_tables::access_error;
use photondb_sql_value::budget::{MemoryBudget, Reservation};
use photondb_sql_value::{Environment, Error, Reason, Result, SqlState, Type, Value};
use photondb_table::Savepoint;

use super::commands::{self, NestedCommand};
use super::erasure::{Author, NOBODY};
use super::{Nesting, Writes};
use crate::errors::from_reql;
use crate::host::Host;
use crate::host::environment::StatementEnvironment;
use crate::host::execution::{Resources, Runner};
use crate::host::locks::ValidatedWriter;
use crate::host::names::Names;
use crate::interpreter::{Backend, CallSite, Started};
use crate::limits::memory_of;
use crate::reply::Notice;
use crate::request::{Execution, Inputs, SessionFacts, SettingChange, row_bytes};
use crate::settings::Settings;
use crate::statement::Statement;

/// Maximum number of functions and triggers within each other.
const DEPTH_MAX: usize = 256;
/// A statement needs this much stack. Without it, the function runs on a new segment.
const STACK_RESERVE_BYTES: usize = 1 << 20;
const STACK_SEGMENT_BYTES: usize = 8 << 20;

pub(super) struct Frame<'a> {
    outer: &'a StatementEnvironment,
    nesting: &'a Nesting,
    host: &'a Host,
    caller: StatementCaller,
    facts: SessionFacts,
    writes: Writes,
    is_trigger: bool,
    has_owner_rights: bool,
    /// See [`Nesting::author`].
    author: Option<Author>,
    /// The settings whose changes end with it.
    own_settings: Vec<String>,
    marks: Vec<Mark>,
    call_site: Option<Arc<CallSite>>,
    budget: Arc<dyn MemoryBudget>,
    _settings_memory: Reservation,
}

/// What the handler of an exception returns to.
struct Mark {
    rows: Option<Savepoint>,
    notifications: usize,
    settings: Settings,
    outer_settings: (Option<Settings>, Vec<SettingChange>),
    _settings_memory: Reservation,
}

/// The rows of a statement. They are computed at once, because later statements may change what it reads.
pub(super) struct Computed {
    rows: std::vec::IntoIter<Row>,
    _memory: HeldMemory,
}

/// Counts the settings that a function or a mark keeps: its own, and those of the outer statement.
fn reserve_settings(outer: &StatementEnvironment, budget: &Arc<dyn MemoryBudget>) -> Result<Reservation> {
    let mut memory = Reservation::new(budget);
    memory.grow(2 * outer.settings_bytes())?;
    Ok(memory)
}

impl<'a> Frame<'a> {
    /// A frame with the rights of the outer statement, in which names mean what they do in the database `home`.
    pub(super) fn at_home(outer: &'a StatementEnvironment, host: &'a Host, home: &str) -> Result<Self> {
        let mut frame = Self::within(outer, host)?;
        frame.fix_search_path(home).map(|()| frame)
    }

    pub(super) fn new(outer: &'a StatementEnvironment, host: &'a Host, routine: &Routine) -> Result<Self> {
        let mut frame = Self::within(outer, host)?;
        let Names { state, caller, facts, .. } = &outer.names;
        let home = &routine.place.database;
        frame.is_trigger = routine.result == RoutineType::Trigger;

        // The server erases as an administrator, whose rights the authors of definitions may lack.
        let author = frame.author.take();
        let other_user = match &author {
            Some(author) => Some(author.user_for(state, caller.principal(), routine)?),
            None => routine.is_definer.then_some(routine.owner.as_str()),
        };

        // Those who could gain by it do not choose what the names in a body mean.
        if other_user.is_some()
            || caller.restricted_limits().is_some()
            || facts.process_id == 0
            || root_database(state, home) != &*facts.database
        {
            frame.fix_search_path(home)?;
        }
        if let Some(user) = other_user {
            frame.become_owner(user)?;
        } else if frame.has_owner_rights {
            frame.check_trusted(routine)?;
        }
        if routine.stability != Stability::Volatile {
            frame.writes = Writes::NotVolatile;
        }
        for (name, values) in &routine.settings {
            frame.facts.settings.set_list(name, values)?;
            frame.own_settings.push(name.clone());
        }
        Ok(frame)
    }

    fn within(outer: &'a StatementEnvironment, host: &'a Host) -> Result<Self> {
        let nesting = outer.nesting()?;
        if nesting.depth >= DEPTH_MAX {
            return Err(Error::new(SqlState::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
                .with_hint(format!("Functions and triggers can be nested {DEPTH_MAX} levels deep.")));
        }
        let caller = outer.names.caller.clone();
        let budget = memory_of(&caller);
        Ok(Self {
            outer,
            nesting,
            host,
            _settings_memory: reserve_settings(outer, &budget)?,
            budget,
            caller,
            facts: SessionFacts { settings: outer.current_settings(), ..outer.names.facts.clone() },
            writes: nesting.writes,
            is_trigger: false,
            has_owner_rights: nesting.has_owner_rights,
            author: nesting.author.lock().clone(),
            own_settings: Vec::new(),
            marks: Vec::new(),
            call_site: None,
        })
    }

    /// Makes names mean the objects of one schema, or else those of `public` beside it. No temporary table can hide them.
    fn fix_search_path(&mut self, home: &str) -> Result<()> {
        let state = &self.outer.names.state;
        let root = root_database(state, home);
        self.facts.database = root.into();
        self.facts.temporary_schema = None;
        self.own_settings.push("search_path".to_owned());
        let path = format!("{}, public", quote_identifier(schema_name(state, root, home)));
        self.facts.settings.set("search_path", Some(&path))
    }

    /// Everyone with `config` can replace a function or add a trigger. Their code must not run with the rights of an owner.
    fn check_trusted(&self, routine: &Routine) -> Result<()> {
        let principal = self.caller.principal();
        let author = principal.switched_to(routine.owner.as_str());
        let has_no_rights = principal.user().as_str() == NOBODY;
        if has_no_rights
            || author.user() == principal.user()
            || self.outer.names.state.has_all_permissions(&author)
        {
            return Ok(());
        }
        let message = format!(
            "function {} of user \"{}\" cannot run within a SECURITY DEFINER function or a timer of \"{}\"",
            routine.place.name,
            routine.owner,
            principal.user()
        );
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
            .with_hint("Let one user define both, or give the inner one SECURITY DEFINER, too."))
    }

    fn become_owner(&mut self, owner: &str) -> Result<()> {
        let principal = self.caller.principal();
        // A key that only reads stays so.
        if principal.limits().is_some_and(|limits| limits.scope == KeyScope::Readonly) {
            self.facts.settings.set("transaction_read_only", Some("on"))?;
            self.writes = Writes::Refused;
        }
        // The function still learns who has called it.
        let owner = principal.switched_to(owner).with_auth(principal.auth());
        self.caller = self.host.executor.caller_as_owner(&self.caller, owner);
        self.facts.acting_user = None;
        self.has_owner_rights = true;

        // The owner may skip triggers, but has not chosen to.
        self.own_settings.push("session_replication_role".to_owned());
        self.facts.settings.set("session_replication_role", Some("origin"))
    }

    /// Does the work of an interpreter. None of its statements waits, so that needs no runtime.
    pub(super) fn run<T>(mut self, work: impl AsyncFnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let _turn = self.nesting.turn.lock();
        stacker::maybe_grow(STACK_RESERVE_BYTES, STACK_SEGMENT_BYTES, || {
            match pin!(work(&mut self)).poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(result) => result,
                Poll::Pending => Err(Error::internal("a stored function has waited")),
            }
        })
    }

    /// Does some work with the resources for one statement, and passes on what that has changed.
    fn with_statement<T>(&mut self, work: impl FnOnce(Runner<'_>, &Resources) -> Result<T>) -> Result<T> {
        let Self { outer, nesting, host, caller, facts, .. } = &*self;

        // Otherwise `set_config` or a clause `SET` would let a function advance sequences, which no rollback undoes.
        if outer.names.facts.settings.is_read_only() && !facts.settings.is_read_only() {
            let message = "the mode of a transaction must be set before any query";
            return Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        }

        let locks = outer.locks();
        let runner =
            Runner { host, caller, facts, overlay: outer.names.overlay.as_ref(), locks: locks.as_ref() };
        let environment =
            outer.nested(Names { state: Arc::clone(&outer.names.state), is_nested: true, ..runner.names() });
        let handle = caller.tables_within(&nesting.handle).map_err(from_reql)?;
        environment.nesting.get_or_init(|| Nesting {
            handle: handle.clone(),
            writes: self.writes,
            depth: nesting.depth + 1,
            has_owner_rights: self.has_owner_rights,
            is_erasure: nesting.is_erasure,
            author: Mutex::new(self.author.clone()),
            triggers_around: nesting.trigger_depth() + i32::from(self.is_trigger),
            is_in_actions: AtomicBool::new(false),
            session_user: nesting.session_user.clone(),
            call_site: self.call_site.clone(),
            turn: ReentrantMutex::new(()),
        });
        let sequences = outer.sequences.lock().begin_nested();
        let resources = runner.resources_with(Arc::clone(&environment), handle);
        runner.lock_rows_on(&resources, sequences.transaction.clone());
        *environment.sequences.lock() = sequences;

        let result = match (resources.handle.fork(), &locks) {
            (Some(fork), None) => match fork.with_noted_locks(|| work(runner, &resources)) {
                (result, noted) if noted.is_empty() => result,
                (result, noted) => ValidatedWriter::new(host, caller).want_noted(fork, noted).and(result),
            },
            _ => work(runner, &resources),
        };

        outer.sequences.lock().end_nested(std::mem::take(&mut environment.sequences.lock()));
        let mut changes = std::mem::take(&mut *environment.changes.lock());
        let warnings =
            resources.tables.take_warnings().into_iter().map(|text| Notice::warning(SqlState::WARNING, text));
        changes.take_notices().into_iter().chain(warnings).for_each(|notice| self.notify(notice));
        self.outer.changes.lock().has_nested_locks |= changes.has_nested_locks;
        let result = result?;
        self.outer.changes.lock().notifications.append(&mut changes.notifications);
        changes
            .setting_changes
            .iter()
            .try_for_each(|change| self.set(&change.name, change.value.as_deref(), change.is_local))?;
        Ok(result)
    }

    fn set(&mut self, name: &str, value: Option<&str>, is_local: bool) -> Result<()> {
        self.facts.settings.set(name, value)?;
        if self.own_settings.iter().any(|own| own.eq_ignore_ascii_case(name)) {
            return Ok(());
        }
        Source::set(self.outer, name, value, is_local).map(drop)
    }

    fn run_data(&mut self, execution: &Execution) -> Result<Started<Computed>> {
        let (outer_handle, sees_own_writes) = (&self.nesting.handle, self.writes == Writes::Allowed);
        let effects = execution.statement.effects();
        self.with_statement(|runner, resources| {
            let Resources { environment, handle, .. } = resources;
            if let Some(command) = effects.write.or(effects.has_locking_clause.then_some("SELECT FOR UPDATE"))
            {
                environment.check_nested_write(command)?;
            }
            environment.changes.lock().has_nested_locks |= effects.locks_rows || effects.takes_advisory_locks;
            let ready = runner.plan(resources, execution, false)?;
            if let Some(used) = ready.plan.used.first().filter(|_| !sees_own_writes) {
                handle.share_snapshot(outer_handle, used.stored.id).map_err(access_error)?;
            }

            let _nested = handle.fork().filter(|_| effects.write.is_some()).map(|fork| fork.nest_statement());
            let (count, mut rows, mut query) =
                runner.operation(resources, &ready.plan, &ready.parameters, execution)?()?;
            let mut memory = runner.caller.hold_rows();
            while let Some(batch) =
                query.as_mut().map(photondb_sql_exec::Rows::next_batch).transpose()?.flatten()
            {
                memory.grow(batch.iter().map(|row| row_bytes(row)).sum()).map_err(from_reql)?;
                rows.extend(batch);
            }
            handle.finish_nested().map_err(access_error)?;

            Ok(match &ready.plan.description.columns {
                Some(columns) => {
                    Started::Rows(Computed { rows: rows.into_iter(), _memory: memory }, columns.clone())
                }
                None => Started::Done(count),
            })
        })
    }

    fn run_command(&mut self, statement: &Statement) -> Result<()> {
        match NestedCommand::of(statement)? {
            NestedCommand::Notify { channel, payload } => self.with_statement(|_, resources| {
                resources.environment.notify(&Value::text(channel), &Value::text(payload)).map(drop)
            }),
            NestedCommand::Set { name, values: [], is_local } => self.set(name, None, is_local),
            NestedCommand::Set { name, values, is_local } => {
                let mut settings = self.facts.settings.clone();
                settings.set_list(name, values)?;
                self.set(name, Some(&settings.show(name)?.1), is_local)
            }
            NestedCommand::Lock { tables, mode, never_waits } => self.with_statement(|runner, resources| {
                commands::lock(runner, resources, tables, mode, never_waits)
            }),
            NestedCommand::Truncate(truncate) => {
                self.with_statement(|runner, resources| commands::truncate(runner, resources, truncate))
            }
            NestedCommand::Ignored => Ok(()),
        }
    }
}

impl Backend for Frame<'_> {
    type Rows = Computed;

    fn environment(&self) -> &dyn Environment {
        self.outer
    }

    async fn parse(&mut self, text: String) -> Result<Vec<Statement>> {
        Statement::parse_tree(&text)
    }

    async fn describe(&mut self, statement: Statement, types: Arc<[Type]>) -> Result<Vec<OutputColumn>> {
        let plan =
            self.with_statement(|runner, resources| runner.plan_with(resources, None, &statement, &types))?;
        Ok(plan.description.columns.clone().unwrap_or_default())
    }

    async fn start(&mut self, statement: &Statement, inputs: Inputs) -> Result<Started<Computed>> {
        match statement.syntax() {
            Syntax::Data(_) => self.run_data(&Execution { statement: statement.clone(), inputs }),
            _ => self.run_command(statement).map(|()| Started::Done(0)),
        }
    }

    async fn next_rows(&mut self, computed: &mut Computed, rows_max: usize) -> Result<Vec<Row>> {
        Ok(computed.rows.by_ref().take(rows_max).collect())
    }

    async fn check_cancelled(&mut self) -> Result<()> {
        self.outer.check_cancelled()
    }

    fn add_savepoint(&mut self) -> Result<()> {
        let settings_memory = reserve_settings(self.outer, &self.budget)?;
        let changes = self.outer.changes.lock();
        self.marks.push(Mark {
            rows: self
                .nesting
                .handle
                .fork()
                .filter(|_| self.writes == Writes::Allowed)
                .map(|fork| fork.savepoint()),
            notifications: changes.notifications.len(),
            settings: self.facts.settings.clone(),
            outer_settings: (changes.settings.clone(), changes.setting_changes.clone()),
            _settings_memory: settings_memory,
        });
        Ok(())
    }

    fn release_savepoint(&mut self) -> Result<()> {
        self.marks.pop();
        Ok(())
    }

    async fn roll_back(&mut self) -> Result<()> {
        let mark = self.marks.pop().ok_or_else(|| Error::internal("a function has lost its savepoint"))?;
        if let Some((fork, rows)) = self.nesting.handle.fork().zip(mark.rows) {
            fork.roll_back_to(rows);
        }
        self.facts.settings = mark.settings;
        let mut changes = self.outer.changes.lock();
        changes.notifications.truncate(mark.notifications);
        (changes.settings, changes.setting_changes) = mark.outer_settings;
        Ok(())
    }

    fn may_catch(&self, error: &Error) -> bool {
        let is_repeated = self.outer.locks().is_some_and(|locks| locks.is_stopped())
            || self.nesting.handle.fork().is_some_and(|fork| fork.has_conflict())
            || matches!(error.reason(), Reason::Conflict | Reason::Dropped(_) | Reason::NeedsLeader);
        !is_repeated && !self.caller.cancel().is_cancelled() && error.state() != SqlState::INTERNAL_ERROR
    }

    fn notify(&mut self, notice: Notice) {
        self.outer.add_notice(notice);
    }

    fn enumeration(&self, oid: u32) -> Option<Arc<Enumeration>> {
        photondb_sql_schema::enumeration_with_oid(&self.outer.names.state, &self.facts.database, oid)
    }

    fn callers(&self) -> Option<Arc<CallSite>> {
        self.nesting.call_site.clone()
    }

    fn set_call_site(&mut self, site: CallSite) {
        self.call_site = Some(Arc::new(site));
    }

    fn limits(&self) -> (Arc<dyn MemoryBudget>, Cancel) {
        (Arc::clone(&self.budget), self.caller.cancel().clone())
    }
}
