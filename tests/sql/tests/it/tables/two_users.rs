//! Random statements of two users on the same user tables. Each must get the answers of tables that only they use.

use fastrand::Rng;

use super::{check, outcome, restricted_user, start_with};

/// `@` is the type of the tables.
const TABLES: &str = "CREATE @ TABLE a (id bigint PRIMARY KEY, u int UNIQUE, x int, y int)
    CREATE INDEX ON a (x, y)
    CREATE INDEX ON a (y)
    CREATE @ TABLE b (k int, n int, parent bigint REFERENCES a ON DELETE CASCADE ON UPDATE CASCADE, PRIMARY KEY (k, n))";
/// `#` is a number, `?` may also be null, `$` is a key, and `%` a condition on `a`.
const STATEMENTS: [&str; 22] = [
    "INSERT INTO a VALUES ($, ?, ?, ?)",
    "INSERT INTO a VALUES ($, ?, ?, ?), ($, ?, ?, ?), ($, NULL, ?, ?) ON CONFLICT DO NOTHING",
    "INSERT INTO a VALUES ($, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET x = a.y RETURNING *",
    "INSERT INTO a VALUES ($, #, ?, ?) ON CONFLICT (u) DO UPDATE SET y = excluded.y RETURNING *",
    "INSERT INTO b VALUES (#, #, $)",
    "INSERT INTO b SELECT #, #, max(id) FROM a WHERE %",
    "UPDATE a SET x = ? WHERE %",
    "UPDATE a SET u = ? WHERE id = $ RETURNING *",
    "UPDATE a SET id = $ WHERE id = $",
    "UPDATE b SET parent = $ WHERE k = # AND n = #",
    "DELETE FROM a WHERE % AND %",
    "DELETE FROM a WHERE _deleted AND %",
    "UPDATE a SET _deleted = false WHERE id = $ RETURNING *",
    "UPDATE b SET _deleted = false WHERE k = # AND n = #",
    "SELECT * FROM a WHERE % ORDER BY id DESC LIMIT #",
    "SELECT x, y FROM a WHERE % ORDER BY x, y LIMIT #",
    "SELECT *, _deleted FROM a WHERE _deleted OR % ORDER BY id, _deleted",
    "SELECT * FROM b WHERE _deleted AND k >= # ORDER BY k, n",
    "SELECT count(*), min(id), max(u), (SELECT count(*) FROM b) FROM a",
    "SELECT * FROM a FULL JOIN b ON parent = id ORDER BY id, k, n",
    "SELECT * FROM a JOIN b ON parent = id WHERE % ORDER BY k, n",
    "SELECT sum(1 / (x - #)) FROM a WHERE _updated > '2020-01-01'",
];
const CONDITIONS: [&str; 9] = [
    "id = $",
    "id > $",
    "id IN ($, $, $)",
    "u = #",
    "u <= #",
    "x = # AND y > #",
    "x IS NULL",
    "y BETWEEN # AND 6",
    "id NOT IN (SELECT parent FROM b WHERE k = #)",
];
const KEYS: [&str; 8] =
    ["1", "2", "3", "4", "-5", "9007199254740995", "9007199254740997", "-9007199254740995"];

fn expand(choices: &[&str], random: &mut Rng) -> String {
    let template = choices[random.usize(..choices.len())];
    let part = |character| match character {
        '#' => random.u8(..6).to_string(),
        '?' => expand(&["#", "#", "#", "NULL"], random),
        '$' => expand(&KEYS, random),
        '%' => expand(&CONDITIONS, random),
        other => other.to_string(),
    };
    template.chars().map(part).collect()
}

#[test]
fn each_user_gets_the_answers_of_private_tables() {
    let database = start_with(&[]);
    check(&mut database.connect(), &TABLES.replace('@', "USER"));
    // One name begins with the other, so their keys are neighbours.
    let mut users = ["ann", "anna"].map(|name| {
        let mut model = database.connect();
        check(
            &mut model,
            &format!("CREATE SCHEMA {name}\nSET search_path = {name}\n{}", TABLES.replace('@', "SHARED")),
        );
        (restricted_user(&database.server, name), model)
    });
    check(&mut users[1].0, "SET photondb.fast_path = off");
    let seed = photondb_sample::seed();
    let random = &mut Rng::with_seed(seed);
    for _ in 0..photondb_sample::size(1000, 20_000, "statements") {
        let (user, model) = &mut users[random.usize(..2)];
        let statement = expand(&STATEMENTS, random);
        let expected = outcome(model, &statement);
        assert!(!expected.starts_with("error") || expected.starts_with("error 2"), "{statement}: {expected}");
        assert_eq!(outcome(user, &statement), expected, "seed {seed}: {statement}");
    }
}
