//! Reading a `traceparent` from its text, from options and from comments.

use fastrand::Rng;
use photondb_span::{SpanContext, parent_in_comment, without_option};
use serde_json::{Value, json};

const PARENT: &str = "00-0123456789abcdef0123456789abcdef-fedcba9876543210-01";
const ROUNDS: u64 = 2000;

fn random_parent(random: &mut Rng) -> SpanContext {
    let mut parent = SpanContext::new(random.u128(1..), random.u64(1..));
    parent.is_sampled = random.bool();
    parent.is_remote = true;
    parent
}

/// Replaces, inserts or removes one character.
fn damaged(text: &str, random: &mut Rng) -> String {
    let at = random.usize(..text.len());
    let new = ["", "-", "0", "f", "F", "+", "é", "'", "\"", "*/", "/*", ",", "]", "}"][random.usize(..14)];
    format!("{}{new}{}", &text[..at], &text[at + random.usize(..2)..])
}

#[test]
fn the_rules_of_the_standard_hold() {
    let later = format!("01{}-more", &PARENT[2..]);
    assert_eq!(SpanContext::parse(&later).map(|parent| parent.to_string()).as_deref(), Some(PARENT));

    let with_flags = |flags: &str| SpanContext::parse(&format!("{}{flags}", &PARENT[..53])).expect(flags);
    assert_eq!(
        ["00", "01", "02", "03"].map(|flags| with_flags(flags).is_sampled),
        [false, true, false, true]
    );

    for malformed in [
        String::new(),
        format!("{PARENT}-more"),
        format!("ff{}", &PARENT[2..]),
        PARENT.to_uppercase(),
        PARENT.replace("fedcba9876543210", &"0".repeat(16)),
        PARENT.replace("0123456789abcdef", &"0".repeat(16)),
    ] {
        assert_eq!(SpanContext::parse(&malformed), None, "{malformed}");
    }
}

#[test]
fn parents_are_read_as_written_and_never_guessed() {
    for seed in 0..ROUNDS {
        let mut random = Rng::with_seed(seed);
        let parent = random_parent(&mut random);
        assert_eq!(SpanContext::parse(&parent.to_string()), Some(parent), "{seed}");

        let mut sent = parent;
        sent.is_remote = random.bool();
        assert_eq!(SpanContext::from_frame(&sent.to_frame()), Some(sent), "{seed}");
        assert_eq!(SpanContext::from_frame(&sent.to_frame()[1..]), None, "{seed}");

        let text = damaged(&parent.to_string(), &mut random);
        if let Some(read) = SpanContext::parse(&text) {
            assert_eq!(read.to_string()[2..53], text[2..53], "{seed}");
        }
    }
}

#[test]
fn only_the_option_is_removed() {
    for seed in 0..ROUNDS {
        let mut random = Rng::with_seed(seed);
        let parent = random_parent(&mut random);
        let document =
            json!({ "traceparent": PARENT, "text": damaged(r#""traceparent":"x"}]"#, &mut random) });
        let term = if random.bool() { json!([56, [[15, ["t"]], document]]) } else { document };
        let mut options = json!({});
        for name in ["db", "noreply", "unit"].into_iter().take(random.usize(..4)) {
            options[name] = json!([14, [{ "traceparent": name }]]);
        }
        let plain = json!([1, term, options]);
        assert_eq!(without_option(plain.to_string().as_bytes()), None, "{seed}");
        assert_eq!(without_option(json!([1, term]).to_string().as_bytes()), None, "{seed}");

        options["traceparent"] = parent.to_string().into();
        let query = json!([1, term, options]);
        let query = if random.bool() { format!("{query}") } else { format!("{query:#}") };
        let (rest, read) = without_option(query.as_bytes()).expect("the option");
        assert_eq!(
            (serde_json::from_slice::<Value>(&rest).ok(), read),
            (Some(plain), Some(parent)),
            "{seed}"
        );

        // A malformed query must keep its error.
        let query = damaged(&query, &mut random);
        if serde_json::from_str::<Value>(&query).is_err() && !query.contains('\\') {
            assert_eq!(without_option(query.as_bytes()), None, "{seed}");
        }
    }
}

#[test]
fn a_malformed_option_is_removed_and_numbers_keep_their_digits() {
    let removed = without_option(br#"[1,[2,[1.10,9007199254740993]],{"traceparent":null}]"#);
    assert_eq!(removed, Some((b"[1,[2,[1.10,9007199254740993]],{}]".to_vec(), None)));
}

#[test]
fn comments_count_only_at_the_ends_of_a_statement() {
    for seed in 0..ROUNDS {
        let mut random = Rng::with_seed(seed);
        let parent = random_parent(&mut random);
        let mut pairs = vec!["route='%2Fa%2Cb'".to_owned(), "tracestate='a%3D1'".to_owned()];
        pairs.truncate(random.usize(..3));
        pairs.insert(random.usize(..=pairs.len()), format!("traceparent='{parent}'"));
        let comment = format!("/*{}*/", pairs.join([",", ", "][random.usize(..2)]));

        let end = ["", ";", " ;\n"][random.usize(..3)];
        for sql in [
            format!("SELECT '/*' {comment}{end}"),
            format!("SELECT 1; {comment}"),
            format!(" {comment} SELECT 1 /* other */{end}"),
        ] {
            assert_eq!(parent_in_comment(&sql), Some(parent), "{sql}");

            let sql = damaged(&sql, &mut random);
            let read = parent_in_comment(&sql);
            assert!(read.is_none_or(|read| sql.contains(&read.to_string()[2..53])), "{sql}");
        }
        assert_eq!(parent_in_comment(&format!("SELECT $${comment}$${end}")), None, "{seed}");
    }
}
