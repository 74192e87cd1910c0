//! Names the syntax of PostgreSQL that `sqlparser` cannot read, so that it is refused instead of called a mistake.

use photondb_sql_value::Error;
use photondb_sql_value::budget::checkpoint;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::cursor::Cursor;
use super::tokens::keyword;

/// Patterns that can stand anywhere. `…` is any text.
const ANYWHERE: &[&str] = &[
    "BETWEEN SYMMETRIC",
    "COLLATION FOR",
    "CYCLE … SET … USING",
    "EXCLUDE CURRENT ROW",
    "EXCLUDE GROUP",
    "EXCLUDE NO OTHERS",
    "EXCLUDE TIES",
    "FETCH FIRST ( … ) … WITH TIES",
    "FETCH NEXT ( … ) … WITH TIES",
    "FOR READ ONLY",
    "GROUP BY DISTINCT",
    "IS DOCUMENT",
    "IS NOT DOCUMENT",
    "MERGE INTO",
    "NATIONAL CHAR",
    "NATIONAL CHARACTER",
    "NCHAR VARYING",
    "ROWS FROM (",
    "SEARCH BREADTH FIRST",
    "SEARCH DEPTH FIRST",
    "SUBSTRING ( … SIMILAR … ESCAPE",
    "SUBSTRING ( … FOR … FROM … )",
    "UESCAPE",
    "VARIADIC",
    "WHERE CURRENT OF",
    "JSON_TO_RECORD ( … ) AS (",
    "JSON_TO_RECORDSET ( … ) AS (",
    "JSONB_TO_RECORD ( … ) AS (",
    "JSONB_TO_RECORDSET ( … ) AS (",
    "JSON_POPULATE_RECORD",
    "JSON_POPULATE_RECORDSET",
    "JSONB_POPULATE_RECORD",
    "JSONB_POPULATE_RECORDSET",
    "XMLELEMENT",
    "XMLEXISTS",
    "XMLPARSE",
    "XMLPI",
    "XMLROOT",
    "XMLSERIALIZE",
    "XMLTABLE",
];

/// The beginnings of definitions, with the patterns that can follow them.
const DEFINITIONS: &[(&[&str], &[&str])] = &[
    (
        &["ALTER TABLE", "ALTER INDEX", "ALTER VIEW", "ALTER MATERIALIZED VIEW"],
        &[
            "ALL IN TABLESPACE",
            "ATTACH PARTITION",
            "DETACH PARTITION",
            "DEPENDS ON EXTENSION",
            "INHERIT",
            "OF",
            "SET ACCESS METHOD",
            "SET TABLESPACE",
            "USING INDEX TABLESPACE",
            "SET CACHE",
            "SET CYCLE",
            "SET NO",
            "SET MAXVALUE",
            "SET MINVALUE",
            "SET START",
            "SET NULL (",
        ],
    ),
    (&["ALTER INDEX"], &["SET (", "RESET (", "SET STATISTICS"]),
    (
        &["CREATE"],
        &[
            "AS EXECUTE",
            "NOT VALID",
            "NO INHERIT",
            "ON ONLY",
            "PARTITION OF",
            "PARTITION BY HASH",
            "PARTITION BY LIST",
            "PARTITION BY RANGE",
            "SET NULL (",
            "TABLESPACE",
            "USING HEAP",
            "WITHOUT OIDS",
            "UNIQUE … WITH ( FILLFACTOR",
            "PRIMARY KEY … WITH ( FILLFACTOR",
            "COMPRESSION PGLZ",
            "COMPRESSION LZ4",
            "COMPRESSION DEFAULT",
            ", LIKE",
        ],
    ),
    (
        &["COMMENT ON", "GRANT", "REVOKE"],
        &[
            "ACCESS METHOD",
            "AGGREGATE",
            "CAST",
            "CONVERSION",
            "DOMAIN",
            "FOREIGN",
            "FUNCTION",
            "LANGUAGE",
            "LARGE OBJECT",
            "OPERATOR",
            "OPTION FOR",
            "PARAMETER",
            "POLICY",
            "PROCEDURE",
            "PROCEDURES",
            "ROUTINE",
            "ROUTINES",
            "RULE",
            "STATISTICS",
            "TABLESPACE",
            "TEXT SEARCH",
            "TRIGGER",
            "ON TYPE",
        ],
    ),
];

/// Looks for such syntax in a statement that could not be parsed.
pub(super) fn find(statement: Cursor<'_>) -> Option<Error> {
    let first_found = |cursor, patterns: &[&'static str]| {
        patterns.iter().copied().find(|pattern| contains(cursor, pattern))
    };
    if let Some(pattern) = first_found(statement, ANYWHERE) {
        return Some(refusal(pattern));
    }
    if let Some([operator, quantifier]) =
        statement.rest.windows(2).find(|pair| is_quantified_containment(pair))
    {
        return Some(refusal(&format!("{operator} {quantifier} (")));
    }
    DEFINITIONS.iter().find_map(|(beginnings, patterns)| {
        let mut rest = statement;
        let beginning = rest.one_of(beginnings)?;
        Some(refusal(&format!("{beginning} … {}", first_found(rest, patterns)?)))
    })
}

fn is_quantified_containment(pair: &[TokenWithSpan]) -> bool {
    use Token::{ArrowAt, AtArrow, AtAt, CaretAt, Overlap, Question, QuestionAnd, QuestionPipe};
    matches!(
        pair[0].token,
        ArrowAt | AtArrow | AtAt | CaretAt | Overlap | Question | QuestionAnd | QuestionPipe
    ) && matches!(keyword(&pair[1]), Keyword::ANY | Keyword::SOME | Keyword::ALL)
}

fn refusal(pattern: &str) -> Error {
    let mut text = pattern.replace("( ", "(");
    if text.matches('(').count() > text.matches(')').count() {
        text.push_str("…)");
    }
    Error::unsupported(text)
}

fn contains(mut cursor: Cursor<'_>, pattern: &str) -> bool {
    pattern.split(" … ").all(|phrase| skip_past(&mut cursor, phrase))
}

fn skip_past(cursor: &mut Cursor<'_>, phrase: &str) -> bool {
    while !cursor.rest.is_empty() {
        checkpoint();
        let mut after = *cursor;
        let is_found = phrase.split(' ').all(|part| match part {
            "(" => after.symbol(&Token::LParen),
            ")" => after.symbol(&Token::RParen),
            "," => after.symbol(&Token::Comma),
            word => after.words(word),
        });
        if is_found {
            *cursor = after;
            return true;
        }
        cursor.rest.split_off_first();
    }
    false
}
