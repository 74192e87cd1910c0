//! Checks that protocols and SQL do not know which server leads.

/// The code that reveals the role of a server, without white space, and what to use instead.
const FORBIDDEN: [(&str, &str); 8] = [
    ("is_read_replica", "`routing::dispatch`"),
    ("is_leader", "`routing::dispatch` or `register_leader_task`"),
    ("enter_database", "`routing::dispatch`"),
    ("enter_term", "`routing::dispatch`"),
    ("photondb_router", "`photondb_server::routing`"),
    ("backend.group()", "`routing::dispatch`"),
    ("backend.database()", "`Context::catalog` or `routing::dispatch`"),
    ("Backend::database", "`Context::catalog` or `routing::dispatch`"),
];
/// The metrics describe the storage of their own process, whatever its role. `system.nodes` has a column of that name.
const EXCEPTIONS: [(&str, &str); 2] = [
    ("src/protocols/http/src/metrics/mod.rs", "backend.database()"),
    ("src/sql/sql-session/src/host/system/nodes.rs", "is_leader"),
];

fn role_checks(text: &str) -> Vec<(&'static str, &'static str)> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let code: String = lines.flat_map(str::split_whitespace).collect();
    FORBIDDEN.into_iter().filter(|(pattern, _)| code.contains(pattern)).collect()
}

#[test]
fn protocols_and_sql_check_no_roles() {
    let mut checked = 0;
    let mut wrong = Vec::new();
    for source in photondb_tidy::sources() {
        let path = source.path.as_str();
        let folders: Vec<&str> = path.split('/').collect();
        if !matches!(folders[..], ["src", "protocols" | "sql", _, "src", ..]) || !source.has_extension("rs") {
            continue;
        }
        checked += 1;
        for (pattern, instead) in role_checks(&source.text) {
            if !EXCEPTIONS.contains(&(path, pattern)) {
                wrong.push(format!("{path}: replace `{pattern}` by {instead}"));
            }
        }
    }
    assert!(checked > 0);
    assert!(wrong.is_empty(), "only the router may know which server leads:\n{}", wrong.join("\n"));
}

#[test]
fn checks_are_found_across_lines_but_not_in_comments() {
    assert_eq!(role_checks("context\n    .backend\n    .database()").len(), 1);
    assert_eq!(role_checks("if context.is_leader() || !sources.is_read_replica {").len(), 2);
    assert!(role_checks("// is_leader\nsession.database()").is_empty());
}
