//! Posts and their authors. Most fields have one type, until a change gives a few documents another.

use crate::dice::Dice;

const POSTS: &str = "r.range(1200).map(i => r.expr({
    id: i, author: i.mul(7).mod(1100), team: i.mod(40), score: i.mul(31).mod(101), views: i.mul(13).mod(500),
    status: r.expr(['draft', 'live', 'live', 'gone'])(i.mod(4)), created: r.epochTime(i.mul(37).mod(600)),
    title: r.expr('T').add(i.mod(300).coerceTo('string')), tags: [i.mod(50), i.mod(7).add(50)],
    meta: {lang: i.mod(30)}, mixed: r.expr([1, 2, 'a', null, true, [1], {a: 1}, r.epochTime(5), 3])(i.mod(9))
}).merge(r.branch(i.mod(5).eq(0), {}, i.mod(5).eq(1), {rank: null}, {rank: i.mod(200)})))";

const USERS: &str = "r.range(1100).map(i => ({id: i, name: r.expr('U').add(i.coerceTo('string')), city: i.mod(90), age: i.mod(70)}))";

const INDEXES: [&str; 14] = [
    "'author'",
    "'team'",
    "'score'",
    "'status'",
    "'created'",
    "'title'",
    "'mixed'",
    "'rank'",
    "'tags', {multi: true}",
    "'lang', p => p('meta')('lang')",
    "'lower', p => p('title').downcase()",
    "'status_created', p => [p('status'), p('created')]",
    "'team_rank', p => [p('team'), p('rank')]",
    "'views_score', p => [p('views'), p('score')]",
];

/// The queries that create and fill the tables.
pub fn setup() -> Vec<String> {
    let mut queries = Vec::new();
    for (table, rows, indexes) in [("posts", POSTS, &INDEXES[..]), ("users", USERS, &["'city'"])] {
        queries.push(format!("r.tableCreate('{table}')"));
        queries.extend(indexes.iter().map(|index| format!("r.table('{table}').indexCreate({index})")));
        queries.push(format!("r.table('{table}').indexWait()"));
        queries.push(format!("r.table('{table}').insert({rows})"));
    }
    queries
}

/// A write that restores one post, and then gives some of its fields unusual values.
pub fn change(seed: u64) -> String {
    const FIELDS: [&str; 9] =
        ["author", "team", "score", "views", "created", "title", "tags", "meta", "rank"];
    const VALUES: [&str; 10] = [
        "",
        "null",
        "'T3'",
        "3",
        "1e308",
        "{lang: 3}",
        "[3, 3]",
        "[{lang: 3}, null]",
        "r.point(1, 2)",
        "r.binary('a')",
    ];

    let dice = Dice::new(seed);
    let mut post = POSTS.replace("r.range(1200)", "r.expr([603])") + "(0)";
    for _ in 0..dice.below(6) {
        post += &format!(".merge({{{}: r.literal({})}})", dice.pick(&FIELDS), dice.pick(&VALUES));
    }
    format!("r.table('posts').insert({post}, {{conflict: 'replace'}})")
}
