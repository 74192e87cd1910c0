//! The indexes and views of the last release, whose functions have had other results there.

use photondb_test_support::{Server, ServerOptions};
use serde_json::json;

use crate::reql::{ask, connect};

const DATA: &str = r"
    r.tableCreate('t')
    r.table('t').insert(r.range(2000).map(id => ({id: id, slug: 'a-b', text: 'a\r\n', items: ['tea', 'tea']})))
    r.table('t').indexCreate('slug', row => row('slug').match('^[a-z0-9-_]+$')('str'))
    r.table('t').indexCreate('letters', row => row('text').split(''), {multi: true})
    r.table('t').indexWait()
    r.table('t').config().update({views: [{into: 'sold', query: `r.table('t').group('items', {multi: true}).count()`}]})
    r.table('sold').sync()";
const COUNTS: &str = r"[
    r.table('t').getAll('a-b', {index: 'slug'}).count(),
    r.table('t').getAll('\r', {index: 'letters'}).count(),
    r.table('t').getAll('\r\n', {index: 'letters'}).count(),
    r.table('sold').get('tea')('reduction')]";

#[test]
#[ignore = "long run; needs the last release"]
fn outdated_indexes_and_views_are_built_again() {
    let program =
        std::env::var_os("PHOTONDB_EARLIER_BIN").expect("`.ci/run long upgrade` builds the last release");
    let folder = tempfile::tempdir().expect("a folder");
    let directory = folder.path().join("data");
    let options = ServerOptions { program: Some(program.into()), ..ServerOptions::default() };

    let earlier = Server::start_with(&directory, &options).expect("the server starts");
    let mut connection = connect(&earlier);
    for query in DATA.trim().lines() {
        ask(&mut connection, query);
    }
    assert_eq!(ask(&mut connection, COUNTS), json!([0, 0, 2000, 2000]));
    earlier.stop("TERM").expect("it stops");

    let server = Server::start(&directory).expect("the server starts");
    let mut connection = connect(&server);
    ask(&mut connection, "[r.table('t').indexWait(), r.table('sold').sync()]");
    assert_eq!(ask(&mut connection, COUNTS), json!([2000, 2000, 0, 4000]));
}
