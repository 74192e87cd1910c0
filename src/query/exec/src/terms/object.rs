//! Creating objects, reading fields, merging.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_datum::{Datum, DatumRef, FieldLookup, Object, ObjectBuilder, PseudoType, Text, pseudo};
use photondb_plan::{Input, Operation};
use photondb_reql::{ErrorKind, TermId};

use crate::encoding::{Decoded, Decoder, Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::{self, Invocation};
use crate::memory::{Purpose, Reservation};
use crate::row_expression::{self, Fallback};
use crate::sequence::{RowTransform, Sequence, Stage};
use crate::terms::{order, transform};
use crate::value::{Kind, Value};

/// The names of terms in messages.
const GET_FIELD: &str = "get_field";
const BRACKET: &str = "bracket";

/// A field of a row, as in `getField`. For an array, the fields of its elements.
pub(crate) fn field(row: &Datum, name: &str) -> Result<Datum> {
    match row {
        Datum::Array(items) => {
            let fields =
                items.iter().filter_map(|item| field_of_element(&item, name, "get_field").transpose());
            fields.collect::<Result<Vec<_>>>().map(Datum::from)
        }
        row => plain(row, "get_field", None)?.get(name).ok_or_else(|| missing(name, row)),
    }
}

/// The field of an element of a sequence. `None` if it is missing.
fn field_of_element(row: &Datum, name: &str, term: &str) -> Result<Option<Datum>> {
    match row {
        Datum::Object(object) if !object.is_pseudo() => Ok(object.get(name)),
        // Null is treated like a missing field.
        Datum::Null => Ok(None),
        other => element(other, term, None).map(|_| None),
    }
}

fn missing(name: &str, row: &Datum) -> EvalError {
    EvalError::no_attribute(name, row)
}

/// An error about the type of a value. For null, it is an error about something missing. If
/// messages cannot show the value, returns the error for that.
pub(super) fn about(found: &Datum, message: String) -> EvalError {
    if let Err(error) = found.check_printable() {
        return error.into();
    }
    let kind = if found.is_null() { ErrorKind::NonExistence } else { ErrorKind::QueryLogic };
    EvalError::new(kind, message)
}

/// The row as an object whose fields can be read.
pub(super) fn plain<'a>(row: &'a Datum, term: &str, accepted: Option<PseudoType>) -> Result<&'a Object> {
    let Datum::Object(object) = row else {
        let printed = row.print_truncated();
        return Err(about(row, format!("Cannot perform {term} on a non-object non-sequence `{printed}`.")));
    };
    if object.is_pseudo() && object.pseudo_type() != accepted {
        let message = format!("Cannot call `{term}` on objects of type `{}`.", row.type_name());
        return Err(EvalError::logic(message));
    }
    Ok(object)
}

/// Returns a row of a sequence as an object whose fields a term may read.
pub(super) fn element<'a>(row: &'a Datum, term: &str, accepted: Option<PseudoType>) -> Result<&'a Object> {
    if let Datum::Array(_) = row {
        return Err(EvalError::logic(format!("Cannot perform {term} on a sequence of sequences.")));
    }
    plain(row, term, accepted)
}

/// The first argument of a term that takes an object or a sequence of objects.
pub(super) enum Subject {
    /// An object that the term accepts.
    Object(Datum),
    Rows(Sequence),
}

/// Classifies the first argument of a term that takes an object or a sequence of objects. Errors
/// refer to the argument.
pub(super) fn subject(value: Value, term: &str, accepted: Option<PseudoType>) -> Result<Subject> {
    let site = value.site;
    let datum = match value.kind {
        Kind::Datum(datum @ Datum::Array(_)) => {
            return Sequence::from_value(Value::datum(datum, site)).map(Subject::Rows);
        }
        Kind::Datum(datum) => datum,
        Kind::Row(row) => row.datum,
        kind @ (Kind::Database(_) | Kind::Function(_)) => {
            let printed = Value::new(kind, site).print()?;
            let message = format!("Cannot perform {term} on a non-object non-sequence `{printed}`.");
            return Err(EvalError::logic(message).at(site));
        }
        kind => return Sequence::from_value(Value::new(kind, site)).map(Subject::Rows),
    };
    plain(&datum, term, accepted).map_err(|error| match datum.check_printable() {
        Ok(()) => error.at(site),
        // The value cannot be printed: the error refers to the term, as in RethinkDB.
        Err(_) => error,
    })?;
    Ok(Subject::Object(datum))
}

/// Returns the value of a term after checking its depth, because the term may have nested its
/// arguments.
pub(super) fn answer_nested(call: &Invocation<'_>, datum: Datum) -> Result<Value> {
    datum.check_depth()?;
    call.answer(datum)
}

/// The fields of an object under construction, added in any order.
pub(super) enum Fields {
    Few(ObjectBuilder),
    /// Used from [`FIELDS_FEW_MAX`] fields on, where insertion into an array would be slow.
    Many(BTreeMap<Text, Datum>),
}

/// Number of fields from which they are kept in a tree.
const FIELDS_FEW_MAX: usize = 256;

impl Fields {
    pub(super) fn with_capacity(fields: usize) -> Self {
        Self::Few(ObjectBuilder::with_capacity(fields.min(FIELDS_FEW_MAX)))
    }

    fn get(&self, name: &Text) -> Option<&Datum> {
        match self {
            Self::Few(fields) => fields.get(name),
            Self::Many(fields) => fields.get(name),
        }
    }

    fn insert(&mut self, name: Text, value: Datum) {
        match self {
            Self::Few(fields) if fields.len() < FIELDS_FEW_MAX => {
                fields.insert(name, value);
            }
            Self::Few(fields) => {
                let mut many: BTreeMap<_, _> = std::mem::take(fields).build().iter().collect();
                many.insert(name, value);
                *self = Self::Many(many);
            }
            Self::Many(fields) => {
                fields.insert(name, value);
            }
        }
    }

    /// Fails if the name is there already. `what` is the object's name in the error.
    pub(super) fn insert_new(&mut self, what: &str, name: Text, value: Datum) -> Result<()> {
        if let Some(old) = self.get(&name) {
            old.check_printable().and(value.check_printable())?;
            let [name, old, new] =
                [Datum::String(name).print(), old.print_truncated(), value.print_truncated()];
            let message = format!("Duplicate key {name} in {what}.  (got {old} and {new} as values)");
            return Err(EvalError::logic(message));
        }
        self.insert(name, value);
        Ok(())
    }

    pub(super) fn into_datum(self) -> Result<Datum> {
        let fields = match self {
            Self::Few(fields) => fields,
            Self::Many(fields) => {
                let mut builder = ObjectBuilder::with_capacity(fields.len());
                builder.extend(fields);
                builder
            }
        };
        Ok(fields.into_datum()?)
    }
}

/// Builds an object from names and values; a name that occurs twice is an error. `what` is the
/// object's name in error messages.
pub(super) fn object_of(what: &str, pairs: impl Iterator<Item = Result<(Text, Datum)>>) -> Result<Datum> {
    let mut fields = Fields::with_capacity(pairs.size_hint().0);
    for pair in pairs {
        let (name, value) = pair?;
        fields.insert_new(what, name, value)?;
    }
    fields.into_datum()
}

/// Evaluates an object literal.
pub(crate) fn make_obj(call: &Invocation<'_>) -> Result<Value> {
    let mut fields = Fields::with_capacity(call.call.options.len());
    let mut held = Reservation::new(Purpose::Values);
    for (name, expression) in &call.call.options {
        let value = evaluate::datum(call.env, expression, call.frame)?;
        held.grow(&call.env.memory, value.unguarded_bytes())?;
        fields.insert(name.clone(), value);
    }
    drop(held);
    answer_nested(call, fields.into_datum()?)
}

/// `r.object("key", value, ..)`
pub(crate) fn object(call: &Invocation<'_>) -> Result<Value> {
    let count = call.count();
    if count % 2 == 1 {
        let message = format!("OBJECT expects an even number of arguments (but found {count}).");
        return Err(EvalError::logic(message));
    }
    let mut held = Reservation::new(Purpose::Values);
    let object = object_of(
        "object",
        (0..count).step_by(2).map(|position| {
            let name = call.value(position)?.into_text()?;
            if let (Input::ReplacedName, Some(accumulator)) = (call.call.input, call.frame.accumulator()) {
                accumulator.set_replaced(&name);
            }
            let value = call.datum(position + 1)?;
            held.grow(&call.env.memory, value.unguarded_bytes())?;
            Ok((name, value))
        }),
    )?;
    drop(held);
    answer_nested(call, object)
}

/// The argument of a term that accepts an object but no sequence.
fn only_object(call: &Invocation<'_>, term: &str) -> Result<Object> {
    let value = call.value(0)?;
    let site = value.site;
    match value.into_datum()? {
        Datum::Object(object) if !object.is_pseudo() => Ok(object),
        other => {
            let message = format!("Cannot call `{term}` on objects of type `{}`.", other.type_name());
            Err(EvalError::logic(message).at(site))
        }
    }
}

pub(crate) fn keys(call: &Invocation<'_>) -> Result<Value> {
    let object = only_object(call, "keys")?;
    call.answer(call.env.array(object.keys().map(Datum::String).collect())?)
}

pub(crate) fn values(call: &Invocation<'_>) -> Result<Value> {
    let object = only_object(call, "values")?;
    call.answer(call.env.array(object.values().collect())?)
}

/// The value of an argument that is already known and needs no evaluation.
fn ready<'a>(call: &Invocation<'a>, position: usize) -> Option<&'a Datum> {
    if position == 0 && call.first.is_some() {
        return None;
    }
    match &call.call.arguments.get(position)?.operation {
        Operation::Constant(datum) => Some(datum),
        Operation::Variable(slot) => call.frame.borrow(*slot),
        _ => None,
    }
}

/// Reads a field of a value that is already known. This is the fast path for the fields of rows: it
/// only copies the field, not the object.
fn ready_field(call: &Invocation<'_>) -> Option<Datum> {
    match (ready(call, 0)?, ready(call, 1)?) {
        (Datum::Object(object), Datum::String(name)) if !object.is_pseudo() => object.get(name),
        _ => None,
    }
}

pub(crate) fn get_field(call: &Invocation<'_>) -> Result<Value> {
    if let Some(value) = ready_field(call) {
        return call.answer(value);
    }
    let subject = subject(call.value(0)?, GET_FIELD, None)?;
    let name = call.value(1).and_then(Value::into_text);
    read_field(call, subject, name, GET_FIELD)
}

/// Returns the field of an object, or of each row that has it.
fn read_field(
    call: &Invocation<'_>,
    subject: Subject,
    name: Result<Text>,
    term: &'static str,
) -> Result<Value> {
    match subject {
        Subject::Object(row) => {
            let name = name?;
            let mut field = row.get(&name).ok_or_else(|| missing(&name, &row))?;
            drop(row);
            if let Some(accumulator) = call.frame.accumulator() {
                accumulator.release_field(name, &mut field, call.call.input);
            }
            call.answer(field)
        }
        Subject::Rows(rows) => {
            let field = FieldOfRows { lookup: name.map(FieldLookup::new), term, site: call.site };
            call.answer_sequence(rows.with(Stage::Apply(Arc::new(field))))
        }
    }
}

/// Returns the field of the rows that have it. An invalid field name is an error only if there is a
/// row.
pub(crate) struct FieldOfRows {
    lookup: Result<FieldLookup>,
    term: &'static str,
    site: TermId,
}

impl RowTransform for FieldOfRows {
    fn apply(&self, _: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>> {
        let field = match &self.lookup {
            Ok(lookup) => field_of_element(row, lookup.name(), self.term),
            Err(_) if row.is_null() => Ok(None),
            Err(error) => element(row, self.term, None).and_then(|_| Err(error.clone())),
        };
        field.map_err(|error| error.at(self.site))
    }

    fn answer<'a>(&'a self, row: DatumRef<'a>) -> std::result::Result<Option<DatumRef<'a>>, Fallback> {
        match row_expression::field(row, self.lookup.as_ref().map_err(|_| Fallback::Unsure)?) {
            Ok(value) => Ok(Some(value)),
            Err(Fallback::Absent) => Ok(None),
            Err(Fallback::Unsure) => Err(Fallback::Unsure),
        }
    }

    fn field(&self) -> Option<&Text> {
        self.lookup.as_ref().ok().map(FieldLookup::name)
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::FIELD_OF_ROWS);
        out.result(&self.lookup, |out, lookup| {
            out.bytes(lookup.name().as_bytes());
            Some(())
        })?;
        out.flag(self.term == BRACKET);
        out.site(self.site)
    }
}

impl FieldOfRows {
    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let lookup = input.result(|input| input.text().map(FieldLookup::new))?;
        let term = if input.flag()? { BRACKET } else { GET_FIELD };
        Ok(Self { lookup, term, site: input.site()? })
    }
}

/// `row("field")` and `sequence(position)`
pub(crate) fn bracket(call: &Invocation<'_>) -> Result<Value> {
    if let Some(value) = ready_field(call) {
        return call.answer(value);
    }
    let value = order::indexed_argument(call)?;
    let key = call.value(1)?;
    let site = key.site;
    match key.into_datum()? {
        Datum::String(name) => read_field(call, subject(value, BRACKET, None)?, Ok(name), BRACKET),
        Datum::Number(index) => {
            let item = transform::nth_of(call, value, Value::datum(Datum::Number(index), site))?;
            if let (Input::LastOfField, Some(accumulator)) = (call.call.input, call.frame.accumulator()) {
                accumulator.release_item(index as usize);
            }
            Ok(item)
        }
        other => {
            let found = other.type_name();
            let message =
                format!("Expected NUMBER or STRING as second argument to `bracket` but found {found}.");
            Err(about(&other, message))
        }
    }
}

/// `r.literal(value)`, which replaces a value in `merge` and `update` instead of being merged.
pub(crate) fn literal(call: &Invocation<'_>) -> Result<Value> {
    let value = if call.count() == 0 { None } else { Some(call.datum(0)?) };
    call.answer(Datum::Object(pseudo::literal(value)))
}

#[cfg(test)]
mod tests {
    use photondb_datum::json::{ParseLimits, parse};

    use super::*;

    fn json(text: &str) -> Datum {
        parse(text.as_bytes(), ParseLimits::default()).unwrap()
    }

    #[test]
    fn values_without_fields_are_errors() {
        let cases = [
            (json("\"a\""), "Cannot perform get_field on a non-object non-sequence `\"a\"`.", false),
            (json("null"), "Cannot perform get_field on a non-object non-sequence `null`.", true),
            (json("{}"), "No attribute `x` in object:\n{}", true),
            (
                pseudo::time(0.0, pseudo::TIME_ZONE_UTC),
                "Cannot call `get_field` on objects of type `PTYPE<TIME>`.",
                false,
            ),
        ];
        for (row, message, absent) in cases {
            let error = field(&row, "x").unwrap_err();
            assert_eq!((error.message(), error.is_absent()), (message, absent));
        }
    }

    #[test]
    fn fields_of_nested_sequences_are_those_of_their_elements() {
        assert_eq!(field(&json(r#"[{"x":1},{},null,{"x":2}]"#), "x").unwrap(), json("[1,2]"));
        let cases = [
            ("[3]", "Cannot perform get_field on a non-object non-sequence `3`."),
            ("[[3]]", "Cannot perform get_field on a sequence of sequences."),
        ];
        for (row, message) in cases {
            assert_eq!(field(&json(row), "x").unwrap_err().message(), message);
        }
    }

    #[test]
    fn objects_with_many_fields_are_sorted() {
        let pair = |n: u32| Ok((Text::from((n * 7919 % 1000).to_string()), Datum::from(n)));
        let built = object_of("object", (0..1000).map(pair)).unwrap();
        assert_eq!(built, Datum::Object((0..1000).map(|n| pair(n).unwrap()).collect()));
        let error = object_of("object", [0, 1, 1000].into_iter().map(pair)).unwrap_err();
        assert_eq!(error.message(), "Duplicate key \"0\" in object.  (got 0 and 1000 as values)");
    }
}
