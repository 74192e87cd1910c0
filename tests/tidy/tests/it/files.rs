//! Checks the sizes, headers and contents of files.

use photondb_tidy::{Source, root, sources};

/// Maximum number of lines in a source file.
const LINES_MAX: usize = 1_000;
/// Maximum number of lines without tests, except for the files below.
const CODE_LINES_MAX: usize = 600;
/// Files that may be longer, with the reason.
const LONG_FILES: [(&str, &str); 0] = [];

/// Words that mark unfinished work. They are split so that this file passes the test.
const LEFT_OVERS: [&str; 4] =
    [concat!("TO", "DO"), concat!("FIX", "ME"), concat!("X", "XX"), concat!("HA", "CK")];
/// Real clocks, threads and chance.
const UNREPRODUCIBLE: [&str; 6] = ["Instant", "SystemTime", "sleep", "thread", "Mutex", "new_v4"];
/// Paths that exist only on specific machines.
const FOREIGN_PATHS: [&str; 4] =
    [concat!("/wo", "rk/"), concat!("/ho", "me/"), concat!("../sh", "ared"), concat!("/Us", "ers/")];

#[test]
fn files_are_short() {
    let mut long = Vec::new();
    for source in code() {
        let (all, without_tests) = (source.lines(), source.lines_without_tests());
        let exempt = LONG_FILES.iter().any(|(path, _)| *path == source.path);
        if all > LINES_MAX {
            long.push(format!("{}: {all} lines, {LINES_MAX} is the ceiling", source.path));
        } else if without_tests > CODE_LINES_MAX && !exempt {
            long.push(format!("{}: {without_tests} lines of code, aim at 500", source.path));
        }
    }
    assert!(long.is_empty(), "split these by responsibility:\n{}", long.join("\n"));
    for (path, _) in LONG_FILES {
        assert!(root().join(path).is_file(), "{path} is exempt and does not exist");
    }
}

#[test]
fn every_crate_describes_itself() {
    let mut silent = Vec::new();
    for source in code().iter().filter(|source| source.path.ends_with("src/lib.rs")) {
        let header: Vec<&str> = source.text.lines().take_while(|line| line.starts_with("//!")).collect();
        let header = header.join(" ");
        for part in ["Invariants:", "Does not know about:"] {
            if !header.contains(part) {
                silent.push(format!("{}: the header lacks `{part}`", source.path));
            }
        }
    }
    assert!(silent.is_empty(), "{}", silent.join("\n"));
}

#[test]
fn there_are_no_todo_comments() {
    refuse("left-overs", &LEFT_OVERS, |source| !source.path.ends_with("LICENSE"));
}

#[test]
fn there_are_no_machine_specific_paths() {
    refuse("paths of one machine", &FOREIGN_PATHS, |_| true);
}

#[test]
fn the_protocol_between_groups_uses_nothing_that_a_seed_cannot_reproduce() {
    let mut files = code();
    files.retain(|source| source.path.starts_with("src/cluster/protocol/"));
    assert!(!files.is_empty(), "the protocol has moved");

    for source in files {
        for (index, line) in source.text.lines().enumerate() {
            // Comments and strings may speak of these things.
            let without_strings: String = line.split('"').step_by(2).collect();
            let code = without_strings.split("//").next().unwrap_or_default();
            for word in UNREPRODUCIBLE {
                assert!(!code.contains(word), "{}:{}: `{word}` cannot be simulated", source.path, index + 1);
            }
        }
    }
}

#[test]
fn crates_use_the_workspaces_lints() {
    for (folder, manifest) in photondb_tidy::manifests() {
        let inherits = manifest.get("lints").and_then(|lints| lints.get("workspace"));
        assert_eq!(
            inherits.and_then(toml::Value::as_bool),
            Some(true),
            "{folder}: add [lints] workspace = true"
        );
    }
}

#[test]
fn all_manifests_have_one_version() {
    let version = env!("CARGO_PKG_VERSION");
    for (path, line) in [
        ("package.json", format!("\"version\": \"{version}\"")),
        ("bindings/typescript/package.json", format!("\"version\": \"{version}\"")),
        ("bindings/wasm/package.json", format!("\"version\": \"{version}\"")),
        ("helm/photondb/Chart.yaml", format!("version: {version}\nappVersion: \"{version}\"")),
        ("CHANGELOG.md", format!("## {version}")),
    ] {
        let text = std::fs::read_to_string(root().join(path)).expect("the file can be read");
        assert!(text.contains(&line), "{path} lacks {line}");
    }
}

#[test]
fn gate_runs_the_test_command_of_the_readme() {
    let read = |path: &str| std::fs::read_to_string(root().join(path)).expect("the file can be read");
    let command = "cargo test --no-fail-fast";
    let gate = read(".ci/run");
    assert!(read("README.md").lines().any(|line| line == command), "README.md lacks the line `{command}`");
    assert!(gate.lines().any(|line| line.ends_with(command)), ".ci/run lacks the line `{command}`");
}

fn code() -> Vec<Source> {
    let extensions = ["rs", "py", "js", "ts", "svelte"];
    sources().into_iter().filter(|source| extensions.iter().any(|e| source.has_extension(e))).collect()
}

fn refuse(what: &str, words: &[&str], applies: impl Fn(&Source) -> bool) {
    let mut found = Vec::new();
    for source in sources().iter().filter(|source| applies(source)) {
        for (index, line) in source.text.lines().enumerate() {
            if words.iter().any(|word| contains_word(line, word)) {
                found.push(format!("{}:{}: {}", source.path, index + 1, line.trim()));
            }
        }
    }
    assert!(found.is_empty(), "{what}:\n{}", found.join("\n"));
}

/// Whether `line` contains `word` as a whole word.
fn contains_word(line: &str, word: &str) -> bool {
    let is_letter = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
    line.match_indices(word).any(|(at, _)| {
        let (before, after) = (line[..at].chars().next_back(), line[at + word.len()..].chars().next());
        !word.starts_with(char::is_alphabetic) || (!is_letter(before) && !is_letter(after))
    })
}
