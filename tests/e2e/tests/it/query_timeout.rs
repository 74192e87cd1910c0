//! The flag `--query-timeout`.

use photondb_test_support::{Server, ServerOptions};

use crate::reql::{Ask, connect};

#[test]
fn an_endless_query_is_stopped_and_its_connection_stays_usable() {
    let folder = tempfile::tempdir().expect("a folder");
    let options =
        ServerOptions { arguments: vec!["--query-timeout=0.2".to_owned()], ..ServerOptions::default() };
    let server = Server::start_with(&folder.path().join("data"), &options).expect("the server starts");
    let mut connection = connect(&server);

    for query in
        ["r.range(1e15).sum()", "r.range(1e15).filter(n => n.lt(0))", "r.js('for (;;);', {timeout: 600})"]
    {
        let error = connection.ask(query).expect_err(query).to_string();
        assert!(error.contains("this query may run for 0.2 s"), "{query}: {error}");
        assert_eq!(connection.ask("r.add(1, 1)").expect("a sum"), 2);
    }
}
