//! Queries that may end early, on skewed tables. Whether their rows come first, last or never depends on their numbers.

use super::queries::{expand, with_numbers};
use crate::dice::Dice;

/// Most posts are by one author. The rare values are either at the beginning of the table or at its end.
const POSTS: &str = "r.range(6000).map(i => ({
    id: i, created: i.div(3).floor(), author: r.branch(i.mod(4).eq(0), i.mul(7).mod(1100), 3), views: i.mod(30),
    team: r.branch(i.lt(5500), 100, i.mod(30)), score: r.branch(i.lt(500), i.mod(30), i.mod(97).add(30)),
    status: r.branch(i.mod(20).eq(0), 'draft', 'live'), tags: [i.div(200).floor(), 50]
}))";

const USERS: &str =
    "r.range(1100).map(i => ({id: i, city: r.branch(i.lt(900), 3, i.mod(30)), age: i.mod(70)}))";

/// The arguments of `indexCreate` for the indexes that no query names, each after its name.
pub const UNNAMED_INDEXES: [(&str, &str); 4] =
    [("author", ""), ("team", ""), ("score", ""), ("tags", ", {multi: true}")];

const QUERY: &[&str] = &[
    "$SOURCE$FILTER$EARLY",
    "$SOURCE$FILTER$EARLY",
    "$SOURCE$FILTER$STAGE$EARLY",
    "$SOURCE$STAGE$FILTER$EARLY",
    "$SOURCE.contains(p => $CONDITION)",
    "$SOURCE$FILTER.count()",
    "$SOURCE.eqJoin('author', $USERS).filter(pair => pair('right')('$FIELD').lt(#))('left')$EARLY",
    "$SOURCE$FILTER.eqJoin('author', $USERS).filter({right: {city: #}})('left')$EARLY",
    "$USERS.limit(20).map(u => $POSTS.filter($OWN)$EARLY.default(0))",
    "$USERS.limit(4).concatMap(u => $POSTS.filter($OWN)('id').limit(30))",
    "$USERS.between(#, 900).filter(u => $SUBQUERY)('id').limit(2)",
];

const SOURCE: &[&str] = &[
    "$POSTS",
    "$POSTS",
    "$POSTS",
    "$POSTS.orderBy({index: r.desc('id')})",
    "$POSTS.orderBy({index: 'created'})",
    "$POSTS.orderBy({index: r.desc('created')})",
    "$POSTS.getAll('live', {index: 'status'})",
    "$POSTS.getAll('live', 'draft', {index: 'status'})",
    "$POSTS.between(#, 5900)",
];

const STAGE: &[&str] = &[".without('status')", ".merge({more: 1})", ".concatMap(p => [p, p])"];

const FILTER: &[&str] =
    &[".filter(p => $CONDITION)", ".filter(p => $CONDITION.and($CONDITION))", ".filter({team: #})"];

const CONDITION: &[&str] = &[
    "p('author').eq(#)",
    "p('team').lt(#)",
    "p('score').lt(#)",
    "p('score').eq(#).or(p('team').eq(#))",
    "p('views').eq(#)",
    "p('created').gt(18#)",
    "p('tags').contains(#)",
    "r.range(#, 90).coerceTo('array').contains(p('author'))",
];

const EARLY: &[&str] =
    &["('id').limit(5).coerceTo('array')", "('id').limit(300).count()", ".nth(2)", ".isEmpty()"];

const OWN: &[&str] = &[
    "{author: u('id')}",
    "p => p('views').eq(u('age').mod(3))",
    "p => p('status').eq('live').and(p('author').ne(u('id')))",
    "p => p('team').lt(u('id'))",
];

const SUBQUERY: &[&str] = &[
    "$POSTS('views').contains(u('age'))",
    "$POSTS.concatMap(p => p('tags')).contains(u('age'))",
    "$POSTS.filter({team: #})('views').contains(u('age'))",
    "u('age').lt(60).or(u('id').gt($POSTS.avg('views')))",
];

const WORDS: &[(&str, &[&str])] = &[
    ("POSTS", &["r.table('posts')"]),
    ("USERS", &["r.table('users')"]),
    ("SOURCE", SOURCE),
    ("STAGE", STAGE),
    ("FILTER", FILTER),
    ("CONDITION", CONDITION),
    ("FIELD", &["age", "city"]),
    ("EARLY", EARLY),
    ("OWN", OWN),
    ("SUBQUERY", SUBQUERY),
];

/// The queries that create and fill the tables.
pub fn setup() -> Vec<String> {
    let indexes = UNNAMED_INDEXES.into_iter().chain([("created", ""), ("status", "")]);
    let mut queries = vec![
        "[r.tableCreate('posts'), r.tableCreate('users')]".to_owned(),
        format!("[r.table('posts').insert({POSTS}), r.table('users').insert({USERS})]"),
    ];
    queries.extend(indexes.map(|(name, options)| format!("r.table('posts').indexCreate('{name}'{options})")));
    queries.push("r.table('posts').indexWait()".to_owned());
    queries
}

/// Two queries that differ only in their numbers, so that the second one can use the plan of the first.
pub fn queries(seed: u64) -> [String; 2] {
    let dice = Dice::new(seed);
    let shape = expand(dice.pick(QUERY), WORDS, &dice);
    [shape.clone(), shape].map(|shape| with_numbers(shape, &dice))
}
