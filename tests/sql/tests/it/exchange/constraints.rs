//! Imports into tables with the names, defaults and keys that are usual in SQL.

use super::Exchange;

fn value(exchange: &mut Exchange, query: &str) -> String {
    exchange.sql(query)[0][0].clone().expect("a value")
}

#[test]
fn headings_find_their_columns_and_sequences_fill_the_gaps() {
    let mut exchange = Exchange::start();
    exchange.sql(
        "CREATE SEQUENCE numbers START 100 INCREMENT 10;
         CREATE TABLE people (id bigint PRIMARY KEY DEFAULT nextval('numbers'), first_name text, e_mail text)",
    );
    exchange.write("some.csv", "ID,First Name,E-Mail\n,Ann,a\n7,Bob,b\n,Cy,c\n");
    exchange.write("none.json", r#"[{"First Name": "Di", "e_mail": "d"}]"#);
    for file in ["some.csv", "none.json"] {
        let printed = exchange.run(&format!("import -f {file} --table test.people --force"));
        assert!(printed.contains("`First Name` as `first_name`"), "{printed}");
    }

    let all = "SELECT string_agg(concat(id, first_name, e_mail), ' ' ORDER BY id) FROM people";
    assert_eq!(value(&mut exchange, all), "7Bobb 100Anna 110Cyc 120Did");
    assert_eq!(value(&mut exchange, "SELECT nextval('numbers')"), "130");
}

#[test]
fn rows_may_refer_to_later_ones_but_not_to_missing_ones() {
    let mut exchange = Exchange::start();
    exchange.sql("CREATE TABLE staff (id bigint PRIMARY KEY, boss bigint REFERENCES staff)");
    let import = "import -f staff.csv --table test.staff --force";
    let chain: Vec<String> = (1..1100).map(|id| format!("{id},{}", id + 1)).collect();
    let chain = format!("id,boss\n0,\n{}", chain.join("\n"));
    exchange.write("staff.csv", format!("{chain}\n1100,0\n"));
    exchange.run(import);
    assert_eq!(value(&mut exchange, "SELECT count(*) FROM staff WHERE boss = id + 1"), "1099");

    exchange.write("staff.csv", "id,boss\n2000,1\n2001,9999\n");
    let error = exchange.command(import).expect_err("has an orphan");
    assert!(error.contains("line 3") && error.contains("9999"), "{error}");

    // The later version of a row must not be overwritten by the one that has waited.
    exchange.write("staff.csv", format!("{}\n3000,1\n3001,1\n", chain.replacen("\n0,", "\n3000,3001", 1)));
    let error = exchange.command(import).expect_err("has a key twice");
    assert!(error.contains("key of an earlier document"), "{error}");
}
