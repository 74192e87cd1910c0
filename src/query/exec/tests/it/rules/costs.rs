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

/// 100 rooms with 200 rows each, of which the first ten are visible.
fn rooms() -> (Site, &'static str) {
    let site = Site::new();
    site.insert("t", "r.range(20000).map(n => ({id: [n.mod(100), n], room: n.mod(100), n: n}))");
    site.index("t", "'by_room', row => [row('room'), row('n')]");
    site.set_rules("t", "{read: [{field: 'room', auth: 'rooms'}]}");
    (site, "{rooms: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]}")
}

#[test]
fn a_filter_that_repeats_its_range_collects_no_keys() {
    let (site, auth) = rooms();
    for (room, expected) in [(3, "[19903,19803]"), (30, "[]")] {
        let query = format!(
            "r.table('t').between([{room}, r.minval], [{room}, r.maxval], {{index: 'by_room'}})
                .orderBy({{index: r.desc('by_room')}}).filter({{room: {room}}}).limit(2)('n')"
        );
        assert_eq!(within(&site, if room == 3 { 40 } else { 250 }, auth, &query), expected);
    }
}

#[test]
fn the_sets_of_a_view_are_counted_without_their_keys() {
    let (site, auth) = rooms();
    site.set_rules("t", "{read: [{field: 'id[0]', auth: 'rooms'}]}");
    assert_eq!(within(&site, 50, auth, "r.table('t').count()"), "2000");
    assert_eq!(within(&site, 50, auth, "r.table('t').between([8, 19900], [12]).count()"), "201");
    assert_eq!(site.ask("{rooms: [1, 2, 1]}", "r.table('t').count()"), "400");

    // A row with an array is in several sets.
    site.set_rules("t", "{read: [{field: 'room', auth: 'rooms'}]}");
    site.insert("t", "{id: -1, room: [1, 2], n: 0}");
    assert_eq!(site.ask(auth, "r.table('t').count()"), "2001");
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
