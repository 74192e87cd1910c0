//! The declared columns of a table, and the conversions of their values for all formats.

mod column;
mod documents;

use std::collections::HashMap;

use photondb_datum::{Datum, Text};

pub use column::DeclaredColumn;
pub(crate) use documents::Conversion;
pub use documents::rounded_time;

/// The declared columns of a table, in their order.
#[derive(Clone, Debug, Default)]
pub struct DeclaredColumns {
    columns: Vec<DeclaredColumn>,
    positions: HashMap<Text, usize>,
    /// By name in lower case. `None` if several columns have it.
    positions_without_case: HashMap<String, Option<usize>>,
    /// The field of the primary key, if the server forms it from `key_columns`.
    formed_key: Option<Text>,
    key_columns: Vec<Text>,
}

impl DeclaredColumns {
    /// Reads the result of a table's `info`.
    pub fn from_info(info: &Datum) -> Self {
        let list = |name| info.get(name).and_then(|list| Some(list.as_array()?.to_vec())).unwrap_or_default();
        let primary_key = info.get("primary_key").and_then(|key| key.as_text().cloned());
        let key_columns: Vec<Text> = list("key_columns").iter().filter_map(Datum::as_text).cloned().collect();
        let sql_notes = info.get("sql").and_then(|sql| sql.get("columns"));
        let mut declared = Self {
            formed_key: primary_key.clone().filter(|_| !key_columns.is_empty()),
            key_columns,
            ..Self::default()
        };
        for description in list("columns") {
            if let Some(mut column) = DeclaredColumn::from_description(&description, sql_notes.as_ref()) {
                column.is_nullable &= primary_key.as_ref() != Some(&column.name)
                    && !declared.key_columns.contains(&column.name);
                declared.add(column);
            }
        }
        declared
    }

    /// Adds a column, unless there is one with its name.
    pub fn add(&mut self, column: DeclaredColumn) {
        if self.positions.contains_key(&column.name) {
            return;
        }
        let position = self.columns.len();
        self.positions.insert(column.name.clone(), position);
        let entry = self.positions_without_case.entry(column.name.to_lowercase());
        entry.and_modify(|known| *known = None).or_insert(Some(position));
        self.columns.push(column);
    }

    /// Adds the columns of the table from which a file was exported. They say how its values are written,
    /// also where this table does not declare them.
    pub fn add_exported(&mut self, exported: &Self) {
        for column in &exported.columns {
            let receiver = self.for_field(&column.name, |other| exported.get(other).is_some());
            if receiver.is_none_or(|receiver| receiver.name == column.name) {
                let mut column = column.clone();
                column.is_enforced = false;
                let name = column.name.to_lowercase();
                self.add(column);
                // Another spelling is another field of the exported table.
                self.positions_without_case.insert(name, None);
            }
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }

    /// All columns.
    pub fn iter(&self) -> impl Iterator<Item = &DeclaredColumn> {
        self.columns.iter()
    }

    /// The column with exactly this name.
    pub fn get(&self, name: &str) -> Option<&DeclaredColumn> {
        self.columns.get(*self.positions.get(name)?)
    }

    /// The column that receives a field of a file. Its name may be in another case, or have blanks or hyphens for
    /// underscores, unless the file also has a field with exactly that name.
    pub fn for_field(&self, name: &str, has_field: impl Fn(&str) -> bool) -> Option<&DeclaredColumn> {
        if self.is_empty() {
            return None;
        }
        self.get(name).or_else(|| {
            let name = name.to_lowercase();
            let known = &self.positions_without_case;
            let position = (*known.get(&name).or_else(|| known.get(&with_underscores(&name)?))?)?;
            self.columns.get(position).filter(|column| !has_field(&column.name))
        })
    }

    /// The field of the primary key, if the server forms it from other columns.
    pub fn formed_key(&self) -> Option<&str> {
        self.formed_key.as_deref()
    }

    /// The options of `tableCreate` for a table with these types. It has no defaults and no constraints.
    pub fn table_options(&self) -> Vec<(&'static str, Datum)> {
        let columns = self.columns.iter().map(|column| {
            let name = Datum::String(column.name.clone());
            Datum::object([("name", name), ("type", Datum::string(column.column_type.to_string()))])
        });
        let key_columns = self.key_columns.iter().cloned().map(Datum::String);
        let mut options =
            vec![("columns", Datum::array(columns)), ("key_columns", Datum::array(key_columns))];
        options.retain(|(_, list)| list.as_array().is_some_and(|list| !list.is_empty()));
        options
    }
}

/// A heading as SQL would name it: `first name` becomes `first_name`. Blanks around it are for its reader to remove.
fn with_underscores(heading: &str) -> Option<String> {
    (heading.trim() == heading)
        .then(|| heading.split_whitespace().collect::<Vec<_>>().join("_").replace('-', "_"))
}
