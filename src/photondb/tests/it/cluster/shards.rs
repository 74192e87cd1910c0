//! Tables with ranges of keys, between the upgrade of their servers and their conversion.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;

use photondb_client::{Connection, Term};
use photondb_datum::Datum;
use photondb_datum::json::to_string;
use tempfile::TempDir;

use super::ranges::divide;
use super::{PROGRAM, Server, cluster, refusal, term, tool, wait, wait_until_ready};

const ROWS: u32 = 600;

/// The result of a query as JSON, or its error.
pub(super) fn ask(server: &Server, query: &str) -> Result<String, String> {
    super::ask(&mut wait("a connection", || server.connect()), query)
}

pub(super) fn run(server: &Server, query: &str) -> String {
    to_string(&server.run(&term(query))).expect("JSON")
}

/// Creates a table with documents and indexes.
pub(super) fn create(server: &Server, table: &str) {
    let document = format!(
        "{{id: n, group: n.mod(7), tags: [n.mod(3), n.mod(5).add(3)], text: r.expr('word').add(n.mod(11).coerceTo('string'), ' {}')}}",
        "filler ".repeat(20)
    );
    for query in [
        format!("r.tableCreate('{table}')"),
        format!("r.table('{table}').indexCreate('group')"),
        format!("r.table('{table}').indexCreate('tags', {{multi: true}})"),
        format!("r.table('{table}').insert(r.range({ROWS}).map(n => ({document})))"),
        format!("r.table('{table}').indexWait().count()"),
    ] {
        run(server, &query);
    }
}

/// Waits until the connected servers have at least so many complete shards together.
fn wait_for_copies(server: &Server, copies: u32) {
    let query = "r.db('rethinkdb').table('replication').filter(row => row('state').ne('unreachable'))('shards').reduce((a, b) => a.add(b))";
    wait(&format!("{copies} copies of shards"), || {
        (ask(server, query).ok()?.parse::<u32>().ok()? >= copies).then_some(())
    });
}

/// Gives `t` partitions, and waits until its documents have moved.
fn partition(server: &Server, shards: u32, replicas: u32) {
    run(server, &format!("r.table('t').reconfigure({{shards: {shards}, replicas: {replicas}}})"));
    run(server, "r.table('t').wait()");
}

/// Three servers with the table `t` in ranges, and the same documents in the table `whole`.
pub(super) fn sharded(folder: &Path, shards: usize, replicas: usize) -> [Server; 3] {
    let mut servers = cluster(folder);
    ["t", "whole"].into_iter().for_each(|table| create(&servers[0], table));
    divide(&mut servers, &["t"], shards, replicas);
    servers
}

pub(super) fn assert_same_documents(server: &Server) {
    assert_same_documents_in(server, "t");
}

/// Compares a table with the table `whole`.
pub(super) fn assert_same_documents_in(server: &Server, table: &str) {
    let all = |table| run(server, &format!("r.table('{table}').orderBy({{index: 'id'}}).coerceTo('array')"));
    assert_eq!(all(table), all("whole"), "at {}", server.name);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn queries_are_answered_as_without_shards() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 4, 1);
    assert_eq!(run(&servers[1], "r.table('t').info()('doc_count_estimates')"), "[150,150,150,150]");
    let compare = |server: &Server, query: &str| {
        let [sharded, whole] =
            ["t", "whole"].map(|table| ask(server, &query.replace('$', &format!("r.table('{table}')"))));
        assert_eq!(sharded, whole, "{query} at {}", server.name);
        assert_eq!(sharded.is_err(), query.contains("r.error"), "{query}: {sharded:?}");
    };
    for server in &servers {
        for query in [
            "r.expr([0, 149, 150, 451, 599, 600]).map(id => $.get(id))",
            "$.getAll(599, 3, 300, 3, 151).coerceTo('array')",
            "$.orderBy({index: r.desc('id')}).coerceTo('array')",
            "$.between(140, 460).orderBy({index: 'id'}).filter(row => row('group').eq(2))('id').coerceTo('array')",
            "$.orderBy({index: r.desc('id')}).filter({group: 3}).limit(30).coerceTo('array')",
            "$.orderBy({index: 'id'}).slice(100, 500).slice(7, 300).coerceTo('array')",
            "$.orderBy({index: 'id'}).skip(290).limit(20).coerceTo('array')",
            "[$.count(), $.orderBy({index: 'id'}).nth(333), $.filter({group: 1}).count(), $.sum('id'), $.max('text')]",
            "$.group('group').avg('id').ungroup()",
            "$.group('group')('id').ungroup()",
            "$('text').distinct().coerceTo('array')",
            "$.concatMap(row => row('tags')).reduce((a, b) => a.add(b))",
            "$.orderBy({index: 'group'}).slice(100, 400).coerceTo('array')",
            "$.getAll(1, 4, {index: 'tags'}).orderBy('id')",
            "$.orderBy({index: 'id'}).limit(200).eqJoin(row => row('id').mul(3), $, {ordered: true}).coerceTo('array')",
            "$.filter(row => $.get(row('id').add(150))('group').default(0).eq(1)).count()",
            "$.map(row => r.branch(row('id').eq(400), r.error('four hundred'), 1)).sum()",
            "$.between(100, 500).filter({group: r.expr(5)}).update(row => ({count: row('count').default(0).add(1)}))",
            "$.get(310).update({seen: true}, {returnChanges: 'always'})('changes')(0)('new_val')",
            "$.insert({id: 470}, {conflict: 'update'})",
        ] {
            compare(server, query);
        }
    }
    for query in [
        "$.getAll(2, {index: 'group'}).delete()",
        "$.insert($.map(row => row.merge({id: row('id').add(0.5)})))",
        "$.insert($.between(100, 500), {conflict: 'replace'})",
        "$.indexCreate('text')",
        "$.indexWait().count()",
        "$.orderBy({index: 'text'}).limit(120)('id').coerceTo('array')",
        "$.indexCreate('words', row => ({text: row('text')}))",
        "$.indexCreate('near', row => ({vector: [row('id'), row('group')], dimensions: 2, metric: 'l2'}))",
        "$.indexWait().count()",
        "$.getAll('word3', {index: 'words'}).coerceTo('array')",
        "$.getNearest('word4 word5', {index: 'words', maxResults: 40})",
        "$.getNearest([299.2, 3], {index: 'near', maxResults: 5})",
    ] {
        compare(&servers[2], query);
    }
    partition(&servers[1], 2, 2);
    servers.iter().for_each(assert_same_documents);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn feeds_report_old_values_from_other_servers() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 3, 1);
    let feed = term(
        "r.table('t').changes().map(change => [change('old_val')('group'), change('new_val')('group')])",
    );
    let mut connections: Vec<Connection> =
        servers.iter().map(|server| server.connect().expect("connected")).collect();
    let feeds: Vec<_> = connections
        .iter_mut()
        .map(|connection| connection.cursor(&feed.clone().start()).expect("a feed"))
        .collect();
    run(&servers[0], "r.table('t').update(row => ({group: row('id').mod(7).add(10)}))");
    for feed in feeds {
        let mut changes: Vec<Datum> =
            feed.take(ROWS as usize).map(|change| change.expect("a change")).collect();
        let mut expected: Vec<Datum> =
            (0..ROWS).map(|id| Datum::array([(id % 7).into(), (id % 7 + 10).into()])).collect();
        changes.sort();
        expected.sort();
        assert_eq!(changes, expected);
    }
}

#[test]
#[ignore = "long run"]
fn ranking_is_refilled_from_other_servers() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 3, 1);
    let query = term("r.table('t').orderBy({index: 'id'}).limit(2).changes()('new_val')('id').default(null)");
    let mut connections: Vec<Connection> =
        servers.iter().map(|server| server.connect().expect("connected")).collect();
    let open = |connection| Connection::cursor(connection, &query.clone().start()).expect("a feed");
    let mut feeds: Vec<_> = connections.iter_mut().map(open).collect();
    for end in (50..ROWS).step_by(50) {
        run(&servers[0], &format!("r.table('t').between(r.minval, {end}).delete()"));
        for feed in &mut feeds {
            assert!(feed.any(|id| id.expect("a change") == Datum::from(end + 1)));
        }
    }
}

#[test]
#[ignore = "needs a cluster"]
fn lost_replicas_are_replaced() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, bob, eve] = sharded(folder.path(), 3, 2);
    ann.kill();
    assert_same_documents(&bob);
    for table in ["t", "whole"] {
        assert_eq!(
            run(
                &eve,
                &format!(
                    "r.table('{table}').update({{seen: true}}).do(summary => summary('replaced').add(summary('unchanged')))"
                )
            ),
            ROWS.to_string()
        );
    }
    assert!(tool(&bob, &["remove", "ann", "--yes"]).status.success());
    run(&bob, "r.table('t').wait()");
    wait_for_copies(&bob, 6);
    let replicas =
        "r.table('t').config()('shards').map(shard => shard('replicas').orderBy(name => name)).distinct()";
    assert_eq!(run(&bob, replicas), r#"[["bob","eve"]]"#);
    assert_same_documents(&eve);
}

#[test]
#[ignore = "needs a cluster"]
fn two_named_replicas_are_an_issue() {
    let folder = TempDir::new().expect("a folder");
    let [ann, _bob, _eve] = cluster(folder.path());
    let shard = "{primary_replica: 'ann', replicas: ['ann', 'bob']}";
    run(&ann, "r.tableCreate('t')");
    run(&ann, &format!("r.table('t').config().update({{shards: [{shard}, {shard}]}})"));

    let warned = "r.db('rethinkdb').table('current_issues').filter({type: 'two_replicas'})('info')('table').coerceTo('array')";
    wait("the issue", || (ask(&ann, warned).ok()? == r#"["t"]"#).then_some(()));
}

#[test]
#[ignore = "long run"]
fn only_replica_is_waited_for_or_erased() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = sharded(folder.path(), 3, 1);
    let warned = "r.db('rethinkdb').table('current_issues').filter({type: 'single_copy'})('info')('table').coerceTo('array')";
    assert_eq!(run(&bob, warned), r#"["t"]"#);
    let readiness = "r.table('t').status()('status').values()";
    let lose = |eve: &mut Server| {
        eve.kill();
        wait("the loss", || (ask(&ann, readiness).ok()? == "[false,false,false,false]").then_some(()));
    };
    lose(&mut eve);
    for (operation, query) in [
        ("read", "r.table('t').sum('id')"),
        ("write", "r.table('t').insert([{id: 0}, {id: 300}, {id: 599}], {conflict: 'update'})"),
    ] {
        let error = ask(&bob, query).expect_err(query);
        assert!(error.contains(&format!("Cannot perform {operation}: primary replica for shard")), "{error}");
    }
    assert_eq!(run(&bob, "r.table('t').count()"), ROWS.to_string());
    let issue = "r.db('rethinkdb').table('current_issues').filter({type: 'table_availability', critical: true})('info')('table').coerceTo('array')";
    assert_eq!(run(&bob, issue), r#"["t"]"#);
    assert!(
        refusal(&bob, &["remove", "eve", "--yes"])
            .starts_with("photondb: Only servers that cannot be reached")
    );
    eve.start(&[]);
    run(&bob, "r.table('t').wait()");
    assert_same_documents(&bob);

    lose(&mut eve);
    let repair = |mode: &str| {
        ask(&bob, &format!("r.table('t').reconfigure({{emergencyRepair: '{mode}'}})('repaired')"))
    };
    assert!(repair("unsafe_rollback").is_err_and(|error| error.contains("no available replicas")));
    assert_eq!(repair("unsafe_rollback_or_erase"), Ok("1".to_owned()));
    run(&bob, "[r.table('t').wait(), r.table('t').indexWait().count()]");
    let counts = "[r.table('t').count(), r.table('t').orderBy({index: 'group'}).count(), r.table('t')('text').count()]";
    assert_eq!(run(&ann, counts), "[400,400,400]");
    // Its documents do not return with it.
    eve.start(&[]);
    wait_until_ready(&ann, 3);
    assert_eq!(run(&eve, counts), "[400,400,400]");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn replicas_move_when_servers_leave() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = sharded(folder.path(), 6, 1);
    assert!(tool(&eve, &["leave", "--yes"]).status.success());
    eve.kill();
    assert_same_documents(&bob);
    let loads = "r.table('t').config()('shards').group('primary_replica').count().ungroup()('reduction')";
    assert_eq!(run(&ann, loads), "[3,3]");
}

#[test]
#[ignore = "long run"]
fn servers_that_lack_their_shards_have_not_caught_up() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = sharded(folder.path(), 3, 1);
    let has_caught_up = |seconds| tool(&ann, &["wait", "--timeout", seconds]).status.success();
    assert!(has_caught_up("120"));
    eve.kill();
    let shards = "r.range(3).map(n => ({primary_replica: 'ann', replicas: ['ann']})).coerceTo('array')";
    run(&bob, &format!("r.table('t').config().update({{shards: {shards}, partition: null}})"));
    // A read at this server waits until it has applied that change.
    run(&ann, "r.table('whole').count()");
    assert!(!has_caught_up("1"));
    eve.start(&[]);
    assert!(has_caught_up("120"));
    eve.kill();
    assert_same_documents(&ann);
}

#[test]
#[ignore = "long run"]
fn backfills_are_jobs() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = sharded(folder.path(), 3, 1);
    let jobs = "r.db('rethinkdb').table('jobs').filter({type: 'backfill'})";
    let is_described = "job => job('info').do(info => r.and(info('table').eq('t'), info('progress').lt(1), job('servers').eq([info('destination_server'), info('source_server')]), info('source_server').ne(info('destination_server'))))";
    // A short backfill can pass unnoticed.
    wait("a backfill", || {
        divide(&mut servers, &["t"], 3, 1);
        run(&servers[0], "r.table('t').reconfigure({shards: 3, replicas: 3, partition: null})");
        let descriptions = run(&servers[1], &format!("{jobs}.map({is_described}).distinct()"));
        assert!(!descriptions.contains("false"), "{descriptions}");
        run(&servers[0], "r.table('t').wait()");
        descriptions.contains("true").then_some(())
    });
    assert_eq!(run(&servers[1], &format!("{jobs}.count()")), "0");
}

fn photondb(folder: &Path, arguments: &[&str]) {
    let output = Command::new(PROGRAM).args(arguments).current_dir(folder).output().expect("it runs");
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "long run"]
fn tables_are_dumped_restored_and_migrated() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 3, 1);
    let mut single = Server::new(folder.path(), "single");
    single.start(&[]);
    run(&single, "r.dbList()");
    let [ann, bob, eve, other] = [&servers[0], &servers[1], &servers[2], &single]
        .map(|server| format!("127.0.0.1:{}", server.driver_port));
    let photondb = |arguments: &[&str]| photondb(folder.path(), arguments);
    photondb(&["dump", "-f", "dump.tar.gz", "-c", &bob]);
    photondb(&["migrate", "--from", &eve, "-c", &other]);
    assert_same_documents(&single);

    run(&servers[0], "r.table('t').delete()");
    photondb(&["restore", "dump.tar.gz", "--force", "-i", "test.t", "-c", &eve]);
    assert_same_documents(&servers[1]);
    run(&servers[0], "r.tableDrop('t')");
    photondb(&["migrate", "--from", &other, "-i", "test.t", "-c", &ann]);
    assert_same_documents(&servers[2]);
}

#[test]
#[ignore = "long run"]
fn server_that_copies_the_data_keeps_its_shards() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = sharded(folder.path(), 3, 1);
    eve.kill();
    // More than the leader keeps of its log.
    let megabyte = Datum::string("x".repeat(1 << 20));
    for _ in 0..100 {
        let document = Datum::object([("id", "ballast".into()), ("text", megabyte.clone())]);
        ann.run(&Term::table("scores").insert(document));
        run(&ann, "r.table('scores').get('ballast').delete()");
    }
    eve.start(&[]);
    super::wait_for_line(&eve, "copies all data again");
    run(&eve, "r.table('t').wait()");
    assert_same_documents(&eve);
    assert_same_documents(&bob);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn backups_contain_all_shards() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 3, 1);
    let photondb = |arguments: &[&str]| photondb(folder.path(), arguments);
    let back_up =
        || photondb(&["backup", "--into", "backups", "-c", &format!("127.0.0.1:{}", servers[1].driver_port)]);
    back_up();
    for table in ["t", "whole"] {
        run(&servers[0], &format!("r.table('{table}').filter({{group: 2}}).update({{seen: true}})"));
    }
    // The log of the leader contains documents that it has backfilled.
    run(&servers[0], "r.table('t').reconfigure({shards: 3, replicas: 2, partition: null})");
    wait_for_copies(&servers[0], 6);
    back_up();
    drop(servers);
    photondb(&["check", "ann"]);
    photondb(&["restore", "backups", "--data-dir", "restored"]);
    photondb(&["check", "restored"]);

    // The replicas are on servers that no longer exist.
    let [mut first, mut second] = ["restored", "second"].map(|name| Server::new(folder.path(), name));
    first.start(&[]);
    assert_same_documents(&first);
    second.join(&first);
    wait_until_ready(&first, 2);
    let replicas = "r.table('t').config()('shards').map(shard => shard('replicas').count())";
    wait("two replicas", || (run(&second, replicas) == "[2,2,2]").then_some(()));
    assert_same_documents(&second);
}

#[test]
#[ignore = "long run"]
fn backups_show_all_shards_at_one_moment() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 3, 1);
    let (steps, is_over) = (AtomicU32::new(0), AtomicBool::new(false));
    // Consecutive steps change documents of different shards.
    let id_of = |step: u32| step * 211 % ROWS;
    let acknowledged = thread::scope(|scope| {
        scope.spawn(|| {
            for step in (0..).take_while(|_| !is_over.load(Ordering::SeqCst)) {
                run(&servers[2], &format!("r.table('t').get({}).update({{step: {step}}})", id_of(step)));
                steps.store(step + 1, Ordering::SeqCst);
            }
        });
        let backup = scope.spawn(|| {
            wait("writes", || (steps.load(Ordering::SeqCst) > 50).then_some(()));
            run(&servers[0], "r.table('t').reconfigure({shards: 5, replicas: 1})");
            let acknowledged = steps.load(Ordering::SeqCst);
            let server = format!("127.0.0.1:{}", servers[1].driver_port);
            photondb(folder.path(), &["backup", "--into", "backups", "-c", &server]);
            acknowledged
        });
        let acknowledged = backup.join();
        is_over.store(true, Ordering::SeqCst);
        acknowledged.expect("a backup")
    });
    drop(servers);
    photondb(folder.path(), &["restore", "backups", "--data-dir", "restored"]);
    let mut restored = Server::new(folder.path(), "restored");
    restored.start(&[]);
    let last: u32 = run(&restored, "r.table('t')('step').max()").parse().expect("a number");
    assert!(last + 1 >= acknowledged, "{last} of {acknowledged}");
    let mut expected = vec![Datum::Null; ROWS as usize];
    (0..=last).for_each(|step| expected[id_of(step) as usize] = step.into());
    let found = "r.table('t').orderBy({index: 'id'}).map(row => row('step').default(null)).coerceTo('array')";
    assert_eq!(restored.run(&term(found)), Datum::array(expected));
}

#[test]
#[ignore = "long run"]
fn repair_keeps_the_shards_of_all_survivors() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, eve] = cluster(folder.path());
    let mut joe = Server::new(folder.path(), "joe");
    joe.join(&ann);
    wait_until_ready(&ann, 4);
    ["t", "whole"].into_iter().for_each(|table| create(&ann, table));
    let mut servers = [ann, bob, eve, joe];
    divide(&mut servers, &["t"], 4, 1);
    let [mut ann, mut bob, mut eve, mut joe] = servers;
    [&mut ann, &mut bob, &mut eve, &mut joe].into_iter().for_each(Server::kill);
    assert!(tool(&bob, &["repair", "--yes", "--give-up-shards"]).status.success());
    joe.start(&[]);
    super::wait_for_line(&joe, "Server ready");
    bob.start(&[]);
    let repair = "r.table('t').reconfigure({emergencyRepair: 'unsafe_rollback_or_erase'})('repaired')";
    assert_eq!(run(&bob, repair), "1");
    run(&bob, "r.table('t').wait()");
    let is_intact = "r.table('t').map(row => row.eq(r.table('whole').get(row('id')))).coerceTo('array')";
    assert_eq!(run(&bob, &format!("{is_intact}.count(true)")), "300");
}
