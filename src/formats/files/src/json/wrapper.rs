//! Recognising a file whose only document contains the real documents.
//!
//! Such a wrapper is only opened on firm evidence, and never if a field would be left out.

use std::mem::discriminant;

use photondb_datum::{Datum, Object};

use super::path::DocumentPath;
use crate::Format;
use crate::message::{Advice, Message, OptionName, excerpt};

/// Maximum number of objects around the documents, as in `{"hits": {"hits": […]}}`.
const DEPTH_MAX: usize = 3;
/// Maximum number of collections that a note offers.
const CHOICES_MAX: usize = 5;
/// Maximum length of a name on the path to a collection, in bytes.
const NAME_BYTES_MAX: usize = 256;
/// This many objects are documents, whatever their array or their keys are called.
const DOCUMENTS_MIN: usize = 10;
/// An object with one of these fields is a document of its own.
const KEYS: [&str; 2] = ["id", "_id"];
/// Minimum length of a key that a program has generated, such as a UUID or a key of Firebase.
const GENERATED_KEY_BYTES_MIN: usize = 20;
/// The names under which web services return their documents.
const RESULT_FIELDS: [&str; 6] = ["data", "documents", "records", "results", "rows", "value"];

/// An array or a map of documents inside a document.
pub struct Collection {
    pub path: DocumentPath,
    documents: usize,
    /// Whether its objects are documents beyond doubt, and there is nothing else around it.
    is_whole_content: bool,
}

/// The collections of an object without a key, largest first. `primary_key` is that of the table
/// which receives it.
pub fn collections(value: &Datum, primary_key: Option<&str>) -> Vec<Collection> {
    let mut found = Vec::new();
    if value.is_plain_object() && !KEYS.into_iter().chain(primary_key).any(|key| value.get(key).is_some()) {
        search(value, &mut Vec::new(), true, &mut found);
    }
    found.sort_by_key(|collection| std::cmp::Reverse(collection.documents));
    found.truncate(CHOICES_MAX);
    found
}

/// The collection that is all that a file has to offer, if there is no doubt about it.
pub fn whole_content(collections: &[Collection]) -> Option<&DocumentPath> {
    collections.iter().find(|collection| collection.is_whole_content).map(|collection| &collection.path)
}

fn search(value: &Datum, path: &mut Vec<String>, is_alone: bool, found: &mut Vec<Collection>) {
    let mut add = |documents, is_certain| {
        let is_whole_content = is_alone && is_certain;
        found.push(Collection { path: DocumentPath(path.clone()), documents, is_whole_content });
    };
    match value {
        Datum::Array(items) if items.iter().all(|item| item.is_plain_object() || item.is_null()) => {
            let documents = || items.iter().filter(Datum::is_plain_object);
            let count = documents().count();
            let is_result = path.last().is_some_and(|name| RESULT_FIELDS.contains(&name.as_str()));
            let have_keys = documents().all(|document| own_key(&document).is_some());
            if count > 0 || is_result && is_alone {
                add(count, is_result || have_keys || count >= DOCUMENTS_MIN);
            }
        }
        Datum::Object(object) if are_numbered_columns(object) => {}
        Datum::Object(object) if are_documents_by_key(object) => {
            let is_map = is_certain_map(object);
            add(entries(object).count(), is_map);
            if !is_map {
                search_fields(object, path, false, found);
            }
        }
        Datum::Object(object) if !object.is_pseudo() => search_fields(object, path, is_alone, found),
        _ => {}
    }
}

fn search_fields(object: &Object, path: &mut Vec<String>, is_alone: bool, found: &mut Vec<Collection>) {
    if path.len() == DEPTH_MAX {
        return;
    }
    for (name, value) in object.iter().filter(|(name, _)| name.len() <= NAME_BYTES_MAX) {
        path.push(name.to_string());
        search(&value, path, is_alone && object.len() == 1, found);
        path.pop();
    }
}

fn own_key(document: &Datum) -> Option<Datum> {
    KEYS.into_iter().find_map(|key| document.get(key))
}

/// The values of a map that are objects.
fn entries(map: &Object) -> impl Iterator<Item = Object> {
    map.values().filter_map(|value| value.as_object().cloned())
}

fn is_number(key: &str) -> bool {
    !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a key is a number or was generated. A name with a digit, such as `ipv4`, is neither.
fn is_id(key: &str) -> bool {
    let is_generated = key.len() >= GENERATED_KEY_BYTES_MIN
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
        && (key.starts_with('-') || key.bytes().filter(u8::is_ascii_digit).count() > 1 && !key.contains('_'));
    is_number(key) || is_generated
}

/// Whether all values are objects or null, and they have ids as keys or the first two share a field.
fn are_documents_by_key(object: &Object) -> bool {
    let Some(first) = entries(object).next() else { return false };
    let is_similar = |second: Object| first.keys().any(|key| second.contains_key(&key));
    object.len() > 1
        && object.values().all(|value| value.is_plain_object() || value.is_null())
        && (object.keys().all(|key| is_id(&key)) || entries(object).nth(1).is_some_and(is_similar))
}

/// Whether the entries have ids or repeat their keys, or else are many, alike, and no columns.
fn is_certain_map(map: &Object) -> bool {
    let repeats_key = |key: &str, value: &Datum| own_key(value).is_some_and(|own| own.as_str() == Some(key));
    if map.iter().all(|(key, value)| is_id(&key) || repeats_key(&key, &value)) {
        return true;
    }
    let Some(first) = entries(map).next() else { return false };
    entries(map).count() >= DOCUMENTS_MIN
        && entries(map).all(|entry| entry.keys().any(|key| first.contains_key(&key)))
        && !are_columns(map)
}

/// Whether the entries may be columns with a value for each row: they have the same keys, and each has one type.
fn are_columns(map: &Object) -> bool {
    let Some(first) = entries(map).next() else { return false };
    let has_one_type = |entry: &Object| {
        let mut types = entry.values().filter(|value| !value.is_null()).map(|value| discriminant(&value));
        types.next().is_none_or(|first| types.all(|other| other == first))
    };
    entries(map).all(|entry| entry.keys().eq(first.keys()) && has_one_type(&entry))
}

/// Whether all entries have the same numbers as keys, as the default of pandas' `to_json` writes its columns.
fn are_numbered_columns(map: &Object) -> bool {
    let Some(first) = entries(map).next().filter(|first| !first.is_empty()) else { return false };
    first.keys().all(|key| is_number(&key))
        && first.values().any(|value| !value.is_plain_object())
        && map.values().all(|entry| entry.as_object().is_some_and(|entry| entry.keys().eq(first.keys())))
}

/// The note for a wrapper of which the documents at a path are imported.
pub fn opened_note(path: &DocumentPath) -> Message {
    Message::new(format!("the documents are those in {}", place(path)))
        .with(Advice::as_written("import the file as one document"))
}

/// The note for a value that is imported as one document, although it has these collections.
pub fn note(value: &Datum, collections: &[Collection]) -> Option<Message> {
    if value.as_object().is_some_and(are_numbered_columns) {
        return Some(Message::new(
            "the file is imported as one document, although its fields look like the columns that pandas writes; \
             for a document per row, write it with `to_json(orient=\"records\")`",
        ));
    }
    let largest = collections.first().filter(|largest| largest.documents > 0)?;
    if value.get("type").as_ref().and_then(Datum::as_str) == Some("FeatureCollection") {
        let advice =
            Advice::set(OptionName::Format, Format::GeoJson.name(), "import each feature as a document");
        return Some(Message::new("the GeoJSON collection is imported as one document").with(advice));
    }
    let text = format!(
        "the file is imported as one document, although {} holds objects that may be documents ({})",
        place(&largest.path),
        largest.documents
    );
    let advice = collections.iter().map(|Collection { path, .. }| {
        Advice::set(OptionName::Documents, path, &format!("import those of {}", place(path).replace('`', "")))
    });
    Some(Message { text, advice: advice.collect() })
}

/// Names a path in a sentence.
fn place(path: &DocumentPath) -> String {
    if path.0.is_empty() {
        "the outermost object".to_owned()
    } else {
        format!("`{}`", excerpt(&path.to_string()))
    }
}
