//! Checks that the ReQL reference is complete and up to date.
//!
//! `PHOTONDB_BLESS=1` generates its files again.

use std::path::{Path, PathBuf};

use photondb_reference::{Error, Reference};

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

fn reference() -> Reference {
    Reference::load(&path("texts")).unwrap_or_else(|error| panic!("{error}"))
}

/// Reads the texts without the lines of one file that begin with `start`.
fn without_lines(file: &str, start: &str) -> Result<Reference, Error> {
    Reference::read(|name| {
        let text = std::fs::read_to_string(path("texts").join(name))?;
        Ok(text.split_inclusive('\n').filter(|line| name != file || !line.starts_with(start)).collect())
    })
}

#[test]
fn the_files_are_up_to_date() {
    let files = reference().generate().unwrap_or_else(|error| panic!("{error}"));
    let workspace = path("../..");
    if std::env::var_os("PHOTONDB_BLESS").is_some() {
        std::fs::create_dir_all(workspace.join("docs/reql")).expect("the folder can be created");
        for (name, text) in &files {
            std::fs::write(workspace.join(name), text).expect("the file can be written");
        }
    }
    for (name, text) in &files {
        let committed = std::fs::read_to_string(workspace.join(name)).unwrap_or_default();
        assert!(committed == *text, "{name} is outdated; run this test with PHOTONDB_BLESS=1");
    }
    for entry in std::fs::read_dir(workspace.join("docs/reql")).expect("the folder can be read") {
        let name = format!("docs/reql/{}", entry.expect("an entry").file_name().to_string_lossy());
        assert!(files.contains_key(&name), "{name} is not generated; remove it");
    }
}

#[test]
fn every_term_and_option_is_explained() {
    assert_eq!(reference().gaps(), Vec::<String>::new());
}

#[test]
fn a_missing_explanation_is_noticed() {
    for (file, start, gap) in [
        ("strings.txt", "= upcase", "`upcase` is missing in strings.txt"),
        ("indexes.txt", "@ overwrite", "the option `overwrite` of `indexRename` has no explanation"),
        ("run.txt", "@ array_limit", "the option `array_limit` of `run` has no explanation"),
    ] {
        assert_eq!(without_lines(file, start).expect("the texts are well formed").gaps(), [gap]);
    }
    let error = without_lines("options.txt", "left_bound |").expect_err("a shared option is missing");
    assert!(error.to_string().contains("`left_bound` needs a default and a meaning"), "{error}");
}
