//! Recognising a file whose only document contains the real documents.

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
/// An object with this many similar objects is a map, whatever its keys are.
const MAP_ENTRIES_MIN: usize = 10;
/// An object with one of these fields is a document of its own.
const KEYS: [&str; 2] = ["id", "_id"];
/// The fields in which web services describe a page of results, in lower case and without punctuation.
const PAGE_FIELDS: &str = "count cursor error errors hasmore limit links meta metadata next nextcursor nextpage \
    nextpagetoken object odatacontext odatacount odatanextlink offset ok page pageinfo pages pagesize pagination paging \
    perpage prev previous skip status success total totalcount totalpages totalresults totalrows";

/// The objects that such fields may contain, besides each other.
const PAGE_PARTS: [&str; 4] = ["cursors", "first", "last", "self"];
/// The `status` of a page. Another text, such as `shipped`, is data.
const PAGE_STATUSES: [&str; 3] = ["ok", "success", "200"];
/// An empty array with one of these names is a page without documents.
const RESULT_FIELDS: [&str; 6] = ["data", "items", "records", "results", "rows", "value"];

/// An array or a map of documents inside a document.
pub struct Collection {
    pub path: DocumentPath,
    documents: usize,
    /// Whether the document around it has no data of its own.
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

fn search(value: &Datum, path: &mut Vec<String>, is_whole_content: bool, found: &mut Vec<Collection>) {
    let mut add = |documents, is_whole_content| {
        found.push(Collection { path: DocumentPath(path.clone()), documents, is_whole_content });
    };
    match value {
        Datum::Array(items) if items.iter().all(|item| item.is_plain_object() || item.is_null()) => {
            let documents = items.iter().filter(Datum::is_plain_object).count();
            let is_page =
                is_whole_content && path.last().is_some_and(|name| RESULT_FIELDS.contains(&name.as_str()));
            if documents > 0 || is_page {
                add(documents, is_whole_content);
            }
        }
        Datum::Object(object) if are_documents_by_key(object) => {
            let documents = object.values().filter(Datum::is_plain_object).count();
            let is_map = documents >= MAP_ENTRIES_MIN || object.keys().all(|key| is_id(&key));
            add(documents, is_whole_content && is_map);
            if !is_map {
                search_fields(object, path, false, found);
            }
        }
        Datum::Object(object) if !object.is_pseudo() => search_fields(object, path, is_whole_content, found),
        _ => {}
    }
}

fn search_fields(
    object: &Object,
    path: &mut Vec<String>,
    is_whole_content: bool,
    found: &mut Vec<Collection>,
) {
    if path.len() == DEPTH_MAX {
        return;
    }
    let content: Vec<_> = object.iter().filter(|(name, value)| is_content(name, value)).collect();
    for (name, value) in content.iter().filter(|(name, _)| name.len() <= NAME_BYTES_MAX) {
        path.push(name.to_string());
        search(value, path, is_whole_content && content.len() == 1, found);
        path.pop();
    }
}

/// Whether a field holds data, and does not only describe a page of results.
fn is_content(name: &str, value: &Datum) -> bool {
    match value {
        Datum::Array(items) if !items.is_empty() => true,
        Datum::Object(object) if has_entries(object) => true,
        Datum::Number(amount) if amount.fract() != 0.0 => true,
        Datum::String(status) if name.eq_ignore_ascii_case("status") => {
            !PAGE_STATUSES.iter().any(|known| known.eq_ignore_ascii_case(status))
        }
        _ => !is_page_field(name),
    }
}

/// Whether an object has values by id, or objects that are not part of the description of a page.
fn has_entries(object: &Object) -> bool {
    object.iter().any(|(key, value)| {
        is_id(&key) || value.is_plain_object() && !is_page_field(&key) && !PAGE_PARTS.contains(&key.as_str())
    })
}

fn is_id(key: &str) -> bool {
    key.starts_with('-') || key.bytes().any(|byte| byte.is_ascii_digit())
}

fn is_page_field(name: &str) -> bool {
    let letters =
        || name.bytes().filter(|byte| !byte.is_ascii_punctuation()).map(|byte| byte.to_ascii_lowercase());
    PAGE_FIELDS.split(' ').any(|known| letters().eq(known.bytes()))
}

/// Whether all values are objects or null, and they have ids as keys or the first two share a field.
fn are_documents_by_key(object: &Object) -> bool {
    let values = || object.values().filter(|value| !value.is_null());
    let Some(Datum::Object(first)) = values().next() else { return false };
    let is_similar = |second: Datum| first.keys().any(|key| second.get(&key).is_some());
    object.len() > 1
        && values().all(|value| value.is_plain_object())
        && (object.keys().all(|key| is_id(&key)) || values().nth(1).is_some_and(is_similar))
}

/// The note for a wrapper of which only the documents at a path are imported.
pub fn opened_note(mut value: Datum, path: &DocumentPath) -> Message {
    let mut others = Vec::new();
    for name in &path.0 {
        let keys = value.as_object().into_iter().flat_map(Object::keys);
        others.extend(keys.filter(|key| key.as_str() != name).map(|key| format!("`{}`", excerpt(&key))));
        value = value.get(name).unwrap_or(Datum::Null);
    }
    let mut text = format!("the documents are those in {}", place(path));
    if !others.is_empty() {
        text += &format!(" (left out: {})", others.join(", "));
    }
    Message::new(text).with(Advice::as_written("import the file as one document"))
}

/// The note for a value that is imported as one document, although it has these collections.
pub fn note(value: &Datum, collections: &[Collection]) -> Option<Message> {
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
