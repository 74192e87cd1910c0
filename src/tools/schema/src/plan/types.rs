//! Converting the values of a column that gets another type, which SQL's `ALTER TABLE` does for the tables that it has made.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_restore::{TableName, text};

use super::access::Exposure;
use super::columns::{pending_renames, place_of};
use super::tables::holds_deleted_rows;
use super::values::has_only_columns;
use super::{Cost, Planner};
use crate::model::{Table, name_of, with_field};
use crate::sql_text::quoted;

const INTEGERS: [&str; 3] = ["smallint", "integer", "bigint"];
const TEXTS: [&str; 2] = ["text", "varchar"];
/// The types that hold all of the value which a text spells.
const EXACT_TYPES: [&str; 6] = ["smallint", "integer", "bigint", "boolean", "uuid", "jsonb"];

/// A column whose values need another stored form.
pub(super) struct Conversion {
    /// Its name in the file.
    pub column: String,
    from: String,
    to: String,
    /// Whether it has a default that the file replaces, and that may not suit the new type.
    loses_default: bool,
}

/// The columns of a table whose values are converted. For other new types, the server only verifies them.
pub(super) fn conversions(present: &Table, wanted: &Table) -> Vec<Conversion> {
    if !has_only_columns(present)
        || !has_only_columns(wanted)
        || wanted.note("view").is_some()
        || holds_deleted_rows(wanted)
    {
        return Vec::new();
    }
    let renames = pending_renames(present, wanted);
    let conversion = |after: Datum| {
        let column = name_of(&after);
        let former = renames.iter().find(|(_, new)| *new == column).map_or(&column, |(former, _)| former);
        let before = present.entry("columns", former)?;
        let from = text(&before, "type")?;
        let to = text(&after, "type")?;

        // Then `type` is only the stored form of a type of SQL, such as an enum.
        let is_noted = wanted.note("columns").and_then(|notes| notes.get(&column)?.get("type")).is_some();
        let are_both = |family: &[&str]| family.contains(&kind(&from)) && family.contains(&kind(&to));
        let fits =
            from == to || is_array(&from) == is_array(&to) && (are_both(&INTEGERS) || are_both(&TEXTS));
        let loses_default = ["default", "default_function", "generator"]
            .into_iter()
            .any(|key| before.get(key).is_some_and(|default| Some(default) != after.get(key)));
        (!fits && !is_noted).then_some(Conversion { column, from, to, loses_default })
    };
    wanted.list("columns").into_iter().filter_map(conversion).collect()
}

impl Conversion {
    fn clauses(&self) -> String {
        let Self { to, .. } = self;
        let column = quoted(&self.column);
        let default =
            if self.loses_default { format!("ALTER {column} DROP DEFAULT, ") } else { String::new() };

        // An explicit cast would cut off a text that is too long.
        let cast = if TEXTS.contains(&kind(to)) { String::new() } else { format!(" USING {column}::{to}") };
        format!("{default}ALTER {column} TYPE {to}{cast}")
    }

    /// Whether each value is either kept exactly, or refused.
    fn is_exact(&self) -> bool {
        let from = kind(&self.from);
        let to = kind(&self.to);
        TEXTS.contains(&to)
            || TEXTS.contains(&from) && EXACT_TYPES.contains(&to)
            || to == "numeric"
                && (INTEGERS.contains(&from) || from == to && scale(&self.to) >= scale(&self.from))
            || matches!(
                (from, to),
                ("smallint" | "integer" | "real", "double precision") | ("date", "timestamp" | "timestamptz")
            )
    }
}

impl Planner {
    pub(super) fn convert_columns(&mut self, name: &TableName, wanted: &Table) {
        let conversions = conversions(self.table(name), wanted);
        let Some(first) = conversions.first() else { return };
        note_types(self.table_mut(name), &conversions);
        if let Some(deleted) = self.deleted_rows_mut(name) {
            note_types(deleted, &conversions);
        }
        // SQL refuses to convert a column that rules read.
        self.exposures.extend([Exposure::Rows(name.clone()), Exposure::Rows(name.clone())]);

        let list =
            |part: fn(&Conversion) -> String| conversions.iter().map(part).collect::<Vec<_>>().join(", ");
        let statement = self.statement_about("ALTER TABLE", name, &format!(" {}", list(Conversion::clauses)));
        let action =
            format!("convert {}", list(|it| format!("`{}` from {} to {}", it.column, it.from, it.to)));
        let inexact = conversions.iter().filter(|it| !it.is_exact());
        let losses: Vec<_> =
            inexact.map(|it| format!("what {} cannot hold of `{}`", it.to, it.column)).collect();

        let count = self.table(name).facts.rows;
        let step = self.add(name, &place_of(wanted, &first.column), action, Term::object(&[]));
        step.cost = Cost::Rewrites(count);
        step.loss = (!losses.is_empty()).then(|| losses.join(", and "));
        step.statement = Some(statement);
        step.outdates_plan = true;
    }
}

fn note_types(table: &mut Table, conversions: &[Conversion]) {
    let converted = |column: Datum| match conversions.iter().find(|it| it.column == name_of(&column)) {
        Some(conversion) => with_field(&column, "type", Some(conversion.to.as_str().into())),
        None => column,
    };
    table.set("columns", Some(Datum::array(table.list("columns").into_iter().map(converted))));
}

/// Whether a function that compares values of one type is also right for the other. Wide numbers are stored as strings.
pub(super) fn are_compared_alike(from: &str, to: &str) -> bool {
    let are_both = |family: &[&str]| family.contains(&kind(from)) && family.contains(&kind(to));
    from == to || is_array(from) == is_array(to) && (are_both(&TEXTS) || are_both(&["smallint", "integer"]))
}

/// The name of a type, or of its elements, without modifiers.
fn kind(name: &str) -> &str {
    name.split(['(', '[']).next().unwrap_or_default()
}

fn is_array(name: &str) -> bool {
    name.ends_with(']')
}

/// The number of decimal places of a `numeric`.
fn scale(name: &str) -> u32 {
    let Some((_, modifiers)) = name.split_once('(') else { return u32::MAX };
    modifiers.split([',', ')']).nth(1).and_then(|scale| scale.trim().parse().ok()).unwrap_or_default()
}
