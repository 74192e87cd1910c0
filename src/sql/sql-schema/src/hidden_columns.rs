//! The columns that the server maintains. The core has them declared, with `_user` before each key of a user table, while
//! definitions and descriptions work without them.

use std::borrow::Cow;

use photondb_base::TableId;
use photondb_catalog::Table;
use photondb_datum::Text;
use photondb_sql_plan::{DELETED_COLUMN, HiddenColumns};
use photondb_table::ids::IdKind;
use photondb_table::{
    Column, ColumnDefault, ColumnType, Declarations, ScalarType, UPDATED_COLUMN, USER_COLUMN,
};

use crate::describe::HIDDEN_KEY;
use crate::draft::Draft;

/// Follows the user in the key of a user table that has no primary key.
pub(crate) const ROW_COLUMN: &str = "_row";
/// No column of a table with a type can have one of these names.
pub(crate) const NAMES: [&str; 4] = [USER_COLUMN, UPDATED_COLUMN, DELETED_COLUMN, ROW_COLUMN];

pub(crate) fn describe(table: &Table) -> Option<HiddenColumns> {
    Some(HiddenColumns {
        has_deleted: table.declarations().table_type?.keeps_deleted_rows(),
        has_user: table.declarations().is_per_user(),
        has_index: table.indexes.get(UPDATED_COLUMN).is_some_and(|index| index.ready),
    })
}

/// Whether an index is that of `_updated`.
pub(crate) fn is_hidden_index(table: &Table, name: &str) -> bool {
    table.declarations().table_type.is_some() && name == UPDATED_COLUMN
}

/// The primary key and the declarations that a table would have without hidden columns.
pub(crate) fn visible_declarations(table: &Table) -> (Text, Cow<'_, Declarations>) {
    let mut primary_key = table.primary_key.clone();
    if table.declarations().table_type.is_none() {
        return (primary_key, Cow::Borrowed(table.declarations()));
    }
    let mut declarations = table.declarations().clone();
    let is_visible = |name: &Text| !NAMES.contains(&name.as_str());
    declarations.columns.retain(|column| is_visible(&column.name));
    keys(&mut declarations, |_| true).for_each(|columns| columns.retain(is_visible));
    if declarations.key_columns.len() == 1 {
        primary_key = declarations.key_columns.remove(0);
    }
    (primary_key, Cow::Owned(declarations))
}

/// The columns of the primary key, of the unique keys, and on both sides of the foreign keys to some tables.
fn keys(
    declarations: &mut Declarations,
    is_wanted: impl Fn(TableId) -> bool,
) -> impl Iterator<Item = &mut Vec<Text>> {
    let foreign = declarations.foreign_keys.iter_mut().filter(move |key| is_wanted(key.table));
    foreign
        .flat_map(|key| [&mut key.columns, &mut key.references])
        .chain(declarations.unique_keys.iter_mut().map(|key| &mut key.columns))
        .chain([&mut declarations.key_columns])
}

fn column(name: &str, scalar: ScalarType, default: Option<ColumnDefault>) -> Column {
    Column {
        is_nullable: default.is_none(),
        default,
        ..Column::new(name, ColumnType { scalar, is_array: false })
    }
}

impl Draft<'_> {
    /// The field of the primary key in the core.
    pub fn stored_primary_key(&self) -> Text {
        if self.is_per_user { HIDDEN_KEY.into() } else { self.primary_key.clone() }
    }

    /// The declarations in the core.
    pub fn stored_declarations(&self) -> Declarations {
        let mut declarations = self.declarations.clone();
        for column in self.declarations.columns.iter().filter(|_| self.notes.view.is_none()) {
            let note =
                self.notes.columns.get(column.name.as_str()).and_then(|note| note.enumeration.as_ref());
            declarations.checks.extend(note.map(|note| note.check(column)));
        }
        if declarations.table_type.is_some() {
            declarations.columns.push(column(UPDATED_COLUMN, ScalarType::TimestampTz, None));
        }
        if !self.is_per_user {
            return declarations;
        }
        declarations.columns.push(column(USER_COLUMN, ScalarType::Text, Some(ColumnDefault::Caller)));
        declarations.key_columns = self.key_columns().to_vec();
        if declarations.key_columns.is_empty() {
            declarations.key_columns.push(ROW_COLUMN.into());
            declarations.columns.push(column(
                ROW_COLUMN,
                ScalarType::Uuid,
                Some(ColumnDefault::Id(IdKind::UuidV7)),
            ));
        }
        let is_per_user = |id| {
            let known = self.state.table_by_id(*self.predecessors.get(&id).unwrap_or(&id));
            id == self.id || known.is_some_and(|table| table.declarations().is_per_user())
        };
        keys(&mut declarations, is_per_user).for_each(|columns| columns.insert(0, USER_COLUMN.into()));
        declarations
    }
}
