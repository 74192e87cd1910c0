//! The plan of a query in words.

use photondb_datum::Datum;

use crate::command_error::CommandError;
use crate::output::{plain_text, write_all};
use crate::printable::printable;
use crate::session::Rows;

/// The facts of a read that are shown, with their labels.
const FACTS: [(&str, &str); 6] = [
    ("index", "index"),
    ("rows", "rows found"),
    ("rows_max", "rows at most"),
    ("rows_total", "rows in the table"),
    ("parts", "threads"),
    ("within", "repeated within"),
];

/// Prints the result of a query with the option `explain`.
pub fn write_plan(mut rows: Rows<'_>) -> Result<(), CommandError> {
    rows.try_for_each(|plan| write_all(&printable(&described(&plan?))))
}

fn described(plan: &Datum) -> String {
    let items = |name| plan.get(name).and_then(|items| Some(items.as_array()?.to_vec())).unwrap_or_default();
    let text = |item: &Datum, name| item.get(name).map(|value| plain_text(&value)).unwrap_or_default();
    let mut lines = Vec::new();
    for (number, stage) in (1..).zip(items("stages")) {
        lines.push(format!("{number}. {}: {}", text(&stage, "term").to_lowercase(), text(&stage, "does")));
    }
    for read in items("reads") {
        lines.push(format!("\nTable {}: {}", text(&read, "table"), text(&read, "does")));
        let facts = FACTS
            .iter()
            .filter_map(|(name, label)| Some((label, read.get(name).filter(|value| !value.is_null())?)));
        lines.extend(facts.map(|(label, value)| format!("  {label}: {}", plain_text(&value))));
    }
    let effect = if plan.get("writes") == Some(Datum::Bool(true)) { "changes data" } else { "only reads" };
    format!("{}\n\nThe query {effect}. The output format json has the whole plan.\n", lines.join("\n"))
}
