//! Declarations as `table_config` shows them.

use photondb_base::TableId;
use photondb_datum::{Datum, Text};

use super::{Check, Column, ColumnDefault, Declarations, Deferral, ForeignKey, TableType, UniqueKey};

/// How a foreign key names the table that it refers to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableName {
    /// Its database, if that is not the one of the referring table.
    pub database: Option<Text>,
    /// Its name.
    pub table: Text,
}

impl Declarations {
    /// The [settings](Self::SETTINGS) that are not empty.
    pub fn describe(&self, name_of: &dyn Fn(TableId) -> TableName) -> Vec<(&'static str, Datum)> {
        let values = [
            Datum::array(self.columns.iter().map(Column::describe)),
            names(&self.key_columns),
            Datum::array(self.checks.iter().map(Check::describe)),
            Datum::array(self.unique_keys.iter().map(UniqueKey::describe)),
            Datum::array(self.foreign_keys.iter().map(|key| key.describe(name_of(key.table)))),
            self.sql.clone().unwrap_or_else(|| Datum::array([])),
            self.table_type.map_or_else(|| Datum::array([]), TableType::describe),
        ];
        let is_set = |(_, value): &(_, Datum)| value.as_array().is_none_or(|items| !items.is_empty());
        Self::SETTINGS.into_iter().zip(values).filter(is_set).collect()
    }
}

impl Column {
    fn describe(&self) -> Datum {
        let mut fields = vec![
            ("name", Datum::String(self.name.clone())),
            ("type", Datum::string(self.column_type.to_string())),
            ("nullable", Datum::Bool(self.is_nullable)),
        ];
        match &self.default {
            None => {}
            Some(default @ (ColumnDefault::Id(_) | ColumnDefault::Caller)) => {
                fields.extend(default.generator().map(|name| ("generator", Datum::from(name))));
            }
            Some(ColumnDefault::Value(value)) => fields.push(("default", value.clone())),
            Some(ColumnDefault::Function(text)) => {
                fields.push(("default_function", Datum::String(text.clone())))
            }
            Some(ColumnDefault::Identity { start }) => {
                fields.push(("identity", Datum::Bool(true)));
                fields.extend((*start != 1).then_some(("start", Datum::Number(*start as f64))));
            }
        }
        fields.extend(self.files.describe());
        Datum::object(fields)
    }
}

impl Check {
    fn describe(&self) -> Datum {
        Datum::object([
            ("name", Datum::String(self.name.clone())),
            ("function", Datum::String(self.function.clone())),
        ])
    }
}

impl UniqueKey {
    fn describe(&self) -> Datum {
        Datum::object([("name", Datum::String(self.name.clone())), ("columns", names(&self.columns))])
    }
}

impl ForeignKey {
    pub(super) fn describe(&self, TableName { database, table }: TableName) -> Datum {
        let fields = [
            ("name", Datum::String(self.name.clone())),
            ("columns", names(&self.columns)),
            ("table", Datum::String(table)),
            ("references", names(&self.references)),
            ("on_delete", Datum::from(self.on_delete.name())),
            ("on_update", Datum::from(self.on_update.name())),
        ];
        let database = database.map(|database| ("db", Datum::String(database)));
        let deferral = self.deferral.map(|deferral| {
            let flags = [deferral.is_initial, deferral.restricts_delete, deferral.restricts_update];
            ("deferred", Datum::object(Deferral::FIELDS.into_iter().zip(flags.map(Datum::Bool))))
        });
        Datum::object(fields.into_iter().chain(database).chain(deferral))
    }
}

fn names(columns: &[Text]) -> Datum {
    Datum::array(columns.iter().cloned().map(Datum::String))
}
