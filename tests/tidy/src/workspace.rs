//! The files of the workspace.

use std::path::{Path, PathBuf};

/// Ignored files, and files to which the rules do not apply: the inputs of fuzzers contain any
/// bytes, and `dist` is generated. In a second worktree, `.git` is a file.
const SKIPPED_NAMES: [&str; 8] =
    ["target", ".git", "node_modules", "photondb_data", "__pycache__", "corpus", "dist", "package-lock.json"];
/// Extensions of recorded or generated data.
const SKIPPED_EXTENSIONS: [&str; 2] = ["jsonl", "lock"];

/// A text file of the workspace.
#[derive(Debug)]
pub struct Source {
    /// The path in the workspace, with slashes.
    pub path: String,
    /// The contents.
    pub text: String,
}

impl Source {
    /// Whether the file has an extension.
    pub fn has_extension(&self, extension: &str) -> bool {
        self.path.rsplit_once('.').is_some_and(|(_, end)| end == extension)
    }

    /// Number of lines.
    pub fn lines(&self) -> usize {
        self.text.lines().count()
    }

    /// Number of lines before the test module at the end of a Rust file.
    pub fn lines_without_tests(&self) -> usize {
        let lines: Vec<&str> = self.text.lines().collect();
        let tests =
            lines.windows(2).position(|pair| pair[0] == "#[cfg(test)]" && pair[1].starts_with("mod "));
        // `mod tests;` only refers to a file. A module with a body extends to the end of the file.
        match tests {
            Some(start) if lines[start + 1].ends_with('{') => start,
            _ => lines.len(),
        }
    }
}

/// Returns the folder of the workspace.
pub fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).expect("this crate is two folders below the workspace").to_path_buf()
}

/// Returns all text files.
pub fn sources() -> Vec<Source> {
    let root = root();
    let mut found = Vec::new();
    collect(&root, &root, &mut found);
    found.sort_by(|left, right| left.path.cmp(&right.path));
    found
}

/// Returns the manifests of all members with their folders (such as `src/common/base`). Folders with their
/// own workspace are excluded.
pub fn manifests() -> Vec<(String, toml::Table)> {
    let is_manifest = |source: &Source| source.path.ends_with("/Cargo.toml");
    let elsewhere = |(_, manifest): &(String, toml::Table)| manifest.contains_key("workspace");
    sources().into_iter().filter(is_manifest).map(parsed).filter(|member| !elsewhere(member)).collect()
}

/// Returns the name and the specification of every dependency in a manifest, including those for
/// tests, for the build, and for specific systems.
pub fn dependencies(manifest: &toml::Table) -> Vec<(&str, &toml::Value)> {
    let targets = manifest.get("target").and_then(toml::Value::as_table);
    let tables = targets.into_iter().flat_map(toml::Table::values).filter_map(toml::Value::as_table);
    std::iter::once(manifest).chain(tables).flat_map(dependencies_of).collect()
}

fn dependencies_of(holder: &toml::Table) -> impl Iterator<Item = (&str, &toml::Value)> {
    ["dependencies", "dev-dependencies", "build-dependencies"]
        .into_iter()
        .filter_map(|kind| holder.get(kind)?.as_table())
        .flat_map(|table| table.iter().map(|(name, value)| (name.as_str(), value)))
}

fn parsed(source: Source) -> (String, toml::Table) {
    let table = source.text.parse().unwrap_or_else(|error| panic!("{}: {error}", source.path));
    (source.path.trim_end_matches("/Cargo.toml").to_owned(), table)
}

fn collect(root: &Path, folder: &Path, found: &mut Vec<Source>) {
    let entries = std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    for entry in entries {
        let path = entry.expect("a folder can be listed").path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
        if SKIPPED_NAMES.contains(&name) {
            continue;
        }
        if path.is_dir() {
            collect(root, &path, found);
        } else if !SKIPPED_EXTENSIONS.contains(&extension) {
            // Skip files that are not valid UTF-8.
            if let Ok(text) = std::fs::read_to_string(&path) {
                let below = path.strip_prefix(root).expect("it is below the root");
                found.push(Source { path: below.to_string_lossy().replace('\\', "/"), text });
            }
        }
    }
}
