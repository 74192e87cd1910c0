//! The setting `graphql`, and the names under which it exposes a table.
//!
//! They are checked here, so that no command of any language or build can leave a database without a valid schema.

mod exposed;
mod names;
mod settings;

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_datum::{DatumRef, Text};

pub use self::exposed::{ExposedField, ExposedRelation, ExposedTable};
pub use self::names::{DOCUMENT_FIELD, RootField, SCALARS, scalar_name};
pub use self::settings::{GraphqlSettings, RelationSetting};
use crate::codec::FORMAT_VERSION_GRAPHQL;
use crate::command::Edit;
use crate::error::CatalogError;
use crate::model::Table;
use crate::rules::{ClauseTest, ReadClause};
use crate::state::State;

type Result<T> = std::result::Result<T, CatalogError>;

fn invalid(place: &str, problem: impl std::fmt::Display) -> CatalogError {
    CatalogError::Declarations(format!("In `graphql{place}`: {problem}."))
}

impl Table {
    /// Whether it has rules under which a user may see only some of its rows.
    pub fn hides_rows(&self) -> bool {
        let shows_all = |clause: &ReadClause| clause.test == ClauseTest::None && clause.condition.is_none();
        self.rules.as_ref().is_some_and(|stored| !stored.rules.read.iter().any(shows_all))
    }
}

/// Reads the stored setting of a table. `named` lists the fields that a user has named.
pub(crate) fn read(
    table: &Table,
    record: DatumRef<'_>,
    named: Option<DatumRef<'_>>,
) -> Result<Arc<GraphqlSettings>> {
    let settings = GraphqlSettings::parse(&record.to_datum()).ok().flatten();
    let mut settings = settings.ok_or(CatalogError::Damaged("graphql"))?;

    // Earlier versions store no such list. Under rules that hide rows, their fields are in use, and stay.
    if !table.hides_rows() {
        let named = named.and_then(|named| Some(named.to_datum().as_array()?.to_vec())).unwrap_or_default();
        let named: BTreeSet<&Text> = named.iter().filter_map(|name| name.as_text()).collect();
        let fields = settings.fields.iter().flatten().map(|(name, _)| name);
        settings.sampled = fields.filter(|name| !named.contains(*name)).cloned().collect();
    }
    Ok(Arc::new(settings))
}

pub(crate) fn set(edit: &mut Edit, table: &mut Table, mut settings: Option<GraphqlSettings>) -> Result<()> {
    if let Some(GraphqlSettings { fields, sampled, .. }) = &mut settings {
        edit.state.require_format(FORMAT_VERSION_GRAPHQL);
        sampled.retain(|name| fields.as_ref().is_some_and(|fields| fields.contains_key(name)));
    }
    table.graphql = settings.map(Arc::new);
    Ok(())
}

/// Removes the sampled fields if rules hide rows, because all users have the same schema. The primary key is no secret.
pub(crate) fn forget_hidden_sample(table: &mut Table) {
    if !table.hides_rows() {
        return;
    }
    let Some(settings) = table.graphql.as_mut().map(Arc::make_mut) else { return };
    let sampled = std::mem::take(&mut settings.sampled);
    if let Some(fields) = &mut settings.fields {
        fields.retain(|name, _| *name == table.primary_key || !sampled.contains(name));
    }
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
