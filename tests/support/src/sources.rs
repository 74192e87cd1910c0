//! Copies of npm packages, in which tests may write.

use std::path::Path;

/// The folders that a developer's own runs leave in the sources.
const GENERATED: [&str; 3] = ["data", "dist", "node_modules"];

/// Copies a folder without what is generated.
pub fn copy_sources(from: &Path, to: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let name = entry?.file_name();
        let (from, to) = (from.join(&name), to.join(&name));
        if !from.is_dir() {
            std::fs::copy(from, to)?;
        } else if !GENERATED.iter().any(|generated| name == *generated) {
            copy_sources(&from, &to)?;
        }
    }
    Ok(())
}
