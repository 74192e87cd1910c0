//! Lists the pages of the manual that the program contains.

use std::path::PathBuf;
use std::{env, fs, io};

/// The pages for users that lie beside the guide.
const REFERENCES: [&str; 3] = ["compatibility.md", "reql.md", "sql.md"];

fn main() -> io::Result<()> {
    // The compiler watches the listed pages, but would not notice a new one.
    println!("cargo::rerun-if-changed=docs/guide");

    let mut names = REFERENCES.map(str::to_owned).to_vec();
    for entry in fs::read_dir("docs/guide")? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".md") && !name.starts_with('.') {
            names.push(format!("guide/{name}"));
        }
    }
    names.sort();

    let entry = |name: &String| {
        format!(r#"({name:?}, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/", {name:?})))"#)
    };
    let entries: Vec<String> = names.iter().map(entry).collect();
    let folder = PathBuf::from(env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    fs::write(folder.join("pages.rs"), format!("&[{}]", entries.join(",\n")))
}
