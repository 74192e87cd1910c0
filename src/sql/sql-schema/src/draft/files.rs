//! Columns of files. Like `serial`, `file` is a type only in definitions: expressions see its values as `jsonb`.

use photondb_datum::{Datum, Text};
use photondb_sql_functions::quote_literal;
use photondb_sql_plan::ast::{self, ArrayElemTypeDef, DataType};
use photondb_sql_plan::{Table, bind_with_enums, identifier, parse_expression, resolve_type_in};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, stored};
use photondb_table::{Column, ColumnDefault, FileLimits, ScalarType};

use super::{Draft, Step};
use crate::compile::Compiler;

/// `file` or `file[]`, with its arguments.
pub(super) struct FileType {
    pub(super) value_type: Type,
    limits: FileLimits,
}

impl Draft<'_> {
    /// Reads a type such as `file('5 MB', 'image/*', '128px')`. `None` for any other type.
    pub(super) fn file_type(&self, data_type: &DataType) -> Result<Option<FileType>> {
        let (element, value_type) = match data_type {
            DataType::Array(ArrayElemTypeDef::SquareBracket(element, _)) => {
                (&**element, Type::new(Kind::Jsonb).array())
            }
            other => (other, Type::new(Kind::Jsonb)),
        };
        let DataType::Custom(ast::ObjectName(parts), arguments) = element else { return Ok(None) };
        let is_named_file =
            matches!(&parts[..], [name] if name.as_ident().is_some_and(|it| identifier(it) == "file"));
        // An application may have an enum with this name.
        if !is_named_file || resolve_type_in(data_type, self.host.schema()).is_ok() {
            return Ok(None);
        }

        let mut limits = FileLimits::default();
        let mut accepts_all = false;
        for argument in arguments.iter().map(ToString::to_string) {
            let argument = argument.trim_matches('\'');
            if argument == "*/*" {
                accepts_all = true;
            } else if argument.contains('/') {
                limits.types.push(argument.into());
            } else if let Some(pixels) =
                argument.strip_suffix("px").and_then(|digits| digits.trim().parse().ok())
            {
                limits.thumbnails.push(pixels);
            } else if limits.bytes_max.replace(self.size_in_bytes(argument)?).is_some() {
                return Err(Error::invalid_parameter("type file takes only one size"));
            }
        }
        if accepts_all {
            limits.types.clear();
        }
        Ok(Some(FileType { value_type, limits }))
    }

    fn size_in_bytes(&self, size: &str) -> Result<u64> {
        let evaluate = || {
            let call = parse_expression(&format!("pg_size_bytes({})", quote_literal(size))).ok()?;
            let bound = bind_with_enums(&call, &Table::default(), None, None).ok()?;
            let bytes = Compiler::new(self.host, "file", &[]).constant(&bound).ok()??;
            stored::to_written(&bytes, Type::new(Kind::Int8)).ok()?.as_number()
        };
        evaluate().map(|bytes| bytes as u64).ok_or_else(|| {
            Error::invalid_parameter(format!("invalid argument \"{size}\" for type file")).with_hint(
                "It takes a size, media types and sizes of thumbnails, as in file('5 MB', 'image/*', '128px').",
            )
        })
    }

    pub(super) fn declare_files(&mut self, name: &str, FileType { limits, .. }: FileType) -> Result<()> {
        let column = self.declare(name)?;
        column.column_type.scalar = ScalarType::File;
        column.files = limits;
        Ok(())
    }

    /// Gives a column the type that a statement names.
    pub fn set_data_type(
        &mut self,
        name: &str,
        data_type: &DataType,
        using: Option<&ast::Expr>,
    ) -> Result<()> {
        let present = self.table.columns[self.position(name)?].ty;
        let holds_files = self.declarations.column(name).is_some_and(Column::holds_files);
        match self.file_type(data_type)? {
            Some(new) if holds_files && new.value_type == present && using.is_none() => {
                self.declare_files(name, new)
            }
            Some(_) => Err(cannot_convert(name)),
            None if holds_files => Err(Error::new(
                SqlState::DATATYPE_MISMATCH,
                format!("column \"{name}\" cannot get another type, because its files would be deleted"),
            )
            .with_hint("Add another column, copy the values with UPDATE, and drop this one.")),
            None => self.set_type(name, resolve_type_in(data_type, self.host.schema())?, using),
        }
    }

    /// Fails if existing rows would get files from a default. No one would have checked who may name them.
    pub(super) fn check_default_of_files(&mut self, name: &str) -> Result<()> {
        let column = self.declare(name)?;
        if !column.holds_files() || column.default == Some(ColumnDefault::Value(Datum::array([]))) {
            return Ok(());
        }
        Err(Error::unsupported("a default with files"))
    }

    /// The columns of files that a copy does not fill from such a column of the old table. They must stay empty.
    pub(crate) fn new_file_columns(&self) -> Vec<Text> {
        let former = self.old.iter().flat_map(|old| old.declarations().file_columns());
        let mut kept: Vec<&Text> = former.map(|column| &column.name).collect();
        for step in self.steps() {
            match step {
                Step::Rename(old, new) => {
                    kept.retain(|name| *name != new);
                    kept.iter_mut().filter(|name| **name == old).for_each(|name| *name = new);
                }
                Step::Remove(changed) | Step::Compute(changed, ..) | Step::Convert(changed, _) => {
                    kept.retain(|name| *name != changed);
                }
                Step::Complete(..) | Step::Verify(..) | Step::Number(_) => {}
            }
        }
        let names = self.declarations.file_columns().map(|column| &column.name);
        names.filter(|name| !kept.contains(name)).cloned().collect()
    }
}

pub(crate) fn cannot_convert(column: &str) -> Error {
    Error::new(
        SqlState::DATATYPE_MISMATCH,
        format!("the values of \"{column}\" cannot be converted to files"),
    )
    .with_hint("Add another column of the type file, and copy them with UPDATE.")
}
