//! Tables as GraphQL sees them.

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_datum::Text;
use photondb_table::{ColumnType, ScalarType, USER_COLUMN};

use super::GraphqlSettings;
use super::names::{capitalized, legal};
use crate::model::Table;
use crate::state::State;

/// A table with the setting `graphql`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ExposedTable {
    /// The table.
    pub table: Arc<Table>,
    /// The name of its list, such as `films`.
    pub name: String,
    /// The type of its rows, such as `Films`.
    pub type_name: String,
    /// The fields with values.
    pub fields: Vec<ExposedField>,
    /// The fields with rows.
    pub relations: Vec<ExposedRelation>,
}

/// A field of documents.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ExposedField {
    /// Its name in GraphQL.
    pub name: String,
    /// Its name in documents.
    pub column: Text,
    /// The type of its values.
    pub column_type: ColumnType,
    /// Whether writes enforce that type.
    pub is_declared: bool,
    /// Whether GraphQL may return null for it.
    pub is_nullable: bool,
}

/// A field whose rows an index finds.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ExposedRelation {
    /// Its name in GraphQL.
    pub name: String,
    /// The columns whose values are looked up. Several form an array.
    pub columns: Vec<Text>,
    /// The position of the other table among the exposed ones.
    pub target: usize,
    /// The name of an index or of the primary key there.
    pub index: Text,
    /// Whether it is a list instead of one row.
    pub is_list: bool,
}

impl ExposedField {
    /// A value of a function, whose name GraphQL allows.
    pub fn nullable(name: &str, column_type: ColumnType) -> Self {
        Self { name: name.to_owned(), column: name.into(), column_type, is_declared: true, is_nullable: true }
    }
}

impl State {
    /// The tables of a database that have the setting `graphql`, with the relations among them.
    pub fn exposed_tables(&self, database: DatabaseId) -> Vec<ExposedTable> {
        let expose = |table: &Arc<Table>| Some(ExposedTable::new(table, table.graphql.as_ref()?));
        let mut tables: Vec<_> = self.tables_of(database).filter_map(expose).collect();
        for source in 0..tables.len() {
            add_foreign_keys(&mut tables, source);
            add_configured_relations(&mut tables, source);
        }
        tables
    }
}

impl ExposedTable {
    fn new(table: &Arc<Table>, settings: &GraphqlSettings) -> Self {
        let declarations = table.declarations();
        let key_columns = declarations.primary_columns(&table.primary_key);
        let declared = declarations.columns.iter().map(|column| (&column.name, column.column_type));
        let listed = settings.fields.iter().flatten().map(|(name, column_type)| (name, *column_type));
        let keys =
            key_columns.iter().map(|name| (name, ColumnType { scalar: ScalarType::Json, is_array: false }));
        let mut taken = std::collections::BTreeSet::new();
        if declarations.is_per_user() {
            taken.extend([USER_COLUMN, table.primary_key.as_str()]);
        }
        let mut fields = Vec::new();
        for (column, column_type) in declared.chain(listed).chain(keys) {
            if taken.insert(column.as_str()) {
                let declaration = declarations.column(column);
                fields.push(ExposedField {
                    name: legal(column),
                    column: column.clone(),
                    column_type,
                    is_declared: declaration.is_some(),
                    is_nullable: table.may_hide(column)
                        || declaration.is_none_or(|it| it.is_nullable && !key_columns.contains(column)),
                });
            }
        }
        let name = legal(settings.name.as_ref().unwrap_or(&table.name));
        Self { table: Arc::clone(table), type_name: capitalized(&name), name, fields, relations: Vec::new() }
    }
}

fn add_foreign_keys(tables: &mut [ExposedTable], source: usize) {
    let table = Arc::clone(&tables[source].table);
    for key in &table.declarations().foreign_keys {
        let Some(target) = tables.iter().position(|other| other.table.id == key.table) else { continue };
        let named = key
            .columns
            .iter()
            .map(Text::as_str)
            .filter(|name| *name != USER_COLUMN || key.columns.len() == 1);
        let name = legal(&named.collect::<Vec<_>>().join("_"));
        let forward = ExposedRelation {
            name: format!("{name}Ref"),
            columns: key.columns.clone(),
            target,
            index: key_index(&tables[target].table, &key.references),
            is_list: false,
        };
        let backward = ExposedRelation {
            name: format!("{}By{}", tables[source].name, capitalized(&name)),
            columns: key.references.clone(),
            target: source,
            index: key_index(&table, &key.columns),
            is_list: true,
        };
        tables[source].relations.push(forward);
        tables[target].relations.push(backward);
    }
}

/// The index of a declared key. Only the primary key has none.
fn key_index(table: &Table, columns: &[Text]) -> Text {
    let indexes = table.declarations().indexes(&table.primary_key);
    indexes
        .iter()
        .find(|index| index.columns == columns)
        .map_or(&table.primary_key, |index| index.name)
        .clone()
}

/// Leaves out those whose table or index is gone.
fn add_configured_relations(tables: &mut [ExposedTable], source: usize) {
    let Some(settings) = tables[source].table.graphql.clone() else { return };
    for (name, relation) in &settings.relations {
        let is_target =
            |it: &ExposedTable| it.table.name == relation.table && relation.has_index_in(&it.table);
        let Some(target) = tables.iter().position(is_target) else { continue };
        let primary_key = &tables[target].table.primary_key;
        let index = relation.index.as_ref().unwrap_or(primary_key).clone();
        let is_list = index != *primary_key;
        let columns = vec![relation.field.clone()];
        tables[source].relations.push(ExposedRelation {
            name: name.to_string(),
            columns,
            target,
            index,
            is_list,
        });
    }
}
