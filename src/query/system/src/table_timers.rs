//! The timers in a row of `table_config`.

use photondb_catalog::{TIMER_SETTINGS, TIMERS_PAUSED, Table, TimerRule, TimersEdit};
use photondb_datum::Datum;
use photondb_reql::ReqlError;

use super::fields::Fields;

/// What a row changes about the timers of its table, which is `None` if the row creates it.
pub(super) fn timer_changes(fields: &mut Fields<'_>, table: Option<&Table>) -> Result<TimersEdit, ReqlError> {
    let mut rules = Vec::new();
    for setting in TIMER_SETTINGS {
        rules.extend(
            TimerRule::parse(setting, &fields.take(setting).unwrap_or(Datum::Null))
                .map_err(ReqlError::op_failed)?,
        );
    }
    let rule = rules.pop();
    if !rules.is_empty() {
        return Err(ReqlError::op_failed("A table can have only one of `due`, `schedule` and `deliver`."));
    }

    let is_paused = match fields.take(TIMERS_PAUSED) {
        None | Some(Datum::Null) => false,
        Some(Datum::Bool(is_paused)) => is_paused,
        Some(_) => return Err(ReqlError::op_failed(format!("`{TIMERS_PAUSED}` must be true or false."))),
    };

    match table.map(|table| &table.timers) {
        Some(current) => Ok(TimersEdit {
            rule: (rule != current.rule).then_some(rule),
            is_paused: (is_paused != current.is_paused).then_some(is_paused),
        }),
        None if rule.is_none() && !is_paused => Ok(TimersEdit::default()),
        None => Err(ReqlError::op_failed("Create the table first, and then set its timers.")),
    }
}
