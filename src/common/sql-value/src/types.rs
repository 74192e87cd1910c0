//! Types, with PostgreSQL's names, object ids and modifiers.

use std::fmt;

use crate::{Error, MAX_VECTOR_DIMENSIONS, Result, SqlState};

/// What the modifiers of strings and decimals add to their numbers.
const MODIFIER_OFFSET: i32 = 4;
/// The upper half of an interval's modifier if it has all fields.
const ALL_INTERVAL_FIELDS: i32 = 0x7fff_0000;
/// The OIDs of enum types, which are even. The next one belongs to their arrays.
pub const ENUM_OIDS: std::ops::Range<u32> = 1 << 29..1 << 30;
const MAX_DECLARED_LENGTH: i32 = 10 << 20;
const MAX_DECLARED_PRECISION: i32 = 1000;

/// A group of types among which overloads and common types are chosen. `as u8` gives its letter in `pg_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Category {
    /// Arrays.
    Array = b'A',
    /// `boolean`.
    Boolean = b'B',
    /// Dates and times.
    DateTime = b'D',
    /// Types with a list of labels.
    Enum = b'E',
    /// Numbers and object ids.
    Numeric = b'N',
    /// Types that no column can have.
    Pseudo = b'P',
    /// Strings of characters.
    String = b'S',
    /// `interval`.
    Timespan = b'T',
    /// Types without relatives.
    User = b'U',
    /// Literals whose type is not decided yet.
    Unknown = b'X',
    /// `"char"`.
    Internal = b'Z',
}

struct Properties {
    internal_name: &'static str,
    array_name: &'static str,
    name: &'static str,
    oid: u32,
    array_oid: u32,
    size: i16,
    category: Category,
}

macro_rules! kinds {
    ($($(#[$attribute:meta])? $kind:ident $internal:literal $name:literal
       $oid:literal $array_oid:literal $size:literal $category:ident,)*) => {
        /// A type without its modifier, or the type of an array's elements.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Kind {
            $(#[doc = concat!("`", $name, "`.")] $(#[$attribute])? $kind,)*
        }

        impl Kind {
            /// Every kind, in the order of their discriminants.
            pub const ALL: [Kind; [$($oid),*].len()] = [$(Kind::$kind),*];

            const fn properties(self) -> &'static Properties {
                match self {
                    $(Kind::$kind => &Properties {
                        internal_name: $internal,
                        array_name: concat!("_", $internal),
                        name: $name,
                        oid: $oid,
                        array_oid: $array_oid,
                        size: $size,
                        category: Category::$category,
                    },)*
                }
            }
        }
    };
}

kinds! {
    #[default] Unknown "unknown" "unknown" 705 0 -2 Unknown,
    Void "void" "void" 2278 0 4 Pseudo,
    Bool "bool" "boolean" 16 1000 1 Boolean,
    Int2 "int2" "smallint" 21 1005 2 Numeric,
    Int4 "int4" "integer" 23 1007 4 Numeric,
    Int8 "int8" "bigint" 20 1016 8 Numeric,
    Float4 "float4" "real" 700 1021 4 Numeric,
    Float8 "float8" "double precision" 701 1022 8 Numeric,
    Numeric "numeric" "numeric" 1700 1231 -1 Numeric,
    Text "text" "text" 25 1009 -1 String,
    Varchar "varchar" "character varying" 1043 1015 -1 String,
    Bpchar "bpchar" "character" 1042 1014 -1 String,
    Name "name" "name" 19 1003 64 String,
    Char "char" "\"char\"" 18 1002 1 Internal,
    Bytea "bytea" "bytea" 17 1001 -1 User,
    Date "date" "date" 1082 1182 4 DateTime,
    Time "time" "time without time zone" 1083 1183 8 DateTime,
    Timestamp "timestamp" "timestamp without time zone" 1114 1115 8 DateTime,
    Timestamptz "timestamptz" "timestamp with time zone" 1184 1185 8 DateTime,
    Interval "interval" "interval" 1186 1187 16 Timespan,
    Uuid "uuid" "uuid" 2950 2951 16 User,
    Json "json" "json" 114 199 -1 User,
    Jsonb "jsonb" "jsonb" 3802 3807 -1 User,
    Vector "vector" "vector" 16000 16001 -1 User,
    Record "record" "record" 2249 2287 -1 Pseudo,
    Oid "oid" "oid" 26 1028 4 Numeric,
    Regclass "regclass" "regclass" 2205 2210 4 Numeric,
    Regtype "regtype" "regtype" 2206 2211 4 Numeric,
    Regproc "regproc" "regproc" 24 1008 4 Numeric,
    Regnamespace "regnamespace" "regnamespace" 4089 4090 4 Numeric,
    Int2Vector "int2vector" "int2vector" 22 1006 -1 Array,
    OidVector "oidvector" "oidvector" 30 1013 -1 Array,
    Regprocedure "regprocedure" "regprocedure" 2202 2207 4 Numeric,
    Jsonpath "jsonpath" "jsonpath" 4072 4073 -1 User,
    Enum "anyenum" "anyenum" 3500 0 4 Enum,
    Tsvector "tsvector" "tsvector" 3614 3643 -1 User,
    Tsquery "tsquery" "tsquery" 3615 3645 -1 User,
    Regconfig "regconfig" "regconfig" 3734 3735 4 Numeric,
}

/// Types of PostgreSQL that are refused as unsupported rather than as unknown.
const UNSUPPORTED_TYPES: &str = "timetz,time with time zone,money,inet,cidr,macaddr,macaddr8,bit,varbit,\
    bit varying,xml,point,line,lseg,box,path,polygon,circle,int4range,int8range,\
    numrange,tsrange,tstzrange,daterange,pg_lsn,tid,xid,regrole,regoper,\
    regoperator,regcollation,regdictionary,cid,xid8,pg_snapshot,txid_snapshot,refcursor,cstring,aclitem,\
    int4multirange,int8multirange,nummultirange,tsmultirange,tstzmultirange,datemultirange";

impl Kind {
    /// The group of related types.
    pub const fn category(self) -> Category {
        self.properties().category
    }

    /// Whether it wins among the types of its category when several would do.
    pub const fn is_preferred(self) -> bool {
        matches!(
            self,
            Self::Bool | Self::Float8 | Self::Oid | Self::Text | Self::Timestamptz | Self::Interval
        )
    }

    /// Whether it is `smallint`, `integer` or `bigint`.
    pub const fn is_integer(self) -> bool {
        matches!(self, Self::Int2 | Self::Int4 | Self::Int8)
    }

    /// Whether it is an integer, a float or `numeric`.
    pub const fn is_number(self) -> bool {
        self.is_integer() || matches!(self, Self::Float4 | Self::Float8 | Self::Numeric)
    }

    /// Whether it is `text`, `varchar`, `char` or `name`.
    pub const fn is_string(self) -> bool {
        matches!(self.category(), Category::String)
    }

    /// Whether it is `tsvector`, `tsquery` or `regconfig`, whose values are their canonical texts.
    pub const fn is_text_search(self) -> bool {
        matches!(self, Self::Tsvector | Self::Tsquery | Self::Regconfig)
    }

    /// Whether it is `oid` or one of the types that print an object id as a name.
    pub const fn is_oid(self) -> bool {
        matches!(self, Self::Oid) || self.is_object_name()
    }

    /// Whether it is one of the types that print an object id as a name, such as `regclass`.
    pub const fn is_object_name(self) -> bool {
        matches!(
            self,
            Self::Regclass | Self::Regtype | Self::Regproc | Self::Regprocedure | Self::Regnamespace
        )
    }

    fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "int" => Self::Int4,
            "float" | "double" => Self::Float8,
            "decimal" | "dec" => Self::Numeric,
            "char" | "nchar" => Self::Bpchar,
            "char varying" => Self::Varchar,
            _ => {
                return Self::ALL
                    .into_iter()
                    .find(|kind| kind.properties().internal_name == name || kind.properties().name == name);
            }
        })
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.properties().name)
    }
}

/// The type of a column or an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Type {
    /// The kind of the value, or of its elements.
    pub kind: Kind,
    /// Whether the value is an array.
    pub is_array: bool,
    /// The length or precision, encoded as on the wire, or -1. For an enum type, its OID.
    pub modifier: i32,
}

impl Default for Type {
    fn default() -> Self {
        Self::new(Kind::Unknown)
    }
}

impl From<Kind> for Type {
    fn from(kind: Kind) -> Self {
        Self::new(kind)
    }
}

impl Type {
    /// The scalar type without a modifier.
    pub const fn new(kind: Kind) -> Self {
        Self { kind, is_array: false, modifier: -1 }
    }

    /// `numeric(precision, scale)`.
    pub const fn numeric(precision: u32, scale: u32) -> Self {
        Self {
            kind: Kind::Numeric,
            is_array: false,
            modifier: (precision << 16 | scale) as i32 + MODIFIER_OFFSET,
        }
    }

    /// The enum type with one of the [`ENUM_OIDS`].
    pub const fn enumeration(oid: u32) -> Self {
        Self { kind: Kind::Enum, is_array: false, modifier: oid as i32 }
    }

    /// The OID of the enum type that it is, or that its elements have.
    pub const fn enum_oid(self) -> Option<u32> {
        if matches!(self.kind, Kind::Enum) && self.modifier > 0 { Some(self.modifier as u32) } else { None }
    }

    /// The modifier that clients see.
    pub const fn public_modifier(self) -> i32 {
        if self.enum_oid().is_some() { -1 } else { self.modifier }
    }

    /// The type of arrays of this type.
    pub const fn array(self) -> Self {
        Self { is_array: true, ..self }
    }

    /// The type of the elements, also of `int2vector` and `oidvector`. A scalar type returns itself.
    pub const fn element(self) -> Self {
        match self.kind {
            Kind::Int2Vector if !self.is_array => Self::new(Kind::Int2),
            Kind::OidVector if !self.is_array => Self::new(Kind::Oid),
            _ => Self { is_array: false, ..self },
        }
    }

    /// The type with any length or precision.
    pub const fn without_modifier(self) -> Self {
        if self.enum_oid().is_some() { self } else { Self { modifier: -1, ..self } }
    }

    /// Whether it is the scalar type of this kind.
    pub fn is(self, kind: Kind) -> bool {
        self.kind == kind && !self.is_array
    }

    /// The group of related types.
    pub const fn category(self) -> Category {
        if self.is_array { Category::Array } else { self.kind.category() }
    }

    /// The object id, which is 0 for arrays of `unknown` and `void`.
    pub const fn oid(self) -> u32 {
        if let Some(oid) = self.enum_oid() {
            return oid + self.is_array as u32;
        }
        if self.is_array { self.kind.properties().array_oid } else { self.kind.properties().oid }
    }

    /// The type with this object id.
    pub fn from_oid(oid: u32) -> Option<Self> {
        if ENUM_OIDS.contains(&oid) {
            return Some(Self { is_array: oid % 2 == 1, ..Self::enumeration(oid - oid % 2) });
        }
        Kind::ALL
            .into_iter()
            .flat_map(|kind| [Self::new(kind), Self::new(kind).array()])
            .find(|candidate| oid != 0 && candidate.oid() == oid)
    }

    /// The name in `pg_type`, such as `int4` or `_text`.
    pub const fn internal_name(self) -> &'static str {
        if self.is_array { self.kind.properties().array_name } else { self.kind.properties().internal_name }
    }

    /// The size of a value in bytes as `pg_type` gives it: negative if it varies.
    pub const fn size(self) -> i16 {
        if self.is_array { -1 } else { self.kind.properties().size }
    }

    /// The declared length of a string, or the dimensions of a vector.
    pub fn length(self) -> Option<usize> {
        match self.kind {
            Kind::Varchar | Kind::Bpchar => usize::try_from(self.modifier.checked_sub(MODIFIER_OFFSET)?).ok(),
            Kind::Vector => usize::try_from(self.modifier).ok(),
            _ => None,
        }
    }

    /// The declared precision and scale of a `numeric`.
    pub fn precision_and_scale(self) -> Option<(u32, u32)> {
        let bits = u32::try_from(self.modifier.checked_sub(MODIFIER_OFFSET)?).ok()?;
        (self.kind == Kind::Numeric).then_some((bits >> 16, bits & 0xffff))
    }

    /// The declared number of digits after the seconds.
    pub fn time_precision(self) -> Option<u32> {
        let has_seconds =
            matches!(self.kind, Kind::Time | Kind::Timestamp | Kind::Timestamptz | Kind::Interval);
        u32::try_from(self.modifier).ok().filter(|_| has_seconds).map(|bits| (bits & 0xffff).min(6))
    }

    /// The type with this name or alias in lower case, and the numbers in its parentheses.
    pub fn from_name(name: &str, arguments: &[i32]) -> Result<Self> {
        let element = name.trim_end_matches("[]");
        let array_kind = || Kind::ALL.into_iter().find(|kind| kind.properties().array_name == name);
        let (kind, is_array) = if let Some(kind) = Kind::from_name(element) {
            (kind, element.len() < name.len())
        } else if let Some(kind) = array_kind() {
            (kind, true)
        } else if UNSUPPORTED_TYPES.split(',').any(|other| other == element) {
            return Err(Error::unsupported(format!("the type {element}")));
        } else {
            return Err(Error::new(SqlState::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist")));
        };
        let (kind, modifier) = match (element, arguments) {
            ("char" | "character" | "nchar", []) => (kind, 1 + MODIFIER_OFFSET),
            ("float", [1..=24]) => (Kind::Float4, -1),
            ("float", [25..=53]) | (_, []) => (kind, -1),
            _ => (kind, encode_modifier(kind, arguments)?),
        };
        Ok(Self { kind, is_array, modifier })
    }
}

fn encode_modifier(kind: Kind, arguments: &[i32]) -> Result<i32> {
    let up_to = |what: &str, number: i32, most: i32| match (1..=most).contains(&number) {
        true => Ok(number),
        false => {
            Err(Error::invalid_parameter(format!("{what} for type {kind} must be between 1 and {most}")))
        }
    };
    match (kind, arguments) {
        (Kind::Varchar | Kind::Bpchar, &[length]) => {
            Ok(up_to("length", length, MAX_DECLARED_LENGTH)? + MODIFIER_OFFSET)
        }
        (Kind::Vector, &[length]) => up_to("dimensions", length, MAX_VECTOR_DIMENSIONS as i32),
        (Kind::Numeric, &[precision]) => encode_modifier(kind, &[precision, 0]),
        (Kind::Numeric, &[precision, scale]) => {
            if !(0..=up_to("precision", precision, MAX_DECLARED_PRECISION)?).contains(&scale) {
                return Err(Error::unsupported("a scale below zero or above the precision"));
            }
            Ok(Type::numeric(precision as u32, scale as u32).modifier)
        }
        (Kind::Time | Kind::Timestamp | Kind::Timestamptz, &[digits @ (0..)]) => Ok(digits.min(6)),
        (Kind::Interval, &[digits @ (0..)]) => Ok(ALL_INTERVAL_FIELDS | digits.min(6)),
        _ => Err(Error::new(SqlState::SYNTAX_ERROR, format!("invalid type modifier for type \"{kind}\""))),
    }
}

impl fmt::Display for Type {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.enum_oid().is_some() { "enum" } else { self.kind.properties().name };
        if let Some(length) = self.length() {
            write!(formatter, "{name}({length})")?;
        } else if let Some((precision, scale)) = self.precision_and_scale() {
            write!(formatter, "{name}({precision},{scale})")?;
        } else if let Some(digits) = self.time_precision() {
            let (word, rest) = name.split_at(name.find(' ').unwrap_or(name.len()));
            write!(formatter, "{word}({digits}){rest}")?;
        } else {
            formatter.write_str(name)?;
        }
        formatter.write_str(if self.is_array { "[]" } else { "" })
    }
}
