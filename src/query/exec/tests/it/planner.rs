//! Naive queries read few documents, and keep their answers and errors. `tests/differential` does this with random ones.

use std::sync::Arc;

use photondb_base::{Cancel, SystemClock};
use photondb_datum::{Datum, json};
use photondb_exec::{Answer, Executor, Outcome, Principal, Request, Services, StoredFunctions};
use photondb_storage::MemoryEngine;
use photondb_table::Budget;

use crate::support::spilling::{self, Files, rows};
use crate::support::{query_of, services};

const AS_WRITTEN: &str = r#"{"without_rewrites":true}"#;

struct Blog {
    services: Arc<Services>,
    executor: Executor,
}

impl Blog {
    fn new() -> Self {
        let functions = StoredFunctions::new(Arc::new(SystemClock::default()));
        let services = Arc::new(services(Arc::new(MemoryEngine::new()), functions));
        let blog = Self { executor: Executor::new(Arc::clone(&services)), services };
        for query in [
            "[r.tableCreate('posts'), r.tableCreate('users')]",
            "r.expr(['author', 'status', 'created']).forEach(field => POSTS.indexCreate(field))",
            "POSTS.indexCreate('tags', {multi: true})",
            "POSTS.indexCreate('lang', p => p('meta')('lang'))",
            "POSTS.indexCreate('lower', p => p('title').downcase())",
            "POSTS.indexCreate('team_score', p => [p('team'), p('score')])",
            "POSTS.indexWait()",
            "USERS.insert(r.range(1000).map(i => ({id: i, city: i.mod(100)})))",
            "POSTS.insert(r.range(3000).map(i => ({id: i, author: i.mod(1000), status: i.mod(2), team: i.mod(30),
                created: r.epochTime(i.mul(7).mod(3000)), score: i.mod(97), views: i.mod(500), tags: [i.mod(200), -1],
                meta: {lang: i.mod(150)}, title: r.expr('T').add(i.coerceTo('string'))})))",
        ] {
            blog.run(query, "{}").expect(query);
        }
        blog
    }

    fn run(&self, query: &str, options: &str) -> Result<Vec<Datum>, String> {
        let query = query.replace("POSTS", "r.table('posts')").replace("USERS", "r.table('users')");
        rows(&self.executor, &query, options)
    }

    fn plan(&self, query: &str, field: &str) -> Option<Datum> {
        self.run(query, r#"{"explain":true}"#).expect(query)[0].get(field)
    }

    fn start(&self, query: &str, options: &str) -> Answer {
        let query = query_of(&query.replace("POSTS", "r.table('posts')"), options);
        let request = Request {
            query,
            principal: Principal::embedded_admin(),
            cancel: Cancel::default(),
            memory: Arc::default(),
        };
        self.executor.run(request).unwrap()
    }

    fn documents_read(&self) -> u64 {
        let state = self.services.catalog.state();
        let of_table =
            |name| self.services.shards.statistics(state.table("test", name).unwrap().id).unwrap().rows_read;
        of_table("posts") + of_table("users")
    }

    /// Runs a query, compares it with the same without rewrites, and returns how many documents it has read.
    fn reads(&self, query: &str) -> u64 {
        let expected = self.run(query, AS_WRITTEN);
        let before = self.documents_read();
        assert_eq!(self.run(query, "{}"), expected, "{query}");
        self.documents_read() - before
    }
}

#[test]
fn naive_queries_read_few_documents() {
    let blog = Blog::new();
    let with_author = "merge(p => ({by: USERS.get(p('author'))}))";
    let cases = [
        ("POSTS.filter(p => p('tags').contains(3))", 15, None),
        ("POSTS.filter(p => p('tags').contains(tag => tag.eq(3)))", 15, None),
        ("POSTS.merge(p => ({day: p('created').toISO8601()})).filter({author: 3})", 3, None),
        ("POSTS.merge(p => ({label: p('views').coerceTo('string')})).filter({author: 3})", 3, None),
        ("POSTS.filter({meta: {lang: 3}})", 20, None),
        ("POSTS.filter(p => p('title').downcase().eq('t7'))", 1, None),
        ("POSTS.filter(p => p('title').downcase().match('^t299'))", 11, None),
        ("POSTS.filter({team: 3}).filter(p => p('score').gt(90))", 10, None),
        ("POSTS.filter(p => p('created').during(r.epochTime(5), r.epochTime(9)))", 4, None),
        (
            "POSTS.filter(p => p('created').during(r.epochTime(5), r.epochTime(9), {rightBound: 'closed'}))",
            5,
            None,
        ),
        (
            "POSTS.filter(p => p('created').during(r.epochTime(5), r.epochTime(9), {leftBound: 'open'}))",
            3,
            None,
        ),
        ("POSTS.contains(p => p('author').eq(999))", 1, None),
        ("POSTS('author').contains(999)", 1, None),
        ("POSTS.orderBy('id').skip(2000).limit(10)", 12, None),
        ("POSTS.orderBy(r.desc('author')).slice(2000, 2010)", 30, None),
        ("POSTS.filter({team: 3}).orderBy('score', 'views').skip(90).limit(20)", 20, None),
        (
            "POSTS.orderBy({index: 'author'}).filter(p => p('author').gt(500)).limit(5)",
            5,
            Some("only the part of"),
        ),
        ("POSTS.filter({team: 3}).filter(p => p('author').lt(50))", 10, None),
        ("POSTS.filter({status: 1}).count()", 0, Some("counts the entries of the index `status`")),
        (
            "POSTS.filter(p => p('tags').contains(-1)).count()",
            0,
            Some("counts the entries of the index `tags`"),
        ),
        ("POSTS.getAll(1, {index: 'status'}).filter({author: 3})", 3, Some("through `author`")),
        ("POSTS.orderBy({index: 'created'}).filter({author: 3})", 30, Some("through `author`")),
        ("POSTS.orderBy({index: 'created'}).nth(-1)", 1, None),
        ("POSTS.orderBy('created').nth(-1)", 2, Some("opposite order")),
        ("POSTS.max('created')", 2, Some("order of the index `created`")),
        (
            "POSTS.getAll(1, {index: 'status'}).orderBy(r.desc('created')).limit(5)",
            20,
            Some("order of the index `created`"),
        ),
        ("POSTS.filter({team: 3}).orderBy('score').limit(5)", 6, Some("order of the index `team_score`")),
        ("POSTS.orderBy('created').pluck('id').skip(5).limit(5)", 12, Some("limit right after the sort")),
        ("POSTS.orderBy('views').filter({author: 3})", 3, Some("before its rows are sorted")),
        ("POSTS.WITH_AUTHOR.filter({author: 3})", 6, Some("filters `posts` by `author`")),
        ("POSTS.WITH_AUTHOR.filter({views: 3})", 3006, Some("filters `posts` by `views`")),
        ("POSTS.WITH_AUTHOR.orderBy('views').limit(5)", 3005, Some("before it reshapes")),
        ("POSTS.WITH_AUTHOR.skip(2995)", 10, Some("skips rows before")),
        (
            "POSTS.orderBy('created').eqJoin('author', USERS).zip().limit(5)",
            11,
            Some("as many of the sorted rows"),
        ),
        ("POSTS.group({index: 'status'}).count()", 2, Some("from group to group")),
        ("POSTS.group('team').max('score')", 200, Some("from group to group")),
        ("POSTS('status').distinct()", 2, Some("from group to group")),
        ("POSTS.WITH_AUTHOR.count()", 0, Some("without reshaping")),
        ("POSTS.WITH_AUTHOR.pluck('id')", 3000, Some("omits a `merge`")),
        ("POSTS.map(p => ({by: p('author')})).filter({by: 3})", 3, Some("filters `posts` by `author`")),
        ("POSTS.limit(9).outerJoin(USERS, (p, u) => p('author').eq(u('id')))", 18, Some("looking up `id`")),
        (
            "USERS.limit(3).innerJoin(POSTS, (u, p) => p('tags').contains(u('id')))",
            48,
            Some("looking up `tags`"),
        ),
        ("USERS.limit(3).innerJoin(POSTS, (u, p) => p('views').eq(u('id')))", 3003, Some("hash table")),
        ("POSTS.eqJoin('author', USERS).zip().filter({team: 3})", 200, Some("filters `posts` by `team`")),
        (
            "POSTS.eqJoin('author', USERS).zip().orderBy('created').limit(5)",
            12,
            Some("order of the index `created`"),
        ),
        (
            "POSTS.eqJoin('author', USERS).filter({right: {city: 3}})",
            1060,
            Some("right side of a join first"),
        ),
        (
            "POSTS.filter(p => USERS.getAll(1, 2)('city').contains(p('author')))",
            8,
            Some("subquery of a `filter` once"),
        ),
        (
            "USERS.limit(40).map(u => POSTS.filter({views: u('id')}).count())",
            18 * 3000,
            Some("hash table of `posts`"),
        ),
    ];

    let mut wrong = Vec::new();
    for (query, reads_max, rewrite) in cases {
        let query = query.replace("WITH_AUTHOR", with_author);
        assert!(blog.run(&query, "{}").is_ok_and(|rows| !rows.is_empty()), "{query}");

        let reads = blog.reads(&query);
        let rewrites =
            blog.plan(&query, "rewrites").map(|list| json::to_string(&list).unwrap()).unwrap_or_default();
        if reads > reads_max || !rewrites.contains(rewrite.unwrap_or_default()) {
            wrong.push(format!("{query}: {reads} documents, {rewrites}"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
#[ignore = "long run"]
fn work_in_advance_waits_until_the_written_query_has_paid_for_it() {
    let blog = Blog::new();
    let cases = [
        // The first rows suffice.
        ("POSTS.eqJoin('author', USERS).filter(pair => pair('right')('city').lt(40)).limit(5)", 10),
        ("USERS.filter(u => POSTS('author').contains(u('id'))).limit(1)", 20),
        ("USERS.filter(u => u('city').lt(9).or(u('id').gt(POSTS.avg('views')))).limit(5)", 5),
        (
            "USERS.limit(50).map(u => POSTS.filter(p => p('views').eq(1).and(p('id').ne(u('id')))).nth(0))",
            700,
        ),
        // They do not, so the plan changes on the way.
        ("POSTS.filter(p => p('author').gt(920))('id').limit(200)", 700),
        ("POSTS.orderBy({index: r.desc('created')}).filter(p => p('author').lt(80)).limit(200)", 2500),
        ("POSTS.eqJoin('author', USERS).filter({right: {id: 999}}).limit(3)", 10),
        ("USERS.filter(u => u('city').lt(9).or(u('id').gt(POSTS.avg('views'))))", 4000),
        (
            "USERS.filter(u => u('city').gt(5).and(POSTS.concatMap(p => [p('views')]).contains(u('id'))))",
            40_000,
        ),
        ("USERS.limit(60).map(u => POSTS.filter({views: u('id').add(500)}).isEmpty())", 19 * 3000),
    ];
    let reads = cases.map(|(query, reads_max)| (query, blog.reads(query), reads_max));
    let wrong: Vec<_> = reads.iter().filter(|(_, reads, reads_max)| reads > reads_max).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_cursor_outlives_an_index_that_it_has_not_named() {
    let blog = Blog::new();
    let posts_of_user = "r.table('posts').filter({author: u('id')})";
    for query in [
        format!("r.table('users').limit(3).concatMap(u => {posts_of_user})"),
        format!("r.table('users').limit(3).concatMap(u => {posts_of_user}('id'))"),
        "r.table('posts').between(0, 2900).filter({author: 1, status: 1})('id')".to_owned(),
    ] {
        let principal = Principal::embedded_admin();
        let cancel = Cancel::default();
        let request = Request { query: query_of(&query, "{}"), principal, cancel, memory: Arc::default() };
        let Ok(Outcome::Stream(mut cursor)) = blog.executor.run(request).map(|answer| answer.outcome) else {
            panic!("{query}")
        };

        let mut found = Vec::new();
        assert_eq!(cursor.next_batch(&Budget { rows_max: 1, ..Budget::default() }, &mut found), Ok(true));
        blog.run("POSTS.indexDrop('author')", "{}").unwrap();
        while cursor.next_batch(&Budget::default(), &mut found).expect(&query) {}

        assert_eq!(Ok(found), blog.run(&query, AS_WRITTEN), "{query}");
        blog.run("[POSTS.indexCreate('author'), POSTS.indexWait()]", "{}").unwrap();
    }
}

#[test]
fn an_index_gives_the_fields_that_it_has() {
    let blog = Blog::new();
    let unusual = "[r.json('-0.0'), r.epochTime(1).inTimezone('+02:00'), r.range(500).coerceTo('array').toJSON(), [1], true]";
    let insert = format!(
        "POSTS.insert(r.expr({unusual}).map(r.range(3000, 4000), (score, id) => ({{id: id, team: 4, score: score}})))"
    );
    blog.run(&insert, "{}").expect("inserted");

    let by_team = "POSTS.between([4], [5], {index: 'team_score'})";
    let same = |query: &str, from_documents: &str| {
        let text = |query| blog.run(query, "{}").map(|rows| json::to_string(&Datum::array(rows)).unwrap());
        assert_eq!(text(query).expect(query), text(from_documents).expect(query), "{query}");
    };
    for end in
        ["('score')", ".pluck('id', 'score')", ".map(p => [p('team'), p('id')])", ".pluck('score', 'views')"]
    {
        // Nothing is known about the fields that `merge` needs.
        same(&format!("{by_team}{end}"), &format!("{by_team}.merge({{}}){end}"));
    }

    for (query, is_covered) in [
        ("POSTS.filter({author: 7})('id')", true),
        ("POSTS.filter({team: 3}).filter(p => p('score').ne(5)).count()", true),
        ("POSTS.filter({team: 3}).sum('id')", true),
        // The error depends on the first score that is no number.
        ("POSTS.filter({team: 4}).sum('score')", false),
        ("POSTS.filter({team: 3})('score')", false),
        ("POSTS.filter({author: 7})('views')", false),
    ] {
        blog.reads(query);
        let rewrites = format!("{:?}", blog.plan(query, "rewrites"));
        assert_eq!(rewrites.contains("instead of the documents"), is_covered, "{query}");
    }
}

#[test]
fn one_unusual_document_ends_a_rewrite_until_it_is_gone() {
    let blog = Blog::new();
    let cases = [
        // These fail.
        ("{tags: 'none'}", "POSTS.filter(p => p('tags').contains(3))"),
        ("{}", "POSTS.contains(p => p('author').eq(1000))"),
        (
            "{created: 5}",
            "POSTS.filter(p => p('created').during(r.epochTime(5), r.epochTime(9), {leftBound: 'open'}))",
        ),
        ("{title: 5}", "POSTS.filter(p => p('title').downcase().eq('t7'))"),
        ("{meta: 5}", "POSTS.filter(p => p('meta')('lang').eq(3))"),
        ("{author: null}", "POSTS.merge(p => ({by: USERS.get(p('author'))})).filter({author: 3})"),
        ("{views: 1e308}", "POSTS.orderBy('created').map(p => p('views').mul(2)).limit(1)"),
        ("{}", "USERS.limit(1).innerJoin(POSTS, (u, p) => p('author').eq(u('id')))"),
        // An index lacks these, or has them twice.
        ("{team: 3, score: null}", "POSTS.filter({team: 3})"),
        ("{}", "POSTS.orderBy('created').limit(1)"),
        ("{}", "POSTS.orderBy('created').skip(100).limit(1)"),
        ("{author: {}}", "POSTS.orderBy(r.desc('author')).limit(1)"),
        ("{tags: [-1, -1]}", "POSTS.filter(p => p('tags').contains(-1)).count()"),
    ];
    for (document, query) in cases {
        let usual = blog.run(query, "{}");
        assert!(blog.reads(query) <= 100, "{query}");

        blog.run(&format!("POSTS.insert(r.expr({document}).merge({{id: 1500.5}}))"), "{}").unwrap();
        assert_ne!(blog.run(query, AS_WRITTEN), usual, "{query}");
        blog.reads(query);

        blog.run("POSTS.get(1500.5).delete()", "{}").unwrap();
        assert!(blog.reads(query) <= 100, "{query}");
    }
}

#[test]
fn a_merge_that_spoils_a_time_or_a_geometry_keeps_its_error() {
    let blog = Blog::new();
    blog.run("POSTS.get(5).update({place: r.point(1, 2), meta: {at: r.epochTime(1)}})", "{}")
        .expect("updated");
    for (patch, fails) in [
        ("{place: {more: 1}}", true),
        ("p => ({place: {more: p('id')}})", true),
        ("{meta: {at: {more: 1}}}", true),
        ("{meta: r.epochTime(1)}", true),
        ("{meta: {more: 1}}", false),
        ("{created: r.epochTime(1), place: 1}", false),
    ] {
        for rest in ["filter({author: 7}).count()", "pluck('id').count()"] {
            let query = format!("POSTS.merge({patch}).{rest}");
            let expected = blog.run(&query, AS_WRITTEN);
            assert_eq!(expected.is_err(), fails, "{query}");
            assert_eq!(blog.run(&query, "{}"), expected, "{query}");
        }
    }
}

#[test]
fn a_lookup_is_skipped_only_while_every_reference_is_valid() {
    let blog = Blog::new();
    let query = "POSTS.merge(p => ({city: USERS.get(p('author'))('city')})).filter({id: 3})";
    let steps = [
        ("USERS.insert(r.range(1000, 1500).map(id => ({id: id, city: 0})))", true),
        // The number of users stays the same.
        ("[USERS.get(700).delete(), USERS.insert({id: 700.5, city: 0})]", false),
        ("USERS.insert({id: 700})", false),
        ("USERS.get(700).update({city: 1})", true),
        ("USERS.get(1200).delete()", true),
        ("POSTS.get(2000).update({author: 1200})", false),
        ("POSTS.get(2000).delete()", true),
    ];
    for (write, is_valid) in steps {
        blog.run(write, "{}").expect(write);
        assert_eq!(blog.run(query, "{}").is_ok(), is_valid, "after {write}");
        assert_eq!(blog.reads(query) <= 2, is_valid, "after {write}");
    }
}

#[test]
fn the_end_of_a_descending_scan_follows_its_beginning() {
    let blog = Blog::new();
    blog.reads("POSTS.orderBy({index: r.desc('id')}).filter({status: 1, views: 3}).limit(5)");
}

#[test]
fn suggested_indexes_are_used() {
    let blog = Blog::new();
    let cases = [
        ("POSTS.filter({views: 3})", "views"),
        ("POSTS.getAll(1, {index: 'status'}).orderBy('title').limit(3)", "status_title"),
        ("POSTS.filter(p => p('title').upcase().eq('T3'))", "title_upcase"),
        ("POSTS.filter({'it\\'s \"odd\"': 3})", "it_s__odd_"),
        ("USERS.filter(u => u('roles').contains('admin'))", "roles"),
        ("POSTS.limit(2).innerJoin(USERS, (p, u) => p('team').eq(u('city')))", "city"),
    ];
    for (query, name) in cases {
        let suggested = blog.plan(query, "suggested_indexes").expect(query);
        let suggested = suggested.as_array().unwrap().get(0).unwrap();
        assert_eq!(suggested.get("index"), Some(name.into()));

        let creation = suggested.get("query").unwrap();
        blog.run(creation.as_str().unwrap(), "{}").expect(query);
        blog.run("[POSTS.indexWait(), USERS.indexWait()]", "{}").unwrap();
        assert!(blog.reads(query) < 30, "{query}");
        assert_eq!(blog.plan(query, "suggested_indexes"), None, "{query}");
    }

    // Its index exists, but finds too many rows.
    assert_eq!(blog.plan("POSTS.filter({status: 1})", "suggested_indexes"), None);
}

#[test]
fn a_hash_join_spills() {
    let right = "r.range(20000).map(i => ({id: i, key: i.mod(10000), text: r.expr('some text ').add(i.coerceTo('string'))}))";
    let query =
        format!("r.expr([9999, -1, 0]).innerJoin({right}, (key, row) => row('key').eq(key))('right')('id')");

    assert_eq!(spilling::answer(&spilling::executor(Files::at_most(1)), &query), "[9999,19999,0,10000]");
    let refusal = spilling::answer(&spilling::executor(Files::at_most(0)), &query);
    assert!(refusal.contains("putting them on disk failed"), "{refusal}");
}

#[test]
fn groups_keep_only_what_their_results_need() {
    let groups = "r.range(100001).map(i => ({id: i, kind: i.mod(2), size: i.mod(5)})).group('kind')";
    let cases = [
        (".orderBy(r.desc('size')).limit(2)('id')", "[[4,14],[9,19]]"),
        (".nth(1)('id')", "[2,3]"),
        ("('size').distinct().count()", "[5,5]"),
    ];
    let cases =
        cases.map(|(end, expected)| (format!("{groups}{end}.ungroup()('reduction')"), expected.to_owned()));
    spilling::check_answers(&spilling::executor(Files::at_most(0)), cases);
}

#[test]
fn writes_and_profiles_wait_for_work_in_advance_too() {
    let blog = Blog::new();
    let source = |selection: &str| {
        let query = format!("{selection}.update({{seen: true}})");
        format!("{:?}", blog.start(&query, r#"{"profile":true}"#).profile)
    };
    // The beginning of the table has these rows, so the 240 keys of the index are not collected.
    let early = source("POSTS.filter(p => p('author').lt(80)).limit(70)");
    assert!(early.contains("Reading table") && !early.contains("through index"), "{early}");
    // It has none of these.
    let late = source("POSTS.filter(p => p('author').gt(919)).limit(70)");
    assert!(
        late.contains("Reading table `test.posts`.") && late.contains("through index `author`"),
        "{late}"
    );
    assert_eq!(blog.run("POSTS.hasFields('seen').count()", "{}"), Ok(vec![140.into()]));

    // After the first batch, the query may have written, and a new plan would find what it has added.
    let Outcome::Stream(mut cursor) =
        blog.start("POSTS.filter(p => p('author').lt(80)).limit(200).merge({token: r.uuid()})", "{}").outcome
    else {
        panic!("no cursor")
    };
    let before = blog.documents_read();
    let mut found = Vec::new();
    while cursor.next_batch(&Budget { rows_max: 10, ..Budget::default() }, &mut found).unwrap() {}
    assert_eq!(found.len(), 200);
    assert!(blog.documents_read() - before >= 2040);
}

#[test]
fn an_index_has_the_order_of_its_value_and_then_the_primary_key() {
    let blog = Blog::new();
    for order in ["'status', 'id'", "r.desc('status'), r.desc('id')"] {
        let query = format!("POSTS.orderBy({order}).limit(5)");
        assert!(blog.reads(&query) <= 6, "{query}");
    }
    blog.reads("POSTS.orderBy('author', r.desc('id')).limit(5)");
}

#[test]
fn unknown_rewrites_are_refused() {
    let refusal = rows(&spilling::small_executor(), "1", r#"{"without_rewrites":[2,["join"]]}"#).unwrap_err();
    assert!(refusal.starts_with("Rewrite `join` unrecognized (options are \"indexes\""), "{refusal}");
}

#[test]
fn the_examples_of_the_guide_hold() {
    let guide = include_str!("../../../../../docs/guide/planner.md");
    let block = |fence: &str| guide.split(fence).nth(1).unwrap().split("```").next().unwrap();
    let (creation, query) = block("```js\n").split_once("\n\n").unwrap();

    let blog = Blog::new();
    let publish = "POSTS.filter({status: 1}).update({status: 'published'})";
    for step in [publish, "USERS.update({name: 'Ann'})", creation, "POSTS.indexWait()"] {
        blog.run(step, "{}").expect(step);
    }
    // The first run finds out the types.
    blog.reads(query);
    assert!((10..=12).contains(&blog.reads(query)));

    let suggested = blog.plan("POSTS.filter({views: 3})", "suggested_indexes").unwrap();
    assert_eq!(suggested, json::parse(block("```json\n").as_bytes(), json::ParseLimits::default()).unwrap());
}
