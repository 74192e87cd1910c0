//! Geospatial indexes: a search with an index finds the same rows as a scan of the table.

use std::sync::Arc;

use crate::support;
use crate::support::{Absent, answer_of, texts};
use photondb_exec::Executor;

fn executor() -> Executor {
    support::executor(Arc::new(Absent))
}

/// Returns a pseudo-random number from 0 to 1.
fn chance(state: &mut u64) -> f64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 11) as f64 / (1u64 << 53) as f64
}

/// Places, including ones near a pole and the antimeridian.
const CENTERS: [(f64, f64); 5] = [(10.0, 89.9), (-60.0, -89.5), (179.9, 20.0), (13.4, 52.5), (-179.0, -45.0)];

fn position(state: &mut u64, center: (f64, f64), spread: f64) -> String {
    let longitude = center.0 + spread * (chance(state) - 0.5);
    let latitude = center.1 + spread * (chance(state) - 0.5);
    let longitude = if longitude > 180.0 { longitude - 360.0 } else { longitude };
    let longitude = if longitude < -180.0 { longitude + 360.0 } else { longitude };
    format!("r.point({longitude}, {})", latitude.clamp(-90.0, 90.0))
}

/// Returns a geometry near one of the places, as ReQL.
fn geometry(state: &mut u64) -> String {
    let center = CENTERS[(chance(state) * 5.0) as usize];
    let spread = [0.001, 1.0, 8.0][(chance(state) * 3.0) as usize];
    let place = position(state, center, 3.0 * spread);
    match (chance(state) * 4.0) as u32 {
        0 => place,
        1 => {
            format!(
                "r.line({place}, {}, {})",
                position(state, center, spread),
                position(state, center, spread)
            )
        }
        corners => {
            let radius = 20_000.0 * spread * (chance(state) + 0.01);
            format!("r.circle({place}, {radius}, {{numVertices: {}}})", 3 + (corners - 2) * 70)
        }
    }
}

/// Fills a table whose rows have a geometry; some also have a list of geometries.
fn filled(executor: &Executor, state: &mut u64, rows: usize) {
    answer_of(executor, "r.tableCreate('g')");
    for id in 0..rows {
        let (one, two, three) = (geometry(state), geometry(state), geometry(state));
        let row = format!("{{id: {id}, g: {one}, m: [{one}, {two}, {three}, 5]}}");
        texts(executor, &[(&format!("r.table('g').insert({row})('inserted')"), "1")]);
    }
    texts(
        executor,
        &[
            ("r.table('g').indexCreate('g', {geo: true})", r#"{"created":1}"#),
            ("r.table('g').indexCreate('m', {geo: true, multi: true})", r#"{"created":1}"#),
        ],
    );
    answer_of(executor, "r.table('g').indexWait()");
}

#[test]
fn an_index_finds_what_intersects() {
    let (executor, mut state) = (executor(), 3);
    filled(&executor, &mut state, 80);
    let mut found = 0;
    for _ in 0..40 {
        let wanted = geometry(&mut state);
        let ids = |rows: &str| answer_of(&executor, &format!("r.table('g').{rows}('id').orderBy(id => id)"));
        let through = ids(&format!("getIntersecting({wanted}, {{index: 'g'}})"));
        assert_eq!(through, ids(&format!("filter(row => row('g').intersects({wanted}))")), "{wanted}");
        found += through.matches(',').count();

        // Each geometry of a row's list counts.
        let count = |rows: &str| answer_of(&executor, &format!("r.table('g').{rows}.count()"));
        let through = count(&format!("getIntersecting({wanted}, {{index: 'm'}})"));
        let lists = "concatMap(row => row('m').slice(0, 3))";
        let all = count(&format!("{lists}.filter(shape => shape.intersects({wanted}))"));
        assert_eq!(through, all, "{wanted}");
    }
    assert!(found > 40, "{found}");
}

#[test]
fn an_index_finds_the_nearest() {
    let (executor, mut state) = (executor(), 5);
    filled(&executor, &mut state, 150);
    for round in 0..40 {
        let center = position(&mut state, CENTERS[round % 5], 10.0);
        let distance_max = [5_000.0, 300_000.0, 2_500_000.0][round % 3];
        let results_max = [3, 20, 1000][round % 2];
        let options = format!("{{index: 'g', maxDist: {distance_max}, maxResults: {results_max}}}");
        let through = format!("r.table('g').getNearest({center}, {options}).map(found => found('dist'))");
        let all = format!(
            "r.table('g').map(row => {center}.distance(row('g')))
                .filter(distance => distance.le({distance_max}))
                .orderBy(distance => distance).limit({results_max})"
        );
        assert_eq!(answer_of(&executor, &through), answer_of(&executor, &all), "{center}");
    }
}

#[test]
fn an_index_follows_its_table() {
    let executor = executor();
    filled(&executor, &mut 9, 0);
    let at_five = "r.table('g').getIntersecting(r.point(5, 1), {index: 'g'}).count()";
    let at_six = "r.table('g').getIntersecting(r.point(6, 1), {index: 'g'}).count()";
    texts(
        &executor,
        &[
            ("r.table('g').insert({id: 1, g: r.point(5, 1)})('inserted')", "1"),
            (at_five, "1"),
            (at_six, "0"),
            ("r.table('g').get(1).update({g: r.point(6, 1)})('replaced')", "1"),
            (at_five, "0"),
            (at_six, "1"),
            ("r.table('g').getIntersecting(r.point(6, 1), {index: 'g'}).delete()('deleted')", "1"),
            (at_five, "0"),
            (at_six, "0"),
            // None of these is a geometry.
            ("r.table('g').insert([{id: 2, g: 7}, {id: 3}, {id: 4, g: [r.point(6, 1)]}])('inserted')", "3"),
            (at_six, "0"),
        ],
    );
}

#[test]
fn options_are_checked() {
    let executor = executor();
    filled(&executor, &mut 9, 0);
    answer_of(&executor, "r.table('g').indexCreate('plain')");
    answer_of(&executor, "r.table('g').indexWait()");
    texts(
        &executor,
        &[
            ("r.table('g').getNearest([1, 1], {index: 'g', maxDist: 1}).count()", "0"),
            ("r.table('g').getNearest([1, 1], {}).count()", "get_nearest requires an index argument. @ [0]"),
            (
                "r.table('g').getNearest([1, 1], {index: 'id'}).count()",
                "get_nearest cannot use the primary index. @ [0]",
            ),
            (
                "r.table('g').getNearest([1, 1], {index: 'plain'}).count()",
                "Index `plain` is not a geospatial index.  get_nearest can only be used with a geospatial index. @ []",
            ),
            (
                "r.table('g').getNearest([1, 1], {index: 'g', maxDist: 0}).count()",
                "max_dist must be positive. @ [0,max_dist]",
            ),
            (
                "r.table('g').getNearest([1, 1], {index: 'g', maxResults: 0}).count()",
                "max_results must be positive. @ [0,max_results]",
            ),
            (
                "r.table('g').between(0, 1, {index: 'g'}).count()",
                "Index `g` is a geospatial index.  Only get_nearest and get_intersecting can use a geospatial index. @ []",
            ),
            ("r.table('g').getIntersecting(5, {index: 'g'})", "Not a GEOMETRY pseudotype: `5`. @ [1]"),
        ],
    );
}
