//! The short form of SQL's definitions means the same as the long one, which `long_form.txt` has as 0.1.5 writes it.

use photondb_schema::{DataLoss, Files, Schema};

use crate::support::{Fixture, files, schema, shown};

fn long_form() -> Files {
    let parts = include_str!("long_form.txt").split("#### ").filter_map(|part| part.split_once('\n'));
    let path = |name: &str| if name == "test.toml" { name.to_owned() } else { format!("test/{name}") };
    parts.map(|(name, text)| (path(name), text.to_owned())).collect()
}

fn edited(files: &Files, path: &str, from: &str, to: &str) -> Files {
    assert!(files[path].contains(from), "{}", files[path]);
    let mut files = files.clone();
    files.insert(path.to_owned(), files[path].replace(from, to));
    files
}

#[test]
fn both_forms_describe_the_same_server() {
    let long = long_form();
    let server = Fixture::with(&long);
    let short = server.pull();
    assert!(server.plan(&short).expect("plans").steps.is_empty(), "{}", shown(&short));
    assert_eq!(Fixture::with(&short).pull(), short);

    assert_eq!(short["test/state.toml"], "sql_kind = \"enum\"\nlabels = [\"open\", \"closed\"]\n");
    assert_eq!(short["test/sq.toml"], "sql_kind = \"sequence\"\n");
    for line in [
        r#"{ name = "state", type = "state", default = "open", nullable = false },"#,
        r#"{ name = "at", type = "timestamptz", default_sql = "now()", nullable = false },"#,
        r#"{ name = "twice", type = "integer", generated = "n * 2" },"#,
        r#"{ name = "number", timing = "before", events = ["insert"], function = "number" },"#,
        r#"by_n = { columns = ["n DESC"] }"#,
    ] {
        assert!(short["test/tickets.toml"].contains(line), "{line} in {}", short["test/tickets.toml"]);
    }
    assert!(!short["test/teams.toml"].contains("[sql"), "{}", short["test/teams.toml"]);
    assert!(!shown(&short).contains("727361078"));
}

#[test]
fn a_label_is_added_in_one_place() {
    let long = long_form();
    let server = Fixture::with(&long);
    assert_eq!(server.describe().write_over(&schema(&long), &long), long);

    let short = edited(&server.pull(), "test/tickets.toml", "sql_kind", "# Ours\nsql_kind");
    let longer = edited(&short, "test/state.toml", "\"closed\"", "\"closed\", \"new\"");
    server.apply(&longer, DataLoss::Refused).expect("applies");
    let column =
        server.json("r.db('test').table('tickets').config()('sql')('columns')('state')('enumeration')");
    assert!(column.contains("\"new\"") && column.contains("727361078"), "{column}");

    // Files that only name the enum stay. Those with its number follow it.
    let pulled = server.describe().write_over(&schema(&short), &short);
    assert_eq!(pulled["test/tickets.toml"], short["test/tickets.toml"]);
    let pulled = server.describe().write_over(&schema(&long), &long);
    assert!(server.plan(&pulled).expect("plans").steps.is_empty(), "{}", shown(&pulled));
}

#[test]
fn the_sql_of_a_check_does_not_change_without_its_function() {
    const TEAMS: &str = "test/teams.toml";
    let server = Fixture::with(&long_form());
    for form in [long_form(), server.pull()] {
        let half = edited(&form, TEAMS, "name <> ''", "name <> 'x'");
        let error = server.plan(&half).expect_err("the function is the former one").to_string();
        assert!(error.contains(TEAMS) && error.contains("`teams_name_check` has another `sql`"), "{error}");

        let whole = edited(&half, TEAMS, r#"r.expr("")"#, r#"r.expr("x")"#);
        assert!(!server.plan(&whole).expect("plans").steps.is_empty());
    }
}

#[test]
fn a_check_does_not_keep_the_function_for_another_type() {
    let table = |column: &str, rest: &str, check: &str| {
        let text = format!(
            "sql_kind = 'table'\ncolumns = [{{ name = '{column}', {rest} }}]\n\
             checks = [{{ name = '{check}', sql = '{column} > 0', function = 'row => row(\"{column}\").gt(0)' }}]"
        );
        files(&[("shop/t.toml", &text)])
    };
    let server = Fixture::with(&table("n", "type = 'smallint'", "positive"));
    for wider in [
        table("n", "type = 'bigint'", "positive"),
        table("m", "type = 'bigint', renamed_from = 'n'", "positive"),
    ] {
        let error = server.plan(&wider).expect_err("a bigint may be a string").to_string();
        assert!(error.contains("shop/t.toml:3") && error.contains("which gets another type"), "{error}");
    }
    for harmless in [
        table("n", "type = 'integer'", "positive"),
        table("m", "type = 'smallint', renamed_from = 'n'", "positive"),
        table("n", "type = 'bigint'", "confirmed"),
    ] {
        assert!(!server.plan(&harmless).expect("plans").steps.is_empty());
    }
}

#[test]
fn enums_sequences_and_functions_are_not_counted_as_tables() {
    // Four tables, one of deleted rows, and a view.
    assert_eq!(schema(&long_form()).table_count(), 6);
}

#[test]
fn a_note_that_no_abbreviation_gives_stays() {
    let table = "sql_kind = 'table'\ncolumns = [{ name = 'n', type = 'integer', default = 4 }]\n\
        sql.primary_key = 'own'\nsql.columns.n.default = { sql = '3', reql = '3' }";
    let server = Fixture::with(&files(&[("shop/t.toml", table)]));
    let pulled = server.pull();
    assert!(pulled["shop/t.toml"].contains("reql = \"3\"") && pulled["shop/t.toml"].contains("\"own\""));
    assert!(server.plan(&pulled).expect("plans").steps.is_empty());
}

#[track_caller]
fn assert_refused(path: &str, text: &str, line: usize, message: &str) {
    let mistake = Schema::read(&files(&[("shop.toml", ""), (path, text)])).expect_err(text);
    assert!(mistake.file == path && mistake.line == line && mistake.message.contains(message), "{mistake}");
}

#[test]
fn mistakes_in_the_short_form_have_their_lines() {
    for (text, line, message) in [
        ("\nsql_kind = 'tabel'", 2, "one of table"),
        ("\nlabels = ['a']", 2, "needs `sql_kind"),
        ("sql_kind = 'enum'\nlabels = ['a', 'a']", 2, "different strings"),
        ("columns = [\n{ name = 'a', type = 'mood' }]", 2, "mood"),
        ("columns = [\n{ name = 'a', type = 'int', default = 1, default_sql = '2' }]", 2, "one default"),
        ("[indexes]\na = { columns = ['b'] }", 2, "table's columns"),
        ("triggers = [\n{ name = 'a', timing = 'late', events = [], function = 'f' }]", 2, "before, after"),
        ("sql_kind = 'view'\nquery = 'SELECT 1'\ncolumns = [\n{ name = 'a', type = 'x' }]", 4, "no type `x`"),
    ] {
        assert_refused("shop/t.toml", text, line, message);
    }
}

#[cfg(feature = "sql")]
#[test]
fn functions_are_files_of_sql() {
    const TEXT: &str = "\
CREATE FUNCTION total(a integer DEFAULT 1) RETURNS TABLE (x integer, y mood[])
LANGUAGE sql STABLE STRICT COST 5 SET search_path = 'public' AS $_$SELECT '$$'$_$;
ALTER FUNCTION total(integer) OWNER TO ann;
GRANT EXECUTE ON FUNCTION total(integer) TO bob;
REVOKE EXECUTE ON FUNCTION total(integer) FROM PUBLIC;

CREATE FUNCTION total(VARIADIC text[]) RETURNS SETOF orders
LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN END $$;
COMMENT ON FUNCTION total(text[]) IS 'It''s all';
";
    let mood = "sql_kind = 'enum'\nlabels = ['calm']";
    let others = [("shop/mood.toml", mood), ("shop/orders.toml", ""), ("seeds/rows.sql", "INSERT")];
    let server =
        Fixture::with(&files(&[&others[..], &[("shop/total.sql", &TEXT.replace('\n', "\r\n"))]].concat()));
    assert_eq!(server.pull()["shop/total.sql"], TEXT);

    let function = "CREATE FUNCTION f() RETURNS int RETURN 1;\n";
    for (rest, line, message) in [
        ("-- Another\nCREATE FUNCTION g() RETURNS int RETURN 1", 3, "the file of `f`"),
        ("CREATE FUNCTION f(a mood) RETURNS int RETURN 1", 2, "`mood` is no built-in type"),
        ("\nDROP TABLE t", 3, "Expected CREATE FUNCTION"),
        ("GRANT EXECUTE ON FUNCTION f(int) TO ann", 2, "No earlier statement"),
        ("CREATE FUNCTION f(a int) RETURNS int\nLANGUAGE sql FAST AS ''", 3, "syntax error"),
        (function, 2, "already has"),
    ] {
        assert_refused("shop/f.sql", &format!("{function}{rest}"), line, message);
    }
}

#[test]
fn the_file_of_accounts_changes_what_it_names() {
    const PATH: &str = "photondb_auth.toml";
    let first = "signup = true\nredirect_urls = ['https://app.example.com/']\n\
        [mails.reset.pt_BR]\nsubject = 'Senha'\ntext = \"Ola\\n{{link}}\"";
    let server = Fixture::with(&files(&[(PATH, first)]));
    let second = files(&[(PATH, "# Ours\nguests = true")]);
    assert_eq!(server.apply(&second, DataLoss::Refused).expect("applies"), 1);
    assert_eq!(
        server.describe_with_accounts().write()[PATH],
        "guests = true\nsignup = true\n\n[mails.reset.pt-br]\nsubject = \"Senha\"\ntext = '''\nOla\n{{link}}'''\n"
    );

    let third =
        files(&[(PATH, "# Ours\nguests = false\nsignup = false\nredirect_urls = []\nmails.reset = {}")]);
    assert_eq!(server.apply(&third, DataLoss::Refused).expect("applies"), 2);
    assert_eq!(server.describe_with_accounts().write_over(&schema(&third), &third), third);
    assert!(server.describe_with_accounts().write().is_empty());

    for (text, line, message) in [
        ("\nsingup = true", 2, "Unexpected key"),
        ("\ntoken_lifetime_sec = 0", 2, "between 1 and"),
        ("\n[mails.rest.en]", 2, "No such mail"),
        ("\n[mails.reset.en]\nsubject = 'a'\ntext = 'b'", 2, "needs `{{link}}`"),
    ] {
        assert_refused(PATH, text, line, message);
    }
}
