//! The commands for files and types on tables of SQL.

use super::{Exchange, copy_out};

fn text(exchange: &Exchange, name: &str) -> String {
    String::from_utf8(exchange.read(name)).expect("UTF-8")
}

#[test]
fn rows_that_look_like_remarks_stay_rows() {
    let mut exchange = Exchange::start();
    for (table, columns, values) in [
        ("one", "a text", "('a;b'), (NULL), (''), ('# c'), ('\\.'), (' ')"),
        (
            "two",
            "a text, n int",
            "('kg', NULL), (NULL, NULL), ('# c', NULL), ('x', 2), ('y', 3), ('Total', 5)",
        ),
    ] {
        exchange.sql(&format!("CREATE TABLE {table} ({columns}); CREATE TABLE {table}_copy ({columns})"));
        exchange.sql(&format!("INSERT INTO {table} VALUES {values}"));
        let csv = copy_out(&mut exchange.client, &format!("SELECT * FROM {table}"));
        exchange.write("in.csv", csv);
        exchange.run(&format!("import -f in.csv --table {table}_copy --force"));
        exchange.run(&format!("export -d {table} -e test.{table} --format csv"));
        exchange.run(&format!("import -f {table}/test/{table}.csv --table {table}_new"));
        let mut rows = |suffix: &str| exchange.sql(&format!("SELECT * FROM {table}{suffix} ORDER BY a"));
        let expected = rows("");
        assert_eq!([rows("_copy"), rows("_new")], [expected.clone(), expected]);
    }
}

#[test]
fn keys_of_several_columns_are_formed_again() {
    let mut exchange = Exchange::start();
    exchange.sql("CREATE TABLE t (note text, n bigint, at timestamptz, PRIMARY KEY (n, at))");
    exchange.sql("INSERT INTO t VALUES (NULL, 396411888573976576, '2024-01-15 10:00:00.123456+00')");
    let expected = exchange.sql("SELECT * FROM t");
    for format in ["csv", "json", "parquet", "xlsx"] {
        exchange.run(&format!("export -d {format} --format {format}"));
        exchange.sql("DROP TABLE t");
        exchange.run(&format!("import -d {format}"));
        exchange.run(&format!("import -d {format} --force"));
        assert_eq!(exchange.sql("SELECT * FROM t"), expected, "{format}");
    }
    assert_eq!(
        text(&exchange, "csv/test/t.csv"),
        "note,n,at\n,396411888573976576,2024-01-15 10:00:00.123456+00\n"
    );
}

#[test]
fn errors_name_the_line_at_fault() {
    let mut exchange = Exchange::start();
    exchange.sql("CREATE TABLE t (id int PRIMARY KEY, v real CHECK (v > 0), at timestamptz DEFAULT now())");
    for (csv, expected) in
        [("id,v\n1,1.5\n2,much\n", "line 3: `v`"), ("id,v\n3,1.5\n4,-1\n", "line 3: the document")]
    {
        exchange.write("in.csv", csv);
        let error = exchange.command("import -f in.csv --table t --force").expect_err(csv);
        assert!(error.contains(expected), "{error}");
    }
    let error = exchange
        .command("import -f in.csv --table t --force --dry-run --custom-header id,at")
        .expect_err("no date");
    assert!(error.contains("line 2: `at`"), "{error}");
}

#[test]
fn files_of_one_table_give_a_column_one_type() {
    let mut exchange = Exchange::start();
    exchange.write("a.csv", "id,sku,n\n1,123,\n");
    exchange.write("b.csv", "id,sku,n\n2,0123,5\n");
    exchange.run("import -f a.csv b.csv --table t");
    let types = exchange.sql("SELECT pg_typeof(sku), pg_typeof(n) FROM t WHERE sku = '123'");
    assert_eq!(types, [["text", "bigint"].map(|name| Some(name.to_owned()))]);

    exchange.sql("CREATE TABLE d (id int PRIMARY KEY, p numeric(38, 18), note text)");
    exchange.sql("INSERT INTO d VALUES (1, 0.333333333333333333, 'a'), (2, 9.5, 'b')");
    exchange.run("export -d out -e test.d --format parquet");
    exchange.write("alone.parquet", exchange.read("out/test/d.parquet"));
    exchange.run("import -f alone.parquet --table e");
    let sums = |table: &str| format!("SELECT sum(p), max(note), max(id) FROM {table}");
    assert_eq!(exchange.sql(&sums("e")), exchange.sql(&sums("d")));
}

#[test]
fn documents_without_declarations_survive_binary_formats() {
    let exchange = Exchange::start();
    exchange.write(
        "in.ndjson",
        r#"{"id": 1, "n": 1.5, "s": "=1+1", "any": [1, {"$oid": "x"}], "at": {"$reql_type$": "TIME", "epoch_time": 5.25, "timezone": "+00:00"}}
           {"id": 2, "n": 4.611686018427388e18, "any": "007", "ok": true}"#,
    );
    exchange.run("import -f in.ndjson --table t");
    let documents = |table: &str| exchange.run(&format!("query r.table('{table}').orderBy('id')"));
    for format in ["parquet", "xlsx"] {
        let messages = exchange.run(&format!("export -d {format} -e test.t --format {format}"));
        assert!(!messages.contains("warning"), "{messages}");
        exchange.run(&format!("import -f {format}/test/t.{format} --table {format}"));
        assert_eq!(documents(format), documents("t"), "{format}");
    }
    exchange.run(&format!("query r.table('t').insert({{id:3,ok:null,s:'{}'}})", "a".repeat(40_000)));
    let messages = exchange.run("export -d nulls -e test.t --format parquet --quiet");
    assert!(messages.contains("`ok`: missing values are written as null"), "{messages}");
    let error = exchange.command("export -d long -e test.t --format xlsx").expect_err("too long");
    assert!(error.contains("the key 3: `s`"), "{error}");
    assert!(!exchange.path("long/test/t.xlsx").exists());
}

#[test]
fn types_follow_the_declarations_and_views_are_left_out() {
    let mut exchange = Exchange::start();
    exchange.sql("CREATE TABLE t (id serial PRIMARY KEY, name text NOT NULL, total numeric, days date[], at timestamptz DEFAULT now())");
    exchange.sql("CREATE VIEW v AS SELECT * FROM t");
    let types = exchange.run("types").split_whitespace().collect::<Vec<_>>().join(" ");
    let row = "row: { id: number; name: string; total?: string | null; days?: (Date | null)[] | null; at?: Date | null; };";
    for part in [row, r#"filled: "id" | "at";"#, "test.v is left out"] {
        assert!(types.contains(part), "{part}: {types}");
    }
    assert!(exchange.run("export -d all --format csv --quiet").contains("test.v is a view"));
    assert!(exchange.path("all/test/t.csv").exists() && !exchange.path("all/test/v.csv").exists());
    let error = exchange.command("export -d one -e test.v").expect_err("a view");
    assert!(error.contains("only SQL can read"), "{error}");
}

#[test]
fn all_rows_are_saved_if_a_part_of_the_key_has_long_numbers() {
    let mut exchange = Exchange::start();
    exchange.sql("CREATE TABLE t (n numeric, k int, PRIMARY KEY (n, k)); CREATE TABLE u (n bigint, k int, PRIMARY KEY (n, k))");
    exchange
        .sql("INSERT INTO t VALUES (-9007199254740993, 1), (2, 2), (3, 3); INSERT INTO u SELECT * FROM t");
    let all = "SELECT * FROM t UNION ALL SELECT * FROM u ORDER BY k";
    let expected = exchange.sql(all);
    for (save, load) in
        [("export -d out --format csv", "import -d out"), ("dump -f a.tar.gz", "restore a.tar.gz")]
    {
        exchange.run(save);
        exchange.sql("DROP TABLE t, u");
        exchange.run(load);
        assert_eq!(exchange.sql(all), expected, "{save}");
    }
}

#[test]
fn json_columns_keep_the_digits_of_long_numbers() {
    let mut exchange = Exchange::start();
    exchange.sql("CREATE TABLE t (id bigint PRIMARY KEY, j jsonb)");
    let value = r#"{"a": [9007199254740993, 1.5, 0.12345678901234567890123]}"#;
    exchange.write("long.json", format!(r#"{{"id": 1, "j": {value}}}"#));
    let messages = exchange.run("import -f long.json --table t --force");
    assert!(!messages.contains("rounded"), "{messages}");
    assert_eq!(exchange.sql("SELECT j FROM t"), [[Some(value.to_owned())]]);

    exchange.sql("DELETE FROM t");
    exchange.write("fit.json", r#"{"id": 9007199254740993, "j": ["9007199254740993", 0.30000000000000004]}"#);
    exchange.run("import -f fit.json --table t --force");
    assert_eq!(exchange.sql("SELECT id FROM t"), exchange.sql("SELECT 9007199254740993"));
}

#[test]
fn schemas_stay_with_their_database() {
    let mut exchange = Exchange::start();
    let create =
        "CREATE SCHEMA audit; CREATE TABLE audit.log (id int PRIMARY KEY); INSERT INTO audit.log VALUES (1)";
    exchange.sql("CREATE DATABASE shop");
    let mut shop = exchange.database.connect_to("shop");
    shop.batch_execute(create).expect("a schema");
    exchange.run("dump -e shop -f shop.tar.gz");
    exchange.run("export -e shop -d out");
    for load in ["restore shop.tar.gz -i shop", "import -d out -i shop"] {
        shop.batch_execute("DROP SCHEMA audit CASCADE").expect("no schema");
        exchange.run(load);
        assert_eq!(shop.query("SELECT * FROM audit.log", &[]).expect(load).len(), 1);
    }
    shop.batch_execute("DROP SCHEMA audit CASCADE").expect("no schema");
    exchange.sql(create);
    let error = exchange.command("restore shop.tar.gz --force").expect_err("a refusal");
    assert!(error.contains("a schema of database `shop`"), "{error}");
}
