//! Times with microseconds, which declared columns store. ReQL's own times have milliseconds.
//!
//! After the year 2241 and before 1698, the seconds of a time cannot hold every microsecond. They hold whole milliseconds,
//! and the number just below a whole second stands for `.999999`, as in the last moment of the year 9999.

use std::cell::Cell;

use super::time::round_to_milliseconds;

const SECOND_US: i64 = 1_000_000;
/// Within this many seconds of 1970, doubles hold every microsecond.
const EXACT_SECONDS_MAX: f64 = (1u64 << 33) as f64;
/// Within this many seconds, the double below a whole second is no whole millisecond.
const LAST_MICROSECOND_SECONDS_MAX: f64 = (1u64 << 40) as f64;

/// What happens to the times that a thread reads from users. Values are packed many calls below their readers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    Rounds,
    HasRounded,
    KeepsMicroseconds,
}

thread_local! {
    static READING: Cell<Reading> = const { Cell::new(Reading::Rounds) };
}

/// The microseconds since 1970 for which the seconds of a time stand. `None` if they do not fit.
pub fn epoch_microseconds(seconds: f64) -> Option<i64> {
    let fraction_us = if seconds.abs() < EXACT_SECONDS_MAX {
        (seconds.fract() * 1e6).round()
    } else if seconds.abs() < LAST_MICROSECOND_SECONDS_MAX && seconds.next_up().fract() == 0.0 {
        return Some(seconds.next_up() as i64 * SECOND_US - 1);
    } else {
        (seconds.fract() * 1e3).round() * 1e3
    };
    (seconds as i64).checked_mul(SECOND_US)?.checked_add(fraction_us as i64)
}

/// The seconds that stand for exactly these microseconds since 1970, if there are any.
pub fn exact_epoch_seconds(microseconds: i64) -> Option<f64> {
    let seconds = match microseconds as f64 / 1e6 {
        near if near.abs() < EXACT_SECONDS_MAX => return Some(near),
        _ if microseconds.rem_euclid(SECOND_US) == SECOND_US - 1 => {
            ((microseconds.div_euclid(SECOND_US) + 1) as f64).next_down()
        }
        _ => microseconds.div_euclid(1000) as f64 / 1e3,
    };
    (epoch_microseconds(seconds) == Some(microseconds)).then_some(seconds)
}

/// The nearest seconds that a column can store.
pub fn round_to_microseconds(seconds: f64) -> f64 {
    epoch_microseconds(seconds)
        .and_then(exact_epoch_seconds)
        .unwrap_or_else(|| round_to_milliseconds(seconds))
}

/// Runs a reader of users' values. Also returns whether it has rounded a time.
#[inline]
pub fn noting_rounded_times<T>(read: impl FnOnce() -> T) -> (T, bool) {
    if READING.get() == Reading::HasRounded {
        READING.set(Reading::Rounds);
    }
    let result = read();
    (result, READING.get() == Reading::HasRounded)
}

/// Runs a reader of users' values, whose times then keep their microseconds.
pub fn keeping_microseconds<T>(read: impl FnOnce() -> T) -> T {
    struct Restore(Reading);
    impl Drop for Restore {
        fn drop(&mut self) {
            READING.set(self.0);
        }
    }
    let _restore = Restore(READING.replace(Reading::KeepsMicroseconds));
    read()
}

/// The seconds of a time from a user.
pub(super) fn normalized(seconds: f64) -> f64 {
    let rounded = round_to_milliseconds(seconds);
    if rounded == seconds {
        return seconds;
    }
    if READING.get() == Reading::KeepsMicroseconds {
        return round_to_microseconds(seconds);
    }
    READING.set(Reading::HasRounded);
    rounded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn microseconds_come_back_or_have_no_seconds() {
        let end_of_9999 = 253_402_300_800 * SECOND_US;
        let year_1 = -62_135_596_800 * SECOND_US;
        for exact in
            [0, -1, 1_705_312_800_123_456, end_of_9999 - 1, end_of_9999 - 1000, year_1, year_1 + 999_999]
        {
            assert_eq!(exact_epoch_seconds(exact).and_then(epoch_microseconds), Some(exact));
        }
        assert!(exact_epoch_seconds(end_of_9999 - 1) < Some(253_402_300_800.0));
        assert_eq!([end_of_9999 - 2, year_1 + 1].map(exact_epoch_seconds), [None, None]);
    }
}
