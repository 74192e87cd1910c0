//! The messages of FluxionDB's clients. An input is read as an envelope, as the payload of every type, and as a pattern.

use photondb_fluxion::message::{Envelope, KINDS, Kind, Payload};
use photondb_fluxion::pattern::Pattern;
use serde_json::Value;

pub(crate) fn check(bytes: &[u8]) {
    let Ok(text) = str::from_utf8(bytes) else { return };
    check_payload(text);
    check_pattern(text);
    if let Some(envelope) = Envelope::read(text) {
        // The other parser has a lower limit of depth.
        if let Ok(expected) = serde_json::from_str::<Value>(text) {
            assert_eq!(expected["id"], envelope.id);
            assert_eq!(expected["type"], envelope.name);
            assert_eq!(expected["data"], envelope.payload);
        }
        check_payload(&envelope.payload);
    }
}

fn check_payload(text: &str) {
    for (_, kind) in KINDS {
        let Ok(Payload { fields, records }) = Payload::read(kind, text) else { continue };
        if kind == Kind::Latest {
            [&fields.doc, &fields.wanted, &fields.unwanted].into_iter().for_each(|text| check_pattern(text));
        }
        let (Kind::Insert, Ok(Value::Array(expected))) = (kind, serde_json::from_str(text)) else { continue };
        assert_eq!(records.len(), expected.len());
        for (record, expected) in records.iter().zip(expected) {
            for (name, read) in [("col", &record.col), ("doc", &record.doc)] {
                assert_eq!(read, expected[name].as_str().unwrap_or_default());
            }
            match expected.get("data") {
                None => assert_eq!(record.data, ""),
                Some(Value::String(text)) => assert_eq!(record.data, text.as_str()),
                Some(json) => {
                    assert_eq!(serde_json::from_str::<Value>(&record.data).ok().as_ref(), Some(json))
                }
            }
            assert!(expected["ts"].as_i64().is_none_or(|ts| ts == record.ts));
        }
    }
}

fn check_pattern(text: &str) {
    match Pattern::new(text) {
        Ok(literal @ Pattern::Literal(_)) => assert!(literal.is_found_in(text)),
        Ok(regex) => {
            assert!(text.starts_with('/'));
            // These flags do nothing.
            let same = format!("{text}ms");
            assert_eq!(Pattern::new(&same).map(|same| same.is_found_in(text)), Ok(regex.is_found_in(text)));
        }
        Err(_) => assert!(text.starts_with('/')),
    }
}
