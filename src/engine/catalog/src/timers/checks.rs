//! What no command may do to a table with timers or deliveries, or to their function.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_table::ScalarType;

use super::{DELIVER, DUE, Result, SCHEDULE, TimerRule, refused};
use crate::codec::FORMAT_VERSION_TIMERS;
use crate::declarations::function_users::FUNCTION_TABLE_PREFIX;
use crate::model::Table;
use crate::names::{NameKind, check_name};
use crate::principal::Principal;
use crate::staging::is_staged;
use crate::state::State;

/// The OIDs of `timestamp`, `timestamptz` and `void`.
const TIME_TYPES: [f64; 3] = [1114.0, 1184.0, 2278.0];

/// Fails if a command leaves timers that cannot work, or lends the rights of a function's owner to its author.
pub(crate) fn check(old: &State, new: &State, author: Option<&Principal>) -> Result<()> {
    if new.format_version < FORMAT_VERSION_TIMERS {
        return Ok(());
    }

    for (before, after) in old.changed_tables(new) {
        let Some(table) = after else { continue };

        // A copy that takes the place of its original continues its timers.
        let before = match before {
            Some(before) if !is_staged(&before.name) => Some(before),
            _ => old.table(&new.database_name(table), &table.name).ok(),
        };
        if before.is_none_or(|before| starts_timers(before, table)) {
            check_start(old, new, table, author)?;
        }
        if before.is_none_or(|before| starts_timers(before, table) || has_other_shape(before, table)) {
            check_rule(new, table)?;
        }

        if before.is_none_or(|before| has_other_code(before, table)) && !table.overloads().is_empty() {
            let calls_it =
                |caller: &&Arc<Table>| new.timer_function(caller).is_some_and(|it| it.id == table.id);
            for caller in new.tables_with_timers().filter(calls_it) {
                before
                    .into_iter()
                    .chain([table])
                    .try_for_each(|function| check_owner(old, author, function))?;
                check_rule(new, caller)?;
            }
        }
    }
    Ok(())
}

fn starts_timers(before: &Table, after: &Table) -> bool {
    before.timers.rule != after.timers.rule
        || before.database != after.database
        || before.timers.is_paused && !after.timers.is_paused
}

fn has_other_shape(before: &Table, after: &Table) -> bool {
    before.timer_key() != after.timer_key() || before.declarations().columns != after.declarations().columns
}

/// Grants do not count, nor does the loss of an owner who is dropped.
fn has_other_code(before: &Table, after: &Table) -> bool {
    let before = before.overloads();
    let after = after.overloads();
    let is_same = |(before, after): (&Datum, &Datum)| {
        let code =
            |function: &Datum| function.as_object().map(|it| it.clone().without("grants").without("owner"));
        code(before) == code(after) && [before.get("owner"), Some("".into())].contains(&after.get("owner"))
    };
    before.len() != after.len() || !before.iter().zip(&after).all(is_same)
}

fn check_start(old: &State, new: &State, table: &Table, author: Option<&Principal>) -> Result<()> {
    if matches!(table.timers.rule, Some(TimerRule::Deliver { .. }))
        && author.is_some_and(|it| !old.has_all_permissions(it))
    {
        return Err(refused(format!(
            "Only `admin` and the role `system` can set `{DELIVER}` or resume it, and not with a key or a token."
        )));
    }
    new.timer_function(table).map_or(Ok(()), |function| check_owner(old, author, function))
}

/// A key or a token has fewer rights than its user, with which the function would run.
fn check_owner(state: &State, author: Option<&Principal>, function: &Table) -> Result<()> {
    let Some(author) = author else { return Ok(()) };
    let has_password = author.limits().is_none() && !author.is_acting();
    if state.has_all_permissions(author)
        || has_password && function.function_owner().as_ref() == Some(author.user())
    {
        return Ok(());
    }
    Err(refused(format!(
        "Timers run the function `{}` with the rights of its owner. So only that user or an administrator can start them or \
         change it, and not with a key or a token.",
        function.function_name()
    )))
}

fn check_rule(state: &State, table: &Table) -> Result<()> {
    let Some(rule) = &table.timers.rule else { return Ok(()) };
    if !matches!(rule, TimerRule::Schedule { .. }) {
        check_rows(table, rule)?;
    }

    match (state.timer_function(table), rule.function()) {
        (Some(function), _) => check_signature(table, rule, function),
        (None, Some(call)) => Err(refused(format!(
            "Function `{}.{call}` does not exist. Create it with SQL, in the schema of its table.",
            state.database_name(table)
        ))),
        (None, None) if matches!(rule, TimerRule::Schedule { .. }) => Err(refused(format!(
            "`{SCHEDULE}` is for the table `{FUNCTION_TABLE_PREFIX}NAME` of a stored function, which `{}` is not.",
            table.name
        ))),
        (None, None) => Ok(()),
    }
}

fn check_rows(table: &Table, rule: &TimerRule) -> Result<()> {
    let name = &table.name;
    let (setting, _) = rule.describe();
    let is_derived = table.view.is_some() || table.sql_view_query().is_some() || table.holds_deleted_rows();
    if is_derived || !table.overloads().is_empty() || table.sync.is_replica {
        return Err(refused(format!(
            "Table `{name}` can't have `{setting}`, because its rows cannot be updated."
        )));
    }

    let declarations = table.declarations();
    if declarations.sql.is_some()
        && let Some(field) = rule.columns().into_iter().find(|field| declarations.column(field).is_none())
    {
        return Err(refused(format!("Table `{name}` has no column `{field}`, which `{setting}` needs.")));
    }

    match rule {
        TimerRule::Due { field, .. }
            if *field == table.primary_key || declarations.key_columns.contains(field) =>
        {
            Err(refused(format!("The field of `{DUE}` changes, so it can't be a part of the primary key.")))
        }
        TimerRule::Due { field, .. } => match declarations.column(field).map(|column| column.column_type) {
            Some(ty)
                if ty.is_array || !matches!(ty.scalar, ScalarType::Timestamp | ScalarType::TimestampTz) =>
            {
                Err(refused(format!(
                    "`{DUE}` of table `{name}` needs the type timestamptz in the column `{field}`."
                )))
            }
            _ => Ok(()),
        },
        TimerRule::Deliver { to, .. } if check_name(NameKind::Table, to).is_err() => {
            Err(refused("`to` must be the name of a row in `rethinkdb.destinations`, which has the URL."))
        }
        TimerRule::Deliver { .. } | TimerRule::Schedule { .. } => Ok(()),
    }
}

/// Otherwise each call would fail, and a request would be sent again and again.
fn check_signature(table: &Table, rule: &TimerRule, function: &Table) -> Result<()> {
    let key = table.timer_key();
    let overloads = function.overloads();
    let taking = |count| overloads.iter().filter(|it| takes_arguments(it, count)).collect::<Vec<_>>();
    let result =
        |function: &Datum| function.get("result").and_then(|result| result.get("value")?.as_number());
    let takes_time = |function: &&Datum| {
        let first = function.get("parameters").and_then(|all| all.as_array()?.get(0));
        first
            .and_then(|it| it.get("ty")?.get("value")?.as_number())
            .is_some_and(|oid| TIME_TYPES.contains(&oid))
    };

    let (fits, need) = match rule {
        TimerRule::Due { .. } => (
            matches!(taking(key.len())[..], [only] if result(only).is_some_and(|oid| TIME_TYPES.contains(&oid))),
            format!("the key ({}), and returns timestamptz or void", key.join(", ")),
        ),
        TimerRule::Deliver { .. } => (
            taking(key.len() + 1).len() == 1,
            format!("the key ({}) and the answer as a text", key.join(", ")),
        ),
        TimerRule::Schedule { .. } => {
            let with_time = taking(1);
            let fits = if with_time.is_empty() {
                taking(0).len() == 1
            } else {
                with_time.len() == 1 && with_time.iter().all(takes_time)
            };
            (fits, "no argument, or one timestamptz".to_owned())
        }
    };
    if fits {
        return Ok(());
    }
    Err(refused(format!(
        "`{}` of table `{}` needs exactly one function `{}` that takes {need}.",
        rule.describe().0,
        table.name,
        function.function_name()
    )))
}

/// Whether one of the [`Table::overloads`] can be called with so many arguments.
pub fn takes_arguments(function: &Datum, count: usize) -> bool {
    let parameters = function.get("parameters").as_ref().and_then(Datum::as_array).map(|all| all.to_vec());
    let is_input = |parameter: &Datum| {
        !matches!(parameter.get("mode").as_ref().and_then(Datum::as_str), Some("out" | "table"))
    };
    let inputs: Vec<_> = parameters.into_iter().flatten().filter(is_input).collect();
    let required =
        inputs.iter().filter(|input| input.get("default").is_none_or(|default| default.is_null())).count();
    (required..=inputs.len()).contains(&count) && function.get("result") != Some("trigger".into())
}
