//! SQL statements, which are parsed and bound. `v` is a view, and every other name is a table with the same columns.

use std::sync::Arc;

use photondb_sql_plan::{
    Index, Language, Schema, Syntax, Table, TableColumn, TableKind, bind, parse, template,
};
use photondb_sql_value::{Kind, Result, SqlState, Type};

struct Tables;

impl Schema for Tables {
    fn table(&self, _schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        let columns = [
            ("id", Type::new(Kind::Int4)),
            ("s", Type::new(Kind::Text)),
            ("n", Type::numeric(10, 2)),
            ("d", Type::new(Kind::Timestamptz)),
            ("j", Type::new(Kind::Jsonb)),
            ("a", Type::new(Kind::Int4).array()),
        ];
        Ok(Some(Arc::new(Table {
            schema: "test".to_owned(),
            name: name.to_owned(),
            kind: if name == "v" {
                TableKind::View("select * from test.t".to_owned())
            } else {
                TableKind::Stored
            },
            columns: columns
                .map(|(name, ty)| TableColumn { name: name.to_owned(), ty, ..TableColumn::default() })
                .into(),
            indexes: vec![Index { columns: vec![0], is_primary: true, is_unique: true, ..Index::default() }],
            ..Table::default()
        })))
    }
}

pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Some(template) = template::extract(&text) {
        assert!(template.text.contains(&format!("${}", template.values.len())), "{}", template.text);
    }
    if let Some(rows) = template::extract_rows(&text) {
        assert_eq!(rows.values.len() % rows.types.len(), 0);
        assert_eq!(parse(&rows.text).is_ok(), parse(&text).is_ok(), "{}", rows.text);
    }
    for language in [Language::Sql, Language::Plpgsql] {
        drop(photondb_sql_plan::procedural::parse_body(language, &text));
    }
    for statement in parse(&text).unwrap_or_default() {
        // The leader of a cluster parses the text of a statement again.
        assert_eq!(parse(&statement.text).map(|again| again.len()), Ok(1), "{}", statement.text);
        drop(photondb_sql_plan::procedural::find_call(&statement.text));
        if let Syntax::Data(data) = &statement.syntax
            && let Err(error) = bind(data, &Tables, &[])
        {
            assert_ne!(error.state(), SqlState::INTERNAL_ERROR, "{error}");
        }
    }
}
