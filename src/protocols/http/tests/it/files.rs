//! Inserts of files in various formats.

use crate::support::{Fixture, Reply, send};
use reqwest::{Method, StatusCode};
use serde_json::json;

const DOCUMENTS: &str = "/api/tables/t/documents";

async fn post(fixture: &Fixture, query: &str, kind: &str, body: Vec<u8>) -> Reply {
    let request = fixture.request(Method::POST, &format!("{DOCUMENTS}{query}"));
    send(request.header("content-type", kind).body(body)).await
}

fn utf_16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[tokio::test]
async fn tables_and_features_become_documents() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let table = "\u{feff}id;name;price\r\n1;Zoë;12,50\r\n2;Ann;n/a\r\n".as_bytes().to_vec();
    let preview = post(&fixture, "?preview=true", "text/csv", table.clone()).await.json();
    assert_eq!(preview["columns"][2], json!({ "name": "price", "type": "number" }), "{preview}");
    assert_eq!(preview["documents"][1], json!({ "id": 2, "name": "Ann" }), "nothing is written yet");
    let inserted = post(&fixture, "", "text/csv; charset=utf-8", table).await.json();
    assert_eq!(inserted["inserted"], json!(2), "{inserted}");
    assert!(inserted["notes"][0].as_str().is_some_and(|note| note.contains("`price`")), "{inserted}");
    let first = fixture.get(&format!("{DOCUMENTS}/1?json_key=true")).await.json();
    assert_eq!(first, json!({ "id": 1, "name": "Zoë", "price": 12.5 }));
    let unclear = post(&fixture, "", "text/csv", b"id,day\n3,12/11/2024\n".to_vec()).await;
    assert_eq!(unclear.status, StatusCode::BAD_REQUEST);
    assert!(unclear.text.contains("?dates=day-first"), "{}", unclear.text);
    let decided = post(&fixture, "?dates=day-first", "text/csv", b"id,day\n3,12/11/2024\n".to_vec()).await;
    assert_eq!(decided.json()["inserted"], json!(1));
    let features = r#"{"type": "FeatureCollection", "features": [
        {"type": "Feature", "id": 4, "geometry": {"type": "Point", "coordinates": [1, 2]}, "properties": {}}]}"#;
    let inserted = post(&fixture, "", "application/geo+json", features.into()).await.json();
    assert_eq!(inserted["inserted"], json!(1), "{inserted}");
    assert_eq!(fixture.result("r.table('t').get(4)('geometry').typeOf()").await, json!("PTYPE<GEOMETRY>"));
    fixture.stop().await;
}

#[tokio::test]
async fn json_is_accepted_in_other_encodings() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    for (id, kind) in [(1, "application/json"), (10, "application/x-ndjson"), (20, "application/jsonl")] {
        let text = |id: i32| format!("\u{feff}{{\"id\": {id}, \"name\": \"Zoë\"}}");
        for (id, body) in [(id, text(id).into_bytes()), (id + 1, utf_16(&text(id + 1)))] {
            let reply = post(&fixture, "", kind, body).await;
            assert!(reply.status.is_success(), "{kind}: {reply:?}");
            let document = fixture.get(&format!("{DOCUMENTS}/{id}?json_key=true")).await.json();
            assert_eq!(document["name"], json!("Zoë"), "{kind}");
        }
    }
    for (id, kind, text) in [
        (30, "application/x-ndjson", "[{\"id\": 30},\n{\"id\": 31}]"),
        (32, "application/x-ndjson", "{\"id\": 32}\r{\"id\": 33}\r"),
        (34, "application/x-ndjson", "// two \"\n{\"id\": 34,},\n{\"id\": 35},\n"),
        (36, "application/json", "[{\"id\": 36}, // two\n{\"id\": 37,},]"),
    ] {
        let reply = post(&fixture, "", kind, text.into()).await;
        assert_eq!(reply.json()["inserted"], json!(2), "{id}: {reply:?}");
    }
    let noted = post(&fixture, "", "application/x-ndjson", b"{\"id\": 40, \"n\": NaN}".to_vec()).await.json();
    assert!(noted["notes"][0].as_str().is_some_and(|note| note.contains("(NaN)")), "{noted}");
    let refused = post(&fixture, "", "application/json", b"{\"id\": 41, \"n\": NaN}".to_vec()).await;
    assert_eq!(refused.status, StatusCode::BAD_REQUEST, "only files may lose numbers");
    let wrong =
        post(&fixture, "", "application/x-ndjson", b"{\"id\": \"\xc3\xa9\"}\n{\"id\": \"\xff\"}\n".to_vec())
            .await;
    assert!(wrong.text.contains("line 2: the text is not UTF-8"), "{}", wrong.text);
    fixture.stop().await;
}

#[tokio::test]
async fn a_code_page_is_refused_before_the_first_insert() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let filler = format!("{{\"text\": \"{}\"}}\n", "a".repeat(400)).repeat(1001);
    let body = [filler.as_bytes(), b"{\"id\": \"Erd\xf5s\"}\n"].concat();
    let refused = post(&fixture, "", "application/x-ndjson", body.clone()).await;
    assert!(refused.text.contains("line 1002") && refused.text.contains("?encoding=NAME"), "{refused:?}");
    assert_eq!(fixture.result("r.table('t').count()").await, json!(0));

    post(&fixture, "?encoding=windows-1250", "application/x-ndjson", body).await;
    assert_eq!(fixture.result("r.table('t').get('Erdős')").await, json!({ "id": "Erdős" }));
    fixture.stop().await;
}

#[tokio::test]
async fn advice_names_parameters_that_work() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let table = b"1,Ann\n2,Bob\n".to_vec();
    let error = &post(&fixture, "", "text/csv", table.clone()).await.json()["error"];
    let advice = "use ?no_header=true&custom_header=NAME,NAME,... to import it as values";
    assert!(error["message"].as_str().is_some_and(|text| text.contains(advice)), "{error}");
    let settings = json!([{ "parameter": "no_header", "value": "true" }, { "parameter": "custom_header" }]);
    assert_eq!(error["details"]["advice"][0]["settings"], settings);
    let named = post(&fixture, "?no_header=true&custom_header=id,name", "text/csv", table).await;
    assert_eq!(named.json()["inserted"], json!(2), "{named:?}");

    let table = b"id;a&b, --c\n3;1.1\n4;1.10\n".to_vec();
    let preview = post(&fixture, "?preview=true", "text/csv", table.clone()).await.json();
    let query = "?types=auto,a%26b,%20--c:number";
    assert!(preview["notes"][0].as_str().is_some_and(|note| note.contains(query)), "{preview}");
    let typed = post(&fixture, &format!("{query}&preview=true"), "text/csv", table).await.json();
    assert_eq!(typed["documents"][1], json!({ "id": 4, "a&b, --c": 1.1 }), "{typed}");
    fixture.stop().await;
}

#[tokio::test]
async fn json_that_is_one_value_keeps_its_meaning() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let collection =
        r#"{"type": "FeatureCollection", "features": [{"type": "Feature"}, {"type": "Feature"}]}"#;
    for (text, note) in [
        (r#"{"n": 1}"#, None),
        (r#"{"n": 1234567890123456789}"#, Some("rounded integers")),
        (r#"{"n": {"$date": 5}}"#, Some("Extended JSON")),
        (collection, Some("?format=geojson")),
    ] {
        let reply = post(&fixture, "", "application/json", text.into()).await;
        let summary = reply.json();
        assert_eq!((reply.status, &summary["inserted"]), (StatusCode::CREATED, &json!(1)), "{text}");
        assert!(summary["generated_keys"].is_array(), "{summary}");
        let found = summary["notes"][0].as_str();
        assert!(
            note.map_or(found.is_none(), |note| found.is_some_and(|found| found.contains(note))),
            "{summary}"
        );
    }
    let broken = format!("[{}{{]", "{},".repeat(3000));
    assert_eq!(post(&fixture, "", "application/json", broken.into()).await.status, StatusCode::BAD_REQUEST);
    for kind in ["application/json", "application/x-ndjson"] {
        let preview = post(&fixture, "?preview=true", kind, br#"{"id": 1}"#.to_vec()).await.json();
        assert_eq!(preview["documents"], json!([{ "id": 1 }]), "{preview}");
    }
    assert_eq!(fixture.result("r.table('t').count()").await, json!(4), "neither inserts anything");
    let start =
        post(&fixture, "?preview=true&partial=true", "application/json", br#"[{"id": 1}, {"i"#.to_vec())
            .await;
    assert_eq!(start.json()["documents"], json!([{ "id": 1 }]), "{start:?}");
    fixture.stop().await;
}

#[tokio::test]
async fn applications_store_json_as_they_write_it() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t', {columns: [{name: 'n', type: 'numeric(20, 9)'}]})").await;
    for (id, kind, rest) in
        [(1, "application/x-ndjson", ""), (2, "application/json", ""), (3, "application/json", "{}")]
    {
        let fields = r#""_id": 1, "e": {"$code": 404}, "at": {"$date": 5}, "N": 1"#;
        let text = format!(r#"{{"id": {id}, {fields}, "n": 1234567890.123456789}}{rest}"#);
        let reply = post(&fixture, "", kind, text.into()).await;
        assert!(reply.status.is_success(), "{reply:?}");
        let expected = format!(r#"{{"id": {id}, {fields}, "n": "1234567890.123456789"}}"#);
        let stored = fixture.get(&format!("{DOCUMENTS}/{id}?json_key=true")).await.json();
        assert_eq!(stored, serde_json::from_str::<serde_json::Value>(&expected).expect("JSON"));
    }
    fixture.stop().await;
}

#[tokio::test]
async fn only_readers_of_a_table_learn_its_types() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    fixture.result("r.table('t').insert({id: 1, size: 12})").await;
    fixture.result("r.db('rethinkdb').table('users').insert({id: 'eve', password: 'p'})").await;
    let table = "id,size\n2,XL\n";
    let noted = post(&fixture, "?preview=true", "text/csv", table.into()).await;
    assert!(noted.text.contains("`size` has the type string in this file, but number"), "{noted:?}");
    let request =
        fixture.request(Method::POST, &format!("{DOCUMENTS}?preview=true")).basic_auth("eve", Some("p"));
    let unaware = send(request.header("content-type", "text/csv").body(table)).await;
    assert_eq!(unaware.json()["notes"], json!([]), "{unaware:?}");
    fixture.stop().await;
}

#[tokio::test]
async fn the_apostrophes_of_an_export_for_spreadsheets_can_be_removed() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t', {columns: [{name: 'text', type: 'text'}]})").await;
    let table = b"id,text\n1,'=1+1\n2,'tis\n".to_vec();
    let preview = post(&fixture, "?preview=true", "text/csv", table.clone()).await.json();
    assert_eq!(preview["documents"][0]["text"], "'=1+1");
    assert!(preview["notes"].to_string().contains("text_marks=true"), "{preview}");

    post(&fixture, "?text_marks=true", "text/csv", table).await;
    assert_eq!(fixture.result("r.table('t').orderBy('id')('text')").await, json!(["=1+1", "'tis"]));
    fixture.stop().await;
}
