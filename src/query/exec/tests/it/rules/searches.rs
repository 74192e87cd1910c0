//! Text and vector searches.

use photondb_table::VISIBLE_DOCUMENTS_MAX;

use super::Site;

const ROWS: &str = "r.range(400).map(n => ({
    id: n, by: n.mod(20), k: n.mod(3), v: [n.mul(7).mod(101), n.mul(n).mod(53), n],
    text: r.range(n.mod(9)).fold('apple', (text, _) => text.add(' pear'))
}))";
const INDEXES: [&str; 2] = [
    "'words', row => ({text: row('text')})",
    "'near', row => ({vector: row('v'), dimensions: 3, metric: 'l2'})",
];
const AUTH: &str = "{uid: 3}";

/// A site and its copy, for rules with an index and without one.
fn sites() -> impl Iterator<Item = (Site, Site)> {
    ["{owner: 'by'}", BY_FUNCTION].into_iter().map(|rules| {
        let site = Site::with(ROWS, rules);
        let copy = site.copy("{by: 3}");
        for index in INDEXES {
            site.index("t", index);
            copy.index("t", index);
        }
        (site, copy)
    })
}

#[test]
fn searches_find_the_best_visible_rows() {
    for (site, copy) in sites() {
        let queries = [
            "r.table('t').getNearest([50, 20, 200], {index: 'near', maxResults: 5})",
            "r.table('t').getNearest({vector: [1, 1, 1], where: {k: 1}}, {index: 'near', maxResults: 4})('doc')('id')",
            "r.table('t').getNearest({vector: [1, 1, 1], group: 'k'}, {index: 'near'})('doc')('id')",
            "r.table('t').getNearest({vector: [0, 0, 0], where: row => row('by').eq(3).or(r.error('seen'))}, {index: 'near'}).count()",
            "r.table('t').getNearest('pear', {index: 'words', maxResults: 6}).count()",
            "r.table('t').getNearest('pear', {index: 'words'})('doc')('id').orderBy(id => id)",
            "r.table('t').getAll('pear', {index: 'words'})('id')",
            "r.table('t').getAll('pear', {index: 'words'}).skip(3).nth(0)('id')",
            "r.table('t').getAll('pear', {index: 'words'}).count()",
        ];
        site.assert_answers_like(&copy, AUTH, &queries);
    }
}

#[test]
fn text_matches_have_ranks_instead_of_scores() {
    for (site, _) in sites() {
        let text = "r.table('t').getNearest('pear', {index: 'words', maxResults: 3}).pluck('rank', 'score')";
        assert_eq!(site.ask(AUTH, text), r#"[{"rank":1},{"rank":2},{"rank":3}]"#);
        assert_eq!(site.admin(&format!("{text}(0).keys()")), r#"["score"]"#);
        // The combined score is computed from the ranks among the visible rows.
        let both = "r.table('t').getNearest({text: 'pear', vector: [0, 0, 0]}, {index: ['words', 'near']})";
        assert_eq!(site.ask(AUTH, &format!("{both}('score').min().ge(r.div(1, 80))")), "true");
        assert_eq!(site.ask(AUTH, &format!("{both}('doc')('by').distinct()")), "[3]");
    }
}

const OWN_TEXTS: &str = "r.map(r.range(), [
    'merger', 'layoff', 'merger merger of two large and old firms', 'layoff plans', 'mergers planned', 'planet', 'runs',
    'running late'
], (id, text) => ({id: id.mul(2), by: 3, text: text}))";
/// Rows between those, with other frequencies and lengths, and with words that could be completions and corrections.
const HIDDEN_TEXTS: &str = "r.range(40).map(n => ({id: n.mul(2).add(1), by: 4, text: r.expr([
    'merger', 'merger planning', 'planer merged merges mergez mergex', 'a b c d e f g h i j k l m n o p q r s t', 'planets'
]).nth(n.mod(5))}))";
const SEARCHES: [&str; 6] = [
    "'merger layoff'",
    "'\"layoff plans\" merger -planet'",
    "'merg* plan*'",
    "{text: 'layoff plan', prefix: true}",
    "{text: 'mergeq plannong runing', typos: true}",
    "{text: 'layof planett', typos: true, prefix: true}",
];
const ENGLISH_INDEX: &str = "'words', row => ({text: row('text'), language: 'english'})";
const BY_FUNCTION: &str = "{read: [{where: '(auth, row) => row(\"by\").eq(auth(\"uid\"))'}]}";

fn ranked_ids(search: &str) -> String {
    format!("r.table('t').getNearest({search}, {{index: 'words'}})('doc')('id')")
}

#[test]
fn texts_are_ranked_as_if_there_were_no_hidden_rows() {
    for rules in ["{owner: 'by'}", BY_FUNCTION] {
        let site = Site::with(OWN_TEXTS, rules);
        site.insert("t", HIDDEN_TEXTS);
        let copy = site.copy("{by: 3}");
        site.index("t", ENGLISH_INDEX);
        copy.index("t", ENGLISH_INDEX);

        let queries = SEARCHES.map(ranked_ids);
        site.assert_answers_like(&copy, AUTH, &queries.each_ref().map(String::as_str));
    }
}

#[test]
fn hidden_rows_change_no_rank_among_many_visible_ones() {
    let site = Site::with(OWN_TEXTS, "{owner: 'by'}");
    site.insert("t", &format!("r.range({VISIBLE_DOCUMENTS_MAX}).map(n => ({{id: n.add(100), by: 3}}))"));
    site.insert("t", "{id: 'beyond the sample', by: 3, text: 'zebra'}");
    site.index("t", ENGLISH_INDEX);
    let answers = || SEARCHES.map(|search| site.ask(AUTH, &ranked_ids(search)));
    let before = answers();

    site.insert("t", HIDDEN_TEXTS);
    assert_eq!(answers(), before);
    for search in ["'zebra'", "{text: 'zeb', prefix: true}", "{text: 'zebar', typos: true}"] {
        assert_eq!(site.ask(AUTH, &ranked_ids(search)), r#"["beyond the sample"]"#, "{search}");
    }
}

#[test]
fn hidden_words_do_not_count_towards_the_limit_of_a_prefix() {
    let site = Site::with(OWN_TEXTS, "{owner: 'by'}");
    let words: Vec<_> = (0..=50_000).map(|number| format!("lay{number}")).collect();
    site.insert("t", &format!("{{id: 1, by: 4, text: '{}'}}", words.join(" ")));
    site.index("t", INDEXES[0]);

    assert_eq!(site.ask(AUTH, &ranked_ids("'lay*'")), "[2,6]");
    assert_eq!(site.ask(AUTH, "r.table('t').getAll('lay*', {index: 'words'})('id')"), "[2,6]");
}
