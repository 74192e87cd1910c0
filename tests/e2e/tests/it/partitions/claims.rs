//! Workers on all servers take jobs from one partitioned table.

use std::thread;

use photondb_test_support::Server;

use super::{Site, run};
use crate::reql::{Ask, connect};

/// Groups test the first two conditions. The last one has no byte form.
const SELECTIONS: [&str; 3] = [
    "filter({state: 'new'}).orderBy('id').limit(1)",
    "getAll('new', {index: 'state'}).limit(1)",
    "getAll('new', {index: 'state'}).filter(job => job('id').ge(0).and(r.random().lt(1))).sample(1)",
];

fn claim_all(server: &Server, selection: &str) -> u64 {
    let claim =
        format!("r.table('t').{selection}.update(job => ({{state: 'taken', claims: job('claims').add(1)}}))");
    let mut connection = connect(server);
    let mut claims = 0;
    loop {
        let result = connection.ask(&claim).expect("a claim");
        assert_eq!(result["errors"], 0, "{result}");
        if result["replaced"] == 0 && result["skipped"] == 0 {
            return claims;
        }
        claims += result["replaced"].as_u64().expect("a count");
    }
}

#[test]
#[ignore = "long run"]
fn six_workers_claim_each_job_once() {
    let site = Site::start(1);
    run(site.server(0), "r.table('t').update({state: 'new', claims: 0})");
    run(site.server(0), "r.table('t').indexCreate('state')");
    for number in 0..3 {
        run(site.server(number), "r.table('t').indexWait()");
    }

    let claims: u64 = thread::scope(|scope| {
        let workers = [0, 1, 2, 3, 4, 5].map(|number: usize| {
            let server = site.server(number % 3);
            scope.spawn(move || claim_all(server, SELECTIONS[number / 2]))
        });
        workers.into_iter().map(|worker| worker.join().expect("a worker")).sum()
    });
    assert_eq!(claims, 300);

    let again = "r.table('t').insert(r.range(301).map(n => ({id: n})), {conflict: 'ignore'})('unchanged')";
    assert_eq!(run(site.server(1), again), 300);
    assert_eq!(run(site.server(2), "r.table('t').filter({claims: 1}).count()"), 300);
}
