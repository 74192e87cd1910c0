//! Recognising a file whose only document contains the real documents.

use photondb_datum::{Datum, Object};

use crate::Format;
use crate::message::{Advice, Message, OptionName, excerpt};

/// Maximum number of objects around the documents, as in `{"hits": {"hits": […]}}`.
const DEPTH_MAX: usize = 3;
/// An object with one of these fields is a document of its own.
const KEYS: [&str; 2] = ["id", "_id"];

/// The note for an object that mostly consists of an array of documents, or of documents by key.
/// `primary_key` is that of the table which receives it.
pub fn note(value: &Datum, primary_key: Option<&str>) -> Option<Message> {
    let mut object = value.as_object().filter(|object| !object.is_pseudo())?.clone();
    if KEYS.into_iter().chain(primary_key).any(|key| object.contains_key(key)) {
        return None;
    }
    if object.get("type").as_ref().and_then(Datum::as_str) == Some("FeatureCollection") {
        let advice =
            Advice::set(OptionName::Format, Format::GeoJson.name(), "import each feature as a document");
        return Some(Message::new("the GeoJSON collection is imported as one document").with(advice));
    }
    let mut path: Vec<String> = Vec::new();
    for _ in 0..DEPTH_MAX {
        if are_documents_by_key(&object) {
            let place = if path.is_empty() { "it".to_owned() } else { format!("`{}`", path.join(".")) };
            return Some(Message::new(format!(
                "the file is imported as one document, although {place} holds {} objects by key, as exports of Firebase do; to import each as a document, save them as an array",
                object.len()
            )));
        }
        let is_nested = |value: &Datum| value.is_plain_object() || value.as_array().is_some();
        let nested = object.iter().filter(|(_, value)| is_nested(value));
        let (name, largest) = nested.max_by_key(|(_, value)| value.packed_bytes())?;
        path.push(excerpt(&name));
        match largest {
            Datum::Object(inner) => object = inner,
            Datum::Array(items) if !items.is_empty() && items.iter().all(|item| item.is_plain_object()) => {
                return Some(Message::new(format!(
                    "the file is imported as one document, although `{}` holds an array of objects ({}); to import each as a document, save only that array",
                    path.join("."),
                    items.len()
                )));
            }
            _ => return None,
        }
    }
    None
}

/// Whether all values are objects, and the first two have a field in common.
fn are_documents_by_key(object: &Object) -> bool {
    let mut values = object.values();
    let (Some(Datum::Object(first)), Some(Datum::Object(second))) = (values.next(), values.next()) else {
        return false;
    };
    object.values().all(|value| value.is_plain_object()) && first.keys().any(|key| second.contains_key(&key))
}
