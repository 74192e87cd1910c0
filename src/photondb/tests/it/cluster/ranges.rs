//! Tables that the last release has divided into ranges of keys, and their conversion.

use bytes::Bytes;
use photondb_catalog::{OLDEST_LEVEL, stored_state};
use photondb_datum::Datum;
use photondb_storage::{Batch, Engine, KeyRange};
use photondb_table::{Shard, ShardMap};
use tempfile::TempDir;

use super::last_release::evict;
use super::shards::{ask, assert_same_documents, assert_same_documents_in, create, run};
use super::upgrades::{Writer, finish_upgrade, open, set_level};
use super::{Server, cluster, leader, wait, wait_until_ready};

/// Restarts a cluster as the last release would have left it with these tables in ranges, before the end of the upgrade.
pub(super) fn divide(servers: &mut [Server], tables: &[&str], shards: usize, replicas: usize) {
    for table in tables {
        let options = format!("{{shards: {shards}, replicas: {replicas}, partition: null}}");
        run(&servers[0], &format!("r.table('{table}').reconfigure({options})"));
    }
    divide_as_configured(servers, tables);
}

/// The same with the shards that the settings of the tables name.
pub(super) fn divide_as_configured(servers: &mut [Server], tables: &[&str]) {
    // All servers must stop with the same data, so the leader goes last, and a read makes each catch up before.
    let ids: Vec<_> = servers.iter().map(server_id).collect();
    let leader = leader(servers);
    for number in (0..servers.len()).filter(|number| *number != leader).chain([leader]) {
        servers[number].stop();
    }

    for (server, id) in servers.iter().zip(ids) {
        let engine = open(server);
        set_level(&engine, Some(OLDEST_LEVEL));
        for table in tables {
            let map = shard_map(&engine, table);
            let mut batch = Batch::new();
            map.put(&mut batch);
            engine.append(batch).and_then(|position| engine.wait_durable(position)).expect("written");
            evict(&engine, &map, id).expect("written");
        }
    }

    servers.iter_mut().for_each(|server| server.start(&[]));
    wait_until_ready(&servers[0], servers.len());
    for table in tables {
        run(&servers[0], &format!("r.table('{table}').wait()"));
    }
}

fn server_id(server: &Server) -> u128 {
    run(server, "r.table('whole').count()");
    let id = run(
        server,
        &format!("r.db('rethinkdb').table('server_config').filter({{name: '{}'}})(0)('id')", server.name),
    );
    u128::from_str_radix(&id.replace(['"', '-'], ""), 16).expect("a UUID")
}

/// Ranges with equally many documents.
fn shard_map(engine: &dyn Engine, name: &str) -> ShardMap {
    let snapshot = engine.snapshot();
    let state = stored_state(snapshot.as_ref()).expect("readable").expect("metadata");
    let table = state.table("test", name).expect("a table");
    let starts = snapshot.split(table.tree, &KeyRange::all(), table.shards.len()).expect("readable");
    let ranges = [Bytes::new()].into_iter().chain(starts).zip(&table.shards);
    let shards = ranges.map(|(start, shard)| Shard {
        start,
        replicas: shard.replicas.iter().map(|server| server.0).collect(),
    });
    ShardMap { table: table.id, tree: table.tree, shards: shards.collect() }
}

#[test]
#[ignore = "needs a cluster"]
fn ranges_are_converted_under_load_after_the_upgrade() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    ["t", "viewed", "whole"].into_iter().for_each(|table| create(&servers[0], table));
    run(
        &servers[0],
        "r.table('viewed').config().update({ttl: {field: 'expires'}, views: [{into: 'sizes', query: 'r.table(\"viewed\").group(\"group\").count()'}]})",
    );
    run(&servers[0], "r.table('sizes').sync()");
    divide(&mut servers, &["t", "viewed"], 3, 2);

    let writer = Writer::repeating(&servers[1], |connection| {
        let count =
            "r.table('t').get(7).update(row => ({count: row('count').default(0).add(1)}))('replaced')";
        assert_eq!(super::ask(connection, count).as_deref(), Ok("1"));
    });
    finish_upgrade(&servers[0]);
    let groups = "r.db('rethinkdb').table('groups').map(group => [group('tables'), group('ready_replicas').count()]).distinct()";
    wait("the partitions", || (ask(&servers[2], groups).ok()? == r#"[[["t"],3]]"#).then_some(()));
    let reason = "r.table('viewed').status()('whole_copy')";
    assert!(wait("the whole copies", || ask(&servers[2], reason).ok()).contains("together with `ttl`"));
    run(&servers[2], "r.db('test').wait()");
    let count = writer.finish();

    servers[0].kill();
    assert_eq!(servers[1].run(&super::term("r.table('t').get(7)('count')")), Datum::from(count));
    assert_same_documents_in(&servers[1], "viewed");
    run(&servers[2], "r.table('t').get(7).replace(row => row.without('count'))");
    assert_same_documents(&servers[2]);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_conversion_continues_after_kills() {
    for pause_ms in [0, 1000, 2000, 3000, 4500] {
        let folder = TempDir::new().expect("a folder");
        let mut servers = super::shards::sharded(folder.path(), 4, 2);
        finish_upgrade(&servers[0]);
        std::thread::sleep(std::time::Duration::from_millis(pause_ms));
        servers.iter_mut().for_each(Server::kill);
        servers.iter_mut().for_each(|server| server.start(&[]));

        wait("the partitions", || ask(&servers[1], "r.table('t').config()('partition')").ok());
        run(&servers[1], "r.table('t').wait()");
        servers[0].kill();
        assert_same_documents(&servers[2]);
    }
}
