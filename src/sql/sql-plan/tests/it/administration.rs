use photondb_sql_plan::{Administration, Command, Secret, Syntax, UserStatement, parse};
use photondb_sql_value::SqlState;
use proptest::prelude::*;

/// The statements of each text mean the same.
const SPELLINGS: [&str; 14] = [
    "USE n ; USE NAMESPACE N ; SET NAMESPACE 'n' ; SET NAMESPACE = n",
    "SHOW TABLES IN n ; SHOW TABLES IN NAMESPACE n ; show tables from \"n\"",
    "DESCRIBE n . t ; DESC TABLE n . t ; SHOW COLUMNS FROM n . t",
    "CREATE USER 'u' WITH PASSWORD 'p' ROLE 'USER' ; CREATE USER 'u' PASSWORD 'p' ; CREATE ROLE u LOGIN ROLE user PASSWORD 'p'",
    "ALTER USER 'u' SET OAUTH PROVIDER 'p' SUBJECT '1' , EMAIL = NULL ; ALTER ROLE u EMAIL NULL OAUTH PROVIDER p SUBJECT 1",
    "DROP USER IF EXISTS 'u' , 'v' PURGE ; DROP ROLE IF EXISTS u , v PURGE",
    "CREATE STORAGE s TYPE s3 PATH 'p' ; CREATE STORAGE 's' WITH ( type = 's3' , path = 'p' )",
    "ALTER STORAGE s SET PATH 'p' SET CREDENTIALS NULL ; ALTER STORAGE s SET path = 'p' , credentials TO NULL",
    "FLUSH TABLE n . t ; STORAGE FLUSH TABLE n . t",
    "FLUSH ALL TABLES IN n ; FLUSH ALL IN n ; STORAGE FLUSH ALL IN NAMESPACE n",
    "STORAGE COMPACT ; STORAGE COMPACT ALL",
    "STORAGE CHECK s ; STORAGE CHECK 's' EXTENDED",
    "EXPORT USER 'u' TO 'p' ; EXPORT USER u TO $$p$$",
    "BACKUP DATABASE n TO 'p' ; BACKUP NAMESPACE 'n' TO 'p'",
];
const NESTED: [&str; 2] = [
    "EXECUTE AS USER 'é' ( SELECT ( 1 ) FROM t )",
    "SUBSCRIBE TO n . t WHERE options = 'é' OPTIONS ( last_rows = 0 , batch_size = 2 )",
];

fn command(text: &str) -> Command {
    match parse(text).expect(text).remove(0).syntax {
        Syntax::Command(command) => command,
        other => panic!("{other:?}"),
    }
}

#[test]
fn spellings_mean_the_same() {
    for texts in SPELLINGS {
        for pair in texts.split(';').map(command).collect::<Vec<_>>().windows(2) {
            match pair {
                [Command::Administer(left), Command::Administer(right)] => assert_eq!(left, right),
                [Command::Use(left), Command::Use(right)] => assert_eq!(left, right),
                other => panic!("{other:?}"),
            }
        }
    }
}

#[test]
fn settings_may_begin_with_the_same_words() {
    assert!(matches!(command("SHOW users.limit"), Command::Show(_)));
    assert!(matches!(command("SHOW backup.path"), Command::Show(_)));
    assert!(matches!(command("SET namespace.name = 1"), Command::Set { .. }));
}

#[test]
fn a_subscription_is_a_query_with_options() {
    let Command::Subscribe(found) = command(NESTED[1]) else { panic!("no subscription") };
    assert_eq!(found.query.text, "SELECT * FROM n . t WHERE options = 'é'");
    assert_eq!((found.last_rows, found.batch_size), (Some(0), Some(2)));
}

#[test]
fn no_clause_is_ignored() {
    for (text, state) in [
        ("CREATE USER u PASSWORD 'a' PASSWORD 'b'", SqlState::SYNTAX_ERROR),
        ("CREATE USER u PASSWORD unquoted", SqlState::SYNTAX_ERROR),
        ("CREATE USER u SUPERUSER ROLE user", SqlState::SYNTAX_ERROR),
        ("CREATE STORAGE s PATH 'a' PATH 'b'", SqlState::SYNTAX_ERROR),
        ("EXECUTE AS 'u' (SELECT 1; SELECT 2)", SqlState::SYNTAX_ERROR),
        ("SUBSCRIBE TO t OPTIONS (batch_size = 0)", SqlState::INVALID_PARAMETER_VALUE),
        ("SUBSCRIBE TO t OPTIONS (from_seq_id = 1)", SqlState::FEATURE_NOT_SUPPORTED),
        ("EXECUTE AS 'u' (EXECUTE AS 'v' (SELECT 1))", SqlState::FEATURE_NOT_SUPPORTED),
        ("EXECUTE AS 'u' (COMMIT)", SqlState::FEATURE_NOT_SUPPORTED),
        ("CREATE TOPIC t", SqlState::FEATURE_NOT_SUPPORTED),
    ] {
        assert_eq!(parse(text).expect_err(text).state(), state, "{text}");
    }
}

proptest! {
    #[test]
    fn names_and_passwords_stay_text(text in r#"[;'"\\$Aé ()-]{1,12}"#) {
        let quoted = text.replace('\'', "''");
        let parsed = command(&format!("CREATE USER '{quoted}' WITH PASSWORD '{quoted}'"));
        let Command::Administer(Administration::User(UserStatement::Create { name, options, .. })) = parsed else {
            panic!("{parsed:?}");
        };
        prop_assert_eq!(&name, &text);
        prop_assert_eq!(options.password, Some(Some(Secret(text))));
    }

    #[test]
    fn mutated_statements_are_parsed_or_refused(removed in 0..3_usize, place: prop::sample::Index, word: prop::sample::Index) {
        let samples = SPELLINGS.iter().chain(&NESTED);
        let vocabulary: Vec<&str> = samples.clone().flat_map(|sample| sample.split(' ')).collect();
        for sample in samples {
            let mut words: Vec<&str> = sample.split(' ').collect();
            let start = place.index(words.len() - removed + 1);
            words.splice(start..start + removed, [*word.get(&vocabulary)]);
            let text = words.join(" ");
            match parse(&text).map(|mut statements| statements.pop().map(|statement| statement.syntax)) {
                Err(error) => prop_assert!(error.position() <= Some(text.chars().count() + 1), "{text}: {error}"),
                // The leader of a cluster parses the inner statement from its text.
                Ok(Some(Syntax::Command(Command::ExecuteAs(_, inner)))) => prop_assert!(parse(&inner.text).is_ok(), "{text}"),
                Ok(_) => {}
            }
        }
    }
}
