//! `photondb migrate` between a PhotonDB and another one that plays RethinkDB 2.4.4.

mod follow;
mod functions;
mod guide;
mod once;
mod proxy;
mod under_load;

use std::collections::HashSet;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_test_support::{Connection, Process, Server, server_binary};
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};

use crate::reql::{Ask, PATIENCE, connect, eventually};
use proxy::{Proxy, Role};

/// A server that `migrate` reaches through a proxy. The tests themselves bypass that.
struct Site {
    server: Server,
    proxy: Arc<Proxy>,
    folder: TempDir,
}

impl Site {
    fn start(role: Role) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let server = Server::start(&folder.path().join("data")).expect("the server starts");
        Self { proxy: Proxy::start(server.port(), role), server, folder }
    }

    fn old_and_new() -> [Self; 2] {
        [Role::RethinkDb, Role::PhotonDb].map(Self::start)
    }

    fn kill_and_start_with(&mut self, directory: &str) {
        self.server.signal("KILL").expect("a signal");
        self.server.wait_for_exit(PATIENCE).expect("it ends");
        self.server = Server::start(&self.folder.path().join(directory)).expect("the server starts");
        self.proxy.server_port.store(self.server.port(), Ordering::Relaxed);
    }

    /// Runs one query for each line, and returns the last result.
    fn ask(&self, script: &str) -> Value {
        let mut connection = connect(&self.server);
        let mut last = Value::Null;
        for query in script.trim().lines() {
            last = connection.ask(query).unwrap_or_else(|error| panic!("{query}: {error}"));
            assert!(last.get("first_error").is_none(), "{query}: {last}");
        }
        last
    }

    /// Runs `migrate` from this server to another one, and returns all that it has printed.
    fn migrate(&self, to: &Self, flags: &str, exit_code: i32) -> String {
        Run::start(&self.proxy, &to.proxy, flags).wait(exit_code)
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        let refusals = self.proxy.refusals.lock().expect("a lock");
        assert!(refusals.is_empty() || std::thread::panicking(), "2.4.4 lacks {refusals:?}");
    }
}

/// A running command, which is killed when it is dropped.
struct Run {
    process: Process,
    log: NamedTempFile,
}

impl Run {
    fn start(from: &Proxy, to: &Proxy, flags: &str) -> Self {
        let line = format!("migrate --from 127.0.0.1:{} --connect 127.0.0.1:{} {flags}", from.port, to.port);
        Self::spawn(Command::new(server_binary()).env_clear().args(line.split_whitespace()))
    }

    fn spawn(command: &mut Command) -> Self {
        let log = NamedTempFile::new().expect("a file");
        let handle = || log.as_file().try_clone().expect("a handle");
        Self { process: Process::spawn(command.stdout(handle()).stderr(handle())).expect("it starts"), log }
    }

    fn output(&self) -> String {
        std::fs::read_to_string(self.log.path()).expect("text")
    }

    /// Waits for a text among what is printed after some bytes. Returns the position of its end.
    fn wait_for(&self, text: &str, after: usize) -> usize {
        while_advancing(&self.log, text, |output| {
            output[after..].find(text).map(|position| after + position + text.len())
        })
    }

    fn wait_until_current(&self, after: usize) -> usize {
        self.wait_for("All tables are current", after)
    }

    fn signal(&self, name: &str) {
        self.process.signal(name).expect("a signal");
    }

    fn stop(self, exit_code: i32) -> String {
        self.signal("INT");
        self.wait(exit_code)
    }

    fn wait(mut self, exit_code: i32) -> String {
        let status = while_advancing(&self.log, "the end", |_| self.process.status());
        assert_eq!(status.code(), Some(exit_code), "{}", self.output());
        self.output()
    }
}

/// Waits for something in a run. A large table takes long, so the time limit begins anew with each report of progress.
fn while_advancing<T>(log: &NamedTempFile, what: &str, mut find: impl FnMut(&str) -> Option<T>) -> T {
    let mut reports = 0;
    loop {
        let found = eventually(|| {
            let output = std::fs::read_to_string(log.path()).expect("text");
            let distinct: HashSet<&str> = output.lines().filter(|line| line.contains(" of about ")).collect();
            let has_advanced = distinct.len() > reports;
            reports = distinct.len();

            match find(&output) {
                None if !has_advanced => Err(format!("waited in vain for {what:?} in {output}")),
                found => Ok(found),
            }
        });
        if let Some(found) = found {
            return found;
        }
    }
}

/// Keys and values of all types, indexes of all kinds, and a hook that must not run twice.
const SHOP: &str = "
    r.dbCreate('shop')
    r.dbCreate('empty')
    r.db('shop').tableCreate('people', {primaryKey: 'mail', durability: 'soft'})
    r.db('shop').table('people').indexCreate('both', row => [row('name'), row('born')])
    r.db('shop').table('people').indexCreate('tags', {multi: true})
    r.db('shop').table('people').indexCreate('place', {geo: true})
    r.db('shop').table('people').setWriteHook((c, old, row) => r.branch(row.eq(null), null, row.merge({hooks: row('hooks').default(0).add(1)})))
    r.db('shop').table('people').insert(r.range(1200).map(n => ({mail: n, name: n.coerceTo('string'), tags: [n.mod(3), 'x'], born: r.epochTime(n.div(8)), place: r.point(n.mod(90), 0), picture: r.binary('YQ==')})))
    r.tableCreate('keys')
    r.table('keys').insert(r.expr([[], [[1], 'a'], [1], [1, 2], false, true, -1.5, 0, 1e300, r.binary(''), r.binary('AAE='), r.epochTime(-1), r.epochTime(0.001).inTimezone('+02:00'), '', 'error', 'é', '😀', '～']).map(id => ({id: id, error: 1})))
    r.table('keys').insert({id: r.range(126).map(n => 'k').reduce((a, b) => a.add(b))})
    r.db('rethinkdb').table('users').insert([{id: 'ann', password: 'old'}, {id: 'bob', password: false}])
    r.db('shop').grant('ann', {read: true, write: true})
    r.db('shop').table('people').grant('ann', {write: false})
    r.db('empty').grant('bob', {config: true})
    r.grant('bob', {read: true})";

fn definitions(server: &mut Connection) -> Value {
    let mut ask = |text: &str| server.ask(text).expect(text);
    let mut tables =
        ask("r.db('rethinkdb').table('table_config').without('id', 'shards', 'data').orderBy('db', 'name')");
    for table in tables.as_array_mut().expect("rows") {
        table["indexes"] = ask(&format!("r.db({}).table({}).indexWait()", table["db"], table["name"]));
    }
    json!({
        "databases": ask("r.dbList()"),
        "tables": tables,
        "users": ask("r.db('rethinkdb').table('users').orderBy('id')"),
        "grants": ask("r.db('rethinkdb').table('permissions').without('id').orderBy('user', 'database', 'table')"),
    })
}

/// Compares two servers without the help of `migrate`.
fn assert_equal(left: &Server, right: &Server) {
    const PAGE_ROWS: usize = 20_000;
    let mut servers = [left, right].map(connect);
    let [wanted, present] = servers.each_mut().map(definitions);
    assert_eq!(wanted, present);

    for table in wanted["tables"].as_array().expect("rows") {
        let all = format!(
            "r.db({}).table({}).orderBy({{index: {}}})",
            table["db"], table["name"], table["primary_key"]
        );
        for skipped in (0..).step_by(PAGE_ROWS) {
            let page = format!("{all}.skip({skipped}).limit({PAGE_ROWS}).map(row => row.toJsonString())");
            let pages = servers.each_mut().map(|server| server.ask(&page).expect("a page"));
            let [wanted, present] = pages.each_ref().map(|page| page.as_array().expect("rows"));
            assert_eq!(wanted.iter().zip(present).find(|(wanted, present)| wanted != present), None, "{all}");
            assert_eq!(wanted.len(), present.len(), "{all}");
            if wanted.len() < PAGE_ROWS {
                break;
            }
        }
    }
}

#[track_caller]
fn assert_says(output: &str, texts: &[&str]) {
    for text in texts {
        assert!(output.contains(text), "no {text:?} in {output}");
    }
}
