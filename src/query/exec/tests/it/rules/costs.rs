//! A rule becomes an index range, so the work depends on the visible rows.

use photondb_base::inline_budget::{InlineBudget, run_inline};

use super::Site;

const ROWS: &str =
    "r.range(4000).map(n => ({id: [n.mod(200), n], by: n.mod(200), n: n, k: n.mod(3), text: 'same words'}))";

/// The answer to a query, which must visit at most so many documents and index entries.
pub(super) fn within(site: &Site, rows_max: usize, auth: &str, query: &str) -> String {
    let budget = InlineBudget { rows_max, bytes_max: usize::MAX };
    run_inline(budget, || site.ask(auth, query))
        .unwrap_or_else(|_| panic!("{query} as {auth} reads too much"))
}

#[test]
fn reads_visit_little_more_than_the_visible_rows() {
    let site = Site::new();
    site.insert("t", ROWS);
    site.index("t", "'n'");
    site.index("t", "'k'");
    for rules in ["{owner: 'by'}", "{owner: 'id[0]'}"] {
        site.set_rules("t", rules);
        for (rows_max, query, expected) in [
            (1, "r.table('t').get([7, 207])('n')", "207"),
            (1, "r.table('t').count()", "20"),
            (2, "r.table('t').nth(15)('n')", "3007"),
            (3, "r.table('t').orderBy({index: r.desc('id')}).limit(1)('n')", "[3807]"),
            (23, "r.table('t').sum('by')", "140"),
            (25, "r.table('t').filter({k: 1}).count()", "7"),
            (40, "r.table('t').orderBy({index: r.desc('n')}).limit(2)('n')", "[3807,3607]"),
            (50, "r.table('t').getAll(1, {index: 'k'}).count()", "7"),
        ] {
            assert_eq!(within(&site, rows_max, "{uid: 7}", query), expected, "{query}");
        }
        assert_eq!(within(&site, 45, "{uid: [7, 8]}", "r.table('t').count()"), "40");
        assert_eq!(within(&site, 0, "{uid: null}", "r.table('t').orderBy({index: 'n'})"), "[]");
    }
}

#[test]
fn a_large_view_is_filtered_until_sorting_is_cheaper() {
    let site = Site::new();
    site.insert("t", "r.range(6000).map(n => ({id: n, by: n.lt(200), n: n}))");
    site.index("t", "'n'");
    site.set_rules("t", "{owner: 'by'}");
    let auth = "{uid: true}";
    assert_eq!(within(&site, 40, auth, "r.table('t').orderBy({index: 'n'}).nth(30)('n')"), "30");
    assert_eq!(
        within(&site, 900, auth, "r.table('t').orderBy({index: r.desc('n')}).limit(2)('n')"),
        "[199,198]"
    );
}

#[test]
fn a_text_search_reads_only_visible_matches() {
    let site = Site::new();
    site.insert("t", ROWS);
    site.index("t", "'words', row => ({text: row('text')})");
    site.set_rules("t", "{owner: 'by'}");
    let rows_read = || site.services.shards.statistics(site.table_id("t")).unwrap().rows_read;
    let before = rows_read();
    assert_eq!(site.ask("{uid: 7}", "r.table('t').getAll('words', {index: 'words'}).count()"), "20");
    assert_eq!(rows_read() - before, 20);
}
