//! Documents inside of a JSON document: wrapped arrays and maps by key.

use photondb_datum::Datum;
use photondb_files::{DocumentPath, Format, ReadOptions};
use proptest::prelude::{any, proptest};

use super::{json, read_with};

fn read_at(text: &str, path: Option<&str>) -> Result<(Datum, String), String> {
    let options =
        ReadOptions { documents: path.map(|path| path.parse().expect("a path")), ..ReadOptions::default() };
    read_with(text.as_bytes(), Format::Json, &options)
        .map(|(documents, notes)| (Datum::array(documents), notes.join("\n")))
}

#[test]
fn a_wrapper_without_data_of_its_own_is_opened() {
    for (text, expected) in [
        (r#"{"data": [{"a": 1}, null, {"a": 2}]}"#, r#"[{"a":1},{"a":2}]"#),
        (r#"{"shop": {"users": [{"id": 1}]}}"#, r#"[{"id":1}]"#),
        (r#"{"1": null, "2": {"a": 1}, "3": {"b": 2}}"#, r#"[{"id":"2","a":1},{"id":"3","b":2}]"#),
        (r#"{"data": []}"#, "[]"),
        (
            r#"{"-NbXq3kLmZpQrStUvWxY": {"a": 1}, "-NaXq3kLmZpQrStUvWxY": {"a": 2}}"#,
            r#"[{"id":"-NbXq3kLmZpQrStUvWxY","a":1},{"id":"-NaXq3kLmZpQrStUvWxY","a":2}]"#,
        ),
        (r#"{"users": {"1": {"id": 1}, "2": {"id": 2}}}"#, r#"[{"id":1},{"id":2}]"#),
    ] {
        let (documents, notes) = read_at(text, None).expect("reads");
        assert_eq!(documents, json(expected));
        assert!(notes.contains("use as_written"), "{notes}");
    }
}

#[test]
fn a_doubtful_wrapper_stays_and_its_note_names_the_option() {
    for (text, note) in [
        (r#"{"took": 1, "hits": {"hits": [{"a": 1}]}}"#, "documents=hits.hits"),
        (r#"{"status": "shipped", "items": [{"a": 1}]}"#, "documents=items"),
        (r#"{"total": 19.9, "items": [{"a": 1}]}"#, "documents=items"),
        (r#"{"total": 2, "data": [{"a": 1}, {"a": 1}]}"#, "documents=data"),
        (r#"{"items": [{"price": 20}]}"#, "documents=items"),
        (r#"{"ipv4": {"on": true}, "ipv6": {"on": false}}"#, "documents=. "),
        (r#"{"users": {"1": {}, "2": {}}, "pages": {"1": {}, "2": {}}}"#, "documents=pages"),
        (r#"{"users": {"1": {}, "2": {}}, "status": {"1": "away"}}"#, "documents=users"),
        (r#"{"0": {"0": 1, "1": 2}, "1": {"0": "a", "1": "b"}}"#, "orient"),
        (r#"{"tags": []}"#, ""),
        (r#"{"a.b": [{"a": 1}], "c": [{"a": 1}]}"#, "documents=/a.b"),
        (r#"{"billing": {"city": 1}, "shipping": {"city": 2}}"#, "documents=. "),
        (r#"{"id": 1, "items": [{"a": 1}]}"#, ""),
        (r#"{"items": [{"a": 1}]}, {"items": [{"a": 2}]}"#, ""),
    ] {
        let (documents, notes) = read_at(text, None).expect("reads");
        assert_eq!(documents, json(&format!("[{text}]")));
        assert!(notes.contains(note) && notes.is_empty() == note.is_empty(), "{text}: {notes}");
    }
}

#[test]
fn a_path_that_does_not_fit_is_an_error() {
    for (text, expected) in [
        (r#"{"x": {"data": [{}]}}"#, "no array or object at `data`"),
        ("{\"data\": [{},\n 5]}", "line 2: `data` contains a value that is not a document"),
        (r#"{"data": {"a": "text"}}"#, "not a document"),
        (r#"{"data": [{"a": 1},"#, "ends before"),
        (r#"{"data": {"a": {"id": "b"}}}"#, "use key_field="),
    ] {
        let error = read_at(text, Some("data")).expect_err(text);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn notes_name_what_is_left_out() {
    let pages = "{\"data\": [{}]}\n{\"items\":\n[{}]}\n{\"data\": []}\n{\"data\": null}";
    let (documents, notes) = read_at(pages, Some("data")).expect("reads");
    assert_eq!(documents, json("[{}]"));
    assert!(notes.contains("2, first on line 2 (data); these are skipped"), "{notes}");
}

#[test]
fn long_integers_of_mongodb_are_exact_before_the_first_marked_type() {
    for (text, expected) in [
        (r#"{"_id": 9007199254740993}"#, r#"[{"_id":"9007199254740993"}]"#),
        (r#"{"n": 9007199254740993, "_id": {"$oid": "x"}}"#, r#"[{"n":"9007199254740993","_id":"x"}]"#),
    ] {
        assert_eq!(read_at(text, None).expect("reads").0, json(expected));
    }
}

#[test]
fn types_of_mongodb_are_converted_on_evidence_or_request() {
    for text in [
        r#"{"id": 1, "at": {"$date": 5}}"#,
        r#"{"id": 1, "e": {"$code": 404}}"#,
        r#"{"_id": 1, "e": {"$code": 404}}"#,
    ] {
        let (documents, notes) = read_at(text, None).expect("reads");
        assert_eq!(documents, json(&format!("[{text}]")));
        assert!(notes.contains("stay objects"), "{notes}");
    }
    let requested = ReadOptions { extended_json: true, ..ReadOptions::default() };
    let (documents, _) = read_with(br#"{"at": {"$date": 5}}"#, Format::Json, &requested).expect("reads");
    assert!(documents[0].get("at").is_some_and(|at| at.is_time()));
    let error = read_with(br#"{"at": {"$date": "soon"}}"#, Format::Json, &requested).expect_err("no date");
    assert!(error.contains("not a valid $date"), "{error}");
}

#[test]
fn many_entries_are_documents_unless_they_may_be_columns() {
    for (entry, count) in [(r#"{"name": "a", "size": 1}"#, 10), (r#"{"ann": 1, "bob": 2}"#, 1)] {
        let entries: Vec<String> = ('a'..='j').map(|key| format!("\"{key}\": {entry}")).collect();
        let (documents, _) = read_at(&format!("{{{}}}", entries.join(",")), None).expect("reads");
        assert_eq!(documents.as_array().map(|documents| documents.len()), Some(count));
    }
}

proptest! {
    #[test]
    fn any_names_lead_to_the_documents(outer in r#"[a.~/"\\{\[:,é-]{0,5}"#, key in any::<String>()) {
        let document = Datum::object([("text", Datum::string(outer.as_str()))]);
        let map = Datum::object([(key.as_str(), document)]);
        let decoy = Datum::object([(outer.as_str(), map.clone())]);
        let page = Datum::object([(outer.as_str(), map), ("decoy", decoy)]).print();
        let path = DocumentPath(vec![outer.clone()]).to_string();
        let (documents, _) = read_at(&format!("{page} // }}\n{page}"), Some(&path)).expect("reads");
        let expected = Datum::object([("id", Datum::string(key)), ("text", Datum::string(outer))]);
        assert_eq!(documents, Datum::array([expected.clone(), expected]));
    }
}
