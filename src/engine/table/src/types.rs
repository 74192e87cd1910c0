//! The types that a field has in the documents of a table.
//!
//! Documents have no schema. So a planner needs these to know that a function fails for no row that it skips, and that an
//! index omits no row that it needs.

use std::ops::{BitAnd, BitOr, Range, Sub};

use photondb_base::TableId;
use photondb_datum::{ArrayRef, DatumRef, FieldLookup, PseudoType};

use crate::byte_form::{ByteForm, ByteFormError, ByteReader, ByteWriter};
use crate::columns::FieldPath;
use crate::limits::INDEX_ENTRIES_PER_ROW_MAX;
use crate::read::{ReadMode, ReadSnapshot};

/// Strings of up to so many bytes fit into the primary key of any table.
const KEY_STRING_BYTES_MAX: usize = 120;
/// The elements of longer arrays are not compared with each other.
const SET_ITEMS_MAX: usize = 32;
/// About the years 1500 to 9000, in seconds since 1970. Their dates exist in all time zones.
const USUAL_SECONDS: Range<f64> = -1.48e10..2.2e11;

/// Asks for the types of a field.
#[derive(Clone, Debug)]
pub struct SurveyOp {
    /// The table.
    pub table: TableId,
    /// The field.
    pub path: FieldPath,
    /// A table in which each value must be a primary key. Otherwise the types count as unknown.
    pub referenced: Option<TableId>,
    /// About how many documents may be read. What they show is remembered, so the next survey gets further.
    pub rows_max: u64,
    /// How current the data must be.
    pub mode: ReadMode,
    /// Surveys this snapshot instead of the newest state.
    pub snapshot: Option<ReadSnapshot>,
}

/// A set of types. Values for which common operations fail count as types of their own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Types(u16);

impl Types {
    /// The largest magnitude of a [`Types::NUMBER`]. A product of ten is still finite.
    pub const NUMBER_MAX: f64 = 1e30;

    /// The empty set.
    pub const NONE: Self = Self(0);
    /// No value. Reading it raises the kind of error that `default` catches.
    pub const MISSING: Self = Self(1);
    /// A short array without repeated elements, so that a multi index finds its document once.
    pub const SET: Self = Self(1 << 1);
    /// True or false.
    pub const BOOL: Self = Self(1 << 2);
    /// Null.
    pub const NULL: Self = Self(1 << 3);
    /// A number of moderate size.
    pub const NUMBER: Self = Self(1 << 4);
    const HUGE_NUMBER: Self = Self(1 << 5);
    /// An object that is no pseudo-type.
    pub const OBJECT: Self = Self(1 << 6);
    const BINARY: Self = Self(1 << 7);
    /// A time that has a date.
    pub const TIME: Self = Self(1 << 8);
    const FAR_TIME: Self = Self(1 << 9);
    /// A string that can be a primary key.
    pub const STRING: Self = Self(1 << 10);
    const LONG_STRING: Self = Self(1 << 11);
    /// Any other value, such as a geometry. Those in documents sort before the times.
    pub const OTHER: Self = Self(1 << 12);
    const LIST: Self = Self(1 << 13);
    /// The path leads through a value that is neither an object nor null. Reading it may raise any error.
    pub const UNREACHABLE: Self = Self(1 << 14);

    /// The arrays whose elements all fit into a multi index.
    pub const ARRAYS: Self = Self(Self::SET.0 | Self::LIST.0);
    /// All numbers.
    pub const NUMBERS: Self = Self(Self::NUMBER.0 | Self::HUGE_NUMBER.0);
    /// All times.
    pub const TIMES: Self = Self(Self::TIME.0 | Self::FAR_TIME.0);
    /// All strings.
    pub const STRINGS: Self = Self(Self::STRING.0 | Self::LONG_STRING.0);
    /// The values that are certainly valid as primary keys.
    pub const PRIMARY_KEYS: Self = Self(Self::BOOL.0 | Self::NUMBERS.0 | Self::TIMES.0 | Self::STRING.0);
    /// The values that a secondary index certainly contains.
    pub const INDEXED: Self = Self(Self::PRIMARY_KEYS.0 | Self::LONG_STRING.0 | Self::BINARY.0);
    /// Any value, or none.
    pub const ANY: Self = Self(Self::UNREACHABLE.0 - 1);
    /// Any value.
    pub const VALUES: Self = Self(Self::ANY.0 & !Self::MISSING.0);

    /// The type of a value.
    pub fn of(value: DatumRef<'_>) -> Self {
        match value {
            DatumRef::Null => Self::NULL,
            DatumRef::Bool(_) => Self::BOOL,
            DatumRef::Number(number) if number.abs() <= Self::NUMBER_MAX => Self::NUMBER,
            DatumRef::Number(_) => Self::HUGE_NUMBER,
            DatumRef::String(bytes) if bytes.len() <= KEY_STRING_BYTES_MAX && !bytes.contains(&0) => {
                Self::STRING
            }
            DatumRef::String(_) => Self::LONG_STRING,
            DatumRef::Binary(_) => Self::BINARY,
            DatumRef::Array(items) if is_set(items) => Self::SET,
            DatumRef::Array(items) if items.len() <= INDEX_ENTRIES_PER_ROW_MAX => Self::LIST,
            DatumRef::Object(object) => match object.pseudo_type() {
                None => Self::OBJECT,
                Some(PseudoType::Time) => match object.get("epoch_time") {
                    Some(DatumRef::Number(seconds)) if USUAL_SECONDS.contains(&seconds) => Self::TIME,
                    _ => Self::FAR_TIME,
                },
                Some(_) => Self::OTHER,
            },
            DatumRef::Array(_) | DatumRef::MinVal | DatumRef::MaxVal => Self::OTHER,
        }
    }

    /// The type of a field of a document.
    pub fn at(mut value: DatumRef<'_>, path: &[FieldLookup]) -> Self {
        for name in path {
            let field = match value {
                DatumRef::Object(object) if object.pseudo_type().is_none() => name.of(object),
                DatumRef::Null => None,
                _ => return Self::UNREACHABLE,
            };
            let Some(field) = field else { return Self::MISSING };
            value = field;
        }
        Self::of(value)
    }

    /// Whether it has all types of another set.
    pub fn contains(self, other: Self) -> bool {
        other - self == Self::NONE
    }
}

fn is_set(items: ArrayRef<'_>) -> bool {
    let is_new = |(position, item)| items.iter().take(position).all(|earlier| earlier != item);
    items.len() <= SET_ITEMS_MAX && items.iter().enumerate().all(is_new)
}

impl BitOr for Types {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for Types {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Sub for Types {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

impl ByteForm for Types {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        u64::from(self.0).write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        u16::try_from(input.number()?).map(Self).map_err(|_| ByteFormError::Malformed("an unknown type"))
    }
}
