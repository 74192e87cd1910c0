//! Restored tables have their grants again, but only for the same persons, and not those that were revoked since.

use super::restores::Site;
use super::{ask, reql, sql};

const SETUP: &str = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1);
    CREATE USER ann PASSWORD 'a long password'; CREATE USER bob PASSWORD 'a long password';
    GRANT SELECT ON t TO ann, bob";
const DENIED: &str = "42501";

/// What `ann` and `bob` read in a table.
fn readings(site: &Site, table: &str) -> [String; 2] {
    ["ann", "bob"].map(|user| ask(&site.server, user, &format!("SELECT id FROM {table}")))
}

#[test]
fn a_dropped_table_comes_back_with_its_grants() {
    let site = Site::start(SETUP);
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.run(&site.server, "dump -f d.tar.gz");

    site.notices("DROP TABLE t");
    site.backup_task(&format!(r#"POST /api/backups/sets/{set}/restore {{"table": "test.t"}}"#));
    assert_eq!(readings(&site, "t"), ["1", "1"]);

    site.notices("DROP TABLE t; DROP USER bob PURGE; CREATE USER bob PASSWORD 'a long password'");
    let said = site.run(&site.server, "restore d.tar.gz");
    assert!(said.contains("warning: table test.t lacks saved grants of `bob`"), "{said}");
    let granted = "r.db('rethinkdb').table('permissions').filter({table: 't'})('user').coerceTo('array')";
    assert_eq!(reql(&site.server, granted), r#"["ann"]"#);

    reql(&site.server, "[r.tableDrop('t'), r.db('test').grant('ann', {read: false})]");
    assert!(site.run(&site.server, "restore d.tar.gz").contains("newer denial"));
    assert_eq!(reql(&site.server, granted), "[]");
}

#[test]
fn a_copy_lacks_what_was_revoked_since() {
    let site = Site::start(SETUP);
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.notices("BACKUP DATABASE test TO 'b'");
    reql(&site.server, "r.table('t').grant('bob', {read: null})");

    assert!(site.notices("RESTORE DATABASE copy FROM 'b'").contains("revoked"));
    assert_eq!(readings(&site, "copy.t"), ["1", DENIED]);

    // The original is also recognized under another name.
    site.notices("ALTER TABLE t RENAME TO renamed");
    let found = site.backup_task(&format!(r#"POST /api/backups/sets/{set}/restore {{"table": "test.t"}}"#));
    assert!(found["last"]["notes"][0]["text"].as_str().unwrap().contains("`bob`"), "{found}");
    assert_eq!(readings(&site, "t"), ["1", DENIED]);
}

#[test]
fn only_a_new_database_gets_its_grants() {
    let site = Site::start("CREATE USER ann PASSWORD 'a long password'");
    reql(&site.server, "r.dbCreate('shop').do(_ => r.db('shop').tableCreate('t'))");
    reql(&site.server, "r.db('shop').grant('ann', {read: true})");
    site.run(&site.server, "dump -f d.tar.gz");
    let granted = "r.db('rethinkdb').table('permissions').filter({database: 'shop'}).count()";

    reql(&site.server, "[r.db('shop').tableDrop('t'), r.db('shop').grant('ann', {read: null})]");
    site.run(&site.server, "restore d.tar.gz");
    assert_eq!(reql(&site.server, granted), "0");

    reql(&site.server, "r.dbDrop('shop')");
    site.run(&site.server, "restore d.tar.gz");
    assert_eq!(reql(&site.server, granted), "1");
}

#[test]
fn a_new_user_has_no_name_that_looks_like_another() {
    let site = Site::start(SETUP);
    assert_eq!(sql(&site.server, "CREATE USER \"ann \""), "42602");

    let create = |name: &str| {
        let row = format!("{{id: '{name}', password: 'hunter2'}}");
        reql(
            &site.server,
            &format!("r.db('rethinkdb').table('users').insert({row}, {{returnChanges: 'always'}})"),
        )
    };
    assert!(create("ann ").contains("white space"));
    let taken = create("ann");
    assert!(taken.contains("Duplicate primary key") && !taken.contains("hunter2"), "{taken}");
}
