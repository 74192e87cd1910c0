//! Indexes stay right, whatever their plugins do.

use photondb_base::{Random, SeededRandom};
use photondb_test_support::{Cluster, Connection, Server};
use serde_json::{Value, json};

use super::{NO_SERVER, PLUGINS, Site, command, install, numeric, plugin};
use crate::reql::{ask, connect};

const INDEX: &str = "row => row('n').do(r.js('plugin:p.f'))";

#[test]
fn state_in_a_plugin_does_not_reach_its_index() {
    let counter =
        numeric("(global.set $count (f64.add (global.get $count) (local.get $n))) (global.get $count)");
    for code in [counter, json!("let count = 0; const f = (n) => (count += n)")] {
        let mut site = Site::start();
        site.value(&install(&plugin("p", "number", code)));
        assert_eq!(site.value("r.expr([1, 1]).map(r.js('plugin:p.f'))"), json!([1, 2]));
        site.value("T.insert(r.range(20).map(id => ({id, n: 1})))");
        site.value(&format!("[T.indexCreate('i', {INDEX}), T.indexWait()]"));
        site.value("T.between(0, 5).update({n: 2})");
        assert_eq!(site.value("T.group({index: 'i'}).count().ungroup()('reduction')"), json!([15, 5]));
        site.check();
    }
}

#[test]
fn an_error_omits_a_document_and_a_limit_refuses_it() {
    let mut site = Site::start();
    site.value(&install(&plugin(
        "p",
        "number",
        "function f(n) { while (n === 1); if (n === 2) throw 0; return n; }",
    )));
    site.value("T.insert([{id: 1, n: 1}, {id: 2, n: 2}, {id: 3, n: 3}])");
    site.value(&format!("T.indexCreate('i', {INDEX})"));
    site.refuses("T.indexWait()", "Its build failed: `plugin:p@1.0.0.f` failed: it has exceeded its limit");
    site.value(&format!(
        "[T.get(1).delete(), T.indexDrop('i'), T.indexCreate('i', {INDEX}.default(0)), T.indexWait()]"
    ));
    site.refuses("T.insert([{id: 1, n: 1}, {id: 4, n: 4}])", "fuel");
    site.refuses("T.get(3).update({n: 1})", "fuel");
    assert_eq!(site.value("[T.count(), T.orderBy({index: 'i'})('n').coerceTo('array')]"), json!([3, [3, 4]]));
    site.check();
}

#[test]
fn the_words_of_an_analyzer_are_checked() {
    let mut site = Site::start();
    let mut analyzer = plugin(
        "p",
        "number",
        "const f = Number; function words(text) { while (text === 'loop'); return JSON.parse(text); }",
    );
    analyzer["analyzers"] = json!({"words": {}});
    site.value(&install(&analyzer));
    site.value("[T.indexCreate('w', row => ({text: row('a'), analyzer: 'plugin:p.words'})), T.indexWait()]");
    let word = |start: u32, end: u32, word: &str| json!({"start": start, "end": end, "word": word});
    let wrong = [
        vec![word(0, 999, "a")],
        vec![word(2, 1, "a")],
        vec![word(1, 2, "a"), word(0, 2, "b")],
        vec![word(0, 1, "")],
        vec![word(0, 1, "a\0")],
    ];
    for words in &wrong {
        let text = json!(json!(words).to_string());
        site.refuses(&format!("r.do({text}, r.js('plugin:p.words'))"), "its result is invalid: word");
        site.value(&format!("T.insert({{a: {text}}})"));
    }
    assert_eq!(site.value("T.indexStatus()(0)('skipped')"), wrong.len());
    site.refuses("T.insert({a: 'loop'})", "fuel");
    site.refuses("T.getAll('loop', {index: 'w'})", "fuel");
    site.check();
}

/// A module `p` and a script `q`, whose keys and words differ between versions, and which fail for some documents.
fn plugins(version: u64) -> [Value; 2] {
    let body = format!(
        "(if (f64.eq (local.get $n) (f64.const {version})) (then unreachable)) (f64.mul (local.get $n) (f64.const {version}))"
    );
    let script = format!(
        "const f = () => {version}; const words = (text) => text === '{version}' ? null :
            [...text].map((digit, start) => ({{start, end: start + 1, word: digit.repeat({version})}}))"
    );
    let mut analyzer = plugin(&format!("q@{version}.0.0"), "number", script);
    analyzer["analyzers"] = json!({"words": {}});
    [plugin(&format!("p@{version}.0.0"), "number", numeric(&body)), analyzer]
}

fn install_version(connection: &mut Connection, version: u64) {
    for plugin in plugins(version) {
        let row = format!("r.expr({plugin}).merge(row => ({{id: row('name').add('@', row('version'))}}))");
        ask(connection, &format!("{PLUGINS}.insert({row}, {{conflict: 'replace'}})"));
    }
}

fn create(server: &Server) {
    let connection = &mut connect(server);
    install_version(connection, 1);
    ask(connection, "r.tableCreate('t')");
    for step in [
        "insert(r.range(300).map(id => ({id, n: id.mod(20)})))",
        &format!("indexCreate('i', {INDEX})"),
        "indexCreate('w', row => ({text: row('n').coerceTo('string'), analyzer: 'plugin:q.words'}))",
        "setWriteHook((context, old, row) => row.and(row.merge({by: r.do(0, r.js('plugin:q.f'))})))",
        "indexWait()",
    ] {
        ask(connection, &format!("r.table('t').{step}"));
    }
}

fn write(connection: &mut Connection, random: &SeededRandom, count: u64) {
    for _ in 0..count {
        let range = format!("{0}, r.add({0}, 5)", random.below(300));
        let n = random.below(20);
        let step = match random.below(4) {
            0 => format!("between({range}).delete()"),
            1 => format!("between({range}).update({{n: {n}}})"),
            _ => format!("insert(r.range({range}).map(id => ({{id, n: {n}}})), {{conflict: 'replace'}})"),
        };
        ask(connection, &format!("r.table('t').{step}"));
    }
}

fn assert_version(connection: &mut Connection, version: u64) {
    ask(connection, "r.table('t').insert({id: 0, n: 19}, {conflict: 'replace'})");
    assert_eq!(ask(connection, "r.table('t').get(0)('by')"), version);
    assert_eq!(ask(connection, "r.table('t').indexWait()('index')"), json!(["i", "w"]));
    let expected = ask(connection, "r.table('t').filter({n: 19}).count()");
    let key = 19 * version;
    for read in [
        format!("getAll({key}, {{index: 'i'}})"),
        "getAll('19', {index: 'w'})".to_owned(),
        format!("filter(row => row('n').gt(18).and(row('n').do(r.js('plugin:p.f')).eq({key})))"),
    ] {
        assert_eq!(ask(connection, &format!("r.table('t').{read}.count()")), expected, "{read}");
    }
}

#[test]
#[ignore = "long run"]
fn no_entry_is_wrong_after_random_writes_upgrades_and_failovers() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let random = SeededRandom::new(photondb_sample::seed());
    let mut cluster = Cluster::start(folder, None, &[], create).expect("a cluster");
    for version in 2..2 + photondb_sample::size(2, 10, "upgrades of plugins") {
        let leader = cluster.leader().expect("a leader");
        let follower = cluster.members[(leader + 1) % 3].server.as_ref().expect("it runs");
        let port = follower.port();
        let connection = &mut connect(follower);
        install_version(connection, version);
        write(connection, &random, 10);
        let upgrade = || {
            ["p", "q"]
                .iter()
                .try_for_each(|name| command(folder, port, &format!("plugin upgrade {name}")).map(drop))
        };
        let outcome = std::thread::scope(|scope| {
            let upgrading = scope.spawn(upgrade);
            write(connection, &random, 3 + random.below(15));
            cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
            write(connection, &random, 20);
            upgrading.join().expect("no panic")
        });
        outcome.or_else(|_| upgrade()).expect("an interrupted upgrade can be repeated");
        assert_version(connection, version);
        ask(connection, &format!("{PLUGINS}.filter({{version: '{}.0.0'}}).delete()", version - 1));
        cluster.members[leader].start().expect("it starts");
        cluster.wait_until_ready(3).expect("all are ready");
        if version == 2 {
            ask(connection, "r.table('t').reconfigure({shards: 3, replicas: 2})");
            ask(connection, "r.table('t').wait()");
        }
    }
    for member in &mut cluster.members {
        member.server.take().expect("it runs").kill().expect("killed");
        command(&member.directory, NO_SERVER, "check .").expect("no problems");
    }
}
