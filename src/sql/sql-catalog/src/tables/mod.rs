//! The system tables: their columns, and the functions that compute their rows.

/// Adds a row with the values of some columns. The others have their defaults.
macro_rules! add_row {
    ($rows:ident, $($column:ident: $value:expr),* $(,)?) => {
        $rows.add([$((stringify!($column), $crate::cell::Cell::value($value))),*])?
    };
}

mod absent;
mod constraints;
mod dependencies;
mod information;
mod relations;
mod server;
mod stored;
mod types;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use photondb_sql_plan::{Table, TableColumn, TableKind};
use photondb_sql_value::{Error, FixedEnvironment, Kind, Result, Type, Value, parse_text};

use crate::catalog::{Context, INFORMATION_SCHEMA, PG_CATALOG};

/// The declaration of a system table.
struct Definition {
    oid: u32,
    name: &'static str,
    /// Words of the form `name:type` or `name:type=default`. Without a default, that is null. Without a type, that is
    /// `name`.
    columns: &'static str,
    rows: fn(Context<'_>, &mut Rows<'_>) -> Result<()>,
}

struct SystemTable {
    table: Arc<Table>,
    defaults: Vec<Value>,
    definition: &'static Definition,
}

/// The tables by their names, which differ between the two schemas.
static TABLES: LazyLock<BTreeMap<&str, SystemTable>> = LazyLock::new(|| {
    let groups = [
        absent::TABLES,
        constraints::TABLES,
        dependencies::TABLES,
        information::TABLES,
        relations::TABLES,
        server::TABLES,
        stored::TABLES,
        types::TABLES,
    ];
    groups.into_iter().flatten().map(|definition| (definition.name, SystemTable::new(definition))).collect()
});

impl SystemTable {
    fn new(definition: &'static Definition) -> Self {
        let Definition { oid, name, .. } = *definition;
        let columns =
            definition.columns.split_whitespace().map(|word| column(word).expect("a valid declaration"));
        let (columns, defaults) = columns.unzip();
        let schema = if name.starts_with("pg_") { PG_CATALOG } else { INFORMATION_SCHEMA }.to_owned();
        let table = Table {
            oid,
            schema,
            name: name.to_owned(),
            kind: TableKind::System,
            columns,
            ..Table::default()
        };
        Self { table: Arc::new(table), defaults, definition }
    }
}

fn column(word: &str) -> Result<(TableColumn, Value)> {
    let (declaration, default) =
        word.split_once('=').map_or((word, None), |(left, right)| (left, Some(right)));
    let (name, type_name) = declaration.split_once(':').unwrap_or((declaration, "name"));
    let ty = if type_name == "char" { Type::new(Kind::Char) } else { Type::from_name(type_name, &[])? };
    let input_type = if ty.is(Kind::Regproc) { Type::new(Kind::Oid) } else { ty };
    let default =
        default.map_or(Ok(Value::Null), |text| parse_text(text, input_type, &FixedEnvironment::default()))?;
    Ok((TableColumn { name: name.to_owned(), ty, ..TableColumn::default() }, default))
}

/// Finds a table of `information_schema` or of `pg_catalog`, which needs not be named.
pub fn system_table(schema: Option<&str>, name: &str) -> Option<Arc<Table>> {
    let table = &TABLES.get(name)?.table;
    (table.schema == schema.unwrap_or(PG_CATALOG)).then(|| Arc::clone(table))
}

/// Fails for the tables of `pg_catalog` that are left out, because it would be wrong to show them empty.
pub fn check_supported(schema: Option<&str>, name: &str) -> Result<()> {
    const LEFT_OUT: &str = "pg_aggregate pg_authid pg_prepared_statements \
        pg_replication_slots pg_shadow pg_stat_activity pg_stat_all_indexes pg_stat_all_tables pg_stat_database \
        pg_stat_replication pg_timezone_abbrevs pg_timezone_names";
    let is_system = name.starts_with("pg_") && schema.is_none_or(|schema| schema == PG_CATALOG);
    match is_system && LEFT_OUT.split(' ').any(|other| other == name) {
        true => Err(Error::unsupported(format!("the system table {name}"))),
        false => Ok(()),
    }
}

pub(crate) fn system_tables() -> impl Iterator<Item = Arc<Table>> {
    TABLES.values().map(|system| Arc::clone(&system.table))
}

pub(crate) fn rows(context: Context<'_>, table: &Table) -> Result<Vec<Vec<Value>>> {
    let system = TABLES.get(table.name.as_str()).ok_or_else(|| Error::internal("this is no system table"))?;
    let mut rows = Rows { system, rows: Vec::new() };
    (system.definition.rows)(context, &mut rows)?;
    Ok(rows.rows)
}

/// Collects the rows of a table.
struct Rows<'a> {
    system: &'a SystemTable,
    rows: Vec<Vec<Value>>,
}

impl Rows<'_> {
    /// Adds a row. The cells must be in the order of their columns.
    fn add<const N: usize>(&mut self, cells: [(&str, Value); N]) -> Result<()> {
        let mut row = self.system.defaults.clone();
        let mut columns = self.system.table.columns.iter().zip(&mut row);
        for (name, value) in cells {
            let found = columns.find(|(column, _)| column.name == name);
            *found.ok_or_else(|| Error::internal(format!("the column {name} is out of order")))?.1 = value;
        }
        self.rows.push(row);
        Ok(())
    }
}
