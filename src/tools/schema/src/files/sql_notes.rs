//! The setting `sql`, which has stored functions, triggers, views, types and the original texts of definitions.
//!
//! SQL ignores all notes of a table if one is malformed, so a slip in a file would switch off its triggers. The build
//! without SQL lacks its types, and therefore their shape is repeated here.

use photondb_datum::{Datum, Text};
use photondb_restore::{items, text};

use super::document::{Document, child};
use crate::error::Mistake;
use crate::model::{fields, with_field};

/// The notes about the identity and the history of one server's table.
const LOCAL_NOTES: [&str; 2] = ["oid", "versions"];
/// The flags of a view that SQL only notes while they are set.
const OMITTED_FLAGS: [&str; 2] = ["calls_functions", "is_unpopulated"];
/// Makes writes of other protocols fire triggers. It follows from the other notes.
const RUNS_ON_WRITES: &str = "runs_on_writes";
/// The function that stands for a check which only SQL can evaluate.
pub(crate) const CHECK_OF_SQL: &str = "(_, row) => true";
/// The comment of a materialized view that a plan has created and not yet filled.
pub(crate) const UNREFRESHED: &str = "Not filled yet. Run `photondb schema apply` again.";

enum Shape {
    Flag,
    Whole,
    Words,
    OneOf(&'static [&'static str]),
    List(&'static Shape),
    Tuple(&'static [Shape]),
    /// Any keys.
    Map(&'static Shape),
    /// Some of these keys.
    Record(&'static [(&'static str, Shape)]),
    /// All of these keys.
    Complete(&'static [(&'static str, Shape)]),
    /// One of some words, or one of some keys.
    Variant(&'static [&'static str], &'static [(&'static str, Shape)]),
}

use Shape::{Complete, Flag, List, Map, OneOf, Record, Tuple, Variant, Whole, Words};

const TYPE: Shape = Tuple(&[Whole, Whole]);
const OBJECT_NAME: Shape = Complete(&[("database", Words), ("name", Words)]);
const TRANSLATION: Shape = Complete(&[("sql", Words), ("reql", Words)]);
const ENUMERATION: Shape = Complete(&[("oid", Whole), ("name", Words), ("labels", List(&Words))]);
const ROUTINE_TYPE: Shape =
    Variant(&["any_element", "any_array", "record", "trigger"], &[("value", Whole), ("row", OBJECT_NAME)]);

const COLUMN: Shape = Record(&[
    ("type", TYPE),
    ("default", TRANSLATION),
    ("generated", Words),
    ("identity", Complete(&[("is_always", Flag), ("start", Whole)])),
    ("sequence_name", Words),
    ("used_sequences", List(&Words)),
    ("owned_sequences", List(&Words)),
    ("enumeration", ENUMERATION),
    ("scale_min", Whole),
    ("comment", Words),
]);

const INDEX: Shape = Record(&[
    ("parts", List(&Tuple(&[Words, Words]))),
    ("predicate", Words),
    ("method", Variant(&["ordered", "lexemes", "empty"], &[("text", Words), ("vector", Words)])),
    ("access_method", Words),
    ("is_unique", Flag),
    ("is_constraint", Flag),
    ("are_nulls_equal", Flag),
    ("field_prefix", Words),
    ("columns", List(&Tuple(&[Words, Flag]))),
    ("reql", Words),
]);

const PARAMETER: Shape = Record(&[
    ("name", Words),
    ("mode", OneOf(&["in", "out", "in_out", "variadic", "table"])),
    ("ty", ROUTINE_TYPE),
    ("default", Words),
]);

const FUNCTION: Shape = Record(&[
    ("parameters", List(&PARAMETER)),
    ("result", ROUTINE_TYPE),
    ("is_set", Flag),
    ("language", OneOf(&["sql", "plpgsql"])),
    ("body", Words),
    ("stability", OneOf(&["immutable", "stable", "volatile"])),
    ("is_strict", Flag),
    ("owner", Words),
    ("is_definer", Flag),
    ("settings", List(&Tuple(&[Words, List(&Words)]))),
    ("grants", Map(&Flag)),
    ("hints", Map(&Words)),
    ("comment", Words),
]);

const TRIGGER: Shape = Record(&[
    ("name", Words),
    ("timing", OneOf(&["before", "after"])),
    ("events", List(&OneOf(&["insert", "delete", "update"]))),
    ("columns", List(&Words)),
    ("is_for_rows", Flag),
    ("old_table", Words),
    ("new_table", Words),
    ("condition", Words),
    ("function", OBJECT_NAME),
    ("arguments", List(&Words)),
    ("state", OneOf(&["enabled", "disabled", "replica", "always"])),
    ("author", Words),
    ("comment", Words),
]);

const NOTES: Shape = Record(&[
    ("infers_columns", Flag),
    ("comment", Words),
    ("primary_key", Words),
    ("columns", Map(&COLUMN)),
    ("checks", Map(&TRANSLATION)),
    ("foreign_keys", Map(&Tuple(&[Flag, Flag]))),
    ("unique_keys", Map(&Flag)),
    ("indexes", Map(&INDEX)),
    (
        "view",
        Complete(&[
            ("query", Words),
            ("is_materialized", Flag),
            ("columns", List(&Tuple(&[Words, TYPE]))),
            ("calls_functions", Flag),
            ("is_unpopulated", Flag),
        ]),
    ),
    ("enumeration", ENUMERATION),
    (
        "sequence",
        Complete(&[
            ("type", TYPE),
            ("start", Whole),
            ("increment", Whole),
            ("minimum", Whole),
            ("maximum", Words),
        ]),
    ),
    ("functions", List(&FUNCTION)),
    ("triggers", List(&TRIGGER)),
    ("comments", Map(&Words)),
]);

/// Checks the notes in a file, and returns their normal form.
pub(super) fn read(document: &Document, notes: &Datum) -> Result<Datum, Mistake> {
    check(document, "sql", notes, &NOTES)?;

    let is_enabled = |trigger: &Datum| text(trigger, "state").as_deref() != Some("disabled");
    let runs_on_writes = items(notes.get("triggers")).iter().any(is_enabled)
        || fields(notes.get("columns")).iter().any(|(_, column)| column.get("generated").is_some())
        || fields(notes.get("indexes")).iter().any(|(_, index)| index.get("field_prefix").is_some())
        || fields(notes.get("checks"))
            .iter()
            .any(|(_, it)| text(it, "reql").as_deref() == Some(CHECK_OF_SQL));
    Ok(with_field(&portable(notes), RUNS_ON_WRITES, runs_on_writes.then_some(Datum::Bool(true))))
}

/// The normal form of a server's notes.
pub(crate) fn portable(notes: &Datum) -> Datum {
    LOCAL_NOTES.iter().fold(without_nulls(notes, &NOTES), |notes, name| with_field(&notes, name, None))
}

/// What [`portable`] leaves out.
pub(crate) fn local(notes: Option<Datum>) -> Vec<(Text, Datum)> {
    fields(notes).into_iter().filter(|(name, _)| LOCAL_NOTES.contains(&name.as_str())).collect()
}

/// The notes as a file has them.
pub(super) fn without_derived(notes: &Datum) -> Datum {
    with_field(notes, RUNS_ON_WRITES, None)
}

/// TOML has no null, and SQL reads a missing key of a record in the same way.
fn without_nulls(value: &Datum, shape: &Shape) -> Datum {
    match (shape, value) {
        (List(inner), Datum::Array(elements)) => {
            Datum::array(elements.iter().map(|it| without_nulls(&it, inner)))
        }
        (Map(inner), Datum::Object(map)) => {
            Datum::object(map.iter().map(|(key, value)| (key, without_nulls(&value, inner))))
        }
        (Record(keys), Datum::Object(record)) => {
            let present = record.iter().filter(|(_, value)| !value.is_null());
            Datum::object(present.map(|(key, value)| {
                match keys.iter().find(|(known, _)| *known == key.as_str()) {
                    Some((_, inner)) => (key, without_nulls(&value, inner)),
                    None => (key, value),
                }
            }))
        }
        _ => value.clone(),
    }
}

fn check(document: &Document, place: &str, value: &Datum, shape: &Shape) -> Result<(), Mistake> {
    let expect = |fits: bool, what: &str| if fits { Ok(()) } else { Err(document.expected(place, what)) };
    let element = |position: usize, value: Datum, shape: &Shape| {
        check(document, &format!("{place}[{position}]"), &value, shape)
    };
    match (shape, value) {
        (Flag, _) => expect(value.as_bool().is_some(), "true or false"),
        (Whole, _) => expect(value.as_number().is_some_and(|number| number.fract() == 0.0), "a whole number"),
        (Words, _) => expect(value.as_str().is_some(), "a string"),
        // A text index without a language.
        (Variant(_, [("text", _), ..]), _) if *value == Datum::object([("text", Datum::Null)]) => Ok(()),
        (Variant(_, keys), Datum::Object(object)) if object.len() == 1 => {
            check(document, place, value, &Record(keys))
        }
        (OneOf(words) | Variant(words, _), _) => expect(
            value.as_str().is_some_and(|word| words.contains(&word)),
            &format!("one of {}", words.join(", ")),
        ),
        (List(inner), Datum::Array(elements)) => {
            elements.iter().enumerate().try_for_each(|(position, value)| element(position, value, inner))
        }
        (List(_), _) => expect(false, "a list"),
        (Tuple(shapes), Datum::Array(elements)) if elements.len() == shapes.len() => elements
            .iter()
            .enumerate()
            .try_for_each(|(position, value)| element(position, value, &shapes[position])),
        (Tuple(shapes), _) => expect(false, &format!("a list of {} values", shapes.len())),
        (Map(inner), _) => {
            let entries = document.fields(place, Some(value.clone()))?;
            entries.iter().try_for_each(|(key, value)| check(document, &child(place, key), value, inner))
        }
        (Record(keys) | Complete(keys), _) => {
            document.check_keys(place, value, &keys.iter().map(|(key, _)| *key).collect::<Vec<_>>())?;
            keys.iter().try_for_each(|(key, inner)| match value.get(key) {
                Some(value) => check(document, &child(place, key), &value, inner),
                None => expect(
                    matches!(shape, Record(_)) || OMITTED_FLAGS.contains(key),
                    &format!("the key `{key}`"),
                ),
            })
        }
    }
}
