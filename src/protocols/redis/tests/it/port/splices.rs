//! Commands on one member of a long packed collection, which copy the other members without decoding them.

use std::collections::VecDeque;

use photondb_base::{Random, SeededRandom};

use super::{Fixture, assert_begins};

const TABLE: &str = "r.db('keys').table('default')";

fn value_of(fixture: &Fixture, key: &str) -> String {
    fixture.reql(&format!("{TABLE}.get('{key}')('value').default(null)"))
}

#[test]
fn one_member_changes_a_long_collection_as_several_do() {
    let fixture = Fixture::start();
    fixture.spread_above(1000);
    let mut client = fixture.connect();
    let random = SeededRandom::new(1);
    let scores = ["-inf", "-1.5", "-0", "0", "2", "2", "1e300", "inf"];

    // The set hovers around the size up to which its integers are sorted.
    for (add, remove, members) in [("ZADD", "ZREM", 70), ("HSET", "HDEL", 70), ("SADD", "SREM", 1026)] {
        let element = |member: u64| {
            let score = scores[random.below(scores.len() as u64) as usize];
            match add {
                "ZADD" => format!("{score} {member}"),
                "HSET" => format!("{member} {score}"),
                _ => member.to_string(),
            }
        };
        let half: Vec<_> = (0..members).step_by(2).map(element).collect();
        client.ask("DEL spliced decoded");
        for key in ["spliced", "decoded"] {
            assert_eq!(client.ask(&format!("{add} {key} {}", half.join(" "))), format!(":{}", half.len()));
        }

        for _ in 0..200 {
            let member = random.below(members);
            let (command, words) =
                if random.below(2) == 0 { (add, element(member)) } else { (remove, member.to_string()) };
            // A command that names its member twice has the same effect, but decodes the collection.
            let expected = client.ask(&format!("{command} decoded {words} {words}"));
            assert_eq!(client.ask(&format!("{command} spliced {words}")), expected, "{command} {words}");
            assert_eq!(value_of(&fixture, "spliced"), value_of(&fixture, "decoded"), "{command} {words}");
        }
    }
}

#[test]
fn both_ends_of_a_long_list_keep_their_order() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let random = SeededRandom::new(2);
    let mut model = VecDeque::new();

    for step in 0..300 {
        let (is_left, count) = (random.below(2) == 0, 1 + random.below(3) as usize);
        let end = if is_left { 'L' } else { 'R' };
        if model.len() < 30 || random.below(2) == 0 {
            let added: Vec<_> = (0..count).map(|number| format!("{step}.{number}")).collect();
            for element in added.iter().cloned() {
                if is_left { model.push_front(element) } else { model.push_back(element) }
            }
            assert_eq!(client.ask(&format!("{end}PUSH l {}", added.join(" "))), format!(":{}", model.len()));
        } else {
            let popped =
                (0..count).filter_map(|_| if is_left { model.pop_front() } else { model.pop_back() });
            let expected: String = popped.map(|element| format!(" ${} {element}", element.len())).collect();
            assert_eq!(client.ask(&format!("{end}POP l {count}")), format!("*{count}{expected}"));
        }
        assert_eq!(value_of(&fixture, "l"), format!("{model:?}").replace(' ', ""));
    }

    client.ask("RPUSH l a b c d e f g h");
    assert_begins(client.ask("LPOP l 1000"), &format!("*{} ", model.len() + 8));
    client.check(&[("EXISTS l", ":0")]);
}

#[test]
fn long_collections_that_reql_wrote_in_other_forms_are_read_as_short_ones_are() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    client.ask("SET first 1");
    let write = |key: &str, kind: &str, element: &str| {
        let value = format!("r.range(40).map(n => {element}).coerceTo('array')");
        fixture.reql(&format!("{TABLE}.insert({{id: '{key}', type: '{kind}', value: {value}}})"));
    };

    write("descending", "zset", "[n.coerceTo('string'), n.mul(-1)]");
    write("repeated", "hash", "['same', n.coerceTo('string')]");
    write("numbers", "list", "n");
    write("broken", "hash", "[n.coerceTo('string')]");
    client.check(&[
        ("ZADD descending -20.5 new", ":1"),
        ("HDEL repeated same", ":1"),
        ("RPUSH numbers x", ":41"),
    ]);

    assert_eq!(fixture.reql(&format!("{TABLE}.get('descending')('value').nth(19)")), r#"["new",-20.5]"#);
    assert_eq!(value_of(&fixture, "repeated"), "null");
    assert_eq!(fixture.reql(&format!("{TABLE}.get('numbers')('value').nth(7)")), r#""7""#);
    assert_begins(client.ask("HSET broken a b"), "-ERR the document of this key does not hold a valid hash");
}
