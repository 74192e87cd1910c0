//! The clauses of KalamDB's tables.

use photondb_sql_plan::{Syntax, parse};

const CLAUSES: [(&str, &str); 6] = [
    ("STORAGE 'a''b'", "storage_id = 'a''b'"),
    ("FLUSH INTERVAL=5s ROWS 7", "flush_policy = 'interval:5s,rows:7'"),
    ("RETENTION 2 days", "ttl_seconds = '2days'"),
    ("EPHEMERAL", "ephemeral = 'true'"),
    ("MAX_BUFFER 3", "max_buffer = '3'"),
    ("WITH (a = 1, b = 2)", "a = 1, b = 2"),
];

#[test]
fn every_order_gives_the_same_parameters() {
    for mut order in 0..(1..=CLAUSES.len()).product() {
        let mut rest = CLAUSES.to_vec();
        let mut text = ["CREATE USER TABLE t (a int)", "ALTER TABLE t SET"][order / 7 % 2].to_owned();
        for count in (1..=rest.len()).rev() {
            text = format!("{text} {}", rest.remove(order % count).0);
            order /= count;
        }
        let Syntax::Definition(statement) = parse(&text).expect(&text).remove(0).syntax else {
            panic!("{text}")
        };
        let respelled = statement.to_string();
        assert!(CLAUSES.iter().all(|(_, parameter)| respelled.contains(parameter)), "{text}: {respelled}");
        assert!(parse(&format!("{text} TTL")).is_err(), "{text}");
    }
}
