//! The settings of timers, schedules and deliveries. The input is their JSON.

use photondb_catalog::{DELIVER, DUE, SCHEDULE, TimerRule};
use photondb_datum::json::{self, ParseLimits};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(value) = json::parse(bytes, ParseLimits::default()) else { return };
    for setting in [DUE, SCHEDULE, DELIVER] {
        match TimerRule::parse(setting, &value) {
            Ok(None) => assert!(value.is_null()),
            Ok(Some(rule)) => {
                let (name, shown) = rule.describe();
                assert_eq!((name, TimerRule::parse(name, &shown)), (setting, Ok(Some(rule))));
            }
            Err(message) => assert!(message.contains(setting), "{message}"),
        }
    }
}
