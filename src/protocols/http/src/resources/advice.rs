//! Notes and errors about files, as sentences with URL parameters and as data for programs.

use photondb_datum::{Datum, json};
use photondb_files::{Advice, FileError, Message, Setting, SettingValue};

use super::documents::escape;
use crate::error::HttpError;

/// Writes settings as a query string.
pub(super) fn query_string(settings: &[Setting]) -> String {
    let parameters = settings.iter().map(|Setting { option, value }| {
        let name = option.as_str();
        match value {
            SettingValue::On => format!("{name}=true"),
            // Lists of types stay readable. These two characters need no escape in a query string.
            SettingValue::Exact(value) => {
                format!("{name}={}", escape(value.as_bytes()).replace("%2C", ",").replace("%3A", ":"))
            }
            SettingValue::Placeholder(value) => format!("{name}={value}"),
            SettingValue::Unspecified => name.to_owned(),
        }
    });
    format!("?{}", parameters.collect::<Vec<String>>().join("&"))
}

/// Names options in words, for texts that an interface with its own controls shows.
fn in_words(settings: &[Setting]) -> String {
    let names: Vec<String> =
        settings.iter().map(|setting| setting.option.as_str().replace('_', " ")).collect();
    format!("the option \"{}\"", names.join("\" and \""))
}

/// Adds the fields `notes` and `note_details` to a summary, if there are notes.
pub(super) fn with_notes(summary: Datum, notes: &[Message]) -> Datum {
    match summary {
        Datum::Object(summary) if !notes.is_empty() => {
            let sentences = notes.iter().map(|note| Datum::string(note.render(query_string)));
            let summary = summary.with("notes".into(), Datum::array(sentences));
            Datum::Object(summary.with("note_details".into(), Datum::array(notes.iter().map(details))))
        }
        summary => summary,
    }
}

/// The response for a file that cannot be read. `sentence` is the whole message.
pub(super) fn refusal(error: &FileError, sentence: String) -> HttpError {
    let mut message = error.message(in_words);
    if let Some(line) = error.line_number() {
        message.text = format!("line {line}: {}", message.text);
    }
    let details = json::to_string(&details(&message)).ok().and_then(|text| serde_json::from_str(&text).ok());
    HttpError::bad_request(sentence).with_details(details)
}

/// A message whose text names no parameters, with its advice as data.
fn details(message: &Message) -> Datum {
    let setting = |Setting { option, value }: &Setting| {
        let value = match value {
            SettingValue::On => Some(("value", Datum::from("true"))),
            SettingValue::Exact(value) => Some(("value", Datum::from(value.as_str()))),
            SettingValue::Placeholder(_) | SettingValue::Unspecified => None,
        };
        Datum::object([("parameter", Datum::from(option.as_str()))].into_iter().chain(value))
    };
    let advice = message.advice.iter().map(|Advice { settings, purpose }| {
        Datum::object([
            ("purpose", Datum::from(purpose.as_str())),
            ("settings", Datum::array(settings.iter().map(setting))),
        ])
    });
    Datum::object([("text", Datum::from(message.text.as_str())), ("advice", Datum::array(advice))])
}
