//! Each statement needs the permissions for what it reads and writes.

use photondb_sql::PhotonDb;

use super::{check, new_user, reql};

/// Statements with the permissions that they need.
const STATEMENTS: &[(&str, &str)] = &[
    ("SELECT * FROM t WHERE id = 1", "read"),
    ("SELECT count(*) FROM t", "read"),
    ("SELECT 1 WHERE EXISTS (SELECT FROM t)", "read"),
    ("SELECT * FROM t LIMIT 0", "read"),
    ("INSERT INTO t (n) VALUES (1)", "read write"),
    ("INSERT INTO t (n) VALUES (1), (2)", "read write"),
    ("INSERT INTO t (n) VALUES (1) RETURNING id", "read write"),
    ("INSERT INTO t (n) SELECT max(n) FROM t", "read write"),
    ("INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = t.n", "read write"),
    ("UPDATE t SET n = 2 WHERE id = 1", "read write"),
    ("UPDATE t SET n = 2 WHERE n < 0", "read write"),
    ("UPDATE t SET id = -id WHERE id = 1", "read write delete"),
    ("DELETE FROM t WHERE id = -1", "read write delete"),
    ("DELETE FROM t WHERE n < 0", "read write delete"),
];

#[test]
fn statements_follow_the_grants_of_their_user() {
    let database = PhotonDb::start();
    check(
        &mut database.connect(),
        "CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) VALUES (1)",
    );
    let client = &mut new_user(&database.server, "clerk", "");
    for granted in ["read write delete", "", "read", "write delete", "read write"] {
        let grants = ["read", "write", "delete"].map(|name| format!("{name}: {}", granted.contains(name)));
        reql(&database.server, &format!("r.table('t').grant('clerk', {{{}}})", grants.join(", ")));
        for (sql, needed) in STATEMENTS {
            let is_allowed = needed.split(' ').all(|name| granted.contains(name));
            check(
                client,
                &format!("{sql} /* with: {granted} */{}", if is_allowed { "" } else { " => error 42501" }),
            );
        }
    }
}
