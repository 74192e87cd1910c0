//! Plans that were made for other values return the same results as plans made for each query.

use std::sync::Arc;

use crate::support::{Absent, answer, answer_of, answer_text, executor};
use photondb_base::Cancel;
use photondb_datum::{Datum, json};
use photondb_exec::{Executor, PreparedQuery, Principal};
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, Node, Query, Shape, StartQuery, TermId, TermType, decode_query};

/// Groups of queries that differ only in their values. The table has two indexes.
const FAMILIES: &[&[&str]] = &[
    &[
        "r.table('t').insert({id: 1, n: 1, tags: ['a']})",
        "r.table('t').insert({id: 2, n: 5})",
        "r.table('t').insert({id: 2, n: 6})",
        "r.table('t').insert({id: [1, 'x'], deep: {a: {b: 1}}})",
        "r.table('t').insert({n: 7})",
        "r.table('t').insert({id: null})",
        "r.table('t').insert({})",
        "r.table('t').insert({id: 9, at: {$reql_type$: 'BINARY', data: 'YQ=='}})",
    ],
    &[
        "r.table('t').insert({id: 3, sum: r.expr(1).add(2), n: 1}, {returnChanges: true})",
        "r.table('t').insert({id: 4, sum: r.expr(1).add(2), n: 'x'}, {returnChanges: true})",
    ],
    &[
        "r.table('t').get(1)",
        "r.table('t').get(77)",
        "r.table('t').get('a')",
        "r.table('t').get(null)",
        "r.table('t').get(true)",
    ],
    &["r.table('t').get([1, 'x'])", "r.table('t').get([])", "r.table('t').get([null])"],
    &[
        "r.table('t').get(1).update({n: 2})",
        "r.table('t').get(1).update({n: 2})",
        "r.table('t').get(2).update({id: 8})",
        "r.table('t').get(99).update({n: 2})",
        "r.table('t').get(2).update({tags: ['b', 'c'], n: null})",
    ],
    &[
        "r.table('t').get(1).update(5)",
        "r.table('t').get(2).update('x')",
        "r.table('t').get(99).update(null)",
    ],
    &[
        "r.table('t').get(1).update(row => ({c: row.getField('c').default(0).add(1)}), {durability: 'soft'})",
        "r.table('t').get(2).update(row => ({c: row.getField('c').default(0).add(1)}), {durability: 'soft'})",
        "r.table('t').get('q').update(row => ({c: row.getField('c').default(0).add(1)}), {durability: 'soft'})",
    ],
    &[
        "r.table('t').get(1).update(row => ({c: row.getField('c').default(0).add(1), m: 7}))",
        "r.table('t').get(2).update(row => ({c: row.getField('c').default(3).add(4), m: 8}))",
        "r.table('t').get(2).update(row => ({c: row.getField('c').default(3).add('x'), m: null}))",
    ],
    &[
        "r.table('t').getAll(1, 2).filter(row => row.getField('n').gt(3))",
        "r.table('t').getAll(2, 1).filter(row => row.getField('n').gt(5))",
        "r.table('t').getAll(2, 1).filter(row => row.getField('n').gt('a'))",
    ],
    &[
        "r.table('t').getAll(1, 2).map(row => ({n: row.getField('id').add(3), o: 1}))",
        "r.table('t').getAll(2, 1).map(row => ({n: row.getField('id').add(5), o: 2}))",
        "r.table('t').getAll(2, 1).map(row => ({n: row.getField('id').add('a'), o: 2}))",
    ],
    &[
        "r.do(r.expr(1).add(1), r.expr(2).add(2), (a, b) => a.add(b, 1))",
        "r.do(r.expr(1).add(6), r.expr(2).add(7), (a, b) => a.add(b, 5))",
    ],
    &[
        "r.table('t').get(1).replace({id: 1, n: 3})",
        "r.table('t').get(2).replace({n: 3})",
        "r.table('t').get(2).replace({id: 2})",
    ],
    &[
        "r.table('t').getAll(3, 5).orderBy('id', {index: 'id'})",
        "r.table('t').getAll(2, null).orderBy('id', {index: 'id'})",
    ],
    &["r.table('t').getAll(3, {index: 'n'}).count()", "r.table('t').getAll(null, {index: 'n'}).count()"],
    &[
        "r.table('t').between(1, r.maxval, {index: 'n'}).orderBy({index: 'n'}).limit(2)",
        "r.table('t').between(3, r.maxval, {index: 'n'}).orderBy({index: 'n'}).limit(2)",
        "r.table('t').between(null, r.maxval, {index: 'n'}).orderBy({index: 'n'}).limit(2)",
    ],
    &["r.table('nowhere').get(1)", "r.table('nowhere').get(2)"],
    &["[r.expr(1).add(2), 3]", "[r.expr(1).add(2), null]"],
    &["x => r.table('t').get(1)", "x => r.table('t').get(1)"],
    &[
        "r.expr([r.expr(1).add(1), 5]).do(pair => [pair, pair])",
        "r.expr([r.expr(1).add(1), 6]).do(pair => [pair, pair])",
    ],
    &[
        "r.table('t').get(1).delete({returnChanges: true})",
        "r.table('t').get(1).delete({returnChanges: true})",
    ],
];

fn executor_with_tables() -> Executor {
    let executor = executor(Arc::new(Absent));
    for query in [
        "r.dbCreate('test')",
        "r.tableCreate('t')",
        "r.table('t').indexCreate('n')",
        "r.table('t').indexCreate('tags', {multi: true})",
        "r.table('t').indexWait()",
    ] {
        answer_of(&executor, query);
    }
    executor
}

/// The wire form of a term as drivers write it: literal arrays and objects are terms, too.
fn driver_form(text: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    term(&query.ast, query.ast.root())
}

fn term(ast: &Ast, id: TermId) -> String {
    match ast.node(id) {
        Node::Constant(value) => literal(value),
        Node::Term { term: kind, args, optargs } => {
            let args: Vec<String> = args.iter().map(|arg| term(ast, *arg)).collect();
            let fields = optargs.iter().map(|(name, value)| format!("\"{name}\":{}", term(ast, *value)));
            let fields = fields.collect::<Vec<_>>().join(",");
            match kind {
                TermType::MakeObj => format!("{{{fields}}}"),
                _ if fields.is_empty() => format!("[{},[{}]]", kind.id(), args.join(",")),
                _ => format!("[{},[{}],{{{fields}}}]", kind.id(), args.join(",")),
            }
        }
    }
}

fn literal(value: &Datum) -> String {
    match value {
        Datum::Array(items) => {
            let items: Vec<String> = items.iter().map(|item| literal(&item)).collect();
            format!("[2,[{}]]", items.join(","))
        }
        Datum::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("\"{name}\":{}", literal(&value)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
        }
        other => json::to_string(other).expect("JSON"),
    }
}

fn start(text: &str) -> Box<StartQuery> {
    match decode_query(text.as_bytes()) {
        Ok(Query::Start(query)) => query,
        other => panic!("{text}: {other:?}"),
    }
}

#[test]
fn queries_of_the_same_shape_share_a_plan() {
    let (planning, prepared) = (executor_with_tables(), executor_with_tables());
    let mut families: Vec<Vec<String>> =
        FAMILIES.iter().map(|family| family.iter().map(|text| driver_form(text)).collect()).collect();
    // Numbers in text form cannot be a negative zero.
    families.push([r#"[16,[[15,["t"]],2]]"#, r#"[16,[[15,["t"]],-0.0]]"#].map(String::from).to_vec());
    for family in families {
        let texts: Vec<String> = family.iter().map(|term| format!("[1,{term},{{}}]")).collect();
        // The plan is made for the last query, and the first one runs first.
        let model = texts.last().expect("there are some");
        let query = start(model);
        let (shape, placeholders) = Shape::of(model.as_bytes(), &query).expect("a shape");
        let (plan, _) = PreparedQuery::new(&query, &placeholders).expect("a plan");
        for (text, term) in texts.iter().zip(&family) {
            let expected = answer(&planning, term);
            let bindings = shape.read(text.as_bytes()).unwrap_or_else(|| panic!("{text} is no {model}"));
            let answered = prepared.run_prepared(
                &plan,
                bindings,
                Principal::embedded_admin(),
                Cancel::default(),
                Arc::default(),
            );
            assert_eq!(answer_text(answered), expected, "{text}");
        }
    }
}

#[test]
fn plans_include_the_default_database() {
    let executor = executor_with_tables();
    answer_of(&executor, "r.dbCreate('other')");
    answer_of(&executor, "r.db('other').tableCreate('t')");
    answer_of(&executor, "r.db('other').table('t').insert({id: 1})");
    let get = |key: u32| {
        let term = driver_form(&format!("r.table('t').get({key})"));
        format!(r#"[1,{term},{{"db":[14,["other"]],"noreply":false}}]"#)
    };
    let text = get(1);
    let query = start(&text);
    let (shape, placeholders) = Shape::of(text.as_bytes(), &query).expect("a shape");
    let (plan, _) = PreparedQuery::new(&query, &placeholders).expect("a plan");
    for (key, expected) in [(1, r#"{"id":1}"#), (2, "null")] {
        let bindings = shape.read(get(key).as_bytes()).expect("its values");
        let answered = executor.run_prepared(
            &plan,
            bindings,
            Principal::embedded_admin(),
            Cancel::default(),
            Arc::default(),
        );
        assert_eq!(answer_text(answered), expected);
    }
}
