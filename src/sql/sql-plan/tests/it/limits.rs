use photondb_sql_value::SqlState;

use crate::bound;

#[test]
fn long_generated_chains_are_accepted() {
    for (start, link) in
        [("SELECT a FROM t WHERE a = 0", " OR a = 1 AND b = ''"), ("SELECT 0", " UNION ALL SELECT 1")]
    {
        let statements = bound(&format!("{start}{}", link.repeat(3_000))).unwrap();
        assert_eq!(statements[0].columns.as_ref().map(Vec::len), Some(1));
    }
}

#[test]
fn deep_statements_are_refused() {
    for (start, opening, closing) in [
        ("SELECT ", "(", ")"),
        ("SELECT ", "(SELECT ", ")"),
        ("SELECT ", "1 + ", ""),
        ("SELECT ", "", "::int"),
        ("SELECT NULL::int", "[]", ""),
        ("SELECT * FROM t", " JOIN t", " ON true"),
        ("SELECT ", "", " EXCEPT SELECT 1"),
        ("SELECT * FROM t", " CROSS JOIN t", ""),
        ("SELECT * FROM endless LIMIT ", "", ""),
    ] {
        for count in [900, 20_000] {
            let error =
                bound(&format!("{start}{}1{}", opening.repeat(count), closing.repeat(count))).unwrap_err();
            assert_eq!(error.state(), SqlState::STATEMENT_TOO_COMPLEX, "{opening} {closing}: {error}");
        }
    }
}

#[test]
fn statements_that_multiply_are_refused() {
    let text = format!("SELECT {}true{}", "(".repeat(40), ", 1) < (true, 1)".repeat(40));
    assert_eq!(bound(&text).unwrap_err().state(), SqlState::STATEMENT_TOO_COMPLEX);
}

#[test]
fn huge_texts_are_refused() {
    let error = bound(&format!("VALUES (0){}", ",(1)".repeat(600_000))).unwrap_err();
    assert_eq!(error.state(), SqlState::PROGRAM_LIMIT_EXCEEDED);
}
