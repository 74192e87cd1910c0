//! The plugins that indexes and write hooks use. A *source* is a manifest with its code.

use std::collections::{BTreeMap, BTreeSet};

use photondb_archive::TableDescription;
use photondb_catalog::SYSTEM_DATABASE;
use photondb_catalog::plugins::Reference;
use photondb_client::Term;
use photondb_datum::{Datum, Object};

use crate::server::{Server, find, items, text, write};

/// What [`install`] has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Installation {
    /// The server has the version now.
    New,
    /// It had the same one before.
    Present,
    /// It has other code or another manifest under this version.
    Different,
}

/// The versions that some tables use, as `NAME@VERSION`.
pub fn used_by<'a>(tables: impl IntoIterator<Item = &'a TableDescription>) -> BTreeSet<String> {
    let functions = |table: &'a TableDescription| {
        table.indexes.iter().map(|index| &index.function).chain(&table.write_hook)
    };
    tables.into_iter().flat_map(functions).flat_map(used_in).collect()
}

/// The versions that a stored function uses.
pub(crate) fn used_in(function: &Datum) -> Vec<String> {
    let references =
        function.as_binary().into_iter().flat_map(|stored| Reference::in_stored_function(stored));
    references.map(|reference| reference.label()).collect()
}

/// The `NAME@VERSION` of a source.
pub fn label(source: &Object) -> String {
    let source = Datum::Object(source.clone());
    ["name", "version"].map(|field| text(&source, field).unwrap_or_default()).join("@")
}

/// All versions that a server has. None if it has no plugins, or the user may not list them.
pub fn installed<S: Server>(server: &mut S) -> Result<BTreeSet<String>, S::Error> {
    Ok(ids(server)?.into_keys().collect())
}

/// The source of a version. `None` if the server lacks it, or the user may not read it.
pub fn source<S: Server>(server: &mut S, label: &str) -> Result<Option<Object>, S::Error> {
    let Some(id) = ids(server)?.remove(label) else { return Ok(None) };
    Ok(find(server, &table("plugin_code").get(id))?
        .and_then(|row| Some(row.as_object()?.clone().without("id"))))
}

/// Installs a version, unless the server has it.
pub fn install<S: Server>(server: &mut S, source: &Object) -> Result<Installation, S::Error> {
    let label = label(source);
    let with_id = |id: Datum| Datum::Object(source.clone().with("id".into(), id));
    let Some(id) = ids(server)?.remove(&label) else {
        return write(server, &table("plugins").insert(with_id(label.into()))).map(|()| Installation::New);
    };
    let is_same = server.run(&table("plugin_code").get(&id))? == with_id(id);
    Ok(if is_same { Installation::Present } else { Installation::Different })
}

/// The primary keys of all versions, by their labels.
fn ids<S: Server>(server: &mut S) -> Result<BTreeMap<String, Datum>, S::Error> {
    let rows = items(find(server, &table("plugins").coerce_to("array"))?);
    Ok(rows.iter().filter_map(|row| Some((label(row.as_object()?), row.get("id")?))).collect())
}

fn table(name: &str) -> Term {
    Term::db(SYSTEM_DATABASE).table_of(name)
}
