//! Writing the file of a table.

use photondb_datum::{Datum, Text};
use photondb_restore::{PRIMARY_KEY_DEFAULT, TableName, text};

use super::database_file::grants_field;
use super::type_names::Types;
use super::{short, sql_notes, toml_text};
use crate::model::{Hints, Index, SETTINGS, Table, name_of, with_field};

/// The keys that precede the [`SETTINGS`].
const FIRST_KEYS: [&str; 9] =
    ["name", "renamed_from", short::KIND, "labels", "oid", "query", "sequence", "primary_key", "write_hook"];

pub(super) fn write(
    name: &TableName,
    file_name: &str,
    table: &Table,
    hints: &Hints,
    types: &Types,
) -> String {
    let root = short::shorten(name, &long_form(&name.table, file_name, table, hints), types);
    let mut keys = FIRST_KEYS.to_vec();
    for setting in SETTINGS {
        if setting == "table_type" {
            keys.extend(["triggers", "indexes"]);
        }
        keys.push(setting);
    }
    keys.push("grants");
    let fields: Vec<_> = keys.into_iter().filter_map(|key| Some((key.into(), root.get(key)?))).collect();
    toml_text::document(&fields)
}

pub(super) fn long_form(name: &str, file_name: &str, table: &Table, hints: &Hints) -> Datum {
    let mut fields: Vec<(Text, Datum)> = Vec::new();
    let mut add = |key: &str, value: Option<Datum>| fields.extend(value.map(|value| (key.into(), value)));
    add("name", (name != file_name).then(|| name.into()));
    add("renamed_from", hints.former_name.clone().map(Datum::from));
    add("primary_key", (table.primary_key != PRIMARY_KEY_DEFAULT).then(|| table.primary_key.as_str().into()));
    add("write_hook", table.write_hook.clone().map(Datum::from));

    add("indexes", indexes(table, hints));
    for setting in SETTINGS {
        let value = table.get(setting).map(|value| match value {
            Datum::Array(entries) => {
                Datum::array(entries.iter().map(|entry| shortened(setting, entry, hints)))
            }
            notes if setting == "sql" => sql_notes::without_derived(&notes),
            other => other,
        });
        add(setting, value);
    }
    fields.extend(grants_field(&table.grants));
    Datum::object(fields)
}

/// An entry of a list with its hints, and without what goes without saying.
fn shortened(setting: &str, entry: Datum, hints: &Hints) -> Datum {
    let without = |entry: Datum, key: &str, default: Datum| {
        if entry.get(key) == Some(default) { with_field(&entry, key, None) } else { entry }
    };
    match setting {
        "columns" => {
            let former = hints.former_columns.get(&name_of(&entry)).cloned().map(Datum::from);
            without(with_field(&entry, "renamed_from", former), "nullable", Datum::Bool(true))
        }
        "foreign_keys" => {
            without(without(entry, "on_delete", "restrict".into()), "on_update", "restrict".into())
        }
        "rollups" if text(&entry, "into").is_some_and(|into| hints.resumed_rollups.contains(&into)) => {
            with_field(&entry, "resume", Some(Datum::Bool(true)))
        }
        _ => entry,
    }
}

fn indexes(table: &Table, hints: &Hints) -> Option<Datum> {
    let implied = table.key_indexes();
    let describe = |(name, index): (&String, &Index)| {
        let flags = [("multi", index.flags.multi), ("geo", index.flags.geo), ("unique", index.flags.unique)];
        let mut fields = vec![("function", Datum::from(index.function.as_str()))];
        fields
            .extend(flags.into_iter().filter(|(_, is_set)| *is_set).map(|(key, _)| (key, Datum::Bool(true))));
        fields.extend(hints.former_indexes.get(name).map(|former| ("renamed_from", former.as_str().into())));
        (name.clone(), Datum::object(fields))
    };

    let own = table.indexes.iter().filter(|(name, index)| implied.get(*name) != Some(index));
    let own: Vec<_> = own.map(describe).collect();
    (!own.is_empty()).then(|| Datum::object(own))
}
