//! A replica answers or refuses a scan whose bytes were changed, and never panics.

use std::fmt;
use std::sync::Arc;

use photondb::DatabaseOptions;
use photondb_base::{Random, SeededRandom};
use photondb_storage::{Snapshot, TreeId};
use photondb_table::{Evaluator, answer_scan};

/// Number of changed copies of each request.
const COPIES: usize = 150;

const QUERIES: [&str; 8] = [
    "r.table('t').filter(row => row('a').gt(1).and(row('b').match('x'))).map(row => row.merge({c: [row('a')]}))",
    "r.table('t').filter({a: {b: 1}}).pluck('id', {a: {b: true}}).without('c')",
    "r.table('t').group(row => row('a'), 'b').reduce((x, y) => x.merge(y))",
    "r.table('t').orderBy('a', r.desc(row => row('b'))).limit(3)",
    "r.table('t').concatMap(row => [row, row]).sum('a')",
    "r.table('t').between(1, r.maxval).hasFields('b')",
    "r.table('t').filter(row => row('at').gt(r.now().sub(60))).avg('a')",
    "r.expr({x: 5}).do(o => r.table('t').filter(row => row('a').eq(o('x'))).max('a').default(null))",
];

/// A request for a scan, with everything that is needed to answer it.
pub(crate) struct RecordedScan {
    pub(crate) replica: Arc<dyn Snapshot>,
    pub(crate) evaluator: Arc<dyn Evaluator>,
    pub(crate) tree: TreeId,
    pub(crate) request: Vec<u8>,
}

impl fmt::Debug for RecordedScan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.request.fmt(formatter)
    }
}

#[test]
fn changed_scans_do_no_harm() {
    let (database, calls) = crate::open_evicted(&DatabaseOptions::in_memory()).expect("a database");
    let run = |query: &str| database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    run("r.tableCreate('t')");
    run("r.table('t').insert(r.range(20).map(n => ({id: n, a: n.mod(7), b: 'x', at: r.now()})))");
    QUERIES.into_iter().for_each(|query| drop(run(query)));
    let scans = std::mem::take(&mut *calls.recorded_scans.lock());
    assert!(scans.len() >= QUERIES.len(), "only {} scans were sent", scans.len());
    let random = SeededRandom::new(7);
    let mut accepted = 0;
    for scan in &scans {
        let position = || random.below(scan.request.len() as u64) as usize;
        for _ in 0..COPIES {
            let mut changed = scan.request.clone();
            for _ in 0..=random.below(2) {
                let at = position();
                changed[at] = match random.below(3) {
                    0 => random.below(256) as u8,
                    1 => changed[at].wrapping_add(1),
                    _ => changed[position()],
                };
            }
            let answer =
                answer_scan(scan.replica.as_ref(), scan.tree, scan.evaluator.as_ref(), changed.into(), true);
            accepted += usize::from(answer.is_some());
        }
    }
    let tried = scans.len() * COPIES;
    assert!(accepted > 0 && accepted < tried, "{accepted} of {tried} requests were accepted");
}
