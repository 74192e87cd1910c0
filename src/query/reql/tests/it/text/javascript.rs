//! What the text form takes from JavaScript and its driver: names, variables, dates and statements.

use photondb_reql::text::{Definitions, TextQuery};
use photondb_reql::{TermType, encode_canonical};

use super::refusal;

fn canonical(query: &TextQuery) -> String {
    String::from_utf8(encode_canonical(&query.ast, query.ast.root())).expect("JSON")
}

fn wire(text: &str) -> String {
    canonical(&TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text))))
}

fn all(text: &str, definitions: &mut Definitions) -> Vec<String> {
    let queries = TextQuery::parse_all(text, definitions);
    queries.unwrap_or_else(|error| panic!("{}", error.render(text))).iter().map(canonical).collect()
}

/// The methods of terms and the functions of `r` in version 2.4.2 of the official driver.
const DRIVER_NAMES: &str = "
    ISO8601 add and append april args asc august avg between binary bitAnd bitNot bitOr bitSal bitSar bitXor
    bracket branch ceil changeAt changes circle coerceTo concatMap config contains count date day dayOfWeek
    dayOfYear db dbCreate dbDrop dbList december default delete deleteAt desc difference distance distinct
    div do downcase during epochTime eq eqJoin error expr february fill filter floor fold forEach friday ge
    geojson get getAll getField getIntersecting getNearest getWriteHook grant group gt hasFields hours http
    inTimezone includes indexCreate indexDrop indexList indexRename indexStatus indexWait info innerJoin
    insert insertAt intersects isEmpty january js json july june keys le limit line literal lt map march
    match max maxval may merge min minutes minval mod monday month mul ne not november now nth object
    october offsetsOf or orderBy outerJoin pluck point polygon polygonSub prepend random range rebalance
    reconfigure reduce replace round row sample saturday seconds september setDifference setInsert
    setIntersection setUnion setWriteHook skip slice spliceAt split status sub sum sunday sync table
    tableCreate tableDrop tableList thursday time timeOfDay timezone toEpochTime toGeojson toISO8601 toJSON
    toJsonString tuesday typeOf ungroup union upcase update uuid values wait wednesday withFields without
    year zip";

#[test]
fn every_name_of_the_driver_is_known() {
    for name in DRIVER_NAMES.split_whitespace() {
        let error = TextQuery::parse(&format!("r.{name}(1)")).err();
        assert!(error.is_none_or(|error| !error.message.starts_with("There is no term")), "{name}");
    }
    assert_eq!(wire("r.expr({a: 1}).toJSON()"), wire("r.expr({a: 1}).toJsonString()"));
    assert_eq!(wire("r.expr([[1]], 30)"), wire("[[1]]"));
}

#[test]
fn variables_stand_for_parts_of_a_query() {
    for (text, same) in [
        (
            "const t = r.table('t'); t.count().add(t.count())",
            "r.table('t').count().add(r.table('t').count())",
        ),
        ("var a = 1, b = [a, 2]\nlet c = {a, b}\nc", "({a: 1, b: [1, 2]})"),
        ("const o = {index: 'a'}; r.table('t').getAll(1, o)", "r.table('t').getAll(1, {index: 'a'})"),
        (
            "const o = {index: r.desc('a')}; r.table('t').orderBy(o)",
            "r.table('t').orderBy({index: r.desc('a')})",
        ),
        (
            "const old = r.row('age').gt(60); r.table('t').filter(old)",
            "r.table('t').filter(r.row('age').gt(60))",
        ),
        ("const f = x => x.add(1); r.range().map(f)", "r.range().map(x => x.add(1))"),
        ("const f = (x, y) => x.add(y); f(1, 2)", "r.do(1, 2, (x, y) => x.add(y))"),
        (
            "r.range().map(function (x) { var y = x.mul(2); const z = y.add(x); return {y, z} })",
            "r.range().map(x => ({y: x.mul(2), z: x.mul(2).add(x)}))",
        ),
        // A variable keeps the meaning that its names had where it was declared.
        (
            "r.range().map(x => { const y = x; return r.range().map(x => y.add(x)); })",
            "r.range().map(a => r.range().map(b => a.add(b)))",
        ),
        ("const x = 1; r.do(2, x => x).add(x)", "r.do(2, y => y).add(1)"),
    ] {
        assert_eq!(wire(text), wire(same), "{text}");
    }
    let unused = TextQuery::parse("const feed = r.table('t').changes(); 1").expect("a query");
    assert!(!unused.ast.has(TermType::Changes));
}

#[test]
fn dates_are_times_in_utc() {
    // The milliseconds are those of Node.
    for (arguments, milliseconds) in [
        ("1500", 1500_i64),
        ("'2024-05-06'", 1_714_953_600_000),
        ("'2024-05'", 1_714_521_600_000),
        ("'2024-05-06T07:08:09.123+02:00'", 1_714_972_089_123),
        ("Date.parse('2024-05-06T07:08Z')", 1_714_979_280_000),
        ("Date.UTC(2024, 4, 6)", 1_714_953_600_000),
        ("Date.UTC(99, -1, 32, 25)", 915_238_800_000),
        ("new Date(-1)", -1),
    ] {
        let seconds = milliseconds as f64 / 1000.0;
        let time = format!("({{$reql_type$: 'TIME', epoch_time: {seconds}, timezone: '+00:00'}})");
        assert_eq!(wire(&format!("new Date({arguments})")), wire(&time), "{arguments}");
    }
    assert_eq!(wire("new Date()"), wire("r.now()"));
    assert_eq!(wire("Date.now()"), wire("r.now().toEpochTime().mul(1000).round()"));
}

#[test]
fn what_is_left_out_is_explained() {
    for (text, message) in [
        ("new Date(2024, 4, 6)", "A date with several arguments depends on the local time zone."),
        ("new Date('2024-05-06T07:08')", "This is not a date in ISO 8601, or its time has no time zone."),
        ("new Date('May 6, 2024')", "This is not a date in ISO 8601"),
        ("new Date(1e300)", "This is not a date."),
        ("new Map()", "`new` can only be used with Date."),
        ("Buffer.from('a')", "Create binary data with r.binary"),
        ("r.now(); r.now()", "Only one query can be sent at a time."),
        ("let a = 1; a = 2", "`=` cannot be used"),
        ("const a = 1", "Expected a term or a value but found the end"),
        ("const a = a; a", "`a` is unknown."),
        ("r.do(1, x => { const y = 1; return y }).add(y)", "`y` is unknown."),
        ("if (true) 1", "`if` cannot be used in a query."),
        ("await r.now()", "Omit `await`"),
        ("r.now().toString()", "`toString` is a method of the driver"),
        ("r.do()", "Expected 1 or more arguments"),
    ] {
        let (found, _) = refusal(text);
        assert!(found.starts_with(message), "{text}: {found}");
    }
}

#[test]
fn a_session_has_several_queries_and_keeps_its_variables() {
    let mut definitions = Definitions::default();
    let found =
        all("const t = r.table('t'), o = {no: 1};; t.count(); 2\nt\n  .get(1) // end", &mut definitions);
    assert_eq!(found, ["r.table('t').count()", "2", "r.table('t').get(1)"].map(wire));
    assert!(all("// nothing", &mut definitions).is_empty());
    assert!(TextQuery::parse_all("const t = 1; (", &mut definitions).is_err());
    assert_eq!(all("t", &mut definitions), [wire("r.table('t')")]);
    // Errors cannot point into an earlier text.
    let error = TextQuery::parse_all("t.delete(o)", &mut definitions).expect_err("no option");
    assert_eq!((error.span.start, error.span.end), (9, 10));
}
