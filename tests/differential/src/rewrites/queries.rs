//! A grammar of everyday queries. A word such as `$SOURCE` stands for one line of its list, and `#` for a small number.

use crate::dice::Dice;

const QUERY: &[&str] = &[
    "$ROWS$END",
    "$ROWS$END",
    "$ROWS$FILTER$END",
    "$ROWS$FILTER.count()",
    "$ROWS.orderBy($ORDER)$CUT",
    "$ROWS$FILTER.orderBy($ORDER)$CUT",
    "$SOURCE.orderBy($ORDER)$CUT",
    "$SOURCE.orderBy($ORDER)$STAGE$STAGE$CUT",
    "$SOURCE.orderBy($ORDER)$FILTER$END",
    "$ROWS.group($KEY)$EACH",
    "$POSTS.group({index: $KEY})$EACH",
    "$SOURCE.orderBy($ORDER).eqJoin($KEY, $USERS).zip()$STAGE$CUT",
    "$ROWS.group('status')$EACH",
    "$JOIN$PAIRS",
    "$JOIN$PAIRS",
    "$USERS.limit(24).map(u => $POSTS.filter($OWN)$VALUE)",
];

const ROWS: &[&str] = &["$SOURCE", "$SOURCE$STAGE", "$SOURCE$STAGE$STAGE"];

const SOURCE: &[&str] = &[
    "$POSTS",
    "$POSTS",
    "$POSTS",
    "$POSTS",
    "$POSTS",
    "$POSTS",
    "$POSTS.getAll('live', {index: 'status'})",
    "$POSTS.getAll('live', 'draft', {index: 'status'})",
    "$POSTS.getAll(#, #, #, {index: 'team'})",
    "$POSTS.getAll(52, {index: 'tags'})",
    "$POSTS.between(#, 90, {index: $KEY})",
    "$POSTS.between(r.minval, 90, {index: $KEY})",
    "$POSTS.between(#, r.maxval, {index: $KEY, leftBound: 'open'})",
    "$POSTS.orderBy({index: $SORT})",
    "$POSTS.orderBy({index: r.desc('id')})",
];

const STAGE: &[&str] = &[
    "$FILTER",
    "$FILTER",
    "$FILTER",
    ".pluck('id', 'team', 'score', 'created', 'status', 'rank')",
    ".without('views', 'extra')",
    ".hasFields('rank')",
    ".merge(p => ({extra: $COMPUTED}))",
    ".merge(p => ({extra: $COMPUTED}))",
    ".merge(p => ({team: $COMPUTED}))",
    ".merge({score: 3, meta: {more: 1}})",
    ".merge(p => p('meta'))",
    ".map(p => ({id: p('id'), team: p('score'), score: p('team'), created: p('created')}))",
    ".map(p => p.merge({extra: $COMPUTED}))",
];

const COMPUTED: &[&str] = &[
    "p('views')",
    "p('score').mul(2)",
    "p('rank').default(3)",
    "p('title').add('!')",
    "p('tags').count()",
    "$USERS.get(p('author'))",
    "$USERS.get(p('author'))('city')",
    "$USERS.get(p('author'))('city').default(0)",
    "$USERS.getAll(p('team'), {index: 'city'}).count()",
];

const FILTER: &[&str] = &[
    ".filter(p => $CONDITION)",
    ".filter(p => $CONDITION)",
    ".filter(p => $CONDITION)",
    ".filter(p => $CONDITION.and($CONDITION))",
    ".filter(p => $CONDITION.or($CONDITION))",
    ".filter(p => $CONDITION, {default: true})",
    ".filter({team: #})",
    ".filter({views: #})",
    ".filter({status: 'live'})",
    ".filter({status: 'gone', team: 3})",
    ".filter({meta: {lang: #}})",
    ".filter({created: r.epochTime(#)})",
];

const CONDITION: &[&str] = &[
    "p($KEY).eq(#)",
    "p($KEY).lt(#)",
    "p($KEY).gt(95)",
    "p($KEY).ge(#).and(p($KEY).le(#))",
    "p($KEY).default(#).eq(#)",
    "p('views').lt(#)",
    "p('status').eq('live')",
    "p('created').gt(r.epochTime(570))",
    "p('created').during(r.epochTime(#), r.epochTime(120))",
    "p('created').during(r.epochTime(#), r.epochTime(40), {leftBound: 'open', rightBound: 'closed'})",
    "p('created').year().eq(1970)",
    "p('tags').contains(#)",
    "p('tags').contains(3, 53)",
    "p('tags').default([]).contains(#)",
    "p('meta')('lang').eq(#)",
    "p('title').downcase().eq('t#')",
    "p('title').match('^T#')",
    "p('title').match('^T#1?$')",
    "p('score').add(1).gt(50)",
    "p('extra')('city').eq(#)",
    "r.expr([#, #, 'a']).contains(p($KEY))",
    "$USERS.get(p('author'))('city').eq(#)",
    "$USERS.getAll(#, 5)('age').contains(p('team'))",
    "p('team').eq($USERS.get(#)('age'))",
];

/// A field that has an index of the same name.
const KEY: &[&str] = &["'team'", "'score'", "'rank'", "'mixed'", "'author'", "'created'", "'id'"];

const SORT: &[&str] = &["$KEY", "r.desc($KEY)"];

const ORDER: &[&str] = &[
    "$SORT",
    "$SORT",
    "$SORT, $SORT",
    "r.desc('created')",
    "'status', 'created'",
    "$SORT, 'id'",
    "r.desc($KEY), r.desc('id')",
    "r.desc('views')",
    "p => p('title').downcase()",
    "r.desc(p => p('meta')('lang'))",
];

const CUT: &[&str] = &[
    ".limit(5)",
    ".limit(#)",
    ".skip(#).limit(4)",
    ".slice(2, 6)",
    ".skip(5#).limit(4)",
    ".slice(1195, 1205)",
    ".nth(0)",
    ".nth(-1)",
    "('id').limit(3)",
];

const END: &[&str] = &[
    "('id')",
    "('id')",
    "$CUT",
    ".count()",
    ".isEmpty()",
    ".contains(p => $CONDITION)",
    "($KEY).contains(#)",
    ".sum('id')",
    ".min($KEY)",
    ".max($KEY)",
    "($KEY).max()",
    "($KEY).distinct()",
    "('status').distinct()",
];

/// What follows `group`.
const EACH: &[&str] = &[
    ".count()",
    ".max('score')('id')",
    ".min('created')('id')",
    ".orderBy(r.desc('created')).limit(3)('id')",
    ".orderBy($ORDER).limit(2)('id')",
    ".orderBy($ORDER).skip(1).limit(1)('id')",
    ".nth(0)('id')",
    ".limit(2)('id')",
    "('team').distinct().count()",
    "('status').distinct()",
];

/// One side is short, because the query also runs as nested loops.
const JOIN: &[&str] = &[
    "$ROWS.eqJoin('author', $USERS)",
    "$POSTS.eqJoin('rank', $USERS, {outer: true})",
    "$POSTS.filter({team: #}).eqJoin('score', $USERS, {index: 'city'})",
    "$POSTS.filter({team: 3}).$KIND($USERS, (p, u) => $ON)",
    "$POSTS.filter({team: 3}).$KIND($USERS.filter(u => u('age').lt(40)).without('name'), (p, u) => $ON)",
    "$POSTS.$KIND($USERS.filter({city: #}), (p, u) => $ON)",
    "$POSTS.$KIND($USERS.limit(5), (p, u) => $ON)",
    "$USERS.limit(6).$KIND($ROWS, (u, p) => $ON)",
];

const KIND: &[&str] = &["innerJoin", "innerJoin", "outerJoin"];

const ON: &[&str] = &[
    "p('author').eq(u('id'))",
    "u('id').eq(p($KEY))",
    "p('team').eq(u('city'))",
    "p('views').eq(u('age'))",
    "p('tags').contains(u('id'))",
    "p('team').eq(u('city')).and(p('score').gt(u('age')))",
    "p('score').gt(u('age')).and(p('meta')('lang').eq(u('id')))",
    "p.hasFields('rank').and(p('rank').eq(u('id')))",
];

/// What follows a join.
const PAIRS: &[&str] = &[
    ".count()",
    ".map(pair => [pair('left')('id'), pair('right')('id').default(null)])",
    ".zip()$FILTER$END",
    ".zip().filter({city: #})$END",
    ".zip().orderBy($ORDER)$CUT",
    ".filter({left: {team: #}})",
    ".filter({right: {city: #}})",
    ".filter(pair => pair.hasFields('right').not()).count()",
    ".orderBy(r.desc(pair => pair('left')('created'))).limit(4)",
];

/// The posts of a user.
const OWN: &[&str] = &[
    "{author: u('id')}",
    "{team: u('city'), status: 'gone'}",
    "p => p('score').add(1).eq(u('id'))",
    "p => p('tags')(0).eq(u('id'))",
    "p => p('tags').contains(u('id'))",
];

const VALUE: &[&str] = &[".count()", "('id').coerceTo('array')", ".orderBy($ORDER).limit(2)('id')"];

const WORDS: &[(&str, &[&str])] = &[
    ("POSTS", &["r.table('posts')"]),
    ("USERS", &["r.table('users')"]),
    ("ROWS", ROWS),
    ("SOURCE", SOURCE),
    ("STAGE", STAGE),
    ("COMPUTED", COMPUTED),
    ("FILTER", FILTER),
    ("CONDITION", CONDITION),
    ("KEY", KEY),
    ("SORT", SORT),
    ("ORDER", ORDER),
    ("CUT", CUT),
    ("END", END),
    ("EACH", EACH),
    ("JOIN", JOIN),
    ("KIND", KIND),
    ("ON", ON),
    ("PAIRS", PAIRS),
    ("OWN", OWN),
    ("VALUE", VALUE),
];

/// The text of the query of a seed.
pub fn query(seed: u64) -> String {
    let dice = Dice::new(seed);
    with_numbers(expand(dice.pick(QUERY), WORDS, &dice), &dice)
}

/// Replaces the words in a text.
pub(super) fn expand(text: &str, words: &[(&str, &[&str])], dice: &Dice) -> String {
    let mut text = text.to_owned();
    while let Some((word, choices)) = words.iter().find(|(word, _)| text.contains(&format!("${word}"))) {
        text = text.replacen(&format!("${word}"), dice.pick(choices), 1);
    }
    text
}

pub(super) fn with_numbers(mut text: String, dice: &Dice) -> String {
    // The post with unusual values has many threes.
    while text.contains('#') {
        let number = if dice.chance(40) { 3 } else { dice.below(30) };
        text = text.replacen('#', &number.to_string(), 1);
    }
    text
}
