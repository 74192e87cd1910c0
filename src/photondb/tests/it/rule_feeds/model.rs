//! Under random writes, each kind of feed has the same rows as on a copy with only the visible documents.

use photondb_base::{Random, SeededRandom};

use super::{App, ROOMS, feed, pending};

const FEEDS: &[&str] = &[
    "NOTES.changes(OPTIONS)",
    "NOTES.get(3).changes(OPTIONS)",
    "NOTES.getAll(1, 2, 2, 7).changes(OPTIONS)",
    "NOTES.between(2, 9).pluck('n').changes(OPTIONS)",
    "NOTES.getAll(1, 2, {index: 'n'}).changes(OPTIONS)",
    "NOTES.between(1, 3, {index: 'n'}).changes(OPTIONS)",
    "NOTES.getAll('red', {index: 'words'}).changes(OPTIONS)",
    "NOTES.getIntersecting(r.circle([1, 0], 150, {unit: 'km'}), {index: 'place'})('id').changes(OPTIONS)",
    "NOTES.filter(row => r.branch(row('visible'), true, r.error(row.toJSON()))).changes(OPTIONS)",
    "NOTES.changes(OPTIONS).map(c => r.branch(c('new_val')('visible').default(true), c, r.error(c.toJSON())))",
    "NOTES.orderBy({index: 'n'}).limit(3).changes({includeInitial: true, includeOffsets: true})",
    "NOTES.orderBy({index: r.desc('id')}).filter(row => row('n').gt(0)).limit(2).changes(OPTIONS)",
    "NOTES.max({index: 'n'}).changes(OPTIONS)",
    "NOTES.getAll(1, 2).union(NOTES.between(2, 4, {index: 'n'})).changes(OPTIONS)",
    "NOTES.count().changes(OPTIONS)",
    "NOTES.getAll(1, {index: 'n'}).count().changes(OPTIONS)",
    "NOTES.group('room').sum('n').changes(OPTIONS)",
    "NOTES.orderBy({index: 'n'}).limit(2).max('id').changes(OPTIONS)",
    "NOTES.eqJoin('n', NOTES).changes(OPTIONS)",
    "NOTES.map(row => [row('id'), NOTES.getAll(row('id'), {index: 'n'}).count()]).changes(OPTIONS)",
];

/// A random document, of which a function decides whether it is visible.
fn random_note(
    random: &SeededRandom,
    id: u64,
    is_visible: fn(&str, &str, bool, u64) -> bool,
) -> (String, bool) {
    let pick = |choices: &[&'static str]| choices[random.below(choices.len() as u64) as usize];
    let (author, room) = (pick(&["'ann'", "'bob'", "['bob', 'ann']", "null"]), pick(&["'a'", "'b'", "'c'"]));
    let (public, n, text) = (random.below(3) == 0, random.below(5), pick(&["red", "blue"]));
    let visible = is_visible(author, room, public, n);
    let fields = format!("author: {author}, room: {room}, public: {public}, n: {n}, text: '{text}'");
    (format!("{{id: {id}, {fields}, place: r.point({n}, 0), visible: {visible}}}"), visible)
}

fn compare(seed: u64, rules: &str, is_visible: fn(&str, &str, bool, u64) -> bool) {
    let (random, app, copy) = (SeededRandom::new(seed), App::with_rules(rules), App::new());
    app.run("MEMBERS.insert([{id: 'a', user: 'ann', room: 'a'}, {id: 'b', user: 'bob', room: 'b'}])");
    app.set_rules("MEMBERS", "{owner: 'user'}");
    for index in ["'n'", "'place', {geo: true}", "'words', row => ({text: row('text')})"] {
        for app in [&app, &copy] {
            app.run(&format!("NOTES.indexCreate({index}).do(done => NOTES.indexWait())"));
        }
    }
    let write = || {
        let id = random.below(12);
        let (note, visible) = random_note(&random, id, is_visible);
        let (store, delete) =
            (format!("NOTES.get({id}).replace({note})"), format!("NOTES.get({id}).delete()"));
        let is_deleted = random.below(6) == 0;
        app.run(if is_deleted { &delete } else { &store });
        copy.run(if is_deleted || !visible { &delete } else { &store });
    };
    (0..20).for_each(|_| write());
    let admin = copy.database.session("admin").expect("a session");
    let mut feeds = Vec::new();
    for options in ["{includeInitial: true, changefeedQueueSize: 3}", "{squash: true, includeStates: true}"] {
        for query in FEEDS.iter().map(|query| query.replace("OPTIONS", options)) {
            feeds.push((feed(&app.ann, &query), feed(&admin, &query), query));
        }
    }
    for _ in 0..15 {
        for (restricted, expected, query) in &mut feeds {
            assert_eq!(pending(restricted), pending(expected), "{query} with seed {seed}");
            assert!(!restricted.has_ended(), "{query}");
        }
        (0..random.below(12)).for_each(|_| write());
    }
}

#[test]
fn feeds_under_an_owner_rule_are_like_those_on_a_copy() {
    compare(1, "{owner: 'author'}", |author, _, _, _| author.contains("ann"));
}

#[test]
fn feeds_under_several_clauses_are_like_those_on_a_copy() {
    let public = r#"{field: 'public', value: true, where: "(auth, row) => row('n').lt(3)"}"#;
    let rules =
        format!(r#"{{with: {{rooms: "{ROOMS}"}}, read: [{{field: 'room', auth: 'rooms'}}, {public}]}}"#);
    compare(2, &rules, |_, room, public, n| room == "'a'" || (public && n < 3));
}

#[test]
fn feeds_under_a_function_are_like_those_on_a_copy() {
    compare(3, r#"{read: [{where: "(auth, row) => row('n').mod(2).eq(0)"}]}"#, |_, _, _, n| n % 2 == 0);
}

#[test]
fn feeds_under_a_reference_are_like_those_on_a_copy() {
    compare(4, "{owner: 'author', read: [{field: 'room', references: 'members'}]}", |author, room, _, _| {
        room == "'a'" || author.contains("ann")
    });
    let with_function =
        r#"{read: [{field: 'room', references: 'members', where: "(auth, row) => row('n').lt(3)"}]}"#;
    compare(2, with_function, |_, room, _, n| room == "'a'" && n < 3);
}
