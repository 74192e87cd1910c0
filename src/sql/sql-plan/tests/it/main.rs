//! Tests of parsing and binding. The meaning of statements is compared with PostgreSQL in `tests/sql`.

mod administration;
mod binding;
mod limits;
mod parsing;
mod table_options;

use std::sync::Arc;

use photondb_sql_plan::{BoundStatement, Schema, Syntax, Table, TableColumn, TableKind, bind, parse};
use photondb_sql_value::{Kind, Result, Type};

/// Has the table `t`, and the view `endless`, which reads itself.
struct Shop;

impl Schema for Shop {
    fn table(&self, _schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        let kind = match name {
            "t" => TableKind::Stored,
            "endless" => TableKind::View("SELECT * FROM endless".to_owned()),
            _ => return Ok(None),
        };
        let columns = [("a", Kind::Int4), ("b", Kind::Text), ("c", Kind::Date)].map(|(name, kind)| {
            TableColumn { name: name.to_owned(), ty: Type::new(kind), ..TableColumn::default() }
        });
        let table = Table {
            schema: "shop".to_owned(),
            name: name.to_owned(),
            kind,
            columns: columns.into(),
            ..Table::default()
        };
        Ok(Some(Arc::new(table)))
    }
}

/// Binds the queries and writes of a text.
fn bound(text: &str) -> Result<Vec<BoundStatement>> {
    let statements = parse(text)?.into_iter().filter_map(|statement| match statement.syntax {
        Syntax::Data(syntax) => Some(bind(&syntax, &Shop, &[])),
        _ => None,
    });
    statements.collect()
}
