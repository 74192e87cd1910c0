//! The setting `graphql`, and the names under which it exposes a table.
//!
//! They are checked here, so that no command of any language or build can leave a database without a valid schema.

mod exposed;
mod names;
mod settings;

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_datum::DatumRef;

pub use self::exposed::{ExposedField, ExposedRelation, ExposedTable};
pub use self::names::{DOCUMENT_FIELD, RootField, SCALARS, scalar_name};
pub use self::settings::{GraphqlSettings, RelationSetting};
use crate::command::Edit;
use crate::error::CatalogError;
use crate::model::Table;
use crate::state::State;

type Result<T> = std::result::Result<T, CatalogError>;

fn invalid(place: &str, problem: impl std::fmt::Display) -> CatalogError {
    CatalogError::Declarations(format!("In `graphql{place}`: {problem}."))
}

pub(crate) fn read(record: DatumRef<'_>) -> Result<Arc<GraphqlSettings>> {
    let settings = GraphqlSettings::parse(&record.to_datum()).ok().flatten();
    settings.map(Arc::new).ok_or(CatalogError::Damaged("graphql"))
}

pub(crate) fn set(edit: &mut Edit, table: &mut Table, settings: Option<GraphqlSettings>) -> Result<()> {
    if settings.is_some() {
        edit.require_graphql_level()?;
    }
    table.graphql = settings.map(Arc::new);
    Ok(())
}

/// Refuses a change after which names clash, or a table is exposed that ReQL cannot read.
pub(crate) fn check(old: &State, new: &State) -> Result<()> {
    let mut databases = BTreeSet::new();
    for (_, after) in old.changed_tables(new) {
        let Some(table) = after.filter(|table| table.graphql.is_some()) else { continue };
        if table.is_plain_view() || table.holds_deleted_rows() {
            return Err(invalid("", format!("Only SQL can read `{}`", table.name)));
        }
        databases.insert(table.database);
    }
    databases.into_iter().try_for_each(|database| names::check(&new.exposed_tables(database)))
}
