//! Checks that `claims.txt` names a test for every table row and list item of the page.

use photondb_test_support::workspace_root;

fn read(path: &str) -> String {
    std::fs::read_to_string(workspace_root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Returns the first lines of the page's table rows and list items, without heads and links to sections.
fn statements(page: &str) -> Vec<&str> {
    let lines: Vec<&str> = page.lines().collect();
    let is_rule = |line: &str| line.starts_with("|---");
    let mut statements = Vec::new();
    for (number, line) in lines.iter().enumerate() {
        let is_head = lines.get(number + 1).is_some_and(|next| is_rule(next));
        let is_link = line.starts_with("* [") && line.contains("](#") && line.ends_with(')');
        if !is_head && !is_link {
            statements.extend(line.strip_prefix("| ").or_else(|| line.strip_prefix("* ")));
        }
    }
    statements
}

/// Returns the beginning of each claim with its tests.
fn claims(list: &str) -> Vec<(&str, Vec<&str>)> {
    let mut claims: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match (line.strip_prefix("  "), claims.last_mut()) {
            (Some(test), Some((_, tests))) => tests.push(test),
            _ => claims.push((line, Vec::new())),
        }
    }
    claims
}

#[test]
fn every_claim_has_a_test() {
    let page = read("docs/compatibility.md");
    let list = read("tests/conformance/claims.txt");
    let statements = statements(&page);
    let claims = claims(&list);
    for statement in &statements {
        let is_listed = claims.iter().any(|(start, _)| statement.starts_with(start));
        assert!(is_listed, "tests/conformance/claims.txt names no test for: {statement}");
    }
    for (start, tests) in &claims {
        let count = statements.iter().filter(|statement| statement.starts_with(start)).count();
        assert!(count == 1 && !tests.is_empty(), "`{start}` begins {count} statements and has {tests:?}");
        for test in tests {
            let (file, name) = test.split_once(' ').expect("a file and a function");
            assert!(read(file).contains(&format!("fn {name}()")), "{file} has no test `{name}`");
        }
    }
}

#[test]
fn the_numbers_of_recorded_answers_are_right() {
    let page = read("docs/compatibility.md");
    let folder = workspace_root().join("tests/conformance/vectors");
    let files = photondb_conformance::VectorFile::load_all(&folder).expect("the vectors can be read");
    let count = files.iter().flat_map(|file| &file.vectors).filter(|vector| vector.ok).count();
    assert!(page.contains(&format!("| {},{:03} recorded answers", count / 1000, count % 1000)), "{count}");
    let steps = ["two", "three"].map(|size| read(&format!("tests/e2e/vectors/cluster/{size}_servers.jsonl")));
    let count = steps.iter().flat_map(|file| file.lines()).filter(|step| step.contains("\"query\":")).count();
    assert!(page.contains(&format!("| {count} recorded answers")), "{count}");
}
