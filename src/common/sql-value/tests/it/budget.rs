//! Values and measured work stop at the limits of their scope.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use photondb_base::Cancel;
use photondb_sql_value::budget::{self, MemoryBudget};
use photondb_sql_value::{FixedEnvironment, Kind, Numeric, Result, SqlState, Type, parse_text, to_text};

const MIB: usize = 1 << 20;

thread_local! {
    static ALLOCATED: Cell<i64> = const { Cell::new(0) };
}

struct FreeBytes(AtomicUsize);

impl MemoryBudget for FreeBytes {
    fn try_reserve(&self, bytes: usize) -> bool {
        let fits = bytes <= self.0.load(Relaxed);
        if fits {
            self.0.fetch_sub(bytes, Relaxed);
        }
        fits
    }

    fn release(&self, bytes: usize) {
        self.0.fetch_add(bytes, Relaxed);
    }
}

/// The error of work with a budget of 1 MiB, all of which it must give back.
fn failure<T>(cancel: &Cancel, work: impl FnOnce() -> Result<T>) -> Option<SqlState> {
    let free = Arc::new(FreeBytes(AtomicUsize::new(MIB)));
    let memory: Arc<dyn MemoryBudget> = free.clone();
    let error = budget::scope(&memory, cancel, None, work).err();
    assert_eq!(free.0.load(Relaxed), MIB);
    error.map(|error| error.state())
}

#[test]
fn values_count_while_they_are_read_and_written() {
    let environment = FixedEnvironment::default();
    for (ty, [open, item, close], too_many) in [
        (Type::new(Kind::Jsonb), ["[", "1,", "1]"], 100_000),
        (Type::new(Kind::Text).array(), ["{", "a,", "a}"], 100_000),
        (Type::new(Kind::Jsonb), ["[", "1e-16000,", "1]"], 200),
        (Type::new(Kind::Numeric).array(), ["{", "1e-16000,", "1}"], 200),
    ] {
        let convert = |count| {
            let value = parse_text(&format!("{open}{}{close}", item.repeat(count)), ty, &environment)?;
            to_text(&value, ty, &environment)
        };
        let cancel = Cancel::default();
        assert_eq!(failure(&cancel, || convert(too_many / 10)), None, "{item}");
        assert_eq!(failure(&cancel, || convert(too_many)), Some(SqlState::OUT_OF_MEMORY), "{item}");
        cancel.cancel();
        assert_eq!(failure(&cancel, || convert(too_many / 10)), Some(SqlState::QUERY_CANCELED), "{item}");
    }
}

#[test]
fn measured_work_ends_at_the_first_checkpoint_above_its_limit() {
    budget::set_allocation_counter(|| ALLOCATED.get());
    let allocate = || {
        for _ in 0..10 {
            ALLOCATED.set(ALLOCATED.get() + MIB as i64);
            budget::checkpoint();
        }
        Ok(())
    };
    let cancel = Cancel::default();
    assert_eq!(failure(&cancel, || budget::measure(allocate)), Some(SqlState::OUT_OF_MEMORY));
    assert_eq!(ALLOCATED.get(), 3 * MIB as i64);
    let read_tables = || budget::unmeasured(allocate).map(|()| budget::checkpoint());
    assert_eq!(failure(&cancel, || budget::measure(read_tables)), None);
}

#[test]
fn numbers_of_very_different_scales_keep_their_order() {
    let texts =
        ["-1e900", "-1", "-1e-900", "0", "1e-900", "1", &format!("1.{}1", "0".repeat(90)), "2", "1e900"];
    let numbers = texts.map(|text| Numeric::parse(text).unwrap());
    for (first, left) in numbers.iter().enumerate() {
        for (second, right) in numbers.iter().enumerate() {
            assert_eq!(left.compare(right), first.cmp(&second));
        }
    }
}
