//! An encrypted database in a program.

use photondb::{
    ClusterMember, ClusterOptions, Database, DatabaseOptions, Datum, KeyRing, restore_backup,
    restore_encrypted_backup,
};
use photondb_storage::check_encryption_keys;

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

#[test]
fn each_member_of_a_process_has_its_own_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let keys =
        [None, Some(b'1'), Some(b'2')].map(|digit| Some(KeyRing::parse(&[digit?; 64]).expect("a key")));
    let open = |number: usize, keys: &Option<KeyRing>| {
        let directory = folder.path().join(number.to_string());
        let options =
            DatabaseOptions { encryption_keys: keys.clone(), ..DatabaseOptions::directory(directory) };
        ClusterMember::open(&options, &ClusterOptions::new(0, "127.0.0.1")).map(drop)
    };

    for (number, own) in keys.iter().enumerate() {
        open(number, own).expect("it founds a cluster");

        let cluster = folder.path().join(format!("{number}/cluster"));
        let authority = std::fs::read(cluster.join("authority-key")).expect("a file");
        assert_eq!(photondb_seal::is_sealed(&authority), own.is_some());
        for tried in &keys {
            assert_eq!(check_encryption_keys(&cluster.join("log"), tried.as_ref()).is_ok(), tried == own);
            assert_eq!(open(number, tried).is_ok(), tried == own);
        }
    }
}
