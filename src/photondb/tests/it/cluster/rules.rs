//! Row rules on a table whose shards are stored on different servers.

use photondb_client::Term;
use photondb_datum::json::to_string;
use tempfile::TempDir;

use super::shards::{run, sharded};
use super::{term, wait};

#[test]
#[ignore = "long run; needs a cluster"]
fn every_server_applies_the_rules_of_a_sharded_table() {
    let folder = TempDir::new().expect("a folder");
    let servers = sharded(folder.path(), 3, 1);
    let rules = "{read: [{field: 'group', auth: 'groups'}, {field: 'text', value: 'none'}]}";
    assert_eq!(
        run(&servers[1], &format!("r.table('t').config().update({{rules: {rules}}})('replaced')")),
        "1"
    );
    run(&servers[0], "r.table('whole').filter(row => r.expr([2, 5]).contains(row('group')).not()).delete()");
    let auth = Term::object(&[("uid", "ann".into()), ("groups", vec![2, 5].into())]);
    // The hidden indexes are built meanwhile, which changes no answer.
    for server in servers.iter().chain(&servers) {
        let mut connection = wait("a connection", || server.connect());
        for query in [
            "$.coerceTo('array')",
            "[$.count(), $.nth(100), $.sum('id'), $.get(1), $.get(597), $.max('text')]",
            "$.between(140, 460).orderBy({index: r.desc('id')}).skip(7).coerceTo('array')",
            "$.orderBy({index: 'tags'})('id').coerceTo('array')",
            "$.eqJoin(row => row('id').add(3), $)('right')('id').coerceTo('array')",
        ] {
            let restricted = term(&query.replace('$', "r.table('t')")).start_with(&[("auth", auth.clone())]);
            let found = to_string(&connection.run_value(&restricted).expect(query)).expect("JSON");
            assert_eq!(
                found,
                run(server, &query.replace('$', "r.table('whole')")),
                "{query} at {}",
                server.name
            );
        }
    }
}
