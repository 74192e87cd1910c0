//! What an expression may ask of the session that evaluates it.

use std::hash::{BuildHasher, RandomState};

use crate::{Error, Result, TimeZone, Type, Value};

/// The state of a session on which casts and functions depend.
pub trait Environment: Send + Sync {
    /// The setting `TimeZone`.
    fn time_zone(&self) -> &TimeZone;
    /// Whether the setting `IntervalStyle` is `iso_8601`.
    fn writes_iso_intervals(&self) -> bool {
        false
    }
    /// The start of the transaction, in microseconds since 1970.
    fn transaction_time(&self) -> i64;
    /// The start of the statement, in microseconds since 1970.
    fn statement_time(&self) -> i64;
    /// 64 random bits.
    fn random(&self) -> u64;
    /// Fails if the statement was cancelled or has run out of time.
    fn check_cancelled(&self) -> Result<()>;
    /// Calls a function that needs the catalog or the session, such as `regclassin`.
    fn system_function(&self, name: &str, arguments: &[Value]) -> Result<Value>;
    /// Calls a stored function. It returns one value, unless it returns a set.
    fn call_routine(&self, _call: RoutineCall<'_>) -> Result<Vec<Value>> {
        Err(Error::unsupported("calling a stored function in this place"))
    }
}

/// A call of a stored function, as the binder has resolved it.
#[derive(Clone, Copy)]
pub struct RoutineCall<'a> {
    /// The id of the table that stands for the functions of its name.
    pub table: u128,
    /// Its position among them.
    pub position: usize,
    /// A value for each parameter that the caller gives.
    pub arguments: &'a [Value],
    /// Their types.
    pub types: &'a [Type],
    /// The type of each result.
    pub result: Type,
    /// The fields of a result that is a row, if the caller relies on them.
    pub fields: Option<&'a crate::Record>,
}

/// An environment without a session, by default in UTC and at the start of 1970.
#[derive(Clone, Debug, Default)]
pub struct FixedEnvironment {
    /// The zone of local times.
    pub time_zone: TimeZone,
    /// The start of the transaction and of the statement, in microseconds since 1970.
    pub time: i64,
}

impl Environment for FixedEnvironment {
    fn time_zone(&self) -> &TimeZone {
        &self.time_zone
    }

    fn transaction_time(&self) -> i64 {
        self.time
    }

    fn statement_time(&self) -> i64 {
        self.time
    }

    fn random(&self) -> u64 {
        RandomState::new().hash_one(self.time)
    }

    fn check_cancelled(&self) -> Result<()> {
        Ok(())
    }

    fn system_function(&self, name: &str, _arguments: &[Value]) -> Result<Value> {
        Err(Error::unsupported(format!("calling {name} outside a session")))
    }
}
