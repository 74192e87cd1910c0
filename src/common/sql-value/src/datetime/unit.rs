//! The units of time and their spellings.

use super::{HOUR_US, Interval, MINUTE_US, SECOND_US};

macro_rules! units {
    ($($unit:ident ($months:expr, $days:expr, $micros:expr) $name:literal $($alias:literal)*,)*) => {
        /// A unit of time. Shorter units are less than longer ones.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Unit {
            $(#[doc = concat!("One ", $name, ".")] $unit,)*
        }

        impl Unit {
            /// The unit with this name, plural or abbreviation in lower case.
            pub fn parse(name: &str) -> Option<Self> {
                match name {
                    $($name $(| $alias)* => Some(Self::$unit),)*
                    _ => None,
                }
            }

            /// Its length, in only one of the three fields.
            pub fn length(self) -> Interval {
                match self {
                    $(Self::$unit => Interval { months: $months, days: $days, micros: $micros },)*
                }
            }
        }
    };
}

units! {
    Microsecond (0, 0, 1) "microsecond" "microseconds" "us" "usec" "usecs" "usecond" "useconds",
    Millisecond (0, 0, 1000) "millisecond" "milliseconds" "ms" "msec" "msecs" "msecond" "mseconds",
    Second (0, 0, SECOND_US) "second" "seconds" "s" "sec" "secs",
    Minute (0, 0, MINUTE_US) "minute" "minutes" "m" "min" "mins",
    Hour (0, 0, HOUR_US) "hour" "hours" "h" "hr" "hrs",
    Day (0, 1, 0) "day" "days" "d",
    Week (0, 7, 0) "week" "weeks" "w",
    Month (1, 0, 0) "month" "months" "mon" "mons",
    Quarter (3, 0, 0) "quarter" "qtr",
    Year (12, 0, 0) "year" "years" "y" "yr" "yrs",
    Decade (120, 0, 0) "decade" "decades" "dec" "decs",
    Century (1200, 0, 0) "century" "centuries" "c" "cent",
    Millennium (12_000, 0, 0) "millennium" "millenniums" "millennia" "mil" "mils",
}
