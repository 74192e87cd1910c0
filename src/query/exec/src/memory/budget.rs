//! The memory budget of a query.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use photondb_base::inline_budget;
use photondb_base::platform::IS_WASM;
use photondb_datum::{Array, Datum, Guard};
use photondb_reql::RUN_LATER;

use super::pool::{MemoryPool, MemoryUse};
use crate::error::{EvalError, Result};
use crate::restricted::LIMIT_REACHED;

/// Smaller values are not counted individually.
const CHARGED_BYTES_MIN: usize = 4 * 1024;
/// Bytes that are written in one step of a computation.
const STEP_BYTES: usize = 256;
/// Maximum size of rows that are sorted in memory. Larger sorts use temporary files.
const SORTED_BYTES_MAX: usize = 256 << 20;

/// What memory is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Values,
    Rows,
    Sort,
    Groups,
    Distinct,
    Join,
    Search,
    Changes,
    Terms,
    Transaction,
    Plugins,
    Feeds,
}

impl Purpose {
    const ALL: [Self; 12] = [
        Self::Values,
        Self::Rows,
        Self::Sort,
        Self::Groups,
        Self::Distinct,
        Self::Join,
        Self::Search,
        Self::Changes,
        Self::Terms,
        Self::Transaction,
        Self::Plugins,
        Self::Feeds,
    ];

    /// The name in messages.
    fn name(self) -> &'static str {
        match self {
            Self::Values => "arrays, objects and strings",
            Self::Rows => "collected rows",
            Self::Sort => "rows being sorted",
            Self::Groups => "groups",
            Self::Distinct => "distinct values",
            Self::Join => "rows being joined",
            Self::Search => "the matches of a search",
            Self::Changes => "changes to return",
            Self::Terms => "the terms of the query",
            Self::Plugins => "plugins",
            Self::Feeds => "a changefeed with a join or a fold",
            Self::Transaction => "the changes and queries of the transaction",
        }
    }
}

/// The memory limit of a query, and its use by purpose.
#[derive(Debug)]
pub(crate) struct MemoryBudget {
    pool: Arc<MemoryPool>,
    usage: Arc<MemoryUse>,
    bytes_max: usize,
    is_restricted: bool,
    by_purpose: [AtomicUsize; Purpose::ALL.len()],
}

impl MemoryBudget {
    pub(crate) fn new(pool: Arc<MemoryPool>, usage: Arc<MemoryUse>, bytes_max: usize) -> Self {
        Self { pool, usage, bytes_max, is_restricted: false, by_purpose: Default::default() }
    }

    /// The budget for a restricted user, which also leaves a part of the server's memory to other users.
    pub(crate) fn restricted(mut self, bytes_max: usize) -> Self {
        self.bytes_max = self.bytes_max.min(bytes_max);
        self.is_restricted = true;
        self
    }

    /// A separate budget for functions that are stored with a table.
    pub(crate) fn detached() -> Self {
        let pool = MemoryPool::default();
        let bytes_max = pool.limits().query_bytes;
        Self::new(Arc::new(pool), Arc::default(), bytes_max)
    }

    /// Maximum memory for the rows of a sort. Sort keys and other data of the query need additional
    /// memory.
    pub(crate) fn sort_bytes_max(&self) -> usize {
        SORTED_BYTES_MAX.min(self.bytes_max / 4)
    }

    /// Whether a value may be stored to save time. Large ones must leave most of the memory to the rest of the query.
    pub(crate) fn may_keep(&self, value: &Datum) -> bool {
        value.memory_bytes() <= self.bytes_max / 1024 || self.usage.used_bytes() <= self.bytes_max / 4
    }

    /// The memory use of the query.
    pub(crate) fn usage(&self) -> &Arc<MemoryUse> {
        &self.usage
    }

    /// The limit in bytes.
    pub(crate) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Reserves bytes until they are released.
    pub(crate) fn take(&self, purpose: Purpose, bytes: usize) -> Result<()> {
        inline_budget::before_steps(bytes / STEP_BYTES)?;
        if !self.usage.take(bytes, self.bytes_max) {
            return Err(self.over_limit(purpose, bytes));
        }
        if self.is_restricted && !self.pool.has_room_for_restricted(bytes) || !self.pool.take(bytes) {
            self.usage.give_back(bytes);
            return Err(self.over_total(purpose, bytes));
        }
        self.by_purpose[purpose as usize].fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    pub(crate) fn give_back(&self, purpose: Purpose, bytes: usize) {
        self.by_purpose[purpose as usize].fetch_sub(bytes, Ordering::Relaxed);
        self.pool.give_back(bytes);
        self.usage.give_back(bytes);
    }

    /// Fails if there is not enough memory for a new value of this size.
    pub(crate) fn check_room(&self, bytes: usize) -> Result<()> {
        if bytes < CHARGED_BYTES_MIN {
            return Ok(());
        }
        self.take(Purpose::Values, bytes)?;
        self.give_back(Purpose::Values, bytes);
        Ok(())
    }

    /// Counts an array or object as long as it exists, unless it is small or already counted.
    #[inline]
    pub(crate) fn charge(self: &Arc<Self>, datum: Datum) -> Result<Datum> {
        if datum.memory_bytes() < CHARGED_BYTES_MIN { Ok(datum) } else { self.charge_large(datum) }
    }

    /// Creates an array, and counts it as long as it exists.
    pub(crate) fn array(self: &Arc<Self>, items: Vec<Datum>) -> Result<Array> {
        match self.charge(Datum::from(items))? {
            Datum::Array(array) => Ok(array),
            _ => Ok(Array::empty()),
        }
    }

    fn charge_large(self: &Arc<Self>, mut datum: Datum) -> Result<Datum> {
        self.check_whole(&datum)?;
        if datum.unguarded_bytes() >= CHARGED_BYTES_MIN {
            datum.guard_with(|bytes| self.guard(bytes))?;
        }
        Ok(datum)
    }

    /// Counts a new value of any type, as long as it or a part of it exists.
    pub(crate) fn charge_new(self: &Arc<Self>, datum: Datum) -> Result<Datum> {
        if datum.memory_bytes() < CHARGED_BYTES_MIN {
            return Ok(datum);
        }
        self.check_whole(&datum)?;
        datum.guarded(|bytes| self.guard(bytes))
    }

    /// Checks the size without sharing. A value can refer to the same part several times and need
    /// little memory, but processing it visits every occurrence.
    fn check_whole(&self, datum: &Datum) -> Result<()> {
        let bytes = datum.memory_bytes();
        if bytes > self.bytes_max { Err(self.over_limit(Purpose::Values, bytes)) } else { Ok(()) }
    }

    fn guard(self: &Arc<Self>, bytes: usize) -> Result<Guard> {
        self.take(Purpose::Values, bytes)?;
        Ok(Box::new(Charge { budget: Arc::clone(self), bytes }))
    }

    fn over_limit(&self, purpose: Purpose, bytes: usize) -> EvalError {
        let mut message = format!(
            "Query over its memory limit of {}: {} more are needed for {}",
            print_bytes(self.bytes_max),
            print_bytes(bytes),
            purpose.name(),
        );
        self.print_use(&mut message);
        let bound = self.pool.limits().query_bytes_max;
        message.push_str(match purpose {
            Purpose::Terms => ".  Split the query into smaller ones",
            Purpose::Transaction => ".  Split the transaction into smaller ones",
            _ => ".  Use an index, `limit` or an aggregation to work on fewer rows at a time",
        });
        if self.is_restricted {
            message.replace_range(..1, &format!("{LIMIT_REACHED}q"));
        } else if bound > self.bytes_max {
            let bound = print_bytes(bound);
            message.push_str(&format!(
                ", or raise the limit with the `memory_limit` option to `.run` (up to {bound} on this server)"
            ));
        } else if IS_WASM {
            message.push_str(", or open the database with a higher `memoryLimitMb`");
        } else {
            message.push_str(", or start the server with a higher `--query-memory-max`");
        }
        message.push('.');
        EvalError::out_of_memory(message)
    }

    fn over_total(&self, purpose: Purpose, bytes: usize) -> EvalError {
        if self.is_restricted {
            return EvalError::overloaded(format!(
                "{LIMIT_REACHED}the server has too little memory left. Try again later."
            ));
        }
        let mut message = format!(
            "Server over its memory limit of {} for all queries: {} more are needed for {}",
            print_bytes(self.pool.limits().total_bytes_max),
            print_bytes(bytes),
            purpose.name(),
        );
        self.print_use(&mut message);
        message
            .push_str(&format!(".  {RUN_LATER} start the server with a higher `--total-query-memory-max`."));
        EvalError::overloaded(message)
    }

    /// Appends the memory use of this query by purpose, largest first.
    fn print_use(&self, message: &mut String) {
        let mut parts: Vec<(usize, &str)> = Purpose::ALL
            .iter()
            .map(|purpose| (self.by_purpose[*purpose as usize].load(Ordering::Relaxed), purpose.name()))
            .filter(|(bytes, _)| *bytes > 0)
            .collect();
        parts.sort_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
        for (position, (bytes, name)) in parts.into_iter().enumerate() {
            let before = if position == 0 { ", where it holds" } else { "," };
            message.push_str(&format!("{before} {} of {name}", print_bytes(bytes)));
        }
    }
}

impl Drop for MemoryBudget {
    /// The syntax tree is counted as long as any part of its query exists.
    fn drop(&mut self) {
        let bytes = *self.by_purpose[Purpose::Terms as usize].get_mut();
        if bytes > 0 {
            self.give_back(Purpose::Terms, bytes);
        }
    }
}

/// Memory that is released when the value is dropped.
struct Charge {
    budget: Arc<MemoryBudget>,
    bytes: usize,
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.budget.give_back(Purpose::Values, self.bytes);
    }
}

/// Formats a size: "512 MiB", "1.5 GiB".
pub(crate) fn print_bytes(bytes: usize) -> String {
    let (unit, size) = match bytes {
        ..0x400 => return format!("{bytes} B"),
        0x400..0x10_0000 => ("KiB", 0x400),
        0x10_0000..0x4000_0000 => ("MiB", 0x10_0000),
        _ => ("GiB", 0x4000_0000),
    };
    let number = bytes as f64 / size as f64;
    if number < 10.0 && !bytes.is_multiple_of(size) {
        format!("{number:.1} {unit}")
    } else {
        format!("{number:.0} {unit}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::{MemoryLimits, Reservation};

    fn budget(bytes_max: usize, total_bytes_max: usize) -> Arc<MemoryBudget> {
        let limits =
            MemoryLimits { query_bytes_max: 4 * bytes_max, total_bytes_max, ..MemoryLimits::default() };
        let pool = Arc::new(MemoryPool::new(limits));
        Arc::new(MemoryBudget::new(pool, Arc::default(), bytes_max))
    }

    #[test]
    fn sizes_are_printed_for_people() {
        let cases = [
            (7, "7 B"),
            (65_536, "64 KiB"),
            (512 << 20, "512 MiB"),
            (3 << 29, "1.5 GiB"),
            (1 << 50, "1048576 GiB"),
        ];
        for (bytes, printed) in cases {
            assert_eq!(print_bytes(bytes), printed);
        }
    }

    #[test]
    fn values_are_counted_until_they_are_dropped() {
        let budget = budget(1 << 20, usize::MAX);
        let array = || Datum::array((0..1000).map(Datum::from));
        let first = budget.charge(array()).unwrap();
        let used = budget.usage().used_bytes();
        assert!(used >= 1000 * size_of::<Datum>());
        // Another reference, and a value that contains the first one, need no additional memory.
        let twice = budget.charge(Datum::array([first.clone(), first.clone()])).unwrap();
        let again = budget.charge(first.clone()).unwrap();
        assert_eq!(budget.usage().used_bytes(), used);
        drop((first, again));
        assert_eq!(budget.usage().used_bytes(), used);
        drop(twice);
        assert_eq!((budget.usage().used_bytes(), budget.pool.used_bytes()), (0, 0));
        assert_eq!(budget.usage().peak_bytes(), used);
    }

    #[test]
    fn repeated_values_count_towards_the_limit() {
        let budget = budget(1 << 20, usize::MAX);
        let mut value = budget.charge(Datum::array((0..1000).map(Datum::from))).unwrap();
        let error = loop {
            match budget.charge(Datum::array([value.clone(), value])) {
                Ok(double) => value = double,
                Err(error) => break error,
            }
        };
        assert!(error.message().starts_with("Query over its memory limit of 1 MiB: "), "{}", error.message());
        assert_eq!(budget.usage().used_bytes(), 0);
    }

    #[test]
    fn message_contains_limit_purpose_and_remedy() {
        let budget = budget(1 << 20, 1 << 21);
        let mut rows = Reservation::new(Purpose::Rows);
        rows.grow(&budget, 900 << 10).unwrap();
        let text = Datum::string("x".repeat(200 << 10));
        let error = budget.charge_new(text.clone()).unwrap_err();
        assert_eq!(
            error.message(),
            "Query over its memory limit of 1 MiB: 200 KiB more are needed for arrays, objects and strings, where \
             it holds 900 KiB of collected rows.  Use an index, `limit` or an aggregation to work on fewer rows at a \
             time, or raise the limit with the `memory_limit` option to `.run` (up to 4 MiB on this server)."
        );
        let other = Arc::new(MemoryBudget::new(Arc::clone(&budget.pool), Arc::default(), 4 << 20));
        let mut more = Reservation::new(Purpose::Sort);
        more.grow(&other, 1100 << 10).unwrap();
        let error = other.charge_new(text).unwrap_err();
        assert_eq!(
            error.message(),
            "Server over its memory limit of 2 MiB for all queries: 200 KiB more are needed for arrays, objects and \
             strings, where it holds 1.1 MiB of rows being sorted.  Try again when other queries have ended, or \
             start the server with a higher `--total-query-memory-max`."
        );
    }
}
