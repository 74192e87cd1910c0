//! Definitions keep the functions that they have found, and no protocol takes away what they need.

use photondb_test_support::Server;

use super::{check, reql, start_with, term};

/// Runs lines of SQL, and those that begin with `r.` as ReQL. After `=>`, these have a part of their refusal.
#[track_caller]
fn run(script: &str) {
    let database = start_with(&[]);
    let client = &mut database.connect();
    for line in script.lines().map(str::trim) {
        match line.split_once(" => ") {
            _ if !line.starts_with("r.") => check(client, line),
            None => _ = reql(&database.server, line),
            Some((query, refusal)) => {
                let answer = attempt(&database.server, query);
                assert!(answer.contains(refusal), "{line}\nbut found: {answer}");
            }
        }
    }
}

fn attempt(server: &Server, query: &str) -> String {
    format!("{:?}", server.connect().expect("it connects").value(&term(query)))
}

#[test]
fn stored_and_built_in_functions_compete_by_their_types() {
    run("CREATE FUNCTION age(date) RETURNS int LANGUAGE sql AS 'SELECT 30'
        CREATE FUNCTION sqrt(int) RETURNS int LANGUAGE sql AS 'SELECT -1'
        CREATE FUNCTION concat(text, text) RETURNS text LANGUAGE sql AS 'SELECT $2'
        CREATE FUNCTION upper(text) RETURNS text LANGUAGE sql AS 'SELECT $1'
        CREATE FUNCTION sum(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT a + b'
        CREATE FUNCTION count(text) RETURNS int LANGUAGE sql AS 'SELECT length($1)'
        CREATE FUNCTION rank(int) RETURNS int LANGUAGE sql AS 'SELECT 2 * $1'
        CREATE FUNCTION generate_series(text) RETURNS SETOF text LANGUAGE sql AS 'SELECT $1'
        SELECT age(date '2000-01-01'), sqrt(4), sqrt(4::float8), pg_catalog.sqrt(4) => 30,-1,2,2
        SELECT concat('a', 'b'), concat('a', 1), upper('a'), public.upper('a') => b,a1,A,a
        SELECT sum(1, 2), count('abc'), rank(4) => 3,3,8
        SELECT sum(n), count(*), count(n), sum(sum(n, n)) FROM generate_series(1, 3) n => 6,3,3,12
        SELECT rank() OVER (ORDER BY n), rank(n) FROM generate_series(5, 5) n => 1,10
        SELECT * FROM generate_series('a'), sqrt(4::float8) => a,2");
}

#[test]
fn a_further_overload_changes_no_definition() {
    run("CREATE FUNCTION f(x bigint, y int DEFAULT 0) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT x::int'
        CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'
        CREATE TABLE t (id int PRIMARY KEY CHECK (f(id) > 0), d int DEFAULT f(7), g int GENERATED ALWAYS AS (f(x=>id) + sqrt(id)) STORED)
        CREATE UNIQUE INDEX ON t (f(id))
        CREATE TRIGGER skip BEFORE INSERT ON t FOR EACH ROW WHEN (f(NEW.id) = 2 OR sqrt(NEW.id) = 3) EXECUTE FUNCTION skip()
        CREATE VIEW v AS SELECT f(id) AS a, sqrt(id) AS b, c FROM t, f(5) c
        CREATE MATERIALIZED VIEW m WITH (live = false) AS SELECT f(id) AS a, sqrt(id) AS b FROM t
        CREATE FUNCTION g(n int DEFAULT f(8)) RETURNS int LANGUAGE sql AS 'SELECT n'
        CREATE FUNCTION f(x int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 100'
        CREATE FUNCTION sqrt(x int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 100'
        INSERT INTO t VALUES (0) => error 23514
        INSERT INTO t VALUES (1), (2), (4), (9) => count 2
        r.table('t').insert({id: 0, d: 0}) => t_id_check
        SELECT * FROM t ORDER BY id => 1,7,2; 4,7,6
        SELECT * FROM v ORDER BY a => 1,1,5; 4,2,5
        REFRESH MATERIALIZED VIEW m
        SELECT * FROM m ORDER BY a => 1,1; 4,2
        SELECT g(), f(1), sqrt(4) => 8,100,100
        CREATE TABLE later (n int DEFAULT sqrt(4)); INSERT INTO later DEFAULT VALUES
        SELECT n FROM later => 100
        CREATE FUNCTION f(x bigint) RETURNS int LANGUAGE sql AS 'SELECT 0' => error 0A000
        DROP TABLE later; DROP FUNCTION f(int), sqrt(int)
        DROP FUNCTION f => error 2BP01
        DROP FUNCTION f CASCADE
        SELECT g() => error 42883");
}

#[test]
fn a_definition_keeps_what_the_search_path_has_found() {
    run("CREATE SCHEMA shop; CREATE SCHEMA tools
        CREATE FUNCTION rate() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 19'
        CREATE FUNCTION tools.fee() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 3'
        SET search_path = public, tools
        CREATE TABLE shop.early (id int, tax int DEFAULT rate())
        CREATE FUNCTION shop.rate() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 7'
        CREATE TABLE shop.late (id int, tax int DEFAULT rate(), cost int GENERATED ALWAYS AS (id + fee()) STORED)
        CREATE TABLE moved (id int, tax int DEFAULT rate()); CREATE TABLE shop.copied (LIKE moved INCLUDING ALL)
        ALTER TABLE moved SET SCHEMA shop
        CREATE VIEW shop.v AS SELECT rate(), fee()
        SET search_path = shop
        INSERT INTO early VALUES (1) RETURNING tax => 19
        INSERT INTO late VALUES (1) RETURNING tax, cost => 19,4
        INSERT INTO moved VALUES (1) RETURNING tax => 19
        INSERT INTO copied VALUES (1) RETURNING tax => 19
        SELECT *, rate() FROM v => 19,3,7
        r.dbDrop('tools') => needs table `tools.function-fee`
        DROP FUNCTION shop.rate");
}

#[test]
fn a_label_is_not_renamed_under_a_definition_that_spells_it() {
    run("CREATE TYPE mood AS ENUM ('sad', 'fine', 'glad', 'odd')
        CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'
        CREATE FUNCTION score(mood) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 1'
        CREATE TABLE t (m mood, is_sad bool GENERATED ALWAYS AS (m = 'sad'::mood) STORED)
        CREATE TRIGGER skip BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.m = ANY ('{fine}')) EXECUTE FUNCTION skip()
        CREATE TABLE u (n int DEFAULT score('glad'))
        ALTER TYPE mood RENAME VALUE 'sad' TO 'blue' => error 0A000
        ALTER TYPE mood RENAME VALUE 'fine' TO 'well' => error 0A000
        ALTER TYPE mood RENAME VALUE 'glad' TO 'merry' => error 0A000
        ALTER TYPE mood RENAME VALUE 'odd' TO 'strange'
        ALTER TYPE mood RENAME TO feeling
        INSERT INTO t VALUES ('sad'), ('fine'), ('strange') RETURNING is_sad => t; f");
}

#[test]
fn reql_takes_nothing_that_a_definition_needs() {
    run("CREATE SCHEMA shop; CREATE SEQUENCE numbers; CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE base (id serial)
        CREATE FUNCTION positive(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n > 0'
        CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'
        CREATE TABLE t (id int DEFAULT nextval('numbers') CHECK (positive(id)), m mood, n int DEFAULT nextval('base_id_seq'))
        CREATE TRIGGER keep BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION keep()
        CREATE TABLE shop.items (id int); CREATE VIEW seen AS SELECT * FROM shop.items
        CREATE TABLE shapes (id int); CREATE FUNCTION area(shapes) RETURNS int LANGUAGE sql AS 'SELECT 1'
        CREATE TABLE named (id int); CREATE FUNCTION size() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM named'
        r.tableDrop('numbers') => The column `id` of `test.t` needs table `test.numbers`
        r.tableDrop('base') => The column `n` of
        r.tableDrop('mood') => DROP TYPE
        r.tableDrop('function-positive') => The check `t_id_check` of
        r.tableDrop('function-keep') => The trigger `keep` of
        r.tableDrop('shapes') => The function in `test.function-area`
        r.db('shop').tableDrop('items') => The SQL view `test.seen`
        r.db('shop').table('items').config().delete() => The SQL view
        r.dbDrop('shop') => The SQL view
        r.table('numbers').config().update({name: 'other'}) => ALTER SEQUENCE
        r.table('base').config().update({name: 'other'}) => ALTER TABLE
        r.table('shapes').config().update({name: 'other'}) => ALTER TABLE
        r.table('t').config().update({db: 'shop'}) => SET SCHEMA
        r.table('function-keep').config().update({sql: null}) => The trigger
        INSERT INTO t DEFAULT VALUES RETURNING id, n => 1,1
        r.tableDrop('named')
        r.table('t').config().update({name: 'u'})
        r.tableDrop('seen')
        r.dbDrop('shop')
        r.tableDrop('u')
        r.expr(['numbers', 'base', 'mood', 'function-positive', 'function-keep']).forEach(r.tableDrop(r.row))
        r.dbDrop('test')");
}

#[test]
fn a_column_stays_while_a_view_of_reql_filters_by_it() {
    run("CREATE TABLE people (id int PRIMARY KEY, city text, age int, note text)
        r.table('people').config().update({views: [{into: 'oslo', query: 'r.table(\"people\").filter({city: \"Oslo\"})'}]})
        r.table('oslo').config().update({views: [{into: 'adults', query: 'r.table(\"oslo\").filter({age: 18})'}]})
        ALTER TABLE people RENAME city TO town => error 2BP01
        ALTER TABLE people DROP city => error 2BP01
        ALTER TABLE people DROP age => error 2BP01
        ALTER TABLE people DROP note");
}

#[test]
fn queries_do_not_write_the_tables_of_a_tree() {
    run("r.dbCreate('tree')
        r.expr(['chat', 'chat_order', 'chat_meta', 'oaks']).forEach(r.db('tree').tableCreate(r.row))
        r.db('tree').table('oaks').insert({id: 1})
        r.db('tree').table('chat').insert({id: 1}) => belongs to a tree
        r.db('tree').table('chat_order').insert({id: 1}) => belongs to a tree
        r.db('tree').table('chat').config().update({data: {allow_unsafe_writes: true}})
        r.db('tree').table('chat').insert({id: 1})
        r.db('tree').table('chat').config().update({data: r.literal({})})
        DELETE FROM tree.chat => error
        SELECT count(*) FROM tree.chat => 1");
}

#[test]
fn no_declaration_takes_a_column_from_its_readers() {
    let columns =
        |table: &str, list: &str| format!("r.table('{table}').config().update(c=>({{columns: {list}}}))");
    let without = |table, name| columns(table, &format!("c('columns').filter(it=>it('name').ne('{name}'))"));
    let widened = |table, name| {
        let wide = format!("r.branch(it('name').eq('{name}'), it.merge({{type: 'bigint'}}), it)");
        columns(table, &format!("c('columns').map(it=>{wide})"))
    };

    let lines = [
        "CREATE TABLE t (id int PRIMARY KEY, x int, y int, z int, a int, b int, c int, d int)".to_owned(),
        "CREATE TABLE u (id int PRIMARY KEY, y int); INSERT INTO t (id, x) VALUES (1, 2); INSERT INTO u VALUES (1, 3)".into(),
        "CREATE VIEW v AS SELECT x, u.y FROM t JOIN u USING (id); CREATE VIEW w AS SELECT * FROM u".into(),
        "CREATE FUNCTION same(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT n'".into(),
        "CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'".into(),
        "ALTER TABLE t ADD twice int GENERATED ALWAYS AS (2 * a) STORED; ALTER TABLE t ADD CHECK (same(b) > 0)".into(),
        "CREATE UNIQUE INDEX by_c ON t (same(c))".into(),
        "CREATE TRIGGER watch BEFORE UPDATE OF d ON t FOR EACH ROW EXECUTE FUNCTION pass()".into(),
        without("t", "x") + " => SQL view `test.v` reads the column `x`",
        widened("t", "x") + " => SQL view `test.v` reads the column `x`",
        without("t", "a") + " => generated column `twice`",
        without("t", "b") + " => check `t_b_check`",
        without("t", "c") + " => index `by_c`",
        without("t", "d") + " => trigger `watch`",
        columns("u", "[c('columns')(1), c('columns')(0)]") + " => SQL view `test.w`",
        without("t", "y"),
        widened("t", "z"),
        "ALTER TABLE t RENAME x TO renamed; ALTER TABLE t ADD x int".into(),
        without("t", "x"),
        "SELECT * FROM v => 2,3".into(),
        "DROP VIEW v".into(),
        without("t", "renamed"),
    ];
    run(&lines.join("\n"));
}

#[test]
fn rules_keep_the_tables_and_indexes_that_they_read() {
    run("r.expr(['a', 'b']).forEach(name=>r.dbCreate(name))
        r.expr(['members', 'rooms', 'notes']).forEach(name=>r.db('a').tableCreate(name))
        r.expr(['user', 'other']).forEach(name=>r.db('a').table('members').indexCreate(name))
        r.db('b').tableCreate('bans')
        r.db('a').table('notes').config().update({rules: {with: {n: `auth=>r.table('members').getAll(1, {index: 'user'}).count()`, m: `auth=>r.db('b').table('bans').count()`}, read: [{field: 'room', references: 'rooms'}]}})
        r.db('a').tableDrop('members') => The rules of table `a.notes` read table `a.members`
        r.db('a').table('rooms').config().delete() => read table `a.rooms`
        r.db('a').table('rooms').config().update({name: 'halls'}) => read table `a.rooms`
        r.db('a').table('notes').config().update({db: 'b'}) => The rules of table `a.notes`
        r.db('a').table('members').indexDrop('user') => index `user` of table `a.members`
        r.db('a').table('members').indexRename('user', 'person') => index `user`
        r.dbDrop('b') => read table `b.bans`
        r.db('b').config().update({name: 'c'}) => read table `b.bans`
        r.db('a').table('members').indexRename('other', 'user', {overwrite: true})
        r.db('a').config().update({name: 'd'})
        r.db('d').table('notes').config().update({rules: {with: r.literal()}})
        r.db('d').tableDrop('members')
        r.dbDrop('b')
        r.dbDrop('d')");
}
