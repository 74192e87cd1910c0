//! The columns and indexes of SQL's text search, which servers of the last release cannot read.

use photondb_base::IndexKind;
use photondb_table::Declarations;

use crate::codec::FORMAT_VERSION_TEXT_SEARCH;
use crate::command::Edit;
use crate::error::CatalogError;

pub(crate) fn admit_columns(edit: &mut Edit, declarations: &Declarations) -> Result<(), CatalogError> {
    match declarations.columns.iter().find(|column| column.column_type.is_text_search()) {
        Some(column) => admit(edit, &format!("A column of the type {}", column.column_type)),
        None => Ok(()),
    }
}

pub(crate) fn admit_index(edit: &mut Edit, kind: &IndexKind) -> Result<(), CatalogError> {
    match kind {
        IndexKind::Named(name) if &**name == "lexemes" => admit(edit, "An index of lexemes"),
        _ => Ok(()),
    }
}

fn admit(edit: &mut Edit, what: &str) -> Result<(), CatalogError> {
    if !edit.state.is_upgraded() {
        return Err(CatalogError::Declarations(format!(
            "{what} can only be created when the upgrade of the cluster is finished."
        )));
    }
    edit.state.require_format(FORMAT_VERSION_TEXT_SEARCH);
    Ok(())
}
