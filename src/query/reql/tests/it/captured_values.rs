//! Stored functions with captured values. The blobs follow the source code of RethinkDB 2.4.4, and were not recorded.

use photondb_base::{Random, SeededRandom, varint};
use photondb_reql::index_function::{IndexFunction, decode_write_hook};
use photondb_reql::{decode_term, encode};

/// `row => row(captured).downcase()` and `row => [captured]`.
const FIELD_BODY: &str = "[142,[[170,[[10,[[1,2,0]],0],[10,[[1,1,0]],0]],0]],0]";
const ARRAY_BODY: &str = "[2,[[10,[[1,1,0]],0]],0]";

fn function(scope: &[u8], parameters: &[i64], body: &str) -> Vec<u8> {
    let names: Vec<u8> = parameters.iter().flat_map(|number| number.to_le_bytes()).collect();
    let length = (body.len() as u32 + 1).to_le_bytes();
    [&[0], scope, &[parameters.len() as u8], &names, &length, body.as_bytes(), &[0; 5]].concat()
}

/// An index function with the parameter 2, which has captured the variable 1.
fn index(value: &[u8], body: &str) -> Vec<u8> {
    let scope = [&[1], &1i64.to_le_bytes()[..], value, &[1, 0, 0, 0, 0]].concat();
    [&b"$reql_index_function$\x09\x07\x07\x07"[..], &function(&scope, &[2], body), &[0, 0]].concat()
}

fn with_length(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![tag];
    varint::write(content.len() as u64, &mut bytes);
    [&bytes[..], content].concat()
}

/// Values, each with its term.
fn values() -> Vec<(Vec<u8>, &'static str)> {
    let time = b"\x03\x12\x1f\x0b$reql_type$\x06\x04TIME\x0aepoch_time\x08\x05\x08timezone\x06\x06+01:00";
    vec![
        (vec![3], "null"),
        (vec![2, 1], "true"),
        ([&[4], &1.5f64.to_le_bytes()[..]].concat(), "1.5"),
        (vec![7, 0xac, 2], "-300"),
        (with_length(6, "é".as_bytes()), r#""é""#),
        (with_length(9, &[0xff]), r#"{"$reql_type$":"BINARY","data":"/w=="}"#),
        (vec![1, 2, 13, 14], "[2,[[180],[181]]]"),
        (vec![5, 1, 1, b'a', 3], r#"{"a":null}"#),
        (with_length(10, &[3, 2, 5, 8, 1, 10, 1, 0, 11, 1, 0]), "[2,[1,[2,[]],{}]]"),
        (with_length(11, time), r#"{"$reql_type$":"TIME","epoch_time":5,"timezone":"+01:00"}"#),
    ]
}

fn assert_reads_as(blob: &[u8], body: &str) {
    let index = IndexFunction::decode(blob).expect(body);
    let expected = decode_term(format!("[69,[[2,[2]],{body}]]").as_bytes()).expect(body);
    assert_eq!(encode(&index.function, index.function.root()), encode(&expected, expected.root()), "{body}");
    assert_eq!(IndexFunction::decode(&index.encode().expect(body)), Ok(index));
}

#[test]
fn values_of_all_types_become_constants() {
    assert_reads_as(&index(b"\x06\x04name", FIELD_BODY), r#"[142,[[170,[[10,[2]],"name"]]]]"#);
    for (value, term) in values() {
        assert_reads_as(&index(&value, ARRAY_BODY), &format!("[2,[{term}]]"));
    }
}

#[test]
fn offsets_grow_with_their_array() {
    for (length, offset_bytes) in [(249, 1), (250, 2), (65_527, 2), (65_528, 4)] {
        let text = "x".repeat(length);
        let content =
            [&[2], &1u32.to_le_bytes()[..offset_bytes], &[3], &with_length(6, text.as_bytes())].concat();
        assert_reads_as(
            &index(&with_length(10, &content), ARRAY_BODY),
            &format!(r#"[2,[[2,[null,"{text}"]]]]"#),
        );
    }
}

#[test]
fn a_write_hook_can_capture_the_row_of_an_outer_function() {
    let hook =
        function(&[0, 1, 0, 0, 0, 1, 8, 7], &[2, 3, 4], r#"[35,[[10,[[1,4,0]],0],[3,{"a":[13,[],0]},0]],0]"#);
    let expected = decode_term(br#"[69,[[2,[2,3,4]],[35,[[10,[4]],{"a":7}]]]]"#).expect("a function");
    assert_eq!(decode_write_hook(&[&b"$reql_write_hook_function$"[..], &hook].concat()), Ok(expected));
}

#[test]
fn depth_and_size_are_limited() {
    let refusal = |blob: Vec<u8>| IndexFunction::decode(&blob).expect_err("a limit").to_string();
    assert!(refusal(index(&[1; 100_000], ARRAY_BODY)).contains("too deep"));
    let many_uses = format!("[2,[{}],0]", [ARRAY_BODY; 200].join(","));
    assert!(refusal(index(&with_length(6, &[b'x'; 100_000]), &many_uses)).contains("too large"));
}

#[test]
fn damaged_values_are_refused_or_can_be_stored() {
    let random = SeededRandom::new(1);
    for (value, _) in values() {
        let blob = index(&value, ARRAY_BODY);
        assert!((0..blob.len()).all(|end| IndexFunction::decode(&blob[..end]).is_err()));

        for _ in 0..2_000 {
            let mut damaged = value.clone();
            damaged[random.below(value.len() as u64) as usize] = random.below(256) as u8 >> random.below(8);
            if let Ok(index) = IndexFunction::decode(&index(&damaged, ARRAY_BODY)) {
                assert_eq!(IndexFunction::decode(&index.encode().expect("it was read")), Ok(index));
            }
        }
    }
}
