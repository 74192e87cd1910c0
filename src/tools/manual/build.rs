//! Lists the pages of the manual.

use std::path::PathBuf;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    // The compiler watches the listed pages, but would not notice a new one.
    println!("cargo::rerun-if-changed=docs");

    let mut names = Vec::new();
    list("", &mut names)?;
    names.sort();

    let entry = |name: &String| {
        let path = format!(r#"concat!(env!("CARGO_MANIFEST_DIR"), "/docs/", {name:?})"#);
        format!("Page {{ name: {name:?}, markdown: include_str!({path}) }}")
    };
    let entries: Vec<String> = names.iter().map(entry).collect();
    let folder = PathBuf::from(env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    fs::write(folder.join("pages.rs"), format!("&[{}]", entries.join(",\n")))
}

/// Adds the pages below a folder of `docs`, whose name is empty or ends with a slash.
fn list(folder: &str, names: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(format!("docs/{folder}"))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }

        if entry.file_type()?.is_dir() {
            list(&format!("{folder}{name}/"), names)?;
        } else if name.ends_with(".md") {
            names.push(format!("{folder}{name}"));
        }
    }
    Ok(())
}
