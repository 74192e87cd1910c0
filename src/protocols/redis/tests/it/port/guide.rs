//! The examples of the guide.

use super::Fixture;

const GUIDE: &str = concat!(
    include_str!("../../../../../../docs/guide/redis.md"),
    include_str!("../../../../../../docs/guide/redis-queues.md")
);

/// The contents of the blocks of code in a language.
fn blocks(language: &str) -> impl Iterator<Item = &'static str> {
    GUIDE
        .split("```")
        .skip(1)
        .step_by(2)
        .filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

#[test]
fn the_examples_give_the_results_that_they_show() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let mut requests = 0;
    for line in blocks("resp").flat_map(str::lines) {
        if let Some(request) = line.strip_prefix("> ") {
            client.send(format!("{request}\n").as_bytes()).expect("sent");
            requests += 1;
        } else {
            assert_eq!(client.line().trim_end(), line);
        }
    }
    assert!(requests > 10);
    let mut queries = 0;
    for line in blocks("js").flat_map(str::lines) {
        let (query, result) = line.split_once(" // ").expect("a query with its result");
        assert_eq!(fixture.reql(query), result, "{query}");
        queries += 1;
    }
    assert!(queries > 2);
}

#[test]
fn the_listed_commands_exist_and_no_others() {
    let (_, section) = GUIDE.split_once("## Commands").expect("the section");
    let rows =
        section.lines().skip_while(|line| !line.starts_with('|')).take_while(|line| line.starts_with('|'));
    let words = rows.flat_map(|row| row.split('`').skip(1).step_by(2)).flat_map(str::split_whitespace);
    let mut listed: Vec<String> = words.map(str::to_lowercase).collect();
    let reply = Fixture::start().connect().ask("COMMAND LIST");
    let mut known: Vec<&str> =
        reply.split(' ').skip(2).step_by(2).filter(|name| !name.contains('|')).collect();
    listed.sort();
    known.sort_unstable();
    assert_eq!(listed, known);
}
