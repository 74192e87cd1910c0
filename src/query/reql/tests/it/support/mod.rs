//! Recorded queries and their wire format.

use std::path::{Path, PathBuf};

use serde_json::Value;

/// All lines of the recorded answers.
pub fn vectors() -> Vec<Value> {
    let mut above = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let root = above.find(|folder| folder.join("Cargo.lock").is_file()).expect("a workspace");
    let mut folders = vec![root.join("tests/conformance/vectors")];
    let mut lines = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).expect("the recorded answers") {
            let path: PathBuf = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "jsonl") {
                let text = std::fs::read_to_string(&path).expect("readable");
                lines.extend(text.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")));
            }
        }
    }
    lines
}
