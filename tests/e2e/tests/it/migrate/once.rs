//! Checks, single copies and verifications.

use serde_json::{Value, json};

use super::{Proxy, Role, Run, SHOP, Site, assert_equal, assert_says};
use crate::reql::Ask;

#[test]
fn everything_moves_there_and_back() {
    let [old, new] = Site::old_and_new();
    old.ask(SHOP);

    let report: Value = serde_json::from_str(&old.migrate(&new, "--check --users -o json", 0)).expect("JSON");
    assert_eq!(report["tables"][0]["documents"], 1200);
    assert!(report["bytes"].as_u64() > Some(100_000), "{report}");
    assert_says(&report["notes"].to_string(), &["the password of user `ann` cannot be read"]);
    assert_says(&old.migrate(&new, "--check --replicas 2", 1), &["the destination has 1 connected server"]);
    assert_eq!(new.ask("r.dbList()"), json!(["rethinkdb", "test"]));

    let printed = old.migrate(&new, "--users", 0);
    assert_says(
        &printed,
        &["Migrated 2 tables with 1219 documents and 3 indexes", "Password of user \"ann\": "],
    );
    assert_equal(&old.server, &new.server);
    assert_says(&old.migrate(&new, "--verify", 0), &["The copy equals the source."]);
    assert_says(&old.migrate(&new, "--check", 1), &["already exist: shop.people, test.keys"]);
    assert_says(&old.migrate(&new, "--resume", 0), &["2 tables with 0 new or changed documents"]);

    let back = Site::start(Role::RethinkDb);
    new.migrate(&back, "--users", 0);
    assert_equal(&old.server, &back.server);
}

#[test]
fn a_single_copy_of_a_source_in_use_fails() {
    let [old, new] = Site::old_and_new();
    old.ask("r.tableCreate('t')\n r.table('t').insert({id: 1, n: 0})");
    let mut writer = super::connect(&old.server);
    let mut run = Run::start(&old.proxy, &new.proxy, "");

    while run.process.status().is_none() {
        writer.ask("r.table('t').update(row => ({n: row('n').add(1)}))").expect("it is written");
    }
    assert_says(&run.wait(1), &["the source is being written"]);
}

#[test]
fn every_difference_is_named_and_then_mended() {
    let [old, new] = Site::old_and_new();
    old.ask(SHOP);
    old.ask("r.dbCreate('gone')\n r.db('gone').tableCreate('t')\n r.tableCreate('again')");
    old.migrate(&new, "--users", 0);

    old.ask(
        "r.db('shop').table('people').get(7).delete()
        r.db('shop').table('people').insert({mail: 7.5})
        r.db('shop').table('people').indexDrop('tags')
        r.db('shop').table('people').indexCreate('tags')
        r.db('shop').table('people').indexDrop('place')
        r.db('shop').table('people').indexRename('both', 'pair')
        r.db('shop').table('people').setWriteHook(null)
        r.db('shop').table('people').config().update({durability: 'hard'})
        r.db('shop').table('people').get(9).update({born: null})
        r.db('shop').table('people').get(9).update({born: r.epochTime(1.125).inTimezone('+01:00')})
        r.table('keys').update({error: 2})
        r.dbDrop('gone')
        r.db('shop').grant('ann', {write: null})
        r.db('rethinkdb').table('users').get('bob').delete()",
    );
    let removals = [
        "table shop.people: 1 document only at the destination: 7",
        "index `place` of table shop.people is only at the destination",
        "the write hook of table shop.people is only at the destination",
        "table gone.t is only at the destination",
        "user `bob` is only at the destination",
    ];
    let others = [
        "table shop.people: 1 document missing: 7.5",
        "table shop.people: 1 document with other content: 9",
        "table test.keys: 19 documents with other content: [], ",
        "index `tags` of table shop.people has another definition",
        "index `pair` of table shop.people is missing",
        "table shop.people has other settings: `durability`",
        "user `ann` has other permissions on database shop",
    ];
    assert_says(&old.migrate(&new, "--verify --users", 1), &[&removals[..], &others[..]].concat());

    let resumed = old.migrate(&new, "--resume --users", 1);
    assert_says(&resumed, &removals);
    assert!(others.iter().all(|text| !resumed.contains(text)), "{resumed}");

    old.ask("r.tableDrop('again')\n r.tableCreate('again', {primaryKey: 'other'})");
    old.migrate(&new, "--delete --users", 0);
    assert_equal(&old.server, &new.server);
}

#[test]
fn other_data_of_the_destination_stays() {
    let [old, new] = Site::old_and_new();
    old.ask("r.tableCreate('t')\n r.table('t').insert({id: 1})");
    new.ask("r.tableCreate('t')\n r.table('t').insert({id: 2})\n r.tableCreate('mine')\n r.dbCreate('own')");

    old.migrate(&new, "--follow", 1);
    assert_says(&old.migrate(&new, "--force", 1), &["only at the destination: 2; --delete"]);
    assert_eq!(new.ask("r.table('t')('id')"), json!([1, 2]));

    assert_says(
        &old.migrate(&new, "--delete", 0),
        &["table test.mine is only at the destination, and is left alone"],
    );
    assert_eq!(new.ask("[r.tableList(), r.dbList()]"), json!([["mine", "t"], ["own", "rethinkdb", "test"]]));

    let other_address = Proxy::start(new.server.port(), Role::PhotonDb);
    assert_says(&Run::start(&other_address, &new.proxy, "--delete").wait(2), &["the same server"]);
}

#[test]
fn rows_that_a_restricted_user_cannot_see_are_not_deleted() {
    let [source, destination] = [Role::PhotonDb; 2].map(Site::start);
    source.ask(
        "r.tableCreate('t')
        r.table('t').insert([{id: 1, author: 'ann'}, {id: 2, author: 'bob'}])
        r.table('t').config().update({rules: {owner: 'author'}})
        r.tableCreate('hidden')
        r.db('rethinkdb').table('users').insert({id: 'ann', password: 'secret', role: 'user'})",
    );
    assert_says(&source.migrate(&destination, "", 1), &["without --users, the rows of table test.t"]);
    source.migrate(&destination, "--users", 0);

    let password = source.folder.path().join("password");
    std::fs::write(&password, "secret").expect("a file");
    source.migrate(
        &destination,
        &format!("--delete --from-user ann --from-password-file {}", password.display()),
        1,
    );
    source.migrate(&destination, "--verify", 0);
}

#[test]
fn features_of_photondb_move_to_photondb_and_prevent_a_return() {
    let [old, new] = Site::old_and_new();
    new.ask(
        "r.tableCreate('plain')
        r.tableCreate('t', {longKeys: true, ttl: {field: 'until'}})
        r.table('t').indexCreate('mail', {unique: true})
        r.table('t').indexCreate('words', row => ({text: row('mail')}))
        r.table('t').insert({id: r.range(900).map(n => 'k').reduce((a, b) => a.add(b)), mail: 'a'})
        r.db('rethinkdb').table('users').insert({id: 'ann', password: 'secret', role: 'user'})",
    );

    let features = [
        "`long_keys`",
        "`ttl`",
        "`mail` of table test.t is unique",
        "is a text index",
        "user `ann` has `role`",
    ];
    for flags in ["--users --check", "--users --follow"] {
        assert_says(&new.migrate(&old, flags, 1), &features);
    }
    assert_eq!(old.ask("r.tableList()"), json!([]));
    new.migrate(&old, "-i test.plain", 0);

    let other = Site::start(Role::PhotonDb);
    new.migrate(&other, "--users", 0);
    assert_equal(&new.server, &other.server);
}
