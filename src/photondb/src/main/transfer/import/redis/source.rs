//! The connection to the Redis that is imported.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use redis::{Client, Cmd, Connection, ConnectionLike, FromRedisValue, Value, cmd};

use crate::command_error::CommandError;

/// The expiry of a key that does not exist.
pub(super) const ABSENT: i64 = -2;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const REPLY_TIMEOUT: Duration = Duration::from_secs(120);

/// A Redis, which is only read.
pub(super) struct Source {
    connection: Connection,
    /// The database that the URL names.
    only_database: Option<i64>,
    /// Whether it has `PEXPIRETIME`, which came with version 7.
    has_expiry_times: bool,
}

fn failure(error: impl std::fmt::Display) -> CommandError {
    CommandError::Refused(format!("cannot read from Redis: {error}"))
}

/// Converts a reply.
pub(super) fn parse<T: FromRedisValue>(reply: Value) -> Result<T, CommandError> {
    T::from_redis_value(reply.extract_error().map_err(failure)?).map_err(failure)
}

impl Source {
    /// Errors do not repeat the URL, which may have a password.
    pub(super) fn connect(url: &str) -> Result<Self, CommandError> {
        let client = Client::open(url).map_err(|error| {
            CommandError::Usage(format!(
                "--redis takes redis[s]://[USER:PASSWORD@]HOST[:PORT][/DATABASE]: {error}"
            ))
        })?;
        let mut connection = client.get_connection_with_timeout(CONNECT_TIMEOUT).map_err(|error| {
            CommandError::Refused(format!(
                "cannot connect to Redis at {}: {error}",
                client.get_connection_info().addr()
            ))
        })?;
        connection.set_read_timeout(Some(REPLY_TIMEOUT)).map_err(failure)?;
        connection.set_write_timeout(Some(REPLY_TIMEOUT)).map_err(failure)?;
        let names_first = redis::parse_redis_url(url).is_some_and(|url| url.path().trim_matches('/') == "0");
        let only_database = Some(connection.get_db()).filter(|index| *index > 0 || names_first);
        let has_expiry_times = cmd("PEXPIRETIME").arg("").exec(&mut connection).is_ok();
        Ok(Self { connection, only_database, has_expiry_times })
    }

    pub(super) fn ask<T: FromRedisValue>(&mut self, request: &Cmd) -> Result<T, CommandError> {
        request.query(&mut self.connection).map_err(failure)
    }

    /// Sends a pipeline. Its replies may be errors.
    pub(super) fn ask_all(
        &mut self,
        requests: impl Iterator<Item = Cmd>,
    ) -> Result<Vec<Value>, CommandError> {
        let requests: Vec<Vec<u8>> = requests.map(|request| request.get_packed_command()).collect();
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        self.connection.req_packed_commands(&requests.concat(), 0, requests.len()).map_err(failure)
    }

    /// A field of `INFO`.
    pub(super) fn info(&mut self, field: &str) -> Result<Option<String>, CommandError> {
        Ok(self.ask::<redis::InfoDict>(&cmd("INFO"))?.get(field))
    }

    /// The wanted databases that have keys, each with their number.
    pub(super) fn databases(&mut self) -> Result<Vec<(i64, u64)>, CommandError> {
        let text: String = self.ask(cmd("INFO").arg("keyspace"))?;
        let database = |line: &str| {
            let (index, counts) = line.strip_prefix("db")?.split_once(":keys=")?;
            Some((index.parse().ok()?, counts.split(',').next()?.parse().ok()?))
        };
        let all = text.lines().filter_map(database);
        Ok(all.filter(|(index, _)| self.only_database.is_none_or(|only| only == *index)).collect())
    }

    /// Databases must be selected in ascending order. Some services have only the first, and no `SELECT`.
    pub(super) fn select(&mut self, index: i64) -> Result<(), CommandError> {
        if index == 0 { Ok(()) } else { self.ask(cmd("SELECT").arg(index)) }
    }

    /// For each key, the milliseconds since 1970 at which it expires, -1 if it does not, or [`ABSENT`].
    pub(super) fn expiries<'a>(
        &mut self,
        keys: impl Iterator<Item = &'a Bytes>,
    ) -> Result<Vec<i64>, CommandError> {
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64;
        let (name, origin_ms) = if self.has_expiry_times { ("PEXPIRETIME", 0) } else { ("PTTL", now_ms) };
        let replies = self.ask_all(keys.map(|key| cmd(name).arg(&key[..]).clone()))?;
        let absolute = |time_ms: i64| if time_ms < 0 { time_ms } else { time_ms.saturating_add(origin_ms) };
        replies.into_iter().map(|reply| parse(reply).map(absolute)).collect()
    }
}
