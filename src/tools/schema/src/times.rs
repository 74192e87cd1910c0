//! Times that are the defaults of columns. As strings they can be read, and no query rounds their microseconds.

use photondb_datum::Datum;
use photondb_datum::pseudo::{epoch_microseconds, print_iso8601, time};
use photondb_restore::text;

use crate::model::{Table, with_field};

const MICROSECONDS: i64 = 1_000_000;

/// Replaces the stored form of such defaults by a string that the column accepts.
pub(crate) fn spell_defaults(table: &mut Table) {
    let spell = |column: Datum| {
        let column_type = text(&column, "type").unwrap_or_default();
        if !column_type.starts_with("timestamp") && !column_type.starts_with("date") {
            return column;
        }
        with_field(&column, "default", column.get("default").map(|value| spelled(value, &column_type)))
    };
    table.set("columns", Some(Datum::array(table.list("columns").into_iter().map(spell))));
}

fn spelled(value: Datum, column_type: &str) -> Datum {
    match &value {
        Datum::Array(times) => Datum::array(times.iter().map(|time| spelled(time, column_type))),
        _ => iso8601(&value, column_type).map_or(value, Datum::from),
    }
}

fn iso8601(value: &Datum, column_type: &str) -> Option<String> {
    let microseconds = epoch_microseconds(value.get("epoch_time")?.as_number()?)?;
    let whole = time(microseconds.div_euclid(MICROSECONDS) as f64, "+00:00");
    let printed = print_iso8601(whole.as_object()?).ok()?;
    if column_type.starts_with("date") {
        return Some(printed.split_once('T')?.0.to_owned());
    }

    let fraction = format!(".{:06}", microseconds.rem_euclid(MICROSECONDS));
    Some(format!(
        "{}{}Z",
        printed.strip_suffix("+00:00")?,
        fraction.trim_end_matches('0').trim_end_matches('.')
    ))
}
