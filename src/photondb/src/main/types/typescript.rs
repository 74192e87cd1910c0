//! Writes the TypeScript type of a table.

use photondb_files::DeclaredColumn;

use super::declared::column_type;
use super::index_keys::keys_of;
use super::shape::{block, literal, property};
use super::{Description, sample_of};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::session::Session;
use crate::transfer::table_choice::TableName;

/// The computed defaults that a replica estimates.
const ESTIMATED: [&str; 2] = ["() => r.now()", "() => r.now().date()"];

/// The member of `Schema`. `rows` is the size of the sample.
pub fn table_type(
    session: &mut Session,
    table: &TableName,
    description: &Description,
    rows: u32,
) -> Result<String, CommandError> {
    let Description { columns, key, owner, .. } = description;
    let sample = sample_of(table, key, rows);
    let mut indexes = Vec::new();
    for index in session.run(&table.term().index_status())?.as_array().into_iter().flatten() {
        let name = property(field(&index, &["index"]).as_str().unwrap_or_default());
        indexes.push(format!("{name}: {}", keys_of(session, description, &sample, &index)?));
    }

    let mut members = vec![
        format!("row: {}", row_type(description)),
        format!("key: {}", literal(key)),
        format!("indexes: {}", block(indexes, 2)),
    ];
    let names = |test: &dyn Fn(&DeclaredColumn) -> bool| -> Vec<String> {
        columns.iter().filter(|column| test(column)).map(|column| literal(&column.name)).collect()
    };
    let mut filled = names(&|column| column.has_default);
    filled.extend(owner.as_deref().map(literal).filter(|owner| !filled.contains(owner)));
    let generated = names(&|column| description.is_generated(&column.name));
    let late = names(&|column| is_late(description, column));
    for (member, names) in [("filled", filled), ("generated", generated), ("late", late)] {
        if !names.is_empty() {
            members.push(format!("{member}: {}", names.join(" | ")));
        }
    }
    Ok(block(members, 1))
}

/// Whether a required column is missing from a replica's new row until the server has stored that.
fn is_late(table: &Description, column: &DeclaredColumn) -> bool {
    let name = column.name.as_str();
    let declarations = field(&table.info, &["columns"]);
    let mut declarations = declarations.as_array().into_iter().flatten();
    let declared = declarations.find(|declared| field(declared, &["name"]).as_str() == Some(name));

    let is_estimated = declared.is_some_and(|declared| {
        declared.get("default").is_some()
            || field(&declared, &["generator"]).as_str() == Some("current_user")
            || field(&declared, &["default_function"]).as_str().is_some_and(|text| ESTIMATED.contains(&text))
    });
    let is_computed = table.is_generated(name) || (column.has_default && !is_estimated);
    is_computed && !column.is_nullable && name != table.key
}

/// The declared columns in their order, and the other fields of the sample.
fn row_type(table: &Description) -> String {
    let Description { columns, sample, key, .. } = table;
    let mut members = Vec::new();
    if !columns.is_empty() && columns.get(key).is_none() && sample.field_text(key, 3).is_none() {
        let key_type = if columns.formed_key().is_some() { "unknown[]" } else { "string" };
        members.push(format!("{}: {key_type}", property(key)));
    }

    let member = |name: &str, may_lack: bool, text: String| {
        format!("{}{}: {text}", property(name), if may_lack || table.may_hide(name) { "?" } else { "" })
    };
    for column in columns.iter() {
        let text = column_type(column, &table.labels(&column.name), sample.field_text(&column.name, 3));
        members.push(member(&column.name, column.is_nullable, text));
    }
    for (name, values) in sample.fields.iter().filter(|(name, _)| columns.get(name).is_none()) {
        members.push(member(name, values.values < sample.objects, values.text(3)));
    }

    if members.is_empty() { "Record<string, unknown>".to_owned() } else { block(members, 2) }
}
