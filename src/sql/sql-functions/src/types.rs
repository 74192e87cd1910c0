//! The types in signatures.

use photondb_sql_value::{Kind, Type};

/// The types that a parameter accepts, or the rule for the type of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypePattern {
    /// This type, and those with an implicit cast to it.
    Exact(Type),
    /// `"any"`: every type, without a cast.
    Any,
    /// `anynonarray`: every type but arrays.
    NonArray,
    /// `anyelement`: one type wherever it occurs in the signature.
    Element,
    /// `anyarray`: an array of that one type.
    Array,
    /// `anycompatible`: the common type of these arguments.
    Compatible,
    /// `anycompatiblearray`: an array of that common type.
    CompatibleArray,
}

impl TypePattern {
    /// The OID of the type or pseudo-type.
    pub fn oid(self) -> u32 {
        match self {
            Self::Exact(ty) => ty.oid(),
            Self::Any => 2276,
            Self::Array => 2277,
            Self::Element => 2283,
            Self::NonArray => 2776,
            Self::Compatible => 5077,
            Self::CompatibleArray => 5078,
        }
    }
}

pub(crate) const fn exact(kind: Kind) -> TypePattern {
    TypePattern::Exact(Type::new(kind))
}

pub(crate) const fn array_of(kind: Kind) -> TypePattern {
    TypePattern::Exact(Type { is_array: true, ..Type::new(kind) })
}

pub(crate) const ANY: TypePattern = TypePattern::Any;
pub(crate) const NON_ARRAY: TypePattern = TypePattern::NonArray;
pub(crate) const ELEMENT: TypePattern = TypePattern::Element;
pub(crate) const ARRAY: TypePattern = TypePattern::Array;
pub(crate) const COMPATIBLE: TypePattern = TypePattern::Compatible;
pub(crate) const COMPATIBLE_ARRAY: TypePattern = TypePattern::CompatibleArray;
pub(crate) const TEXT_ARRAY: TypePattern = array_of(Kind::Text);
pub(crate) const VOID: TypePattern = exact(Kind::Void);
pub(crate) const BOOL: TypePattern = exact(Kind::Bool);
pub(crate) const INT2: TypePattern = exact(Kind::Int2);
pub(crate) const INT4: TypePattern = exact(Kind::Int4);
pub(crate) const INT8: TypePattern = exact(Kind::Int8);
pub(crate) const FLOAT4: TypePattern = exact(Kind::Float4);
pub(crate) const FLOAT8: TypePattern = exact(Kind::Float8);
pub(crate) const NUMERIC: TypePattern = exact(Kind::Numeric);
pub(crate) const TEXT: TypePattern = exact(Kind::Text);
pub(crate) const BPCHAR: TypePattern = exact(Kind::Bpchar);
pub(crate) const NAME: TypePattern = exact(Kind::Name);
pub(crate) const BYTEA: TypePattern = exact(Kind::Bytea);
pub(crate) const DATE: TypePattern = exact(Kind::Date);
pub(crate) const TIME: TypePattern = exact(Kind::Time);
pub(crate) const TIMESTAMP: TypePattern = exact(Kind::Timestamp);
pub(crate) const TIMESTAMPTZ: TypePattern = exact(Kind::Timestamptz);
pub(crate) const INTERVAL: TypePattern = exact(Kind::Interval);
pub(crate) const UUID: TypePattern = exact(Kind::Uuid);
pub(crate) const JSON: TypePattern = exact(Kind::Json);
pub(crate) const JSONB: TypePattern = exact(Kind::Jsonb);
pub(crate) const VECTOR: TypePattern = exact(Kind::Vector);
pub(crate) const RECORD: TypePattern = exact(Kind::Record);
pub(crate) const OID: TypePattern = exact(Kind::Oid);
