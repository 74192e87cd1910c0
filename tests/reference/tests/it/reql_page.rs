//! Checks that `docs/reql.md` is up to date.
//!
//! `PHOTONDB_BLESS=1` generates the page again.

use std::path::Path;

use photondb_reference::{Examples, write_page};

#[test]
fn the_page_is_up_to_date() {
    let examples = Examples::parse(include_str!("../../examples.txt"));
    let page = write_page(&examples).unwrap_or_else(|error| panic!("{error}"));
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reql.md");
    if std::env::var_os("PHOTONDB_BLESS").is_some() {
        std::fs::write(&path, &page).expect("the page can be written");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(committed == page, "docs/reql.md is outdated; run this test with PHOTONDB_BLESS=1");
}

#[test]
fn every_entry_shows_a_term() {
    let examples = Examples::parse(include_str!("../../examples.txt"));
    let names: Vec<&str> = photondb_reql::TERMS.iter().flat_map(|info| [info.method, info.name]).collect();
    for name in examples.entries.iter().flat_map(|entry| &entry.names) {
        assert!(names.contains(&name.as_str()), "there is no term `{name}`");
    }
}
