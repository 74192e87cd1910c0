//! Advisory locks, whose keys mean what applications want them to.

use std::time::Duration;

use photondb_sql_value::{Result, SqlState, Value};

use super::Host;
use super::environment::StatementEnvironment;
use super::locks::{Lock, Obstacle, RequestLocks, Target, ValidatedWriter};
use super::registration::REGISTRATION_LIFETIME;
use super::sequences::LoggedCall;
use crate::errors::{registration_lost, require_worker, too_many};
use crate::reply::Notice;

/// Maximum number of the advisory locks of a session. Those of a transaction may be as many beyond its changes.
const LOCKS_MAX: usize = 1_000_000;

/// One of the functions, by the words in its name.
#[derive(Clone, Copy)]
pub(super) struct AdvisoryFunction {
    tries: bool,
    unlocks: bool,
    is_shared: bool,
    ends_with_transaction: bool,
}

impl AdvisoryFunction {
    pub(super) fn parse(name: &str) -> Option<Self> {
        name.contains("_advisory_").then(|| Self {
            tries: name.contains("_try_"),
            unlocks: name.contains("_unlock"),
            is_shared: name.ends_with("_shared"),
            ends_with_transaction: name.contains("_xact_"),
        })
    }

    pub(super) fn call(self, environment: &StatementEnvironment, arguments: &[Value]) -> Result<Value> {
        let names = &environment.names;
        let void = Value::text("");
        if names.is_nested && !self.ends_with_transaction {
            return Err(photondb_sql_value::Error::unsupported(
                "an advisory lock of the session in a stored function",
            )
            .with_hint("Use pg_advisory_xact_lock."));
        }
        if names.is_nested && environment.locks().is_none() {
            let is_free = self.want_for_commit(environment, arguments)?;
            return Ok(if self.tries { Value::Bool(is_free) } else { void });
        }
        let locks = &match environment.leader_locks("advisory locks") {
            // Pools of connections call this for every user.
            Err(_) if arguments.is_empty() && names.caller.restricted_limits().is_some() => return Ok(void),
            locks => locks?,
        };
        require_worker()?;
        let Some(lock) = self.lock(environment, arguments)? else {
            locks.registered.iter().for_each(|registered| registered.unlock_all());
            return Ok(void);
        };
        if let Some(delay) = delay_after_failover(environment)?
            && !self.unlocks
        {
            return Err(locks.stop(Obstacle::Delay(delay)));
        }
        let succeeds = if self.ends_with_transaction {
            let changes = environment.sequences.lock().transaction.upgrade().map_or(0, |fork| fork.changes());
            if locks.held().len() >= LOCKS_MAX + 4 * changes {
                return Err(too_many("advisory locks", LOCKS_MAX));
            }
            self.outcome(locks, lock, locks.held().try_take(lock))?
        } else {
            let call = LoggedCall::Advisory(lock, self.unlocks);
            let change = || self.change_session(environment, locks, lock).map(i64::from);
            environment.sequences.lock().repeat_or(call, change)? != 0
        };
        Ok(if self.tries || self.unlocks { Value::Bool(succeeds) } else { void })
    }

    /// The lock that the arguments name, if there are any.
    fn lock(self, environment: &StatementEnvironment, arguments: &[Value]) -> Result<Option<Lock>> {
        let (key, is_pair) = match arguments {
            [Value::Int(key)] => (*key, false),
            [Value::Int(high), Value::Int(low)] => (high << 32 | low & 0xffff_ffff, true),
            _ => return Ok(None),
        };
        let names = &environment.names;
        let database =
            names.state.database(&names.facts.database).map_err(photondb_sql_schema::catalog_error)?;
        Ok(Some(Lock::new(Target::Advisory(database.id, key, is_pair), self.is_shared)))
    }

    /// Takes the lock for a [`ValidatedWriter`]. Returns false if it only tries, and another session has it.
    fn want_for_commit(self, environment: &StatementEnvironment, arguments: &[Value]) -> Result<bool> {
        // Without a transaction, it cannot write anything that the lock would protect.
        let Some((fork, lock)) = environment.nested_fork().zip(self.lock(environment, arguments)?) else {
            return Ok(true);
        };
        let host = Host::of(&environment.names.descriptions.database()?);
        let writer = ValidatedWriter::new(&host, &environment.names.caller);
        if let Some(delay) = delay_after_failover(environment)? {
            writer.delay(fork, delay)?;
        }
        if self.tries { writer.try_want(fork, &[lock]) } else { writer.want(fork, [lock]).map(|()| true) }
    }

    fn change_session(
        self,
        environment: &StatementEnvironment,
        locks: &RequestLocks,
        lock: Lock,
    ) -> Result<bool> {
        if self.unlocks {
            let was_held = locks.registered.as_ref().is_some_and(|registered| registered.unlock(lock));
            if !was_held {
                let message = format!("you don't own a lock of type {}", lock.mode_names().concat());
                environment.add_notice(Notice::warning(SqlState::WARNING, message));
            }
            return Ok(was_held);
        }
        let registered = locks.registered.as_ref().ok_or_else(registration_lost)?;
        if registered.count() >= LOCKS_MAX {
            return Err(too_many("advisory locks", LOCKS_MAX));
        }
        self.outcome(locks, lock, registered.try_lock(lock))
    }

    fn outcome(self, locks: &RequestLocks, lock: Lock, is_taken: bool) -> Result<bool> {
        if is_taken || self.tries { Ok(is_taken) } else { Err(locks.stop(Obstacle::Lock(lock))) }
    }
}

/// How much longer the locks that an earlier leader has granted may last.
fn delay_after_failover(environment: &StatementEnvironment) -> Result<Option<Duration>> {
    let leader = environment.names.descriptions.database()?;
    let delay = REGISTRATION_LIFETIME.saturating_sub(leader.handles.age());
    Ok((leader.engine.is_replicated() && !delay.is_zero()).then_some(delay))
}
