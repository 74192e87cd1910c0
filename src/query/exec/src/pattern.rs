//! Object patterns, as in `filter({a: 1})`.

use photondb_base::stack::descend;
use photondb_datum::{Datum, DatumRef, FieldLookup, Object, PseudoType, pseudo};
use photondb_reql::TermId;

use crate::error::{EvalError, Result};
use crate::value::wrong_type;

/// A pattern that matches objects with certain fields and equal values. Nested objects are also
/// compared field by field, including times and geometries.
pub(crate) enum Pattern {
    Fields(Vec<(FieldLookup, ValuePattern)>),
    /// `r.literal(value)`: the whole value must be equal.
    Literal(Datum),
    /// `r.literal()`, which has no value to compare with.
    EmptyLiteral,
}

/// The required value of a field.
pub(crate) enum ValuePattern {
    Equal(Datum),
    /// An object that must match a nested pattern.
    Object(Datum, Pattern),
}

/// The result of a comparison.
pub(crate) enum Match<'a> {
    Yes,
    No,
    /// The field with this name is missing.
    Absent(&'a str),
    /// The pattern has fields, but the value is not an object.
    NoObject,
}

/// The locations of errors of a pattern.
#[derive(Clone, Copy)]
pub(crate) struct PatternSites {
    pub(crate) absent: TermId,
    pub(crate) no_object: TermId,
}

impl Pattern {
    pub(crate) fn new(object: &Object) -> Self {
        if object.pseudo_type() == Some(PseudoType::Literal) {
            return pseudo::literal_value(object).flatten().map_or(Self::EmptyLiteral, Self::Literal);
        }
        let field = |(name, value)| (FieldLookup::new(name), ValuePattern::new(value));
        descend(object.depth(), || Self::Fields(object.iter().map(field).collect()))
    }

    /// The object from which [`Pattern::new`] creates the same pattern.
    pub(crate) fn to_object(&self) -> Object {
        match self {
            Self::Fields(fields) => {
                let field = |(field, wanted): &(FieldLookup, ValuePattern)| {
                    let (ValuePattern::Equal(value) | ValuePattern::Object(value, _)) = wanted;
                    (field.name().clone(), value.clone())
                };
                fields.iter().map(field).collect()
            }
            Self::Literal(value) => pseudo::literal(Some(value.clone())),
            Self::EmptyLiteral => pseudo::literal(None),
        }
    }

    /// Compares a value. The first missing or different field determines the result.
    pub(crate) fn compare(&self, value: DatumRef<'_>) -> Match<'_> {
        let fields = match self {
            Self::Fields(fields) => fields,
            Self::Literal(wanted) => return Match::of(wanted.view() == value),
            Self::EmptyLiteral => return Match::Absent("value"),
        };
        let DatumRef::Object(object) = value else {
            return if fields.is_empty() { Match::Yes } else { Match::NoObject };
        };
        for (field, wanted) in fields {
            let Some(found) = field.of(object) else { return Match::Absent(field.name()) };
            match wanted.compare(found) {
                Match::Yes => {}
                other => return other,
            }
        }
        Match::Yes
    }
}

/// A pattern may be too deeply nested to be dropped recursively on one stack.
impl Drop for Pattern {
    fn drop(&mut self) {
        if let Self::Fields(fields) = self
            && fields.iter().any(|(_, wanted)| matches!(wanted, ValuePattern::Object(..)))
        {
            let fields = std::mem::take(fields);
            descend(usize::MAX, || drop(fields));
        }
    }
}

impl ValuePattern {
    pub(crate) fn new(value: Datum) -> Self {
        match value {
            Datum::Object(object) => {
                let pattern = Pattern::new(&object);
                Self::Object(Datum::Object(object), pattern)
            }
            other => Self::Equal(other),
        }
    }

    pub(crate) fn compare(&self, found: DatumRef<'_>) -> Match<'_> {
        match (self, found) {
            (Self::Equal(wanted), found) => Match::of(wanted.view() == found),
            (Self::Object(wanted, pattern), DatumRef::Object(_)) => {
                descend(wanted.depth(), || pattern.compare(found))
            }
            (Self::Object(..), _) => Match::No,
        }
    }
}

impl Match<'_> {
    fn of(equal: bool) -> Self {
        if equal { Self::Yes } else { Self::No }
    }

    /// Whether a row matches, or the error of `filter`. The option `default` of `filter` determines
    /// the result for missing fields, and for null instead of an object.
    pub(crate) fn into_result(self, row: &Datum, sites: PatternSites) -> Result<bool> {
        match self {
            Self::Yes => Ok(true),
            Self::No => Ok(false),
            Self::Absent(name) => {
                Err(EvalError::absent(format!("No attribute `{name}` in object.")).at(sites.absent))
            }
            Self::NoObject => Err(wrong_type("OBJECT", row).at(sites.no_object)),
        }
    }
}

#[cfg(test)]
mod tests {
    use photondb_datum::json::{ParseLimits, parse};

    use super::*;

    fn json(text: &str) -> Datum {
        parse(text.as_bytes(), ParseLimits::default()).unwrap()
    }

    /// Returns the result of a comparison as text.
    fn compared(pattern: &str, value: &str) -> String {
        let Datum::Object(object) = json(pattern) else { panic!("{pattern}") };
        match Pattern::new(&object).compare(json(value).view()) {
            Match::Yes => "yes".to_owned(),
            Match::No => "no".to_owned(),
            Match::Absent(name) => format!("no {name}"),
            Match::NoObject => "no object".to_owned(),
        }
    }

    #[test]
    fn objects_match_field_by_field() {
        const TIME: &str = r#"{"$reql_type$":"TIME","epoch_time":5,"timezone":"+00:00"}"#;
        const ELSEWHERE: &str = r#"{"$reql_type$":"TIME","epoch_time":5,"timezone":"+01:00"}"#;
        const LITERAL: &str = r#"{"$reql_type$":"LITERAL","value":{"c":2}}"#;
        const ROW: &str = r#"{"a":1,"b":{"c":2,"d":3},"e":[1]}"#;
        let at = |time: &str| format!(r#"{{"at":{time}}}"#);
        let cases = [
            ("{}", ROW, "yes"),
            ("{}", "5", "yes"),
            (r#"{"a":1}"#, ROW, "yes"),
            (r#"{"a":1}"#, "5", "no object"),
            (r#"{"a":2,"x":1}"#, ROW, "no"),
            (r#"{"x":1}"#, ROW, "no x"),
            (r#"{"e":[1]}"#, ROW, "yes"),
            (r#"{"b":{"c":2}}"#, ROW, "yes"),
            (r#"{"b":{"x":1}}"#, ROW, "no x"),
            (r#"{"b":{}}"#, ROW, "yes"),
            (r#"{"a":{}}"#, ROW, "no"),
            (r#"{"a":{"c":2}}"#, ROW, "no"),
            (&format!(r#"{{"b":{LITERAL}}}"#), ROW, "no"),
            (&format!(r#"{{"b":{LITERAL}}}"#), r#"{"b":{"c":2}}"#, "yes"),
            (LITERAL, r#"{"c":2}"#, "yes"),
            (r#"{"$reql_type$":"LITERAL","value":5}"#, "5", "yes"),
            // Inside of an object, a literal is only equal to objects.
            (r#"{"a":{"$reql_type$":"LITERAL","value":1}}"#, ROW, "no"),
            (r#"{"$reql_type$":"LITERAL"}"#, ROW, "no value"),
            // Equal times can have different time zones. They are compared like all other fields.
            (TIME, ROW, "no $reql_type$"),
            (TIME, TIME, "yes"),
            (&at(TIME), &at(TIME), "yes"),
            (&at(TIME), &at(ELSEWHERE), "no"),
            (r#"{"at":{"epoch_time":5}}"#, &at(TIME), "yes"),
        ];
        for (pattern, value, expected) in cases {
            assert_eq!(compared(pattern, value), expected, "{pattern} of {value}");
        }
    }

    #[test]
    fn null_counts_as_missing() {
        let sites = PatternSites { absent: TermId::default(), no_object: TermId::default() };
        for (row, is_absent) in [(Datum::Null, true), (Datum::from(5), false)] {
            assert_eq!(Match::NoObject.into_result(&row, sites).unwrap_err().is_absent(), is_absent);
        }
    }
}
