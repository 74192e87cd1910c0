//! Reading the file of a table.

use std::collections::BTreeSet;

use photondb_base::IndexFlags;
use photondb_catalog::NameKind;
use photondb_datum::Datum;
use photondb_restore::{TableName, items, text};

use super::database_file::read_grants;
use super::document::{Document, child};
use super::settings::{self, Neighbours};
use crate::error::Mistake;
use crate::model::{Index, SETTINGS, Table, name_of, with_field};
use crate::{function_text, times};

/// The keys beside the [`SETTINGS`].
const OWN_KEYS: [&str; 6] = ["name", "renamed_from", "primary_key", "indexes", "write_hook", "grants"];
const INDEX_KEYS: [&str; 5] = ["function", "multi", "geo", "unique", "renamed_from"];
/// Number of parameters of a write hook.
const HOOK_PARAMETERS: usize = 3;

pub(super) fn read(
    name: &TableName,
    document: &Document,
    neighbours: &Neighbours<'_>,
) -> Result<Table, Mistake> {
    let root = &document.root;
    document.check_keys("", root, &[&OWN_KEYS[..], &SETTINGS, &super::short::KEYS].concat())?;

    let mut table =
        Table { source: document.source.clone(), grants: read_grants(document)?, ..Table::default() };
    if let Some(primary_key) = document.text("primary_key", root.get("primary_key"))? {
        table.primary_key = primary_key;
    }
    table.hints.former_name = document.text("renamed_from", root.get("renamed_from"))?;
    if let Some(former) = &table.hints.former_name {
        document.check_name(NameKind::Table, former, "renamed_from")?;
    }
    if let Some(hook) = document.text("write_hook", root.get("write_hook"))? {
        table.write_hook = Some(function(document, "write_hook", &hook, HOOK_PARAMETERS)?);
    }

    let settings = take_hints(document, &mut table)?;
    settings::read(name, document, &settings, neighbours, &mut table)?;
    times::spell_defaults(&mut table);
    read_indexes(document, &mut table)?;

    check_former_names(&table)?;
    Ok(table)
}

/// Notes the hints within settings, and returns the settings without them.
fn take_hints(document: &Document, table: &mut Table) -> Result<Datum, Mistake> {
    let mut settings = document.root.clone();
    let mut columns = items(settings.get("columns"));
    for (position, column) in columns.iter_mut().enumerate() {
        let place = format!("columns[{position}].renamed_from");
        if let Some(former) = document.text(&place, column.get("renamed_from"))? {
            table.hints.former_columns.insert(name_of(column), former);
            *column = with_field(column, "renamed_from", None);
        }
    }
    if !table.hints.former_columns.is_empty() {
        settings = with_field(&settings, "columns", Some(Datum::array(columns)));
    }

    for rollup in items(settings.get("rollups")) {
        if rollup.get("resume") == Some(Datum::Bool(true)) {
            table.hints.resumed_rollups.extend(text(&rollup, "into"));
        }
    }
    Ok(settings)
}

fn read_indexes(document: &Document, table: &mut Table) -> Result<(), Mistake> {
    table.indexes = table.key_indexes();
    for (name, entry) in document.fields("indexes", document.root.get("indexes"))? {
        let place = child("indexes", &name);
        let invalid = |problem: &str| document.source.mistake(&place, format!("In `{place}`: {problem}"));
        document.check_keys(&place, &entry, &INDEX_KEYS)?;
        if name.as_str() == table.primary_key {
            return Err(invalid("An index cannot have the name of the primary key."));
        }

        let flag =
            |key: &str| document.flag(&child(&place, key), entry.get(key)).map(Option::unwrap_or_default);
        let flags = IndexFlags { multi: flag("multi")?, geo: flag("geo")?, unique: flag("unique")? };
        if flags.kind().is_none() {
            return Err(invalid("A geospatial index cannot be unique."));
        }
        let function_place = child(&place, "function");
        let index = match document.text(&function_place, entry.get("function"))? {
            Some(text) => Index { function: function(document, &function_place, &text, 1)?, flags },
            None => Index::of_fields(std::slice::from_ref(&name), flags),
        };

        // A foreign key can use an index that is stricter than its own.
        let fits = |key: &Index| {
            let stricter = IndexFlags { unique: true, ..key.flags };
            key.function == index.function && [key.flags, stricter].contains(&index.flags)
        };
        if table.indexes.get(name.as_str()).is_some_and(|key| !fits(key)) {
            return Err(invalid("A key has this name, and needs it for its own index."));
        }
        table.indexes.insert(name.to_string(), index);
        if let Some(former) = document.text(&child(&place, "renamed_from"), entry.get("renamed_from"))? {
            table.hints.former_indexes.insert(name.to_string(), former);
        }
    }
    Ok(())
}

/// The normal form of the function of an index or a write hook.
fn function(document: &Document, place: &str, text: &str, parameters: usize) -> Result<String, Mistake> {
    let ast = document.query(place, text)?;
    if ast.parameters(ast.root()).is_none_or(|found| found.len() != parameters) {
        let example = if parameters == 1 { "row => row(\"name\")" } else { "(context, old, row) => row" };
        return Err(document.expected(place, &format!("a function such as `{example}`")));
    }

    // The server would store the version that it has, and then differ from the file.
    if let Some((_, reference)) = ast.plugin_references().find(|(_, reference)| !reference.contains('@')) {
        let what = format!("a version in `{reference}`, as in `plugin:slug@0.1.0.make`");
        return Err(document.expected(place, &what));
    }
    let printed = function_text::print(&ast);
    document.query(place, &printed).map(|ast| function_text::print(&ast))
}

/// If a former name were in use, nothing would tell whether a server has seen the rename.
fn check_former_names(table: &Table) -> Result<(), Mistake> {
    let in_use = |place: String, former: &str| {
        Err(table.source.mistake(&place, format!("The file uses the name `{former}` in another place, too.")))
    };

    let columns: Vec<String> = table.list("columns").iter().map(name_of).collect();
    let mut used: BTreeSet<&String> = columns.iter().collect();
    for (position, column) in columns.iter().enumerate() {
        if let Some(former) = table.hints.former_columns.get(column)
            && !used.insert(former)
        {
            return in_use(format!("columns[{position}].renamed_from"), former);
        }
    }

    let mut used: BTreeSet<&String> = table.indexes.keys().collect();
    for (index, former) in &table.hints.former_indexes {
        if !used.insert(former) {
            return in_use(format!("indexes.{index}.renamed_from"), former);
        }
    }
    Ok(())
}
