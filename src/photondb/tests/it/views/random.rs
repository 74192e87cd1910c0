//! Views under random writes.

use photondb::{Database, DatabaseOptions};
use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;

use super::{apply, open, set_views, synced};
use crate::embedded::{answer, run, run_with};

/// What a query returns.
#[derive(Clone, Copy)]
enum Shape {
    Value,
    Groups,
    /// Groups after `ungroup`.
    Ungrouped,
    Rows,
}

/// Terms that follow `r.table('orders')`.
const QUERIES: [(Shape, &str); 26] = [
    (Shape::Value, ".count()"),
    (Shape::Value, ".filter({paid: true}).sum('total')"),
    (Shape::Value, ".max('total')('id').default(null)"),
    (
        Shape::Value,
        ".coerceTo('array').do(all => [all.count(o => o('paid')), all('total').avg().default(null)])",
    ),
    (Shape::Groups, ".group('city').sum('total')"),
    (Shape::Groups, ".group('city', 'paid').avg(r.row('total'))"),
    (Shape::Groups, ".group('city').min('total')"),
    (Shape::Groups, ".group('paid').max('city')"),
    (Shape::Groups, ".group('tags', {multi: true}).filter({paid: true}).count()"),
    (
        Shape::Groups,
        ".group('customer').do(g => ({n: g.count(), paid: g.filter({paid: true}).sum('total'), top: g.max('total')('total').default(0)}))",
    ),
    (
        Shape::Ungrouped,
        ".group('city').count().ungroup().filter(g => g('reduction').gt(3)).merge({big: true})",
    ),
    (Shape::Rows, ".filter(o => o('total').gt(5)).pluck('id', 'total')"),
    (Shape::Rows, ".concatMap(o => o('tags').map(tag => ({tag: tag, city: o('city').default(0)})))"),
    (Shape::Rows, ".eqJoin('customer', r.table('customers'))"),
    (Shape::Rows, ".eqJoin('customer', r.table('customers'), {index: 'id'}).zip()"),
    (Shape::Rows, ".eqJoin(o => o('id').mod(4), r.table('customers'), {index: 'zones'})"),
    (Shape::Rows, ".eqJoin('customer', r.table('orders'))"),
    (Shape::Rows, ".eqJoin('customer', r.table('customers'), {outer: true})"),
    (Shape::Rows, ".eqJoin(o => o('id').mod(4), r.table('customers'), {index: 'zones', outer: true})"),
    (Shape::Rows, ".merge(o => ({buyer: r.table('customers').get(o('customer')).default('unknown')}))"),
    (
        Shape::Rows,
        ".merge({boss: r.table('orders').get(r.table('customers').get(r.row('customer'))('boss'))('total').default(null)})",
    ),
    (
        Shape::Rows,
        ".map(o => ({near: r.table('customers').getAll(r.args(o('tags')), {index: 'zones'})('boss').coerceTo('array')}))",
    ),
    (Shape::Rows, ".filter(o => r.table('customers').get(o('customer'))('boss').gt(20))"),
    (Shape::Groups, ".eqJoin('customer', r.table('customers')).zip().group('boss').sum('total')"),
    (
        Shape::Groups,
        ".eqJoin('customer', r.table('customers')).group(p => p('left')('paid')).max(p => p('right')('boss'))",
    ),
    (
        Shape::Value,
        ".eqJoin('customer', r.table('customers')).eqJoin(p => p('right')('boss'), r.table('orders')).count()",
    ),
];

/// Chooses one of some texts.
fn any<'a>(random: &SeededRandom, texts: &[&'a str]) -> &'a str {
    texts[random.below(texts.len() as u64) as usize]
}

fn order(random: &SeededRandom) -> String {
    let long = "x".repeat(300);
    let (first, second) = (format!("city: '{long}a',"), format!("city: '{long}b',"));
    let city = any(
        random,
        &[
            "city: 'a',",
            "city: 'b',",
            "city: null,",
            "",
            "city: {x: 1},",
            "city: [1, null],",
            &first,
            &second,
        ],
    );
    // Sums of quarters are not rounded, so they do not depend on the order.
    let total = if random.below(6) == 0 {
        String::new()
    } else {
        format!("total: {},", random.below(80) as f64 / 4.0 - 5.0)
    };
    let customer =
        if random.below(6) == 0 { String::new() } else { format!("customer: {},", random.below(10)) };
    let (tags, paid) = (any(random, &["[]", "[0]", "[2, 1]", "[3, 0]"]), random.below(2) == 0);
    format!("{{{city} {total} {customer} id: {}, tags: {tags}, paid: {paid}}}", random.below(40))
}

fn write(random: &SeededRandom) -> String {
    let (id, customer) = (random.below(40), random.below(10));
    match random.below(12) {
        0 | 1 => format!("r.table('orders').get({id}).delete()"),
        2 => format!("r.table('orders').filter({{customer: {customer}}}).delete()"),
        3 => format!("r.table('orders').get({id}).update({{note: {customer}}})"),
        4 => format!("r.table('customers').get({customer}).delete()"),
        5..=7 => {
            let zones = any(random, &["[]", "[0]", "[1, 2]", "[3, 3]"]);
            format!(
                "r.table('customers').insert({{id: {customer}, boss: {id}, zones: {zones}}}, {{conflict: 'replace'}})"
            )
        }
        _ => {
            let orders: Vec<String> = (0..=random.below(4)).map(|_| order(random)).collect();
            format!("r.table('orders').insert([{}], {{conflict: 'replace'}})", orders.join(", "))
        }
    }
}

fn transact(database: &Database, writes: &[String]) -> Result<Datum, String> {
    run_with(
        database,
        &format!("r.expr([{}])", writes.join(", ")),
        r#"{"read_mode":"serializable","durability":"soft"}"#,
    )
}

/// Runs a plain write, a transaction, or one that is rolled back.
fn change(database: &Database, random: &SeededRandom) {
    let writes = [write(random), write(random), write(random)];
    match random.below(6) {
        0 | 1 => drop(transact(database, &writes).expect("commits")),
        2 => drop(transact(database, &[write(random), "r.error('no')".to_owned()]).expect_err("fails")),
        _ => apply(database, &writes[0]),
    }
}

fn sorted(database: &Database, text: &str) -> Vec<Datum> {
    let rows = run(database, text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let mut rows = rows.as_array().expect("an array").to_vec();
    rows.sort();
    rows
}

fn assert_equal(database: &Database, view: &str, shape: Shape, query: &str) {
    let (terms, expected) = match shape {
        Shape::Value => ("('reduction')", format!("r.expr([{query}])")),
        Shape::Groups => (".without('id')", format!("{query}.ungroup()")),
        Shape::Ungrouped => (".without('id')", query.to_owned()),
        Shape::Rows => (".without('_key')", query.to_owned()),
    };
    assert_eq!(synced(database, view, ".status()('view')('skipped')"), "0", "{query}");
    assert_eq!(
        sorted(database, &format!("r.table('{view}'){terms}")),
        sorted(database, &expected),
        "{query}"
    );
}

#[test]
fn views_equal_their_queries() {
    let folder = tempfile::tempdir().expect("a folder");
    let random = SeededRandom::new(11);
    let views: Vec<(String, String)> = QUERIES
        .iter()
        .enumerate()
        .map(|(n, (_, terms))| (format!("v{n}"), format!("r.table('orders'){terms}")))
        .collect();
    for round in 0..4 {
        let database = Database::open(&DatabaseOptions::directory(folder.path())).expect("opens");
        if round == 0 {
            apply(
                &database,
                "[r.tableCreate('orders', {durability: 'soft'}), r.tableCreate('customers', {durability: 'soft'})]",
            );
            apply(&database, "r.table('customers').indexCreate('zones', {multi: true})");
            (0..30).for_each(|_| apply(&database, &write(&random)));
            let views: Vec<(&str, &str)> =
                views.iter().map(|(into, query)| (into.as_str(), query.as_str())).collect();
            assert_eq!(set_views(&database, "orders", &views), "");
        }
        for _ in 0..6 {
            for ((view, query), (shape, _)) in views.iter().zip(QUERIES) {
                assert_equal(&database, view, shape, query);
            }
            // The last ones are left for the next start.
            (0..=random.below(25)).for_each(|_| change(&database, &random));
        }
        database.close().expect("closed");
    }
}

#[test]
fn views_never_show_half_a_transaction() {
    let database = open(&["accounts", "loans"]);
    for table in ["accounts", "loans"] {
        let rows = "r.range(200).map(i => ({id: i, bank: i.mod(7), sum: 10})).coerceTo('array')";
        apply(&database, &format!("r.table('{table}').insert({rows})"));
    }
    let query = "r.table('accounts').eqJoin('id', r.table('loans')).group(pair => pair('left')('bank'))
        .sum(pair => pair('left')('sum').add(pair('right')('sum')))";
    assert_eq!(set_views(&database, "accounts", &[("banks", query)]), "");
    let total = || answer(&database, "r.table('banks').sum('reduction')");
    assert_eq!(synced(&database, "banks", ".sum('reduction')"), "4000");
    let transfer = |random: &SeededRandom| {
        let (amount, bank) = (random.below(1000), random.below(7));
        let update = |(table, operator)| {
            let id = random.below(200);
            format!(
                "r.table('{table}').get({id}).update(row => ({{bank: {bank}, sum: row('sum').{operator}({amount})}}))"
            )
        };
        transact(&database, &[("accounts", "sub"), ("loans", "add")].map(update)).expect("commits");
    };
    std::thread::scope(|scope| {
        let writers = [1, 2].map(|seed| {
            scope.spawn(move || {
                let random = SeededRandom::new(seed);
                (0..300).for_each(|_| transfer(&random));
            })
        });
        while !writers.iter().all(|writer| writer.is_finished()) {
            assert_eq!(total(), "4000");
            assert_eq!(synced(&database, "banks", ".sum('reduction')"), "4000");
        }
    });
    assert_equal(&database, "banks", Shape::Groups, query);
    let refused = transact(&database, &["r.table('banks').delete()".to_owned()]).expect_err("is read-only");
    assert!(refused.contains("Cannot write to a view"), "{refused}");
}
