use photondb_sql_plan::{parse, template};
use photondb_sql_value::{SqlState, Value};
use proptest::prelude::*;

use crate::bound;

const SAMPLES: [&str; 8] = [
    "SELECT DISTINCT a , count ( * ) FROM t WHERE b LIKE 'x' GROUP BY ROLLUP ( a ) ORDER BY 1 LIMIT $1",
    "WITH RECURSIVE r ( n ) AS ( VALUES ( 1 ) UNION SELECT n + 1 FROM r ) SELECT * FROM r LEFT JOIN t ON a = n",
    "SELECT sum ( a ) OVER ( ORDER BY c ROWS 1 PRECEDING ) , ( a , b ) IN ( SELECT a , b FROM t ) FROM t",
    "INSERT INTO t ( a , b ) VALUES ( DEFAULT , NULL ) ON CONFLICT ( lower ( b ) , a ) DO NOTHING RETURNING t . *",
    "UPDATE t SET ( a , b ) = ( 1 , 'x' ) , c [ 1 ] = 2 FROM unnest ( ARRAY [ 1 ] ) u WHERE a = u",
    "COPY ( TABLE t ) TO STDOUT ( FORMAT csv , FORCE_QUOTE * ) ; SET LOCAL TIME ZONE - 2",
    "PREPARE p ( int ) AS SELECT $1 :: text ; EXECUTE p ( 1 ) ; BEGIN READ ONLY",
    "DECLARE c CURSOR FOR SELECT 'é' ; FETCH 2 FROM c ; EXPLAIN ( ANALYZE ) DELETE FROM t",
];

#[test]
fn no_statement_reaches_files() {
    for text in [
        "COPY t FROM 'rows.csv'",
        "COPY (SELECT 1) TO PROGRAM 'true'",
        "CREATE EXTERNAL TABLE e (a int) LOCATION 'rows.csv'",
        "LOAD 'library'",
    ] {
        assert_eq!(parse(text).unwrap_err().state(), SqlState::FEATURE_NOT_SUPPORTED, "{text}");
    }
}

proptest! {
    #[test]
    fn templates_take_whole_literals_only(number: i64, text in "[a=1 ',)$é]{0,6}") {
        let quoted = format!("'{}'", text.replace('\'', "''"));
        let found = template::extract(&format!("UPDATE t SET b = {quoted} WHERE a = {number} AND a = 1 + 2 * 3")).unwrap();
        let (rest, values) = if text.contains('\'') {
            (format!("{quoted} WHERE a =  $1"), vec![Value::Int(number)])
        } else {
            (" $1 WHERE a =  $2".to_owned(), vec![Value::text(&text), Value::Int(number)])
        };
        prop_assert_eq!(found.text, format!("UPDATE t SET b = {rest} AND a = 1 + 2 * 3"));
        prop_assert_eq!(found.values, values);
    }

    #[test]
    fn literal_rows_become_values(rows in prop::collection::vec((any::<Option<i64>>(), r"[a\\',() é]{0,6}"), 16..40)) {
        let written = rows.iter().map(|(number, text)| {
            format!("({} ,'{}')", number.map_or("NULL".to_owned(), |it| it.to_string()), text.replace('\'', "''"))
        });
        let text = format!("INSERT INTO t (a, \"values\") VALUES{}", written.collect::<Vec<_>>().join(",\n"));
        let found = template::extract_rows(&text).unwrap();
        let values = rows.iter().flat_map(|(number, text)| [number.map_or(Value::Null, Value::Int), Value::text(text)]);
        prop_assert_eq!(found.text, "INSERT INTO t (a, \"values\") VALUES ($1, $2), ($1, $2)");
        prop_assert_eq!(found.values, values.collect::<Vec<_>>());

        for end in [",", ", (1)", ", (1 + 1, '')", ", ('1', '')", ", (1e3, '')", ", (1, ''::text)", " RETURNING a", "; TABLE t"] {
            prop_assert!(template::extract_rows(&format!("{text}, (1, ''){end}")).is_none(), "{end}");
        }
    }

    #[test]
    fn semicolons_in_literals_names_and_comments_separate_nothing(text in r#"[;'"\\$aé -]{1,12}"#) {
        let statements = [
            format!("SELECT '{}'", text.replace('\'', "''")),
            format!("SELECT E'{}'", text.replace('\\', "\\\\").replace('\'', "\\'")),
            format!("SELECT 1 AS \"{}\"", text.replace('"', "\"\"")),
            format!("SELECT $q${text}$q$"),
            format!("SELECT /* /* {text} */ ; */ 1 -- {text}\n AS a$b$"),
        ];
        let parsed = parse(&format!("\u{feff};{} ; -- end", statements.join(";\r\n"))).unwrap();
        prop_assert_eq!(parsed.into_iter().map(|statement| statement.text).collect::<Vec<_>>(), statements);
    }

    #[test]
    fn mutated_statements_are_bound_or_refused(removed in 0..3_usize, place: prop::sample::Index, word: prop::sample::Index) {
        let vocabulary: Vec<&str> = SAMPLES.iter().flat_map(|sample| sample.split(' ')).collect();
        for sample in SAMPLES {
            let mut words: Vec<&str> = sample.split(' ').collect();
            let start = place.index(words.len() - removed + 1);
            words.splice(start..start + removed, [*word.get(&vocabulary)]);
            let text = words.join(" ");
            if let Err(error) = bound(&text) {
                prop_assert_ne!(error.state(), SqlState::INTERNAL_ERROR);
                prop_assert!(error.position() <= Some(text.chars().count() + 1), "{text}: {error}");
            }
        }
    }
}
