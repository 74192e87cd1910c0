//! Compiled functions have the same results as the evaluator, or none.

use std::sync::Arc;

use photondb_base::ManualClock;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::packed::{self, Writer};
use photondb_datum::{Datum, DatumRef, pseudo};
use photondb_plan::{FunctionTemplate, lower_function};
use photondb_reql::text::TextQuery;
use photondb_reql::{TermType, decode_term};
use proptest::prelude::*;

use super::{Fallback, RowExpression, compile};
use crate::environment::Environment;
use crate::evaluate;
use crate::frame::Frame;
use crate::function::is_true;

fn environment() -> Arc<Environment> {
    Arc::new(Environment::detached(Arc::new(ManualClock::default())))
}

/// A function with the parameters `1` and `2`. `body` is in the wire format.
fn function(body: &str) -> Arc<FunctionTemplate> {
    let term = format!("[69,[[2,[1,2]],{body}]]");
    let ast = decode_term(term.as_bytes()).unwrap_or_else(|error| panic!("{body}: {}", error.message));
    lower_function(Arc::new(ast)).unwrap()
}

fn parse(text: &str) -> Datum {
    json::parse(text.as_bytes(), ParseLimits::default()).unwrap()
}

/// The result of a compiled function.
fn result(expression: &RowExpression, rows: &[DatumRef<'_>]) -> Result<Datum, Fallback> {
    if !expression.builds() {
        return expression.answer(rows).map(DatumRef::to_datum);
    }
    let mut out = Writer::new();
    expression.write(rows, &mut out)?;
    Ok(out.take_datum().unwrap())
}

/// Compares the results for some rows. Returns whether the compiled function has one.
fn agree(env: &Arc<Environment>, body: &str, template: &FunctionTemplate, rows: &[Datum]) -> bool {
    let Some(expression) = compile(env, template, &[]) else { return false };
    let frame = Frame::new(&[], rows);
    let evaluated = evaluate::datum(env, &template.body, frame);
    let views: Vec<_> = rows.iter().map(Datum::view).collect();
    match (result(&expression, &views), evaluated) {
        (Err(Fallback::Unsure), _) => return false,
        (Err(Fallback::Absent), Err(error)) => assert!(error.is_absent(), "{body} of {rows:?}: {error}"),
        (Ok(result), Ok(evaluated)) => {
            // The texts must be identical, including the sign of zeros.
            let text = |datum: &Datum| datum.print();
            assert_eq!(text(&result), text(&evaluated), "{body} of {rows:?}");
            if !expression.builds() {
                assert_eq!(expression.holds(&views), Ok(is_true(&evaluated)), "{body} of {rows:?}");
            }
        }
        (result, evaluated) => panic!("{body} of {rows:?}: {result:?}, evaluated to {evaluated:?}"),
    }
    true
}

#[test]
fn dates_and_their_parts_agree_with_the_evaluator() {
    let env = environment();
    for term in [
        TermType::Date,
        TermType::Year,
        TermType::Month,
        TermType::Day,
        TermType::DayOfWeek,
        TermType::DayOfYear,
    ] {
        let body = format!("[{},[[10,[1]]]]", term as u32);
        let template = function(&body);
        let has_result = |time: Datum| {
            let time = packed::decode(packed::encode(&time)).unwrap();
            agree(&env, &body, &template, &[time, Datum::Null])
        };

        for zone in ["+00:00", "-07:30", "+14:00"] {
            for seconds in [0.0, -0.001, -86_400.0, 27_000.0, 951_782_399.999, 1_735_689_600.0] {
                assert!(has_result(pseudo::time(seconds, zone)), "{body} of {seconds} {zone}");
            }
        }
        for other in [pseudo::time(1e15, "+00:00"), Datum::Null, parse(r#"{"epoch_time":1}"#)] {
            assert!(!has_result(other), "{body}");
        }
    }
}

fn constant() -> impl Strategy<Value = String> {
    prop_oneof![
        (-3i32..8).prop_map(|number| number.to_string()),
        Just("0.5".to_owned()),
        Just("1e308".to_owned()),
        Just("9007199254740993".to_owned()),
        prop_oneof![Just("true"), Just("false"), Just("null")].prop_map(str::to_owned),
        "[a-c]".prop_map(|text| format!("\"{text}\"")),
        Just("[2,[1,2,\"a\"]]".to_owned()),
        Just("{\"a\":1}".to_owned()),
        // Long enough for a hash table.
        Just("[2,[0,1,2,3,4,5,6,7,8,9,-1,-2,\"a\",\"b\",null,true,[2,[1]],{\"a\":1}]]".to_owned()),
        Just("[99,[\"2020-01-01T00:00:00Z\"]]".to_owned()),
        // Constants that are evaluated in advance, and an error that must not be raised too early.
        Just("[24,[1,2]]".to_owned()),
        Just("[12,[\"no\"]]".to_owned()),
    ]
}

/// Random function bodies. Most of their terms can be compiled.
fn body() -> impl Strategy<Value = String> {
    let row = prop_oneof![4 => Just("[10,[1]]".to_owned()), 1 => Just("[10,[2]]".to_owned())];
    let field = ("[abcx]", prop_oneof![Just(31), Just(170)])
        .prop_map(|(name, term)| format!("[{term},[[10,[1]],\"{name}\"]]"));
    let leaf = prop_oneof![2 => row, 6 => field, 3 => constant()];
    leaf.prop_recursive(4, 24, 3, |inner| {
        let two = (inner.clone(), inner.clone());
        let binary =
            prop_oneof![4 => 17..23, 4 => 24..29, 2 => 66..68, 2 => Just(92), 1 => Just(93), 1 => Just(97)];
        prop_oneof![
            6 => (binary, two.clone()).prop_map(|(term, (a, b))| format!("[{term},[{a},{b}]]")),
            1 => (prop_oneof![17..23, 24..28], two.clone(), inner.clone())
                .prop_map(|(term, (a, b), c)| format!("[{term},[{a},{b},{c}]]")),
            1 => (prop_oneof![Just(23), 183..186, Just(52), Just(102), Just(43), Just(86), 141..143], inner.clone())
                .prop_map(|(term, a)| format!("[{term},[{a}]]")),
            2 => (inner.clone(), "[abcx]").prop_map(|(a, name)| format!("[170,[{a},\"{name}\"]]")),
            1 => (inner.clone(), -3..3).prop_map(|(a, at)| format!("[170,[{a},{at}]]")),
            1 => (inner.clone(), -3..3).prop_map(|(a, at)| format!("[45,[{a},{at}]]")),
            1 => (two.clone(), inner.clone()).prop_map(|((a, b), c)| format!("[65,[{a},{b},{c}]]")),
            1 => (inner.clone(), "[abcx]").prop_map(|(a, name)| format!("[32,[{a},\"{name}\"]]")),
            1 => (inner.clone(), "[abcx]")
                .prop_map(|(a, name)| format!("[32,[{a},{{\"{name}\":\"a\"}},\"a\"]]")),
            1 => two.clone().prop_map(|(a, b)| format!("{{\"x\":{a},\"b\":{b}}}")),
            1 => two.clone().prop_map(|(a, b)| format!("[2,[{a},{b}]]")),
            1 => (33..35, inner.clone(), "[abcx]", "[abcx]")
                .prop_map(|(term, a, first, second)| format!("[{term},[{a},\"{first}\",\"{second}\"]]")),
            1 => (33..35, inner.clone(), "[abcx]", "[abcx]")
                .prop_map(|(term, a, first, second)| format!("[{term},[{a},{{\"{first}\":\"{second}\"}}]]")),
            1 => two.prop_map(|(a, b)| format!("[35,[{a},{{\"b\":{b},\"y\":1}}]]")),
        ]
    })
}

/// Random documents whose fields have any type or are missing.
fn document() -> impl Strategy<Value = Datum> {
    let scalar = prop_oneof![
        4 => (-3i32..8).prop_map(|number| number.to_string()),
        1 => Just("0.5".to_owned()),
        1 => Just("-0.0".to_owned()),
        1 => Just("1e308".to_owned()),
        1 => Just("null".to_owned()),
        1 => any::<bool>().prop_map(|value| value.to_string()),
        2 => "[a-cA(]{0,2}".prop_map(|text| format!("\"{text}\"")),
        1 => Just(r#"{"$reql_type$":"TIME","epoch_time":1577836800,"timezone":"+01:00"}"#.to_owned()),
        1 => Just(r#"{"$reql_type$":"BINARY","data":"AAE="}"#.to_owned()),
    ];
    let value = scalar.prop_recursive(2, 8, 3, |inner| {
        prop_oneof![
            proptest::collection::vec(inner.clone(), 0..4).prop_map(|items| format!("[{}]", items.join(","))),
            proptest::collection::btree_map("[a-c]", inner, 0..3).prop_map(|fields| object(&fields)),
        ]
    });
    proptest::collection::btree_map("[a-d]", value, 0..5).prop_map(|fields| parse(&object(&fields)))
}

fn object(fields: &std::collections::BTreeMap<String, String>) -> String {
    let fields: Vec<_> = fields.iter().map(|(name, value)| format!("\"{name}\":{value}")).collect();
    format!("{{{}}}", fields.join(","))
}

/// The same value as a tree.
fn unpacked(datum: &Datum) -> Datum {
    match datum {
        Datum::Object(object) => {
            Datum::Object(object.iter().map(|(name, value)| (name, unpacked(&value))).collect())
        }
        Datum::Array(items) => Datum::Array(items.iter().map(|item| unpacked(&item)).collect()),
        other => other.clone(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1500, ..ProptestConfig::default() })]

    #[test]
    fn compiled_functions_agree_with_the_evaluator(
        body in body(),
        documents in proptest::collection::vec(document(), 2..8),
    ) {
        let (env, template) = (environment(), function(&body));
        for pair in documents.windows(2) {
            let packed: Vec<_> =
                pair.iter().map(|row| packed::decode(packed::encode(row)).unwrap()).collect();
            agree(&env, &body, &template, &packed);
            let trees: Vec<_> = packed.iter().map(unpacked).collect();
            agree(&env, &body, &template, &trees);
        }
    }
}

/// Conditions on texts and on the elements of arrays. The first row of the test below has results for all of them.
const SEARCHES: &[&str] = &[
    "x('a').downcase().match('^a').not()",
    "x('a').match(x('b').add('.*', x('a').upcase()))",
    "x('a').upcase().eq(x('b'))",
    "x('a').match('c').or(x('a').match('b'), x('b').match('A'), x('b').upcase().match('C'), x('b').downcase().match('a'))",
    "r.expr(['b', 'A', '(']).contains(word => x('a').match(word))",
    "r.expr(['b', 'a']).contains(word => x('a').downcase().match(r.expr('^').add(word)))",
    "r.expr(['b', 'A', 1]).contains(word => x('a').match(word))",
    "r.expr(['b', 'a']).contains(word => word.match(x('b')))",
    "r.expr([]).contains(word => x('d').match(word))",
    "r.expr([1]).contains(n => x('a').gt(n))",
    "x('c').contains(item => item('a').gt(y('b')))",
    "x('c').contains(item => item.eq(x('a')))",
    "x('c').count(item => item('a'))",
    "x('c').filter(item => item('b').lt(x('b'))).count()",
    "x('c').filter(item => item).isEmpty()",
    "x('c').count().add(x('a').count())",
    "x('c').isEmpty()",
];

proptest! {
    #[test]
    fn searches_agree_with_the_evaluator(documents in proptest::collection::vec(document(), 24)) {
        let (env, row) = (environment(), parse(r#"{"a":"A","b":"b","c":[{"a":1},{"b":2}]}"#));
        for body in SEARCHES {
            let query = TextQuery::parse(&format!("r.expr((x, y) => {body})")).expect(body);
            let template = lower_function(Arc::new(query.ast)).expect(body);
            prop_assert!(agree(&env, body, &template, &[row.clone(), row.clone()]), "{body}");
            for pair in documents.windows(2) {
                agree(&env, body, &template, pair);
            }
        }
    }
}

#[test]
fn common_functions_are_compiled() {
    let time = r#"{"$reql_type$":"TIME","epoch_time":1577836877.5,"timezone":"+01:00"}"#;
    let row = parse(&format!(r#"{{"id":1,"a":{{"b":5}},"c":[1,"x"],"d":"text","n":null,"ts":{time}}}"#));
    let bodies = [
        r#"[21,[[170,[[170,[[10,[1]],"a"]],"b"]],3]]"#,
        r#"[67,[[19,[[31,[[10,[1]],"id"]],5]],[17,[[31,[[10,[1]],"d"]],"text"]]]]"#,
        r#"[66,[[17,[[170,[[10,[1]],"id"]],7]],[93,[[170,[[10,[1]],"c"]],"x"]]]]"#,
        r#"[24,[[170,[[10,[1]],"id"]],[92,[[170,[[10,[1]],"absent"]],10]]]]"#,
        r#"[17,[[28,[[170,[[10,[1]],"id"]],2]],1]]"#,
        r#"[21,[[99,["2020-01-01T00:00:00Z"]],[170,[[10,[1]],"d"]]]]"#,
        r#"{"a":[170,[[10,[1]],"a"]],"n":[24,[[170,[[10,[1]],"id"]],1]]}"#,
        r#"[33,[[10,[1]],"id","d"]]"#,
        r#"[34,[[10,[1]],"id","d"]]"#,
        r#"[35,[[10,[1]],{"n":[170,[[10,[1]],"id"]]}]]"#,
        r#"[31,[[10,[1]],"absent"]]"#,
        // The beginning of a window of time.
        r#"[26,[[183,[[27,[[102,[[170,[[10,[1]],"ts"]]]],300]]]],300]]"#,
    ];
    for body in bodies {
        let (env, template) = (environment(), function(body));
        assert!(agree(&env, body, &template, &[row.clone(), Datum::Null]), "{body}");
    }
}

#[test]
fn captured_values_are_constants() {
    let inner = r#"[38,[[2,[1]],[69,[[2,[7]],[21,[[170,[[10,[7]],"a"]],[24,[[10,[1]],1]]]]]]]]"#;
    let outer = function(inner);
    let photondb_plan::Operation::Call(map) = &outer.body.operation else { panic!("no call") };
    let photondb_plan::Operation::Function(template) = &map.arguments[1].operation else {
        panic!("no function")
    };
    let captures = vec![Datum::from(4); template.captures.len()];
    let expression = compile(&environment(), template, &captures).unwrap();
    for (value, expected) in [(5, false), (6, true)] {
        let row = Datum::object([("a", Datum::from(value))]);
        assert_eq!(result(&expression, &[row.view()]), Ok(Datum::Bool(expected)));
    }
}
