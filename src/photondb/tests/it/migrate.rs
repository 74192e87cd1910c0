//! `photondb migrate` from one running server to another, or to a directory.

use std::process::Stdio;
use std::time::Duration;

use crate::support::{Fixture, Ran, binary, ran};
use photondb_client::{Connection, Options};

const DOCUMENTS: u32 = 20_000;

fn query(fixture: &Fixture, text: &str) -> String {
    let Ran { code, output, errors } = fixture.command(&["query", text, "-d", "shop"]);
    assert_eq!(code, Some(0), "{text}: {errors}");
    output
}

fn fill(fixture: &Fixture) {
    fixture.did("db create shop");
    fixture.did("table create shop.people --primary-key mail");
    fixture.did("table create shop.empty");
    let insert = format!(
        "r.table('people').insert(r.range({DOCUMENTS}).map(n => ({{mail: n, born: r.epochTime(n), \
         tags: [n.mod(3), n.coerceTo('string')]}})).coerceTo('array'))('inserted')"
    );
    assert_eq!(query(fixture, &insert), format!("{DOCUMENTS}\n"));
    fixture.did("index create shop.people tags --multi");
    fixture.command(&["index", "create", "shop.people", "both", "-f", "row => [row('born'), row('mail')]"]);
    query(fixture, "r.table('people').setWriteHook((c, o, n) => n.merge({seen: true}))");
}

fn fingerprint(fixture: &Fixture) -> String {
    query(fixture, "r.table('people').orderBy({index: 'mail'})")
        + &query(fixture, "r.table('people').indexWait()")
        + &query(fixture, "r.table('people').getWriteHook()('query')")
}

#[test]
fn migrations_copy_everything_and_can_be_resumed() {
    let (source, target) = (Fixture::start(), Fixture::start());
    fill(&source);
    let before = fingerprint(&source);
    let from = format!("127.0.0.1:{}", source.port);
    // Stop the first run at any point.
    let mut first = binary(std::path::Path::new("."), &["migrate", "--from", &from, "--clients", "1"])
        .env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", target.port))
        .stdout(Stdio::null())
        .spawn()
        .expect("starts");
    std::thread::sleep(Duration::from_millis(400));
    first.kill().expect("kills");
    first.wait().expect("ends");
    let migrate = format!("migrate --from {from}");
    let printed = target.did(&format!("{migrate} --resume"));
    assert!(printed.starts_with("Migrated 2 tables with "), "{printed}");
    assert!(fingerprint(&target) == before);

    let refused = target.command(&migrate.split(' ').collect::<Vec<_>>());
    assert_eq!(refused.code, Some(1));
    assert!(refused.errors.contains("already exist: shop.empty, shop.people"), "{}", refused.errors);
    query(&target, "r.table('people').between(15000, r.maxval).delete({ignoreWriteHook: true})");
    // The second run writes only what is missing.
    let printed = target.did(&format!("{migrate} --resume -i shop.people --clients 2 -o json"));
    assert!(printed.starts_with("{\"documents\":5000,"), "{printed}");
    assert!(fingerprint(&target) == before);
    query(&target, "r.table('people').get(3).update({more: 1}, {ignoreWriteHook: true})");
    target.did(&format!("{migrate} --force -q"));
    assert!(fingerprint(&target) == before);
    let wrong = target.command(&["migrate", "--from", &from, "-i", "shop.none"]);
    assert!(wrong.errors.contains("no table matches `--import shop.none`"), "{}", wrong.errors);
    let nobody = target.command(&["migrate", "--from", "127.0.0.1:1"]);
    assert_eq!(nobody.code, Some(3), "{}", nobody.errors);
}

#[test]
fn users_are_migrated_with_permissions_and_new_passwords() {
    let (source, target) = (Fixture::start(), Fixture::start());
    source.did("db create shop");
    source.did("table create shop.people");
    source.did("user create ann --new-password old");
    source.did("user grant ann read --on shop");
    source.did("user grant ann write=no --on shop.people");
    source.did("user grant ann read=no");
    let printed = target.did(&format!("migrate --from 127.0.0.1:{} --users", source.port));
    let password = printed.lines().find_map(|line| line.strip_prefix("Password of user \"ann\": "));
    let options = Options::new("127.0.0.1", target.port).with_user("ann", password.expect("a password"));
    assert!(Connection::open(&options).is_ok());
    assert_eq!(target.did("user list"), source.did("user list"));
}

#[test]
fn users_without_a_password_are_migrated_without_one() {
    let (source, target) = (Fixture::start(), Fixture::start());
    source.did("db create shop");
    source.did("table create shop.people");
    query(&source, "r.db('rethinkdb').table('users').insert({id: 'bob', password: false})");
    let ran = target.command(&["migrate", "--from", &format!("127.0.0.1:{}", source.port), "--users"]);
    assert!(
        !ran.output.contains("Password") && ran.errors.contains("User \"bob\" has no password"),
        "{ran:?}"
    );
    assert!(Connection::open(&Options::new("127.0.0.1", target.port).with_user("bob", "")).is_ok());
}

#[test]
fn migrations_continue_after_a_failed_table() {
    let (source, target) = (Fixture::start(), Fixture::start());
    for database in ["shop", "staff"] {
        source.did(&format!("db create {database}"));
        source.did(&format!("table create {database}.people"));
    }
    query(&source, "r.table('people').config().update({durability: 'soft', write_acks: 'single'})");
    query(&source, "r.table('people').insert([{id: 1}, {id: 2}])");
    // The user may write to only one of the two databases.
    target.did("db create shop");
    query(&target, "r.db('rethinkdb').table('users').insert({id: 'mover', password: false})");
    target.did("user grant mover read,write,config --on shop");
    let from = format!("127.0.0.1:{}", source.port);
    let ran = target.command(&["migrate", "--from", &from, "--user", "mover", "-o", "json"]);
    assert_eq!(ran.code, Some(1), "{ran:?}");
    assert!(ran.output.contains("\"documents\":2"), "{ran:?}");
    let missing = "table staff.people: User `mover` does not have the required `config` permission.";
    assert!(ran.errors.contains(missing), "{ran:?}");
    let settings = "r.table('people').config().pluck('durability', 'write_acks')";
    assert_eq!(query(&target, settings), query(&source, settings));
    assert_eq!(query(&target, "r.table('people').count()"), "2\n");
}

#[test]
fn migrations_can_write_to_a_directory() {
    let place = tempfile::tempdir().expect("a place");
    let source = Fixture::start();
    source.did("table create test.t");
    query(&source, "r.db('test').table('t').insert([{id: 1}, {id: 2}])");
    ran(binary(place.path(), &["create", "-d", "data"]), "");
    let from = format!("127.0.0.1:{}", source.port);
    let run = ran(binary(place.path(), &["migrate", "--from", &from, "--data-dir", "data"]), "");
    assert!(run.output.starts_with("Migrated 1 table with 2 documents and 0 indexes"), "{}", run.errors);
    let count = ran(binary(place.path(), &["query", "r.table('t').count()", "--data-dir", "data"]), "");
    assert_eq!(count.output, "2\n");
}
