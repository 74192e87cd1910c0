//! Writes of one row, which servers forward without a thread, and the log that groups share.

use std::fs;

use serde_json::Value;

use super::{Site, run};
use crate::reql::{Ask, ask, connect, eventually};

/// Each follows the name of a table, and they run in this order.
const WRITES: [&str; 16] = [
    "insert({id: 'a', n: 1})",
    "insert({id: 'a', n: 2})",
    "insert({id: 'a', n: 2}, {conflict: 'replace'})",
    "insert({id: 'a', n: 2}, {conflict: 'update'})",
    "insert([{id: 'b'}])",
    "insert([{id: null}, {id: 'c'}])",
    "insert({id: 'd'})('inserted').add(1)",
    "insert({id: 'e'}, {returnChanges: true})",
    "get('a').update(row => ({n: row('n').add(1)}))",
    "get('a').update(row => ({n: row('missing')}))",
    "get('a').update({id: 'z'})",
    "get('z').update({n: 1})",
    "get('z').replace({id: 'z'})",
    "get('z').replace(null)",
    "get('b').delete()",
    "get('b').delete()",
];

#[test]
#[ignore = "long run"]
fn their_results_are_those_of_an_ordinary_table_at_every_server() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    run(site.server(0), "r.tableCreate('plain')");

    for number in 0..3 {
        let mut connection = connect(site.server(number));
        let mut on_both = |rest: &str| {
            let [partitioned, plain] = ["t", "plain"]
                .map(|table| connection.ask(&format!("r.table('{table}').{rest}")).expect(rest));
            assert_eq!(partitioned, plain, "{rest} at server {number}");
        };
        ["t", "plain"]
            .iter()
            .for_each(|table| drop(run(site.server(0), &format!("r.table('{table}').delete()"))));
        WRITES.into_iter().for_each(&mut on_both);
        on_both("orderBy('id')");

        let result = connection.ask("r.table('t').insert({n: 7})").expect("an insert");
        assert_eq!(result["inserted"], 1);
        let key = &result["generated_keys"][0];
        assert_eq!(connection.ask(&format!("r.table('t').get({key})('n')")).expect("a read"), 7);
    }
}

#[test]
#[ignore = "long run"]
fn a_server_whose_shared_log_is_damaged_copies_its_groups_again() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(3);
    let is_complete = |site: &Site| {
        let states =
            ask(&mut connect(site.server(0)), "r.table('t').status()('status')('all_replicas_ready')");
        if states == Value::Bool(true) { Ok(()) } else { Err(states.to_string()) }
    };
    eventually(|| is_complete(&site));

    site.kill(2);
    let groups = site.cluster.members[2].directory.join("groups");
    let file = groups.join("shared/log/data");
    fs::write(&file, vec![0x55; fs::metadata(&file).expect("the log").len() as usize]).expect("overwritten");
    ask(
        &mut connect(site.server(0)),
        "r.table('t').insert(r.range(300, 330).map(n => ({id: n})), {conflict: 'replace'})",
    );

    site.cluster.members[2].start().expect("it starts");
    eventually(|| {
        let has_noticed = site.server(2).output().contains("the Raft log of the partitions is damaged");
        let has_lost_log = groups
            .read_dir()
            .expect("a folder")
            .flatten()
            .any(|group| group.path().join("log-lost").exists());
        if has_noticed && !has_lost_log {
            is_complete(&site)
        } else {
            Err("it has not copied them yet".to_owned())
        }
    });

    // Now every write needs the server that has lost its log.
    site.kill(1);
    ask(&mut connect(site.server(0)), "r.table('t').update({is_seen: true})");
    assert_eq!(ask(&mut connect(site.server(2)), "r.table('t').filter({is_seen: true}).count()"), 330);
}
