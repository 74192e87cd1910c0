//! `photondb top`, as a user sees it.

mod tmux;

use std::process::Command;

use photondb_test_support::{Cluster, RespClient, Server, ServerOptions, server_binary};
use tempfile::TempDir;

use crate::reql::{PATIENCE, ask, connect, term_of};
use tmux::Top;

fn start() -> (TempDir, Server) {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["-n", "solo", "--resp-port=0"].map(str::to_owned).to_vec();
    let server = Server::start_with(folder.path(), &ServerOptions { arguments, ..ServerOptions::default() });
    (folder, server.unwrap())
}

#[test]
fn once_prints_plain_text_and_mistakes_are_refused() {
    let (_folder, server) = start();
    let address = format!("127.0.0.1:{}", server.port());
    let top = |flags: &[&str]| {
        Command::new(server_binary()).args(["top", "-c", &address]).args(flags).output().unwrap()
    };
    let output = top(&["--once"]);
    let screen = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success() && !screen.contains('\u{1b}'), "{screen}");
    for part in ["queries/s", "solo", "Issues", "Running queries\n  none", "Slow queries"] {
        assert!(screen.contains(part), "{screen}");
    }
    for flags in [&[][..], &["--once", "--interval=NaN"], &["--once", "--data-dir=data"]] {
        assert_eq!(top(flags).status.code(), Some(2), "{flags:?}");
    }
    assert_eq!(top(&["--once", "-u", "nobody"]).status.code(), Some(3));
    ask(&mut connect(&server), "r.db('rethinkdb').table('users').insert({id: 'guest', password: false})");
    let refused = top(&["--once", "-u", "guest"]);
    assert_eq!(refused.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("`read` permission"), "{refused:?}");
}

#[test]
#[ignore = "needs tmux"]
fn the_terminal_is_restored_after_any_exit() {
    let (_folder, server) = start();
    for signal in ["TERM", "INT", "HUP", "QUIT"] {
        let top = Top::start(&server, "admin");
        top.signal(signal);
        top.assert_restored();
    }
    let tops = ["q", "C-c"].map(|key| (Top::start(&server, "admin"), key));
    server.freeze(true).unwrap();
    for (top, key) in tops {
        top.press("6", &["OUTDATED"]);
        top.press(key, &[]);
        top.assert_restored();
    }
}

#[test]
#[ignore = "needs tmux"]
fn a_large_table_is_browsed_by_key_while_the_window_changes() {
    let (_folder, server) = start();
    let connection = &mut connect(&server);
    let count = photondb_sample::size(10_000, 1_000_000, "keys");
    ask(connection, "r.tableCreate('large', {primaryKey: 'n'})");
    for first in (0..count).step_by(10_000) {
        ask(
            connection,
            &format!("r.table('large').insert(r.range(10000).map(i => ({{n: i.add({first}), i: i}})))"),
        );
    }
    let reads = "r.db('rethinkdb').table('stats')('query_engine')('read_docs_total').max()";
    let before = ask(connection, reads).as_u64().unwrap();
    let top = Top::start(&server, "admin");
    top.press("6 Enter", &["test.large", "> 0 {"]);
    top.press("End", &[&format!("> {} {{", count - 1)]);
    top.press("Down", &["no more keys"]);
    top.press("/ 5000 Enter", &["> 5000 {"]);
    top.press("Up", &["> 4999 {"]);
    top.press("Down Down", &["> 5001 {"]);
    for (columns, lines) in [(140, 50), (30, 8), (2, 2), (80, 24)] {
        top.tmux(&["resize-window", &format!("-x{columns}"), &format!("-y{lines}")]);
        let fits = |screen: &str| {
            screen.contains("> 5001")
                && screen.lines().nth(lines - 1).is_some_and(|last| last.contains("quit"))
        };
        top.wait_until("the selection and the footer", |screen| lines == 2 || fits(screen));
    }
    top.press("Enter", &["\"n\": 5001"]);
    top.press("Escape", &["> 5001 {"]);
    top.press("Home PageDown", &["> 19 {"]);
    let read = ask(connection, reads).as_u64().unwrap() - before;
    assert!((100..2000).contains(&read), "{read}");
}

#[test]
#[ignore = "needs tmux"]
fn control_characters_in_a_bucket_stay_text() {
    let (_folder, server) = start();
    let mut redis = RespClient::connect(server.resp_port().unwrap()).unwrap();
    redis.call(&["SET", "a\u{1b}]2;forged\u{7}\n", "\u{1b}[2J\u{9b}31m日本"]);
    redis.call(&[&b"SET"[..], b"\xff\x1b", b"binary"]);
    redis.call(&["SET", "7", &"long ".repeat(100_000)]);
    redis.ask("XADD queue * field value");
    let top = Top::start(&server, "admin");
    top.press("6 / default Enter", &["> bucket keys.default"]);
    let screen =
        top.press("Enter", &[r"> \xff\x1b", r"a\u{1b}]2;forged\u{7}\n", r"[2J\u{9b}31m日本", "queue"]);
    assert!(!screen.contains("$member"));
    top.press("/ queue Enter", &["> queue"]);
    top.press("/ 7 Enter Enter", &["The first 65536 characters"]);
    top.press("Left Down Enter", &["\"id\": \"a", r"[2J\u{9b}31m日本"]);
    assert!(!top.tmux(&["display", "-p", "#{pane_title}"]).contains("forged"));
}

#[test]
#[ignore = "needs tmux"]
fn users_see_and_end_queries_with_their_own_permissions() {
    let (_folder, server) = start();
    let connection = &mut connect(&server);
    ask(
        connection,
        "r.db('rethinkdb').table('users').insert([{id: 'guest', password: false}, {id: 'watcher', password: false}])",
    );
    ask(connection, "r.db('rethinkdb').grant('watcher', {read: true})");
    ask(connection, "r.tableCreate('payroll')");
    let guest = Top::start(&server, "guest");
    guest.wait_for(&["`read` permission"]);
    guest.press("6 Enter", &["test.payroll", "`read` permission"]);

    let [watcher, admin] = ["watcher", "admin"].map(|user| Top::start(&server, user));
    let endless = term_of("r.range(1e15).filter(n => n.eq('needle')).count()");
    let token = connection.send(&format!("[1,{endless},{{}}]")).unwrap();
    assert!(!watcher.press("4 Home", &["k end", "r.range("]).contains("needle"));
    watcher.press("Home k y", &["`write` permission"]);
    admin.press("4", &["k end", "r.range("]);
    admin.press("Home k", &["End it?", "needle"]);
    admin.press("n", &["k end"]);
    admin.press("k y", &["Ended."]);
    assert!(connection.receive(token, PATIENCE).unwrap().is_error());
    admin.press("5", &["MAX S", "r.range("]);
}

#[test]
#[ignore = "long run; needs tmux"]
fn the_view_outlives_its_server_and_the_majority() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), None, &[], |server| {
        ask(&mut connect(server), "r.tableCreate('events')");
        ask(&mut connect(server), "r.table('events').insert({id: 'survivor'})");
    })
    .unwrap();
    let leader = cluster.leader().unwrap();
    let name = cluster.members[leader].name;
    let top = Top::start(cluster.members[leader].server.as_ref().unwrap(), "admin");
    top.wait_for(&["leader 0", "ready 0", "root", "3/3"]);
    top.press("6", &["test.events"]);
    cluster.members[leader].server = None;
    top.press("1", &[&format!("{name} unreachable"), "leader 0", "2/3", "unreachable_server"]);
    top.press("3 Home Enter", &[&format!("photondb cluster remove {name}")]);
    top.press("6 Enter", &["> survivor"]);
    cluster.members[(leader + 1) % 3].server = None;
    top.press("1", &["root no leader 1/3"]);
    drop(cluster);
    top.wait_for(&["OUTDATED reconnecting"]);
    top.press("q", &[]);
    top.assert_restored();
}
