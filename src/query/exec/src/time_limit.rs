//! Which time limit a query has: that of its run option, or that of the server. An `Allowance` enforces it.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_reql::{Ast, ReqlError, StartQuery, TermType as T};

/// The run option with the time limit of a query, in seconds. 0 means no limit.
pub const QUERY_TIMEOUT: &str = "query_timeout";
/// The client address of the server's own sessions. No client has it.
pub const INTERNAL_CLIENT: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));

/// The time limit of queries that set none. There is no limit at first.
#[derive(Debug, Default)]
pub struct ServerTimeout {
    nanoseconds: AtomicU64,
}

impl ServerTimeout {
    /// Sets the limit for queries that begin from now on. Zero removes it.
    pub fn set(&self, limit: Duration) {
        self.nanoseconds.store(limit.as_nanos().try_into().unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    #[inline]
    pub(crate) fn get(&self) -> Option<Duration> {
        match self.nanoseconds.load(Ordering::Relaxed) {
            0 => None,
            nanoseconds => Some(Duration::from_nanos(nanoseconds)),
        }
    }
}

/// The time limit of a query whose user is not restricted.
#[derive(Clone, Copy)]
pub(crate) struct TimeLimit {
    pub(crate) duration: Duration,
    /// Whether the time begins again whenever the cursor has returned rows.
    pub(crate) is_per_batch: bool,
    pub(crate) may_write: bool,
}

/// What decides about the limits of a query.
#[derive(Clone, Copy)]
pub(crate) struct QueryFacts<'a> {
    pub(crate) ast: &'a Ast,
    pub(crate) principal: &'a Principal,
    /// The value of the run option.
    pub(crate) timeout: Option<Duration>,
    pub(crate) is_snapshot: bool,
}

/// The value of the run option. It must be a literal, because the time for evaluating options counts, too.
#[inline]
pub(crate) fn requested_timeout(query: &StartQuery) -> Result<Option<Duration>, ReqlError> {
    let Some(option) = query.optarg(QUERY_TIMEOUT) else { return Ok(None) };
    match query.ast.constant(option) {
        Some(Datum::Null) => Ok(None),
        Some(Datum::Number(0.0)) => Ok(Some(Duration::ZERO)),
        Some(Datum::Number(seconds)) if *seconds > 0.0 => {
            let duration = Duration::try_from_secs_f64(*seconds).unwrap_or(Duration::MAX);
            // Rounding must not remove a tiny limit.
            Ok(Some(duration.max(Duration::from_nanos(1))))
        }
        _ => Err(ReqlError::logic(
            "The run option `query_timeout` must be a plain, positive number of seconds, or 0 for no limit.",
        )),
    }
}

impl QueryFacts<'_> {
    /// The limit for a user who is not restricted, and whose option replaces the limit of the server.
    pub(crate) fn time_limit(self, server: &ServerTimeout) -> Option<TimeLimit> {
        let duration = self.timeout.or_else(|| self.server_limit(server))?;
        if duration.is_zero() {
            return None;
        }

        let is_per_batch = self.timeout.is_none() && self.is_export();
        let may_write = self.ast.terms().any(|(_, term)| term.info().effect.may_change_something());
        Some(TimeLimit { duration, is_per_batch, may_write })
    }

    /// The limit for a restricted user, who can only lower it.
    pub(crate) fn lowered(self, duration_max: Duration, server: &ServerTimeout) -> Duration {
        let others = self.timeout.into_iter().chain(self.server_limit(server));
        others.filter(|limit| !limit.is_zero()).fold(duration_max, Duration::min)
    }

    /// The limit of the server spares its own queries, changefeeds, administration and waiting.
    fn server_limit(self, server: &ServerTimeout) -> Option<Duration> {
        let limit = server.get()?;
        let is_spared = self.ast.terms().any(|(_, term)| match term {
            T::Insert | T::Update | T::Replace | T::Delete | T::ForEach | T::Call => false,
            T::Changes | T::IndexWait | T::Wait => true,
            _ => term.info().effect.is_write(),
        });
        if is_spared || self.principal.client() == Some(INTERNAL_CLIENT) { None } else { Some(limit) }
    }

    /// Whether the query copies tables, as dumps do. Tools of other versions cannot set the option, and must finish.
    fn is_export(self) -> bool {
        let only_copies = |term| {
            matches!(term, T::Db | T::Table | T::Between | T::Minval | T::Maxval | T::OrderBy | T::Pluck)
        };
        self.is_snapshot || self.ast.terms().all(|(_, term)| only_copies(term))
    }
}
