//! Restored rows do not go to another user with the name of their owner.

use super::restores::Site;
use super::{ask, reql, sql};

const ANN: &str = "CREATE USER 'ann' WITH PASSWORD 'a long password' ROLE user";
const NOTES: &str = "SELECT body FROM notes";

fn site_with_a_diary() -> Site {
    Site::start(&format!(
        "{ANN}; CREATE USER TABLE notes (id int PRIMARY KEY, body text);
        EXECUTE AS USER 'ann' (INSERT INTO notes VALUES (1, 'diary'))"
    ))
}

#[test]
fn a_new_server_gets_the_users() {
    let site = site_with_a_diary();
    site.run(&site.server, "dump -e test.notes -f d.tar.gz");
    let other = site.other();
    site.run(&other, "restore d.tar.gz");
    assert_eq!(ask(&other, "ann", NOTES), "diary");

    // Another password does not make another user.
    assert_eq!(sql(&other, "ALTER USER 'ann' WITH PASSWORD 'a long password'; DROP TABLE notes"), "");
    site.run(&other, "restore d.tar.gz");
    assert_eq!(ask(&other, "ann", NOTES), "diary");
}

#[test]
fn missing_owners_keep_their_names_and_other_users_stop_the_restore() {
    let site = site_with_a_diary();
    site.run(&site.server, "dump --without-users -f d.tar.gz");
    site.run(&site.server, "export -d out");
    let other = site.other();

    // Like an earlier dump, an export has no list of users.
    for load in ["restore d.tar.gz", "import -d out"] {
        assert!(site.run(&other, load).contains("`ann`"), "{load}");
        assert_eq!(sql(&other, ANN), "42710", "{load}");
        assert_eq!(sql(&other, "DROP TABLE notes"), "");
        assert_eq!(sql(&other, "DROP USER 'ann' PURGE"), "");

        assert_eq!(sql(&other, ANN), "");
        assert!(site.fail(&other, load).contains("--allow-namesakes"), "{load}");
        assert_eq!(reql(&other, "r.tableList()"), "[]");
        site.run(&other, &format!("{load} --allow-namesakes"));
        assert_eq!(ask(&other, "ann", NOTES), "diary");
        assert_eq!(sql(&other, "DROP TABLE notes"), "");
        assert_eq!(sql(&other, "DROP USER 'ann' PURGE"), "");
    }
}

#[test]
fn the_source_revives_no_user_and_knows_a_namesake() {
    let site = site_with_a_diary();
    site.run(&site.server, "dump -f d.tar.gz");
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.notices("BACKUP DATABASE test TO 'b'; DROP TABLE notes; DROP USER 'ann' PURGE");

    site.run(&site.server, "restore d.tar.gz");
    assert_eq!(
        reql(&site.server, "r.db('rethinkdb').table('users').get('ann').hasFields('deleted_at')"),
        "true"
    );
    site.notices(&format!("DROP TABLE notes; DROP USER 'ann' PURGE; {ANN}"));

    assert!(site.fail(&site.server, "restore d.tar.gz --users").contains("--allow-namesakes"));
    assert_eq!(sql(&site.server, "RESTORE DATABASE copy FROM 'b'"), "55000");
    let restore =
        |more: &str| format!(r#"POST /api/backups/sets/{set}/restore {{"table": "test.notes"{more}}}"#);
    assert!(site.backup_task(&restore("")).to_string().contains("allow_namesakes"));
    assert_eq!(reql(&site.server, "[r.tableList(), r.dbList()]"), r#"[[],["rethinkdb","test"]]"#);

    site.notices("RESTORE DATABASE copy FROM 'b' ALLOW NAMESAKES");
    site.backup_task(&restore(r#", "allow_namesakes": true"#));
    assert_eq!(ask(&site.server, "ann", &format!("{NOTES}; SELECT body FROM copy.notes")), "diary diary");
}
