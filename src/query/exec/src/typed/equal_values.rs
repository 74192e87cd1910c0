//! Groups and sets of values that are equal in their type, but not as data: `"P1D"` and `"PT24H"`, or decimals from two columns.
//!
//! Each such value is replaced by a *key*: an object with what its type compares, and with the value as its annotation.
//! Comparisons and hashes skip annotations. So groups and sets keep the key of their first member, from which they get it back.

use bytes::Bytes;
use photondb_base::stack::descend;
use photondb_datum::{Datum, packed};
use photondb_reql::{TermId, TermType as T};
use photondb_table::ScalarType;

use super::rewriter::Rewriter;
use super::shape::Shape;
use super::{Conversion, Result};

/// Precedes the value in the annotation of a key. Neither the text of JSON nor the spellings of a row begin with it.
const MARK: u8 = 0xfe;

/// The key of a value.
pub(super) fn key(value: &Datum, compared: Datum) -> Datum {
    if value.is_null() {
        return Datum::Null;
    }
    let mut annotation = vec![MARK];
    packed::encode_into(value, &mut annotation);
    packed::annotated(Datum::object([("key", compared)]), &annotation)
}

/// A value whose keys are replaced by what they stand for.
pub(crate) fn without_keys(value: Datum) -> Datum {
    restored(&value, 0).unwrap_or(value)
}

/// `None` if it has no keys.
fn restored(value: &Datum, depth: usize) -> Option<Datum> {
    if let Some([MARK, original @ ..]) = packed::annotation(value.view()) {
        return packed::decode(Bytes::copy_from_slice(original)).ok();
    }
    descend(depth, || match value {
        Datum::Array(elements) => {
            let mut changed: Option<Vec<Datum>> = None;
            for (position, element) in elements.iter().enumerate() {
                if let Some(original) = restored(&element, depth + 1) {
                    changed.get_or_insert_with(|| elements.to_vec())[position] = original;
                }
            }
            changed.map(Datum::from)
        }
        Datum::Object(fields) => {
            let mut changed = None;
            for (name, field) in fields.iter() {
                if let Some(original) = restored(&field, depth + 1) {
                    changed = Some(changed.unwrap_or_else(|| fields.clone()).with(name, original));
                }
            }
            changed.map(Datum::Object)
        }
        _ => None,
    })
}

impl Rewriter<'_> {
    /// The places of a shape that need keys.
    pub(super) fn key_places(&mut self, shape: &Shape) -> Datum {
        self.has_misread_values |= shape.has_intervals();
        if !self.has_current_conversions() {
            return Datum::Null;
        }
        shape.places(&|value| match value {
            Shape::Long(None) => Some(ScalarType::UnconstrainedNumeric.to_string()),
            Shape::Spelled { scalar, is_stored } if !is_stored || *scalar == ScalarType::Interval => {
                Some(scalar.to_string())
            }
            _ => None,
        })
    }

    /// A value with keys in the places that need them.
    pub(super) fn as_key(&mut self, value: TermId, shape: &Shape) -> TermId {
        let places = self.key_places(shape);
        if places.is_null() {
            return value;
        }

        // A literal is not converted at once, because a syntax tree is sent without annotations.
        let parts = [value, self.literal(places)];
        let parts = self.add(T::MakeArray, parts);
        self.coerce(parts, Conversion::Key)
    }

    /// Applies a term to the keys of some sequences, and returns the values for the keys in its result.
    fn on_keys(&mut self, term: T, sequences: &[TermId], element: &Shape) -> Result<TermId> {
        let mut arguments = Vec::new();
        for sequence in sequences {
            let to_key = self.add_function(|this, variable| {
                let value = this.add_variable(variable);
                Ok(this.as_key(value, element))
            })?;
            arguments.push(self.add(T::Map, [*sequence, to_key]));
        }
        let keys = self.add(term, arguments);

        let to_value = self.add_function(|this, variable| {
            let key = this.add_variable(variable);
            Ok(this.coerce(key, Conversion::FromKeys))
        })?;
        Ok(self.add(T::Map, [keys, to_value]))
    }

    /// The `copy` of a term `distinct`, with only one of several equal values.
    pub(super) fn distinct_values(&mut self, id: TermId, copy: TermId, shape: &Shape) -> Result<TermId> {
        // The documents of a table differ in their primary keys, and may be too many for an array.
        let has_documents = self.source.optargs(id).is_empty() && self.is_selection(self.source.args(id)[0]);
        let element = shape.element();
        if has_documents || self.key_places(&element).is_null() {
            return Ok(copy);
        }
        self.on_keys(T::Distinct, &[copy], &element)
    }

    fn is_selection(&self, mut id: TermId) -> bool {
        while let (T::Filter | T::Between | T::GetAll | T::OrderBy | T::Limit | T::Skip, [input, ..]) =
            (self.source.term_type(id), self.source.args(id))
        {
            id = *input;
        }
        self.source.term_type(id) == T::Table
    }

    /// A term on sets whose result has a shape. `None` if it is another term, or needs no keys.
    pub(super) fn set_operation(
        &mut self,
        term: T,
        set: TermId,
        arguments: &[TermId],
        shape: &Shape,
    ) -> Result<Option<TermId>> {
        let is_on_sets = matches!(
            term,
            T::Difference | T::SetDifference | T::SetIntersection | T::SetUnion | T::SetInsert
        );
        let (true, &[other]) = (is_on_sets, arguments) else { return Ok(None) };
        let element = shape.element();
        if self.term_type(other) == T::Args || self.key_places(&element).is_null() {
            return Ok(None);
        }

        if term == T::SetInsert {
            let other = self.add(T::MakeArray, [other]);
            return self.on_keys(T::SetUnion, &[set, other], &element).map(Some);
        }
        self.on_keys(term, &[set, other], &element).map(Some)
    }

    /// The argument with which `contains`, `count` or `offsetsOf` finds a value: a function, if it has intervals.
    pub(super) fn sought(&mut self, value: TermId, shape: &Shape) -> Result<TermId> {
        if !shape.has_intervals() || matches!(self.term_type(value), T::Args | T::Javascript) {
            return Ok(value);
        }
        self.add_function(|this, variable| {
            let operands = [this.add_variable(variable), value].map(|operand| this.by_length(operand, shape));
            Ok(this.add(T::Eq, operands))
        })
    }
}
