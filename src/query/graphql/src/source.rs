//! An exposed table with the indexes through which it can be read.

use photondb_base::IndexKind;
use photondb_catalog::Table;
use photondb_catalog::graphql::{ExposedField, ExposedRelation, ExposedTable};
use photondb_datum::Text;
use photondb_reql::index_function::IndexFunction;
use photondb_table::USER_COLUMN;

use crate::error::{Error, Result};

/// Follows the name of a nested list in that of its pages.
pub(crate) const PAGES_SUFFIX: &str = "Connection";

pub(crate) struct Source {
    pub(crate) exposed: ExposedTable,
    pub(crate) is_writable: bool,
    /// The primary key comes first.
    pub(crate) indexes: Vec<ColumnIndex>,
}

/// An index whose value is that of a column, or an array of several.
pub(crate) struct ColumnIndex {
    pub(crate) name: Text,
    pub(crate) columns: Vec<Text>,
    pub(crate) is_primary: bool,
}

impl Source {
    pub(crate) fn new(exposed: ExposedTable, is_writable: bool) -> Self {
        let table = &exposed.table;
        let columns = table.declarations().primary_columns(&table.primary_key).to_vec();
        let mut indexes = vec![ColumnIndex { name: table.primary_key.clone(), columns, is_primary: true }];
        for index in table.confirmed_indexes() {
            if index.ready
                && matches!(index.kind, IndexKind::Ordered { multi: false, .. })
                && let Some(columns) = IndexFunction::decode(&index.function).ok().and_then(|it| it.fields())
                && !columns.iter().any(|column| table.may_hide(column))
            {
                indexes.push(ColumnIndex { name: index.name.clone(), columns, is_primary: false });
            }
        }
        Self { exposed, is_writable, indexes }
    }

    pub(crate) fn table(&self) -> &Table {
        &self.exposed.table
    }

    pub(crate) fn is_per_user(&self) -> bool {
        self.table().declarations().is_per_user()
    }

    /// The columns that clients neither see nor write.
    pub(crate) fn hidden_columns(&self) -> Vec<Text> {
        if self.is_per_user() {
            vec![USER_COLUMN.into(), self.table().primary_key.clone()]
        } else {
            Vec::new()
        }
    }

    /// A field by its name in GraphQL.
    pub(crate) fn field(&self, name: &str) -> Result<&ExposedField> {
        let found = self.exposed.fields.iter().find(|field| field.name == name);
        found.ok_or_else(|| Error::Invalid(format!("`{}` has no field `{name}`.", self.exposed.type_name)))
    }

    /// The list whose pages have a name. A field or a relation that the user has named so comes first.
    pub(crate) fn paged_relation(&self, name: &str) -> Option<&ExposedRelation> {
        let ExposedTable { fields, relations, .. } = &self.exposed;
        let list = name.strip_suffix(PAGES_SUFFIX)?;
        if fields.iter().any(|it| it.name == name) || relations.iter().any(|it| it.name == name) {
            return None;
        }
        relations.iter().find(|relation| relation.is_list && relation.name == list)
    }

    /// A field by its name in documents.
    pub(crate) fn column(&self, name: &Text) -> Option<&ExposedField> {
        self.exposed.fields.iter().find(|field| field.column == *name)
    }

    /// The visible parts of the primary key.
    pub(crate) fn key_fields(&self) -> Vec<&ExposedField> {
        self.indexes[0].columns.iter().filter_map(|name| self.column(name)).collect()
    }

    /// Whether no document lacks a value in a column.
    pub(crate) fn is_required(&self, name: &Text) -> bool {
        self.indexes[0].columns.contains(name) || self.column(name).is_some_and(|field| !field.is_nullable)
    }
}
