//! The types of SQL and the types of declared columns.

use photondb_sql_value::{Error, Kind, Result, Type};
use photondb_table::{Column, ColumnType, ScalarType};

use crate::notes::Notes;

/// Maximum number of digits of a decimal that is stored as a number.
pub(crate) const NUMBER_DIGITS_MAX: u32 = 15;

/// The type under which the values of an SQL type are stored.
pub(crate) fn declared_type(ty: Type) -> Result<ColumnType> {
    let element = ty.element();
    let name = match ty.kind {
        Kind::Vector if !ty.is_array => return Ok(ColumnType { scalar: ScalarType::Real, is_array: true }),
        Kind::Name | Kind::Char => "text".to_owned(),
        Kind::Enum if ty.enum_oid().is_some() => "text".to_owned(),
        Kind::Bpchar if element.length().is_none() => "text".to_owned(),
        Kind::Oid => "bigint".to_owned(),
        Kind::Numeric | Kind::Varchar | Kind::Bpchar => element.to_string(),
        _ => element.internal_name().to_owned(),
    };
    let parsed =
        ColumnType::parse(&name).map_err(|_| Error::unsupported(format!("a column of type {ty}")))?;
    Ok(ColumnType { is_array: ty.is_array, ..parsed })
}

/// The SQL type that a declared type names.
pub(crate) fn sql_type(declared: ColumnType) -> Type {
    let element = match declared.scalar {
        ScalarType::Numeric { precision, scale } => Ok(Type::numeric(precision, scale)),
        ScalarType::VarChar(Some(length)) => Type::from_name("varchar", &[length as i32]),
        ScalarType::Char(length) => Type::from_name("bpchar", &[length as i32]),
        other => Type::from_name(&other.to_string(), &[]),
    };
    let element = element.unwrap_or(Type::new(Kind::Jsonb));
    if declared.is_array { element.array() } else { element }
}

/// The SQL type of a declared column.
pub(crate) fn column_type(column: &Column, notes: &Notes) -> Type {
    let noted = notes.columns.get(column.name.as_str()).and_then(|note| note.ty?.to_type());
    let is_current = |ty: &Type| declared_type(*ty).is_ok_and(|declared| declared == column.column_type);
    noted.filter(is_current).unwrap_or_else(|| sql_type(column.column_type))
}

/// Whether equal values of two types have the same stored form.
pub(crate) fn are_stored_alike(left: ColumnType, right: ColumnType) -> bool {
    let family = |ty: ColumnType| match ty.scalar {
        ScalarType::SmallInt
        | ScalarType::Integer
        | ScalarType::Numeric { precision: ..=NUMBER_DIGITS_MAX, .. } => ScalarType::BigInt,
        ScalarType::Numeric { scale, .. } => ScalarType::Numeric { precision: 0, scale },
        ScalarType::UnconstrainedNumeric => ScalarType::Numeric { precision: 0, scale: 10 },
        ScalarType::VarChar(_) | ScalarType::Char(_) => ScalarType::Text,
        other => other,
    };
    left.is_array == right.is_array && family(left) == family(right)
}

/// Whether every stored value of one type is also that of its conversion to another one.
pub(crate) fn is_widening(from: Type, to: Type) -> bool {
    let is_wider = match (from.kind, to.kind) {
        (Kind::Int2, Kind::Int4) | (Kind::Int2 | Kind::Int4, Kind::Int8) => true,
        (Kind::Text | Kind::Varchar, Kind::Text | Kind::Varchar) => {
            to.modifier < 0 || (0..=to.modifier).contains(&from.modifier)
        }
        _ => from == to,
    };
    is_wider && from.is_array == to.is_array
}
