//! What `photondb plugin upgrade` must not replace.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;

use serde_json::json;

use super::{Site, command, install, plugin};

const STATE: &str = "[T.indexWait(), T.getWriteHook()]";
const VIEW: &str = "r.table('u').config().update({views: [{into: 'v', query: `r.table('u').eqJoin('k', r.table('t'), {index: 'b'})`}]})";

/// Two indexes and a hook that use the first of two versions.
fn outdated_site() -> Site {
    let mut site = Site::start();
    site.value(&install(&plugin("p", "json", "const f = (x) => x")));
    site.value("[T.insert({id: 1}), r.tableCreate('u')]");
    for name in ["a", "b"] {
        site.value(&format!("T.indexCreate('{name}', row => row('id').do(r.js('plugin:p.f')))"));
    }
    site.value("[T.setWriteHook((context, old, row) => row.do(r.js('plugin:p.f'))), T.indexWait()]");
    site.value(&install(&plugin("p@2.0.0", "json", "const f = (y) => y")));
    site
}

/// Upgrades through a relay, which holds back the first build until `meanwhile` has returned.
fn upgrade_around(site: &mut Site, meanwhile: impl FnOnce(&mut Site)) -> Result<String, String> {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (port, folder) = (listener.local_addr().expect("an address").port(), site.folder.path().to_owned());
    let upgrade = thread::spawn(move || command(&folder, port, "plugin upgrade p"));
    let (mut client, _) = listener.accept().expect("it connects");
    let mut server = TcpStream::connect(("127.0.0.1", site.server.port())).expect("a connection");
    let [mut from, mut to] = [&server, &client].map(|stream| stream.try_clone().expect("a copy"));
    thread::spawn(move || io::copy(&mut from, &mut to));
    let (mut meanwhile, mut sent, mut buffer) = (Some(meanwhile), String::new(), [0; 4096]);
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        sent += &String::from_utf8_lossy(&buffer[..length]);
        // 75 is the number of `indexCreate`.
        if let Some(meanwhile) = meanwhile.take_if(|_| sent.contains("[75,[")) {
            meanwhile(site);
        }
        server.write_all(&buffer[..length]).expect("it is relayed");
    }
    server.shutdown(Shutdown::Both).ok();
    upgrade.join().expect("no panic")
}

#[test]
fn changes_during_the_builds_are_kept() {
    for (change, words) in [
        ("T.setWriteHook((context, old, row) => r.error('frozen'))", "changed meanwhile"),
        ("T.setWriteHook(null)", "changed meanwhile"),
        ("[T.indexDrop('b'), T.indexCreate('b')]", "changed meanwhile"),
        ("T.indexDrop('b')", "not found"),
        (VIEW, "the view `v` joins by it"),
    ] {
        let (mut site, mut expected) = (outdated_site(), json!(null));
        let outcome = upgrade_around(&mut site, |site| {
            site.value(change);
            expected = site.value(STATE);
        });
        let report = outcome.expect_err(change);
        assert!(report.contains(words), "{report}");
        assert_eq!(site.value(STATE), expected, "{change}");
    }
}

#[test]
fn a_view_is_found_before_any_build() {
    let mut site = outdated_site();
    site.value(VIEW);
    let report = upgrade_around(&mut site, |_| panic!("a build has begun")).expect_err("it is refused");
    assert!(report.contains("index b of test.t: the view `v`"), "{report}");
}

#[test]
fn an_analyzer_can_be_repaired_but_not_broken() {
    let mut site = Site::start();
    for (label, code) in [
        ("p@1.0.0", "const f = () => { for (;;); }, words = () => typo"),
        ("p@2.0.0", "const f = () => typo, words = (word) => [{start: 0, end: 1, word}]"),
    ] {
        let mut analyzer = plugin(label, "string", code);
        analyzer["analyzers"] = json!({"words": {}});
        site.value(&install(&analyzer));
    }
    site.value("T.insert({id: 'a'})");
    site.value(
        "[T.indexCreate('w', row => ({text: row('id'), analyzer: 'plugin:p@1.0.0.words'})), T.indexWait()]",
    );
    site.value("T.indexCreate('failed', row => row('id').do(r.js('plugin:p@1.0.0.f')))");
    site.refuses("T.indexWait()", "fuel");
    site.command("plugin upgrade p").expect("empty and failed indexes lose nothing");
    site.value("T.indexDrop('failed')");
    let report = site.command("plugin upgrade p@1.0.0").expect_err("it is refused");
    assert!(report.contains("it would be empty"), "{report}");
}
