//! The rules of the manual: a complete index, working links, and tested examples.

use std::path::Path;

use photondb_tidy::{Source, root, sources};

const GUIDE: &str = "docs/guide/";

fn guide() -> impl Iterator<Item = Source> {
    sources().into_iter().filter(|source| source.path.starts_with(GUIDE))
}

#[test]
fn guide_pages_are_in_the_index() {
    let index = std::fs::read_to_string(root().join("docs/README.md")).expect("the index");
    for Source { path, .. } in guide() {
        assert!(index.contains(&format!("({})", path.trim_start_matches("docs/"))), "the index lacks {path}");
    }
}

#[test]
fn a_test_reads_each_page_with_examples() {
    let tests: Vec<Source> = sources()
        .into_iter()
        .filter(|source| {
            (source.path.contains("test") || source.text.contains("cfg(doctest)"))
                && !source.has_extension("md")
        })
        .collect();
    let is_read = |name: &str| {
        tests
            .iter()
            .any(|test| ["\"", "/"].iter().any(|before| test.text.contains(&format!("{before}{name}\""))))
    };
    let unread: Vec<String> = guide()
        .filter(|page| page.text.contains("```") && !is_read(&page.path[GUIDE.len()..]))
        .map(|page| page.path)
        .collect();
    assert!(unread.is_empty(), "{unread:?}");
}

/// The tests of the pages replace their ports by free ones, and so cannot notice this.
#[test]
fn no_command_gives_the_http_port_to_another_protocol() {
    for page in sources().iter().filter(|source| source.has_extension("md")) {
        for line in page.text.lines().filter(|line| line.contains("-port 8080")) {
            assert!(line.contains("--http-port"), "{}: {line}", page.path);
        }
    }
}

#[test]
fn links_lead_to_files_and_headings() {
    let mut broken = Vec::new();
    for page in sources().iter().filter(|source| source.has_extension("md")) {
        let prose: String =
            page.text.split("```").step_by(2).flat_map(|part| part.split('`').step_by(2)).collect();
        let targets = prose.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        let missing =
            targets.filter(|target| !target.contains(':') && !exists(&root().join(&page.path), target));
        broken.extend(missing.map(|target| format!("{}: {target}", page.path)));
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

fn exists(page: &Path, target: &str) -> bool {
    let (file, wanted) = target.split_once('#').unwrap_or((target, ""));
    let file = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    let has_heading = |text: String| text.lines().any(|line| line.starts_with('#') && anchor(line) == wanted);
    if wanted.is_empty() { file.exists() } else { std::fs::read_to_string(file).is_ok_and(has_heading) }
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    title.chars().filter(|character| character.is_alphanumeric() || "-_".contains(*character)).collect()
}
