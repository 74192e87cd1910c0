//! What an application sees after a move: the results of stored functions, and documents that are no Unicode.

use std::process::Command;

use photondb_test_support::server_binary;
use serde_json::json;

use super::{Role, Run, Site, assert_says};

impl Site {
    fn answer_with(&self, text: &'static str, bytes: &'static [u8]) {
        self.proxy.replacements.lock().expect("a lock").push((text, bytes));
    }
}

#[test]
fn the_check_compiles_patterns_and_tries_functions() {
    let [old, new] = Site::old_and_new();
    old.ask(
        "r.tableCreate('t')
        r.table('t').insert(r.range(20).map(id => ({id: id, mail: 'a-b@c'})))
        r.table('t').indexCreate('local', row => row('mail').match('^[a-z0-9-_]+')('str'))
        r.table('t').indexCreate('sparse', row => [row('rare').add(1), [1, [2]]])
        r.table('t').indexCreate('wrong', row => row('mail').mul(2))
        r.table('t').setWriteHook((context, before, row) => row.merge({n: row('missing')}))",
    );
    let output = old.migrate(&new, "--check", 0);
    assert_says(
        &output,
        &[
            "index `wrong` of table test.t fails for 20 of 20 sampled documents: Expected type NUMBER",
            "the write hook of table test.t fails for 40 of 40 sample writes: No attribute `missing`",
        ],
    );
    assert!(!output.contains("`local`") && !output.contains("`sparse`"), "{output}");

    old.ask("r.table('t').indexCreate('ahead', row => row('other').match('a(?=b)'))");
    assert_says(&old.migrate(&new, "--check", 1), &["index `ahead` of table test.t has an invalid pattern"]);
    old.migrate(&new, "--check --no-secondary-indexes", 0);

    // The source now has a value where the function fails here.
    old.ask("r.table('t').indexDrop('ahead')");
    old.answer_with(r#""t":18"#, br#""t":1"#);
    let obstacle = "index `wrong` of table test.t fails only at the destination, for document 0";
    assert_says(&old.migrate(&new, "--check", 1), &[obstacle]);
}

#[test]
fn the_way_back_is_refused_for_names_of_time_zones() {
    let [old, new] = Site::old_and_new();
    new.ask(
        "r.tableCreate('t')\n r.table('t').insert([{id: 1, zone: '+01:00'}, {id: 2, zone: 'Asia/Tokyo'}])",
    );
    for (zone, expected) in [
        ("'Europe/Paris'", "uses the name of the time zone `Europe/Paris`"),
        ("row('zone')", "uses the name of a time zone for document 2"),
    ] {
        new.ask(&format!("r.table('t').setWriteHook((c, before, row) => row.merge({{at: c('timestamp').inTimezone({zone})}}))"));
        for flags in ["--check", "--follow"] {
            assert_says(&new.migrate(&old, flags, 1), &["the write hook of table test.t", expected]);
        }
    }
    new.ask("r.table('t').get(2).delete({ignoreWriteHook: true})");
    new.migrate(&old, "", 0);
}

#[test]
fn indexes_with_other_entries_are_found() {
    let [old, new] = Site::old_and_new();
    old.ask(
        "r.tableCreate('t')
        r.table('t').insert([{id: 1, name: 'ann'}, {id: 2, name: 'bob'}])
        r.table('t').indexCreate('name')
        r.table('t').indexCreate('loud', row => row('name').upcase())",
    );
    old.migrate(&new, "", 0);

    // The documents stay equal.
    old.answer_with("BOB", b"B0B");
    let output = old.migrate(&new, "--verify", 1);
    assert_says(&output, &["index `loud` of table test.t has other entries"]);
    assert!(!output.contains("`name`"), "{output}");
    old.migrate(&new, "--verify --no-secondary-indexes", 0);
    assert_says(
        &old.migrate(&new, "--check --force", 0),
        &["has another value at the destination, for document 2"],
    );
}

#[test]
fn documents_that_are_no_unicode_cost_only_themselves() {
    // RethinkDB sends these bytes after a client has stored "\ude00".
    const HALF: &[u8] = b"\xed\xb8\x80";
    let [old, new] = Site::old_and_new();
    old.answer_with("☃", HALF);
    old.ask("r.tableCreate('t')\n r.table('t').insert(r.range(50).map(id => ({id: id, text: r.branch(id.eq(7), '☃ cut', 'fine')})))");

    let mended = "table test.t: document 7 has half of a surrogate pair";
    for flags in ["--check", "", "--verify"] {
        assert_says(&old.migrate(&new, flags, 0), &[mended]);
    }
    assert_eq!(new.ask("[r.table('t').count(), r.table('t').get(7)('text')]"), json!([50, "\u{FFFD} cut"]));

    old.ask("r.table('t').insert([{id: 'a☃'}, {id: 'b'}])");
    let omitted = r#"table test.t: document "a\ude00" cannot be copied"#;
    assert_says(&old.migrate(&new, "--resume", 1), &[omitted]);
    assert_eq!(new.ask("r.table('t').count()"), json!(51));

    // With its own role, the proxy lets a dump read a snapshot.
    let proxy = super::Proxy::start(old.server.port(), Role::PhotonDb);
    proxy.replacements.lock().expect("a lock").push(("☃", HALF));
    let run = |line: String, exit_code| {
        Run::spawn(
            Command::new(server_binary()).env_clear().current_dir(old.folder.path()).args(line.split(' ')),
        )
        .wait(exit_code)
    };
    for (flag, exit_code) in [("--read-outdated", 1), ("--allow-incomplete", 0)] {
        let line = format!("dump -f all.tar.gz --overwrite-file {flag} --connect 127.0.0.1:{}", proxy.port);
        assert_says(&run(line, exit_code), &[mended, omitted]);

        new.ask("r.tableDrop('t')");
        run(format!("restore all.tar.gz --connect 127.0.0.1:{}", new.server.port()), 0);
        assert_eq!(new.ask("r.table('t').count()"), json!(51));
    }
}
