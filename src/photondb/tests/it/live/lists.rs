//! Feeds on filters and on pages of an order, beside their queries.

use std::time::Duration;

use photondb::Cursor;
use photondb_base::{Random, SeededRandom};
use serde_json::{Value, json};

use super::{Shop, failure, pending, to_json};

/// Each `#` is a random small number.
const SELECTIONS: &[&str] = &[
    "ORDERS",
    "ORDERS.getAll(#, #, {index: 'a'})",
    "ORDERS.getAll(#, #, #, #)",
    "ORDERS.getAll(#, #, {index: 'tags'})",
    "ORDERS.between(#, 30)",
    "ORDERS.between(1, 4, {index: 'a'})",
    "ORDERS.without('a')",
    "ORDERS.merge({a: #})",
];
const CONDITIONS: &[&str] = &[
    "row('a').eq(#)",
    "row('b').eq(#)",
    "row('a').eq(null)",
    "row('a').lt(#)",
    "row('b').ge(#)",
    "r.expr(#).lt(row('a'))",
    "r.le(#, row('b'), r.add(2, #))",
    "row('a').ne(#)",
    "row('a').eq(row('b'))",
    "row('a').default(1).eq(#)",
    "row('to')('city').eq(#)",
    "row('to')('city').lt(#)",
    "row('to')('city').eq([#])",
    "row('tags').contains(#)",
    "r.expr([#, #]).contains(row('a'))",
    "row('at').during(r.epochTime(1), r.epochTime(#), {rightBound: 'closed'})",
    "row('at').eq(r.epochTime(#).inTimezone('+02:00'))",
];
const PATTERNS: &[&str] =
    &["{a: #}", "{a: #, b: #}", "{to: {city: #}}", "{at: r.epochTime(#)}", "row => ({b: r.add(#, 0)})", "{}"];
const ORDERS: &[&str] = &["'b'", "r.desc('b'), 'a'", "row => row('id').mod(3)", "r.desc('at')"];
const PAGES: &[&str] =
    &["limit(#)", "skip(#).limit(3)", "slice(#, 7)", "pluck('id', 'b').limit(4)", "limit(6).skip(#)"];
const FIELDS: &[&str] =
    &["a: #, to: {city: #}", "a: #, to: {city: #}", "a: null, to: [{city: #}]", "a: 'x'", "to: {}"];

struct Generator(SeededRandom);

impl Generator {
    fn pick(&self, forms: &[&str]) -> String {
        let form = forms[self.0.below(forms.len() as u64) as usize];
        form.chars()
            .map(|letter| if letter == '#' { char::from(b'0' + self.0.below(5) as u8) } else { letter })
            .collect()
    }

    fn condition(&self, depth: u64) -> String {
        match depth {
            0 => self.pick(CONDITIONS),
            _ => format!(
                "r.{}({}, {})",
                self.pick(&["and", "or"]),
                self.condition(depth - 1),
                self.condition(self.0.below(depth))
            ),
        }
    }

    fn filter(&self) -> String {
        let predicate = match self.0.below(4) {
            3 => self.pick(PATTERNS),
            depth => format!("row => {}", self.condition(depth)),
        };
        format!("filter({predicate}{})", self.pick(&["", "", "", ", {default: true}"]))
    }

    fn write(&self) -> String {
        let document = |_| {
            let rest = self.pick(&["b: #, tags: [#, #], at: r.epochTime(#)"]);
            format!("{{id: {}, {}, {rest}}}", self.0.below(80), self.pick(FIELDS))
        };
        match self.0.below(6) {
            0 => self.pick(&["ORDERS.filter({b: #}).delete()", "ORDERS.orderBy('b').limit(25).delete()"]),
            1 => self.pick(&["ORDERS.filter({a: #}).update({b: #})"]),
            size => {
                let documents: Vec<_> = (0..size * size).map(document).collect();
                format!("ORDERS.insert([{}], {{conflict: 'replace'}})", documents.join(", "))
            }
        }
    }

    fn mirror(&self, shop: &Shop) -> Mirror {
        let filter = self.filter();
        let page = self.pick(PAGES);
        let rows = format!(
            "{}.{filter}",
            if self.0.below(2) == 0 { "ORDERS".to_owned() } else { self.pick(SELECTIONS) }
        );
        let by_index = self.pick(&[
            "orderBy({index: 'a'})",
            "orderBy({index: 'tags'})",
            "orderBy({index: r.desc('a')})",
            "orderBy({index: r.desc('id')})",
        ]);

        let (query, is_ordered) = match self.0.below(7) {
            0 | 1 => (rows, false),
            2 => (format!("{rows}.count()"), false),
            3 => (format!("ORDERS.{by_index}.{filter}.{page}"), true),
            _ => (format!("{rows}.orderBy({}).{page}", self.pick(ORDERS)), true),
        };
        let options = if is_ordered {
            self.pick(&["includeOffsets: true", "includeOffsets: true, squash: true"])
        } else {
            "squash: false".to_owned()
        };
        let feed = shop.feed(&format!("{query}.changes({{includeInitial: true, {options}}})"));
        Mirror { query, is_ordered, feed, rows: Vec::new() }
    }
}

/// The result of a query according to its feed.
struct Mirror {
    query: String,
    is_ordered: bool,
    feed: Cursor,
    rows: Vec<Value>,
}

impl Mirror {
    fn check(&mut self, shop: &Shop) {
        let query = &self.query;
        for change in pending(&mut self.feed).as_array().expect("rows") {
            let offset = |name: &str| change[name].as_u64().map(|offset| offset as usize);
            if !change["old_val"].is_null() {
                let at = offset("old_offset")
                    .or_else(|| self.rows.iter().position(|row| *row == change["old_val"]));
                assert_eq!(at.map(|at| self.rows.remove(at)).as_ref(), Some(&change["old_val"]), "{query}");
            }
            if !change["new_val"].is_null() {
                self.rows.insert(offset("new_offset").unwrap_or(0), change["new_val"].clone());
            }
        }

        let as_array = if query.ends_with("count()") {
            format!("[{query}]")
        } else {
            format!("{query}.coerceTo('array')")
        };
        let mut result = to_json(&shop.run(&format!("r.expr({{rows: {as_array}}})"))[0]);
        let expected = result["rows"].as_array_mut().expect("rows");
        if !self.is_ordered {
            expected.sort_by_key(|row| row["id"].as_u64());
            self.rows.sort_by_key(|row| row["id"].as_u64());
        }
        assert_eq!(&self.rows, expected, "{query}");
    }
}

#[test]
fn random_lists_equal_their_queries() {
    let first = photondb_sample::seed();
    for seed in first..first + photondb_sample::size(6, 100, "seeds") {
        println!("seed {seed}");
        let generator = Generator(SeededRandom::new(seed));
        let shop = Shop::new();
        shop.index("ORDERS", "'a'");
        shop.index("ORDERS", "'tags', {multi: true}");

        let mut mirrors = Vec::new();
        for _ in 0..30 {
            mirrors.extend([generator.mirror(&shop), generator.mirror(&shop)]);
            shop.run(&generator.write());
            for mirror in &mut mirrors {
                if generator.0.below(4) == 0 {
                    mirror.check(&shop);
                }
            }
        }
        mirrors.iter_mut().for_each(|mirror| mirror.check(&shop));
    }
}

#[test]
fn a_filter_can_precede_the_order_of_an_index() {
    let shop = Shop::new();
    shop.run("ORDERS.insert(r.range(9).map(id => ({id: id, odd: id.mod(2)})))");
    let mut feed = shop.feed("ORDERS.filter({odd: 1}).orderBy({index: r.desc('id')}).limit(2).changes({includeInitial: true})('new_val')('id')");
    shop.run("ORDERS.getAll(7, 8).delete()");
    assert_eq!(pending(&mut feed), json!([7, 5, 3]));
}

#[test]
fn orders_that_cannot_be_followed_are_refused() {
    let shop = Shop::new();
    for (query, reason) in [
        ("ORDERS.orderBy('a')", "eager stream"),
        ("ORDERS.orderBy('a').slice(2)", "eager stream"),
        ("ORDERS.orderBy('a').limit(5).orderBy('b').limit(2)", "eager stream"),
        ("ORDERS.orderBy('a').limit(5).pluck('b')", "moving the transformation before"),
        ("ORDERS.orderBy('a').skip(100000).limit(1)", "Array size limit"),
        ("ORDERS.merge(row => ({a: r.random()})).orderBy('a').limit(1)", "non-deterministic"),
        ("r.db('rethinkdb').table('jobs').orderBy('a').limit(1)", "System tables"),
    ] {
        let error = shop.refusal(&format!("{query}.changes()"));
        assert!(error.contains(reason), "{query}: {error}");
    }
}

#[test]
fn only_rows_count_against_the_queue() {
    let shop = Shop::new();
    let changes = "changes({changefeedQueueSize: 2})";
    let mut feeds = [
        format!("ORDERS.filter({{user: 'ann'}}).{changes}"),
        format!("ORDERS.filter(row => row('user').match('^a')).{changes}"),
        format!("ORDERS.{changes}.filter(change => change('new_val')('user').eq('ann'))"),
    ]
    .map(|query| shop.feed(&format!("{query}('new_val')('id')")));

    shop.run("ORDERS.insert({id: 'mine', user: 'ann'})");
    shop.run("ORDERS.insert(r.range(3000).map(id => ({id: id, user: 'bob'})))");
    feeds.iter_mut().for_each(|feed| assert_eq!(pending(feed), json!(["mine"])));
}

#[test]
fn no_stage_hides_that_changes_were_lost() {
    let shop = Shop::new();
    let open = |stages| shop.feed(&format!("ORDERS.changes({{changefeedQueueSize: 2}}){stages}"));
    let mut hiding = [
        "('new_val')",
        ".pluck('new_val')",
        ".map(c => c('new_val'))",
        ".filter({old_val: null})",
        ".union(CUSTOMERS.changes())('new_val')",
    ]
    .map(open);
    let mut showing =
        [".without('old_val')", ".map(c => r.branch(c.hasFields('error'), 'skipped', 'a change'))"].map(open);

    shop.run("ORDERS.insert([{}, {}, {}])");
    hiding.iter_mut().for_each(|feed| assert!(failure(feed).contains("skipped")));
    showing.iter_mut().for_each(|feed| assert!(pending(feed)[0].to_string().contains("skipped")));
}

#[test]
fn a_join_continues_while_its_reader_pauses() {
    let shop = Shop::new();
    shop.run("[CUSTOMERS.insert({id: 'ida'}), ORDERS.insert({id: 1, customer: 'ida'})]");
    let mut feed = shop
        .feed("ORDERS.getAll(1).eqJoin('customer', CUSTOMERS)('right').changes({changefeedQueueSize: 2500})");
    shop.run("CUSTOMERS.get('ida').update({city: 'Oslo'})");

    let background = photondb_base::Scheduler::manual();
    for _ in 0..6 {
        background.scope(|| shop.run("CUSTOMERS.insert(r.range(1000).map(n => ({n: n})))"));
        background.finish_jobs();
    }
    let row = feed.next_within(Duration::ZERO).expect("a row").expect("no error");
    assert_eq!(to_json(&row)["new_val"], json!({"id": "ida", "city": "Oslo"}));
}

#[test]
fn a_list_leaves_out_stored_rows_for_which_a_function_fails() {
    let shop = Shop::new();
    shop.index("ORDERS", "'points'");
    shop.run(
        "ORDERS.insert([{id: 1, points: 5, n: 1}, {id: 2, points: 9, n: 'x'}, {id: 3, points: 1, n: 1}])",
    );

    for stage in ["filter(row => row('n').add(1).gt(0))", "merge(row => ({m: row('n').add(1)}))"] {
        for list in [
            format!("orderBy({{index: r.desc('points')}}).{stage}.limit(2)"),
            format!("{stage}.orderBy(r.desc('points')).limit(2)"),
        ] {
            let rows = pending(&mut shop.feed(&format!("ORDERS.{list}.changes({{includeInitial: true}})")));
            let ids: Value =
                rows.as_array().expect("rows").iter().map(|row| row["new_val"]["id"].clone()).collect();
            assert_eq!(ids, json!([1, 3]), "{list}");
        }
    }
}
