//! The names of tables, columns and types in statements.

use photondb_sql_value::{Error, Result, SqlState, Type};
use sqlparser::ast::{self, ArrayElemTypeDef, DataType};

use crate::schema::Schema;

/// The name of a table, a view or an index.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TableName {
    /// The schema, if the statement names one.
    pub schema: Option<String>,
    /// The name within the schema.
    pub name: String,
}

impl std::fmt::Display for TableName {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.schema {
            Some(schema) => write!(formatter, "{schema}.{}", self.name),
            None => formatter.write_str(&self.name),
        }
    }
}

/// The name that an identifier means: in lower case, unless it is quoted.
pub fn identifier(ident: &ast::Ident) -> String {
    if ident.quote_style.is_some() { ident.value.clone() } else { ident.value.to_ascii_lowercase() }
}

impl TableName {
    /// A name with up to three parts. `database.public` means that database, and `database.schema` stays together.
    pub fn from_parts(mut parts: Vec<String>) -> Result<Self> {
        let improper = |parts: &[String]| {
            Error::new(SqlState::SYNTAX_ERROR, format!("improper qualified name: {}", parts.join(".")))
        };
        let schema = match &parts[..] {
            [_] => None,
            [schema, _] => Some(schema.clone()),
            [database, schema, _] => Some(match schema.as_str() {
                "public" => database.clone(),
                "pg_catalog" | "information_schema" | "pg_temp" | "system" => schema.clone(),
                _ => format!("{database}.{schema}"),
            }),
            _ => return Err(improper(&parts)),
        };
        Ok(Self { schema, name: parts.pop().unwrap_or_default() })
    }
}

/// Splits a name into its schema and the rest.
pub fn table_name(name: &ast::ObjectName) -> Result<TableName> {
    let parts: Option<Vec<String>> = name.0.iter().map(|part| part.as_ident().map(identifier)).collect();
    TableName::from_parts(parts.unwrap_or_default())
}

/// The name in a type that may be an enum, and whether the type is an array. Built-in names need a schema for that.
pub(crate) fn custom_type(mut data_type: &DataType) -> Option<(&ast::ObjectName, bool)> {
    let mut is_array = false;
    while let DataType::Array(
        ArrayElemTypeDef::SquareBracket(inner, _) | ArrayElemTypeDef::Qualified(inner, _),
    ) = data_type
    {
        (data_type, is_array) = (inner, true);
    }
    match data_type {
        DataType::Custom(name, modifiers) if modifiers.is_empty() => {
            let is_built_in = match &name.0[..] {
                [only] => only.as_ident().is_some_and(|name| Type::from_name(&identifier(name), &[]).is_ok()),
                [schema, ..] => schema.as_ident().is_some_and(|schema| identifier(schema) == "pg_catalog"),
                [] => true,
            };
            (!is_built_in).then_some((name, is_array))
        }
        _ => None,
    }
}

/// The name in the type of a cast, if that may be an enum.
pub fn custom_type_name(expr: &mut ast::Expr) -> Option<&mut ast::ObjectName> {
    let (ast::Expr::Cast { data_type, .. } | ast::Expr::TypedString(ast::TypedString { data_type, .. })) =
        expr
    else {
        return None;
    };
    let mut data_type = data_type;
    loop {
        match data_type {
            DataType::Array(
                ArrayElemTypeDef::SquareBracket(inner, _) | ArrayElemTypeDef::Qualified(inner, _),
            ) => data_type = inner,
            DataType::Custom(name, _) => return Some(name),
            _ => return None,
        }
    }
}

/// Finds the type that a statement names.
pub fn resolve_type(data_type: &DataType) -> Result<Type> {
    let modifier = |text: &str| {
        let invalid = |_| Error::new(SqlState::SYNTAX_ERROR, format!("invalid type modifier in {data_type}"));
        text.trim().parse::<i32>().map_err(invalid)
    };
    match data_type {
        DataType::Array(
            ArrayElemTypeDef::SquareBracket(element, _) | ArrayElemTypeDef::Qualified(element, _),
        ) => Ok(resolve_type(element)?.array()),
        DataType::Interval { fields: Some(_), .. } => Err(Error::unsupported("an interval type with fields")),
        DataType::Custom(name, modifiers) => {
            let name = table_name(name)?.name;
            let modifiers: Vec<i32> =
                modifiers.iter().map(|written| modifier(&written.to_string())).collect::<Result<_>>()?;
            let name = match name.as_str() {
                // Only the bare keyword means `character(1)`.
                "char" => "\"char\"",
                // The domains of `information_schema`.
                "sql_identifier" => "name",
                "character_data" | "yes_or_no" => "varchar",
                "cardinal_number" => "int4",
                other => other,
            };
            Type::from_name(standard_type_name(name), &modifiers)
        }
        _ => {
            let text = data_type.to_string().to_ascii_lowercase();
            let Some((start, rest)) = text.split_once('(') else {
                return Type::from_name(standard_type_name(&text), &[]);
            };
            let (modifiers, end) = rest.split_once(')').unwrap_or((rest, ""));
            let modifiers: Vec<i32> = modifiers.split(',').map(modifier).collect::<Result<_>>()?;
            Type::from_name(&format!("{start}{end}"), &modifiers)
        }
    }
}

/// Like [`resolve_type`], but also finds enums. It refuses the name of a table, which in PostgreSQL is the type of its rows.
pub fn resolve_type_in(data_type: &DataType, schema: &dyn Schema) -> Result<Type> {
    let Some((name, is_array)) = custom_type(data_type) else { return resolve_type(data_type) };
    let name = table_name(name)?;
    if let Some((_, found)) = schema.enumeration(name.schema.as_deref(), &name.name) {
        return Ok(Type { is_array, ..Type::enumeration(found.oid) });
    }
    resolve_type(data_type).map_err(|error| {
        let is_missing = error.state() == SqlState::UNDEFINED_OBJECT;
        match is_missing && matches!(schema.table(name.schema.as_deref(), &name.name), Ok(Some(_))) {
            true => Error::unsupported(format!("the row type of table \"{name}\"")),
            false => error,
        }
    })
}

/// PostgreSQL's name for a type of KalamDB.
fn standard_type_name(name: &str) -> &str {
    match name {
        "string" => "text",
        "bytes" | "binary" | "varbinary" | "blob" => "bytea",
        "datetime" => "timestamptz",
        "embedding" => "vector",
        "tinyint" => "int2",
        other => other,
    }
}

/// Adds the position of an identifier to an error. The parser makes columns count from the start of the text.
pub(crate) fn at(ident: &ast::Ident, error: Error) -> Error {
    match ident.span.start.column {
        0 => error,
        position => error.with_position(position as usize),
    }
}
