//! An encrypted database in a program.

use photondb::{Database, DatabaseOptions, Datum, restore_backup, restore_encrypted_backup};

#[test]
fn its_directory_and_its_backups_need_the_key_but_other_databases_do_not() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    let options = |name| DatabaseOptions::directory(path(name));
    std::fs::write(path("keys"), "1f".repeat(32)).expect("written");
    let database = Database::open_encrypted(&options("data"), path("keys")).expect("opens");
    database.run("r.tableCreate('t').do(_ => r.table('t').insert({id: 'planted'}))").expect("runs");
    database.back_up(path("backups")).expect("is taken");
    database.close().expect("closes");
    Database::open(&options("plain")).expect("opens").close().expect("closes");

    let refused = restore_backup(path("backups"), path("copy")).expect_err("it has no key");
    assert!(refused.to_string().contains("encryption key") && !path("copy").exists());
    restore_encrypted_backup(path("backups"), path("copy"), path("keys")).expect("restores");
    for opened in [
        Database::open(&options("data")),
        Database::open(&options("copy")),
        Database::open_encrypted(&options("plain"), path("keys")),
        Database::open_encrypted(&options(""), path("keys")),
        Database::open_encrypted(&DatabaseOptions::in_memory(), path("keys")),
    ] {
        assert!(opened.err().expect("it is refused").to_string().contains("encryption key"));
    }
    let copy = Database::open_encrypted(&options("copy"), path("keys")).expect("opens");
    assert_eq!(copy.run("r.table('t')('id')").expect("runs"), [Datum::from("planted")]);
}
