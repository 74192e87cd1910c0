//! The catalog says what was defined, because dumps and applications act on it.

use super::{check, columns, outcome, start_with};

#[test]
fn indexes_constraints_and_defaults() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE TABLE t (a int, j jsonb, v vector(2), at timestamp DEFAULT (now() AT TIME ZONE 'utc'), CONSTRAINT u UNIQUE NULLS NOT DISTINCT (a))
        CREATE INDEX g ON t USING gin (j jsonb_path_ops); CREATE INDEX h ON t USING hash (a)
        CREATE INDEX l ON t USING hnsw (v vector_l2_ops); CREATE INDEX p ON t USING ivfflat (v vector_ip_ops)
        SELECT amname, opcname FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam JOIN pg_opclass o ON o.oid = indclass[0] WHERE NOT opcdefault ORDER BY 1 => gin,jsonb_path_ops; hnsw,vector_l2_ops; ivfflat,vector_ip_ops
        SELECT pg_get_indexdef('g'::regclass) => CREATE INDEX g ON public.t USING gin (j jsonb_path_ops)
        SELECT pg_get_indexdef('h'::regclass) => CREATE INDEX h ON public.t USING hash (a)
        SELECT pg_get_indexdef('u'::regclass) => CREATE UNIQUE INDEX u ON public.t USING btree (a) NULLS NOT DISTINCT
        SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'u' => UNIQUE NULLS NOT DISTINCT (a)
        SELECT count(*) FROM pg_index WHERE indnullsnotdistinct => 1
        SELECT nulls_distinct FROM information_schema.table_constraints WHERE constraint_name = 'u' => NO
        SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef => (now() AT TIME ZONE 'utc')",
    );
}

#[test]
fn the_query_of_a_view_has_the_names_of_its_columns() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(client, "CREATE TABLE t (a int, b int); INSERT INTO t VALUES (1, 4), (2, 3)");
    for query in [
        "SELECT a, b FROM t",
        "SELECT a, b FROM t ORDER BY b LIMIT 1",
        "SELECT a % 1 AS z, count(*) FROM t GROUP BY z",
        "SELECT * FROM t",
        "SELECT a, b FROM t UNION SELECT 0, 0 ORDER BY a",
        "VALUES (1, 2)",
    ] {
        check(client, &format!("DROP VIEW IF EXISTS v; CREATE VIEW v (b, \"A b\") AS {query}"));
        let described = outcome(client, "SELECT pg_get_viewdef('v'::regclass)");
        assert_eq!(columns(client, &described), columns(client, "TABLE v"), "{described}");
        assert_eq!(outcome(client, &described), outcome(client, query), "{described}");
    }
}

#[test]
fn a_materialized_view_is_only_live_on_request() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 100)
        CREATE MATERIALIZED VIEW kept AS SELECT * FROM t
        CREATE MATERIALIZED VIEW following WITH (live = 'on') AS SELECT * FROM t
        UPDATE t SET n = 0
        REFRESH MATERIALIZED VIEW following
        SELECT kept.n, following.n FROM kept, following => 100,0
        REFRESH MATERIALIZED VIEW kept
        SELECT n FROM kept => 0
        CREATE MATERIALIZED VIEW other WITH (live = 7) AS SELECT * FROM t => error 22023
        CREATE MATERIALIZED VIEW other WITH (live = true) AS SELECT rank() OVER () FROM t => error 0A000
        SELECT relname, reloptions FROM pg_class WHERE relkind = 'm' ORDER BY 1 => following,{live=true}; kept,NULL",
    );
}

#[test]
fn a_view_without_data_is_not_read_before_its_refresh() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)
        CREATE MATERIALIZED VIEW failing AS SELECT 1 / id FROM t WITH NO DATA
        CREATE MATERIALIZED VIEW m (n) WITH (fillfactor = 50) AS SELECT id FROM t WITH NO DATA
        SELECT count(*) FROM m => error 55000
        BEGIN; REFRESH MATERIALIZED VIEW m; SELECT n FROM m => 0
        ROLLBACK; SELECT n FROM m => error 55000
        REFRESH MATERIALIZED VIEW m; SELECT n FROM m => 0
        SELECT matviewname, ispopulated FROM pg_matviews ORDER BY 1 => failing,f; m,t",
    );
}
