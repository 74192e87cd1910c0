//! The parsers of `tsvector` and `tsquery`, and what makes them of words. The first byte selects a configuration. A query
//! and a text follow, divided by the first line break.

use photondb_datum::Datum;
use photondb_sql_functions::{Call, resolve_function};
use photondb_sql_value::search::{Configuration, Matcher, TsQuery, TsVector};
use photondb_sql_value::{FixedEnvironment, Kind, SqlState, Type, Value};
use photondb_table::IndexMethod;
use photondb_text::LexemeMethod;

/// Marks that no text contains, because they are removed from it.
const MARKS: [char; 2] = ['\u{e000}', '\u{e001}'];

pub(crate) fn check(bytes: &[u8]) {
    let Some((selector, rest)) = bytes.split_first() else { return };
    let configurations: Vec<_> = Configuration::all().collect();
    let configuration = configurations[usize::from(*selector) % configurations.len()];
    let input = String::from_utf8_lossy(rest).replace(MARKS, "").replace('\0', "");
    let (search, text) = input.split_once('\n').unwrap_or((&input, &input));

    let of_words = configuration.vector([text]).expect("a short text has a vector");
    let pair = Datum::array([configuration.name(), text].map(Datum::from));
    let mut vectors = vec![(of_words, pair)];
    vectors.extend(TsVector::parse(text).map(|vector| (vector, Datum::from(text))));

    let web_query = configuration.web_query(search).expect("every search of a user is valid");
    let others = [TsQuery::parse(search), configuration.query(search), configuration.phrase_query(search)];
    for query in others.into_iter().flatten().chain([web_query]) {
        let printed = query.to_string();
        let read = TsQuery::parse(&printed).expect("the text of a query is valid");
        assert_eq!(read.to_string(), printed);

        for (vector, indexed) in &vectors {
            check_vector(vector, &query, indexed);
        }
        check_headline(configuration, text, &printed);
    }
}

fn check_vector(vector: &TsVector<'_>, query: &TsQuery, indexed: &Datum) {
    let vector_text = vector.to_string();
    let query_text = query.to_string();
    assert_eq!(TsVector::parse(&vector_text).as_ref(), Ok(vector));

    let is_candidate = LexemeMethod.matches(&query_text.as_str().into(), &Datum::array([indexed.clone()]));
    assert!(
        is_candidate.expect("a valid query") || !Matcher::new(query).matches(vector),
        "the index lacks a match"
    );

    for name in ["ts_rank", "ts_rank_cd"] {
        let rank = call(name, &[(Kind::Tsvector, &vector_text), (Kind::Tsquery, &query_text)]);
        assert!(rank.and_then(|rank| rank.as_float()).is_some_and(|rank| rank.is_finite() && rank >= 0.0));
    }
}

fn check_headline(configuration: Configuration, text: &str, query: &str) {
    let headline = |options: &str| {
        let arguments = [
            (Kind::Regconfig, configuration.name()),
            (Kind::Text, text),
            (Kind::Tsquery, query),
            (Kind::Text, options),
        ];
        call("ts_headline", &arguments)
    };
    let whole = headline(&format!("HighlightAll=true, StartSel={}, StopSel={}", MARKS[0], MARKS[1]));
    assert_eq!(
        whole.as_ref().and_then(Value::as_text).map(|whole| whole.replace(MARKS, "")).as_deref(),
        Some(text)
    );
    assert!(headline("MaxWords=4, MinWords=2").is_some());
    assert!(headline("MaxWords=4, MinWords=2, MaxFragments=2").is_some());
    drop(headline(text));
}

/// The result of a function, unless it refuses its arguments.
fn call(name: &str, arguments: &[(Kind, &str)]) -> Option<Value> {
    let (types, arguments): (Vec<Type>, Vec<Value>) =
        arguments.iter().map(|(kind, text)| (Type::new(*kind), Value::text(text))).unzip();
    let resolution = resolve_function(name, &types).expect(name);
    let environment = &FixedEnvironment::default();
    let result = resolution.function.call(&Call {
        arguments: &arguments,
        types: &types,
        result: resolution.result,
        environment,
    });
    result.inspect_err(|error| assert_ne!(error.state(), SqlState::INTERNAL_ERROR)).ok()
}
