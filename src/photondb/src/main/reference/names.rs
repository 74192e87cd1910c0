//! The names that a list of a page must explain, and where they are found.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use photondb::Datum;
use regex::Regex;

/// The names of one list: those that exist, and those that are explained.
#[derive(Default)]
pub struct Names {
    /// Each name, with the cells that the code contributes to its row.
    pub found: BTreeMap<String, Vec<String>>,
    /// What a scan finds, although it is no name of this list.
    pub ignored: BTreeSet<String>,
    /// Rows of a system table, whose fields are names.
    pub rows: Vec<Datum>,
    /// The first cells of the explanations. Nested fields are paths such as `info.db`.
    pub explained: BTreeSet<String>,
}

impl Names {
    /// Adds the matches of a pattern in `FILE`, `FOLDER` or `FILE#function,function`.
    pub fn scan(&mut self, place: &str, pattern: &str) -> Result<(), String> {
        let pattern = Regex::new(pattern).map_err(|error| error.to_string())?;
        let code = match place.split_once('#') {
            None => read_code(&super::repository().join(place))?,
            Some((file, functions)) => {
                let code = read_code(&super::repository().join(file))?;
                functions.split(',').map(|name| function(&code, name)).collect::<Result<String, _>>()?
            }
        };
        if !pattern.is_match(&code) {
            return Err(format!("`{pattern}` matches nothing in {place}"));
        }

        for found in pattern.captures_iter(&code) {
            let key = found.name("key").ok_or_else(|| format!("`{pattern}` has no group `key`"))?;
            let cells = found.name("name").map(|name| format!("`{}`", name.as_str().to_lowercase()));
            self.found.insert(key.as_str().to_owned(), cells.into_iter().collect());
        }
        Ok(())
    }

    /// The names without an explanation, and the explanations without a name.
    pub fn problems(&self) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        for row in &self.rows {
            self.collect_paths(row, "", &mut paths);
        }
        let explained: BTreeSet<&str> = self.explained.iter().flat_map(|path| path.split('.')).collect();
        let mut existing: BTreeSet<&str> = self.found.keys().map(String::as_str).collect();
        existing.extend(paths.iter().flat_map(|path| path.split('.')));

        let missing_names = self.found.keys().filter(|name| !explained.contains(name.as_str()));
        let missing_names = missing_names.filter(|name| !self.ignored.contains(*name));
        let missing_paths = paths.iter().filter(|path| !self.explained.contains(*path));
        let missing_paths = missing_paths.filter(|path| !self.explains_fields_of(path));
        let missing = missing_names.chain(missing_paths).map(|name| format!("`{name}` has no explanation"));

        let named = explained.iter().copied().chain(self.ignored.iter().map(String::as_str));
        let invented = named.filter(|name| !existing.contains(name));
        missing.chain(invented.map(|name| format!("`{name}` does not exist"))).collect()
    }

    fn explains_fields_of(&self, path: &str) -> bool {
        let prefix = format!("{path}.");
        self.explained.iter().any(|explained| explained.starts_with(&prefix))
    }

    /// A field that is explained as a whole, such as a time or a map, is not opened.
    fn collect_paths(&self, value: &Datum, prefix: &str, paths: &mut BTreeSet<String>) {
        if let Some(items) = value.as_array() {
            for item in items.iter() {
                self.collect_paths(&item, prefix, paths);
            }
        }

        let Some(fields) = value.as_object() else { return };
        for (name, field) in fields.iter() {
            let path = format!("{prefix}{}", name.as_str());
            if self.explains_fields_of(&path) {
                self.collect_paths(&field, &format!("{path}."), paths);
            }
            paths.insert(path);
        }
    }
}

/// The code of a file, or of all files below a folder, without unit tests and lines of comments.
fn read_code(path: &Path) -> Result<String, String> {
    let unreadable = |error: std::io::Error| format!("{}: {error}", path.display());
    if path.is_dir() {
        let entries = fs::read_dir(path).map_err(unreadable)?;
        let paths = entries.map(|entry| entry.map(|entry| entry.path()));
        let paths: BTreeSet<_> = paths.collect::<Result<_, _>>().map_err(unreadable)?;
        let is_code = |path: &Path| path.extension().is_none_or(|ending| ending == "rs" || ending == "ts");
        return paths.iter().filter(|path| is_code(path)).map(|path| read_code(path)).collect();
    }

    let bytes = fs::read(path).map_err(unreadable)?;
    let text = String::from_utf8_lossy(&bytes);
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    Ok(lines.flat_map(|line| [line, "\n"]).collect())
}

/// The text of all functions with a name. Each ends with the first brace that is indented like its first line.
fn function(code: &str, name: &str) -> Result<String, String> {
    let start =
        Regex::new(&format!(r"(?m)^( *)[a-z() ]*fn {name}[(<]")).map_err(|error| error.to_string())?;
    let mut text = String::new();
    for found in start.captures_iter(code) {
        let rest = &code[found.get(0).map_or(0, |whole| whole.start())..];
        let end = format!("\n{}}}\n", &found[1]);
        text.push_str(rest.split(end.as_str()).next().unwrap_or(rest));
    }
    if text.is_empty() { Err(format!("there is no function `{name}`")) } else { Ok(text) }
}
