//! Under random writes, the mirror of each kind of feed equals its query whenever the writes pause.

use std::thread;
use std::time::Duration;

use photondb::{Cursor, Datum};
use photondb_base::{Random, SeededRandom};

use super::Shop;

/// Queries with one value.
const VALUES: &[&str] = &[
    "ORDERS.count()",
    "ORDERS.count(o => o('total').gt(3))",
    "ORDERS.filter({paid: true}).sum('total')",
    "ORDERS('total').avg()",
    "ORDERS.min('total')",
    "ORDERS.between(5, 40).map(o => o('total').default(0).mul(2)).max()",
    "ORDERS.getAll(1, 2, 2, 7).sum('total')",
    "ORDERS.getAll('a', 'b', 'b', {index: 'tags'}).count()",
    "ORDERS.between(1, 4, {index: 'customer'}).count()",
    "ORDERS.orderBy({index: r.desc('customer')}).max('total')",
    "ORDERS.orderBy({index: 'customer'}).filter({paid: true}).limit(5).sum('total')",
    "ORDERS.union(CUSTOMERS).max('total')",
    "ORDERS.concatMap(o => o('tags')).count('a')",
    "ORDERS.getAll('red', {index: 'words'}).sum('total')",
    "ORDERS.eqJoin('customer', CUSTOMERS).filter(p => p('right')('city').eq('Oslo')).count()",
    "CUSTOMERS.eqJoin('id', ORDERS, {index: 'customer'}).max(p => p('right')('total'))",
    "ORDERS.get(3).merge(o => ({buyer: CUSTOMERS.get(o('customer').default(0))}))",
];

/// Queries with groups.
const GROUPS: &[&str] = &[
    "ORDERS.group('customer').count()",
    "ORDERS.group('customer', 'paid').sum('total')",
    "ORDERS.group('tags', {multi: true})('total').avg()",
    "ORDERS.group({index: 'tags'}).min('total')",
    "ORDERS.group('paid').filter(o => o('total').lt(2)).max('id')",
    "ORDERS.eqJoin('customer', CUSTOMERS).zip().group('city').sum('total')",
    "ORDERS.group(o => CUSTOMERS.get(o('customer'))('city')).count()",
];

/// Queries with rows.
const ROWS: &[&str] = &[
    "ORDERS.eqJoin('customer', CUSTOMERS)",
    "ORDERS.eqJoin('customer', CUSTOMERS, {outer: true})",
    "CUSTOMERS.eqJoin('id', ORDERS, {index: 'customer', outer: true})",
    "ORDERS.filter({paid: true}).without('tags').eqJoin(o => o('customer'), CUSTOMERS).zip()",
    "CUSTOMERS.eqJoin('city', CUSTOMERS, {index: 'city'})",
    "CUSTOMERS.eqJoin('likes', ORDERS, {index: 'tags'}).pluck({left: 'id', right: 'total'})",
    "ORDERS.eqJoin('customer', CUSTOMERS).eqJoin(p => p('left')('id'), CUSTOMERS)",
    "ORDERS.hasFields('customer').merge(o => ({buyer: CUSTOMERS.get(o('customer'))})).merge(o => ({same: CUSTOMERS.get(o('id'))}))",
    "ORDERS.filter(o => CUSTOMERS.get(o('customer'))('city').eq('Rome'))",
    "ORDERS.map(o => [o('id'), CUSTOMERS.getAll(r.args(o('tags')), {index: 'likes'})('id').coerceTo('array')])",
    "CUSTOMERS.merge(c => ({orders: ORDERS.getAll(c('id'), {index: 'customer'}).skip(1).coerceTo('array')}))",
    "CUSTOMERS.map(c => [c('id'), ORDERS.getAll(c('likes'), {index: 'tags'}).count()])",
    "CUSTOMERS.map(c => ORDERS.getAll(c('id'), {index: 'customer'}).filter({paid: true}).sum('total'))",
    "ORDERS.getAll(1, 2, 3, 3).eqJoin(o => o('total').floor(), CUSTOMERS)",
    "ORDERS.getAll('a', {index: 'tags'}).eqJoin('total', CUSTOMERS)",
    "ORDERS.orderBy({index: r.desc('id')}).limit(4).eqJoin('customer', CUSTOMERS)",
    "CUSTOMERS.getAll(1, 2).map(c => ORDERS.getAll(c('id'), {index: 'customer'}).map(o => ORDERS.get(o('id').add(1))).coerceTo('array'))",
];

/// The rows that a client has after applying all changes.
struct Mirror {
    /// Returns them as an array.
    query: String,
    feed: Cursor,
    rows: Vec<Datum>,
}

impl Mirror {
    fn open_all(shop: &Shop) -> Vec<Self> {
        let open = |live: &str, options: &str, query: String| {
            let feed = shop.feed(&format!("{live}.changes({{includeInitial: true{options}}})"));
            Self { query: format!("r.expr({{rows: {query}}})"), feed, rows: Vec::new() }
        };
        let mut mirrors = Vec::new();
        for (number, live) in VALUES.iter().enumerate() {
            // Only aggregates make up for lost changes.
            let options =
                if number % 2 == 1 && !live.contains("merge") { ", changefeedQueueSize: 8" } else { "" };
            mirrors.push(open(live, options, format!("r.expr([{live}.default(null)]).difference([null])")));
        }
        mirrors.extend(GROUPS.iter().map(|live| open(live, "", format!("{live}.ungroup()"))));
        mirrors.extend(ROWS.iter().map(|live| open(live, "", format!("{live}.coerceTo('array')"))));
        mirrors
    }

    fn catch_up(&mut self) {
        while let Some(change) = self.feed.next_within(Duration::ZERO) {
            let change = change.unwrap_or_else(|error| panic!("{}: {error}", self.query));
            assert!(change.get("error").is_none(), "{}: {}", self.query, change.print());
            let side = |name| change.get(name).filter(|row| !row.is_null());
            if let Some(old) = side("old_val") {
                let at = self.rows.iter().position(|row| *row == old);
                self.rows
                    .swap_remove(at.unwrap_or_else(|| panic!("{}: {} is unknown", self.query, old.print())));
            }
            self.rows.extend(side("new_val"));
        }
    }

    fn check(&mut self, shop: &Shop, seed: u64) {
        self.catch_up();
        let Some(Datum::Array(expected)) = shop.run(&self.query)[0].get("rows") else {
            panic!("{}", self.query)
        };
        let mut expected = expected.to_vec();
        expected.sort();
        self.rows.sort();
        let [rows, expected] = [self.rows.clone(), expected].map(|rows| Datum::from(rows).print());
        assert_eq!(rows, expected, "{} with seed {seed}", self.query);
    }
}

fn random_write(random: &SeededRandom) -> String {
    let pick = |choices: &[&'static str]| choices[random.below(choices.len() as u64) as usize];
    let (order, customer) = (random.below(48), random.below(6));
    let (total, tag) = (random.below(24) as f64 / 4.0, pick(&["'a'", "'b'", "'c'"]));
    match random.below(16) {
        0 => format!("ORDERS.get({order}).delete()"),
        1 => format!("CUSTOMERS.get({customer}).delete()"),
        2 => format!("ORDERS.filter(o => o('total').eq({total})).delete()"),
        3 => format!(
            "ORDERS.getAll({customer}, {{index: 'customer'}}).update({{customer: {}}})",
            random.below(6)
        ),
        4 => format!("ORDERS.get({order}).update({{{}: r.literal()}})", pick(&["total", "customer"])),
        5..=8 => {
            let city = pick(&["'Oslo'", "'Rome'"]);
            let row = format!("{{id: {customer}, city: {city}, likes: {tag}, total: {total}}}");
            format!("CUSTOMERS.insert({row}, {{conflict: 'replace'}})")
        }
        _ => {
            let (paid, other, note) =
                (pick(&["true", "false"]), pick(&["'a'", "'b'"]), pick(&["'red'", "'blue'"]));
            let fields =
                format!("customer: {customer}, total: {total}, paid: {paid}, tags: [{tag}, {other}]");
            format!("ORDERS.insert({{id: {order}, {fields}, note: {note}}}, {{conflict: 'replace'}})")
        }
    }
}

fn shop(random: &SeededRandom) -> Shop {
    let shop = Shop::new();
    ["'customer'", "'tags', {multi: true}", "'words', o => ({text: o('note')})"]
        .iter()
        .for_each(|index| shop.index("ORDERS", index));
    ["'city'", "'likes'"].iter().for_each(|index| shop.index("CUSTOMERS", index));
    (0..80).for_each(|_| drop(shop.run(&random_write(random))));
    shop
}

#[test]
#[ignore = "long run"]
fn mirrors_equal_their_queries_after_each_few_writes() {
    let seed = photondb_sample::seed();
    let random = SeededRandom::new(seed);
    let shop = shop(&random);
    let mut mirrors = Mirror::open_all(&shop);
    for _ in 0..photondb_sample::size(40, 2000, "rounds") {
        let longest = if random.below(4) == 0 { 24 } else { 4 };
        (0..=random.below(longest)).for_each(|_| drop(shop.run(&random_write(&random))));
        mirrors.iter_mut().for_each(|mirror| mirror.check(&shop, seed));
    }
}

#[test]
fn mirrors_that_are_opened_and_read_during_writes_equal_their_queries() {
    let seed = photondb_sample::seed();
    let random = SeededRandom::new(seed);
    let shop = shop(&random);
    for _ in 0..photondb_sample::size(2, 60, "rounds") {
        let write = || (0..250).for_each(|_| drop(shop.run(&random_write(&random))));
        let mut mirrors = thread::scope(|scope| {
            let writers = [scope.spawn(write), scope.spawn(write)];
            let mut mirrors = Mirror::open_all(&shop);
            while !writers.iter().all(|writer| writer.is_finished()) {
                mirrors.iter_mut().for_each(Mirror::catch_up);
            }
            mirrors
        });
        mirrors.iter_mut().for_each(|mirror| mirror.check(&shop, seed));
    }
}
