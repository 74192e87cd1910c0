//! The parsers of declarations and of the values of columns. The input is the JSON of the settings, with further `values`.

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_table::{DeclarationLayout, Declarations, DeclaringTable, ReferencedTable, TableName};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(settings) = json::parse(bytes, ParseLimits::default()) else { return };
    let find = |name: &TableName| {
        Ok(ReferencedTable { id: TableId((name.table == *"t").into()), primary_columns: vec!["id".into()] })
    };
    let table = DeclaringTable { id: TableId(1), primary_key: "id".into(), find: &find };
    let declarations = match Declarations::parse(&settings, &table) {
        Ok(declarations) => declarations,
        Err(error) => return assert!(error.to_string().starts_with("In `"), "{error}"),
    };
    // What is shown and what is stored must be read again as the same declarations.
    let name_of = |id| TableName { database: None, table: if id == table.id { "t" } else { "u" }.into() };
    let shown = Datum::object(declarations.describe(&name_of));
    assert_eq!(Declarations::parse(&shown, &table).as_ref(), Ok(&declarations));
    assert!(declarations.beyond(&declarations).is_empty());
    for value in settings.get("values").as_ref().and_then(Datum::as_array).into_iter().flatten() {
        for column in &declarations.columns {
            let Ok(stored) = column.column_type.stored_form(&value) else { continue };
            assert_eq!(column.column_type.stored_form(&stored), Ok(stored));
        }
    }
    let layout = DeclarationLayout { current: declarations, ..DeclarationLayout::default() };
    assert_eq!(DeclarationLayout::decode(&layout.encode()), Some(layout));
}
