//! What is known about the places of declared values in a value: long numbers, and others with several spellings.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use photondb_catalog::Table;
use photondb_datum::{Datum, Text};
use photondb_table::{ColumnType, ScalarType};

use super::spellings::{has_spellings, is_time};

/// Shapes with more parts are unknown, so that no query takes long to examine.
const PARTS_MAX: usize = 4096;
/// The same for deeper ones.
const DEPTH_MAX: usize = 24;

/// The places of declared values in a value or a sequence.
#[derive(Clone)]
pub(super) enum Shape {
    /// It has none.
    Plain,
    /// The same, and any string in it that looks like a number may count as one.
    Literal,
    /// It is a long number, or null. With a column, it has the stored form of that.
    Long(Option<Rc<LongColumn>>),
    /// It has a type with [several spellings](super::spellings), or is null. It is not stored if the query may have given it.
    Spelled { scalar: ScalarType, is_stored: bool },
    /// An object. Its other fields are plain.
    Fields(Rc<BTreeMap<Text, Self>>),
    /// An array or a sequence.
    List(Rc<Self>),
    /// An array with known positions.
    Tuple(Rc<[Self]>),
    /// The key and the value of each group.
    Grouped(Rc<(Self, Self)>),
    /// They can be anywhere.
    Unknown,
}

/// A column whose numbers can be strings.
pub(super) struct LongColumn {
    pub(super) table: Arc<Table>,
    pub(super) name: Text,
    pub(super) column_type: ColumnType,
}

impl Shape {
    /// A time that is computed from a declared one.
    pub(super) const TIME: Self = Self::Spelled { scalar: ScalarType::Timestamp, is_stored: true };

    /// That of the documents in a table.
    pub(super) fn of_rows(table: &Arc<Table>) -> Self {
        let declarations = table.declarations();
        let mut fields = BTreeMap::new();
        for column in &declarations.columns {
            let column_type = ColumnType { is_array: false, ..column.column_type };
            let value = if column_type.stores_numbers_as_strings() {
                let name = column.name.clone();
                Self::Long(Some(Rc::new(LongColumn { table: Arc::clone(table), name, column_type })))
            } else if has_spellings(column_type) {
                Self::Spelled { scalar: column_type.scalar, is_stored: true }
            } else {
                continue;
            };
            fields
                .insert(column.name.clone(), if column.column_type.is_array { value.list() } else { value });
        }
        if !declarations.key_columns.is_empty() {
            let part = |name| fields.get(name).cloned().unwrap_or(Self::Plain);
            fields.insert(table.primary_key.clone(), Self::tuple(declarations.key_columns.iter().map(part)));
        }
        Self::object(fields)
    }

    pub(super) fn object(fields: impl IntoIterator<Item = (Text, Self)>) -> Self {
        let fields: BTreeMap<_, _> = fields.into_iter().filter(|(_, shape)| !shape.is_plain()).collect();
        if fields.is_empty() { Self::Plain } else { Self::Fields(Rc::new(fields)).bounded() }
    }

    pub(super) fn tuple(parts: impl IntoIterator<Item = Self>) -> Self {
        let parts: Rc<[Self]> = parts.into_iter().collect();
        if parts.iter().all(Self::is_plain) { Self::Plain } else { Self::Tuple(parts).bounded() }
    }

    pub(super) fn list(self) -> Self {
        if self.is_plain() { Self::Plain } else { Self::List(Rc::new(self)).bounded() }
    }

    pub(super) fn grouped(key: Self, value: Self) -> Self {
        if key.is_plain() && value.is_plain() {
            Self::Plain
        } else {
            Self::Grouped(Rc::new((key, value))).bounded()
        }
    }

    /// That of a change of a document.
    pub(super) fn change(self) -> Self {
        Self::object([("old_val".into(), self.clone()), ("new_val".into(), self)])
    }

    fn bounded(self) -> Self {
        let mut parts_left = PARTS_MAX;
        if self.fits(&mut parts_left, DEPTH_MAX) { self } else { Self::Unknown }
    }

    fn fits(&self, parts_left: &mut usize, depth_left: usize) -> bool {
        if *parts_left == 0 || depth_left == 0 {
            return false;
        }
        *parts_left -= 1;
        self.parts().into_iter().all(|part| part.fits(parts_left, depth_left - 1))
    }

    fn parts(&self) -> Vec<&Self> {
        match self {
            Self::Plain | Self::Literal | Self::Long(_) | Self::Spelled { .. } | Self::Unknown => Vec::new(),
            Self::Fields(fields) => fields.values().collect(),
            Self::List(element) => vec![element],
            Self::Tuple(parts) => parts.iter().collect(),
            Self::Grouped(group) => vec![&group.0, &group.1],
        }
    }

    pub(super) fn is_plain(&self) -> bool {
        matches!(self, Self::Plain | Self::Literal)
    }

    pub(super) fn is_time(&self) -> bool {
        matches!(self, Self::Spelled { scalar, .. } if is_time(*scalar))
    }

    fn has_part(&self, is_wanted: &dyn Fn(&Self) -> bool) -> bool {
        is_wanted(self) || self.parts().into_iter().any(|part| part.has_part(is_wanted))
    }

    pub(super) fn has_long_numbers(&self) -> bool {
        self.has_part(&|part| matches!(part, Self::Long(_)))
    }

    pub(super) fn has_spellings(&self) -> bool {
        self.has_part(&|part| matches!(part, Self::Spelled { .. }))
    }

    pub(super) fn has_intervals(&self) -> bool {
        self.has_part(&|part| matches!(part, Self::Spelled { scalar: ScalarType::Interval, .. }))
    }

    /// Whether all its values with several spellings have the stored one.
    pub(super) fn is_stored(&self) -> bool {
        !self.has_part(&|part| matches!(part, Self::Spelled { is_stored: false, .. }))
    }

    /// Whether ReQL orders its values as their types do.
    pub(super) fn sorts_as_it_is(&self) -> bool {
        !matches!(self, Self::Unknown)
            && !self.has_long_numbers()
            && !self.has_intervals()
            && self.is_stored()
    }

    /// Whether the declared values of both are at the same places, and have the same types.
    pub(super) fn has_same_form(&self, other: &Self) -> bool {
        let form = |shape: &Self| {
            shape.places(&|value| match value {
                Self::Long(Some(column)) => Some(column.column_type.to_string()),
                Self::Spelled { scalar, is_stored: true } => Some(scalar.to_string()),
                _ => Some(String::new()),
            })
        };
        form(self) == form(other)
    }

    /// Whether it has long numbers other than those of a `bigint` column, most of which are ordinary numbers.
    pub(super) fn has_decimals(&self) -> bool {
        match self {
            Self::Long(column) => {
                column.as_ref().is_none_or(|it| it.column_type.scalar != ScalarType::BigInt)
            }
            _ => self.parts().into_iter().any(Self::has_decimals),
        }
    }

    /// That of its elements. A plain sequence into which long numbers were merged has the shape of one of them.
    pub(super) fn element(&self) -> Self {
        match self {
            Self::List(element) => Self::clone(element),
            Self::Tuple(parts) => Self::any_of(parts.iter().cloned()),
            Self::Fields(_) | Self::Long(_) | Self::Spelled { .. } | Self::Unknown => self.clone(),
            _ => Self::Plain,
        }
    }

    /// That of a field. In a sequence, it is taken from each element.
    pub(super) fn field(&self, name: &str) -> Self {
        match self {
            Self::Fields(fields) => fields.get(name).cloned().unwrap_or(Self::Plain),
            Self::List(_) | Self::Tuple(_) => self.element().field(name).list(),
            Self::Unknown => Self::Unknown,
            _ => Self::Plain,
        }
    }

    /// That of any part, or of a value that is computed from it in an unknown way.
    pub(super) fn unknown_part(&self) -> Self {
        if self.is_plain() { Self::Plain } else { Self::Unknown }
    }

    /// That of a value which has one of some shapes.
    pub(super) fn any_of(shapes: impl IntoIterator<Item = Self>) -> Self {
        let any = shapes.into_iter().reduce(|all, shape| all.or(&shape));
        match any {
            // Its column would not be the only source.
            Some(Self::Long(_)) => Self::Long(None),
            other => other.unwrap_or(Self::Literal),
        }
    }

    /// The same for two.
    pub(super) fn or(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::Long(Some(left)), Self::Long(Some(right))) if Rc::ptr_eq(left, right) => self.clone(),
            (Self::Long(_), Self::Long(_) | Self::Literal) | (Self::Literal, Self::Long(_)) => {
                Self::Long(None)
            }
            (Self::Long(_), Self::Spelled { scalar: ScalarType::Numeric { .. }, .. })
            | (Self::Spelled { scalar: ScalarType::Numeric { .. }, .. }, Self::Long(_)) => Self::Long(None),
            (
                Self::Spelled { scalar, is_stored },
                Self::Spelled { scalar: second, is_stored: is_second_stored },
            ) if scalar == second => {
                Self::Spelled { scalar: *scalar, is_stored: *is_stored && *is_second_stored }
            }
            _ if self.is_time() && other.is_time() => Self::Spelled {
                scalar: ScalarType::Timestamp,
                is_stored: self.is_stored() && other.is_stored(),
            },
            (Self::Spelled { scalar, .. }, Self::Literal) | (Self::Literal, Self::Spelled { scalar, .. }) => {
                Self::Spelled { scalar: *scalar, is_stored: false }
            }
            (shape, Self::Literal) | (Self::Literal, shape) => shape.clone(),
            (Self::Plain, Self::Plain) => Self::Plain,
            (Self::Fields(left), Self::Fields(right)) => Self::object(
                left.keys()
                    .chain(right.keys())
                    .map(|name| (name.clone(), self.field(name).or(&other.field(name)))),
            ),
            (Self::List(_) | Self::Tuple(_), Self::List(_) | Self::Tuple(_)) => {
                self.element().or(&other.element()).list()
            }
            _ => Self::Unknown,
        }
    }

    /// That after a merge. A plain object replaces no field with a value that has another meaning.
    pub(super) fn merged(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
            (Self::Fields(left), Self::Fields(right)) => Self::object(
                left.iter().chain(right.iter()).map(|(name, shape)| (name.clone(), shape.clone())),
            ),
            (_, Self::Fields(_)) => other.clone(),
            _ => self.clone(),
        }
    }

    /// The places in the form that [conversions](super::values) take: null, the name of a type, an object, `[true, element]`,
    /// or `[false, part, ...]`. `name` returns the type of a declared value, or `None` to leave it out.
    pub(super) fn places(&self, name: &dyn Fn(&Self) -> Option<String>) -> Datum {
        let array = |is_list: bool, parts: Vec<Datum>| {
            if parts.iter().all(Datum::is_null) {
                Datum::Null
            } else {
                Datum::array([is_list.into()].into_iter().chain(parts))
            }
        };
        match self {
            Self::Long(_) | Self::Spelled { .. } => name(self).map_or(Datum::Null, Datum::from),
            Self::Fields(fields) => {
                let fields = fields.iter().map(|(field, shape)| (field.clone(), shape.places(name)));
                let fields: Vec<_> = fields.filter(|(_, places)| !places.is_null()).collect();
                if fields.is_empty() { Datum::Null } else { Datum::object(fields) }
            }
            Self::List(element) => array(true, vec![element.places(name)]),
            Self::Tuple(parts) => array(false, parts.iter().map(|part| part.places(name)).collect()),
            Self::Plain | Self::Literal | Self::Grouped(_) | Self::Unknown => Datum::Null,
        }
    }

    /// The places of all long numbers.
    pub(super) fn all_places(&self) -> Datum {
        self.places(&|value| {
            matches!(value, Self::Long(_)).then(|| ScalarType::UnconstrainedNumeric.to_string())
        })
    }

    /// The places of the values with several spellings whose types are wanted.
    pub(super) fn spelled_places(&self, is_wanted: &dyn Fn(ScalarType) -> bool) -> Datum {
        self.places(&|value| match value {
            Self::Spelled { scalar, .. } if is_wanted(*scalar) => Some(scalar.to_string()),
            _ => None,
        })
    }

    pub(super) fn interval_places(&self) -> Datum {
        self.spelled_places(&|scalar| scalar == ScalarType::Interval)
    }
}
