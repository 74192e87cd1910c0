//! A copy of another server's data that is made while this server runs. Until it is complete, the server
//! continues to vote and to relay clients, with its old data. The next start uses the copy.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use photondb_seal::{KeyRing, private};

use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::tool::{copy_data, remove_data};

/// The folder of the copy, in the folder of the member.
const NEXT: &str = "next";
/// Exists in it while the old data is removed and replaced.
const CHOSEN: &str = "chosen";
/// Exists in it when the old data is removed.
const CLEARED: &str = "cleared";

fn folder(directory: &Path) -> PathBuf {
    MemberFiles::folder(directory).join(NEXT)
}

/// Whether the server of a directory has old data, and is copying that of the leader.
pub fn is_copying(directory: &Path) -> bool {
    folder(directory).exists()
}

/// Copies the data of the leader into a folder of its own. Must not be called within a runtime.
pub fn prepare_copy(directory: &Path, keys: Option<&KeyRing>) -> Result<(), ClusterError> {
    let files = MemberFiles::read(directory, keys)?.ok_or(ClusterError::NoLeader)?;
    let next = folder(directory);
    let arriving = MemberFiles::folder(&next);
    private::create_subdirectories(&arriving)
        .map_err(|source| ClusterError::File { path: arriving, source })?;
    // Without the folder, the server no longer counts as copying. It may catch up with another leader.
    copy_data(&next, &files).inspect_err(|_| drop(fs::remove_dir_all(&next)))
}

/// Replaces the data of a directory by a complete copy, if there is one and `accept` agrees. That can still change the
/// copy. No server may use the directory. If this is interrupted, the next call continues.
pub fn use_copy<E: From<ClusterError>>(
    directory: &Path,
    accept: impl FnOnce(&Path) -> Result<bool, E>,
) -> Result<(), E> {
    let next = folder(directory);
    if !next.exists() {
        return Ok(());
    }
    let failed = |source| ClusterError::File { path: next.clone(), source };
    let has = |name: &str| next.join(name).exists();
    if !has(CHOSEN) && has("data") && accept(&next)? {
        mark(&next, CHOSEN).map_err(failed)?;
    }
    if has(CHOSEN) {
        if !has(CLEARED) {
            remove_data(directory)?;
            mark(&next, CLEARED).map_err(failed)?;
        }
        replace(&next, directory).map_err(failed)?;
        // First, because otherwise an interrupted removal could make the next call remove the new data.
        fs::remove_file(next.join(CHOSEN)).map_err(failed)?;
        File::open(&next).and_then(|folder| folder.sync_all()).map_err(failed)?;
    }
    Ok(fs::remove_dir_all(&next).map_err(failed)?)
}

/// Creates a file durably.
fn mark(folder: &Path, name: &str) -> io::Result<()> {
    private::create_file(&folder.join(name))?.sync_all()?;
    File::open(folder)?.sync_all()
}

/// Moves the files of the storage engine. The data file is last, because nothing can be opened without it.
fn replace(from: &Path, to: &Path) -> io::Result<()> {
    let mut names = Vec::new();
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name == "data" || name.starts_with("log-") {
            names.push(name);
        }
    }
    names.sort_by_key(|name| name == "data");
    for name in names {
        match fs::rename(from.join(&name), to.join(&name)) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    File::open(to)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A member's directory with old data, and a copy.
    fn directory(marks: &[&str], moved: bool) -> tempfile::TempDir {
        let directory = tempfile::tempdir().expect("a folder");
        let next = folder(directory.path());
        fs::create_dir_all(&next).expect("a folder");
        let write = |path: PathBuf, text: &str| fs::write(path, text).expect("written");
        write(next.join("data"), "new");
        let place = if moved { directory.path() } else { next.as_path() };
        write(place.join("log-2"), "new");
        if !marks.contains(&CLEARED) {
            write(directory.path().join("data"), "old");
            write(directory.path().join("log-1"), "old");
        }
        marks.iter().for_each(|name| write(next.join(name), ""));
        directory
    }

    fn content(directory: &Path) -> Vec<(String, String)> {
        let files = fs::read_dir(directory).expect("a folder").map(|entry| entry.expect("an entry").path());
        let text = |path: PathBuf| {
            let name = path.file_name().expect("a name").to_string_lossy().into_owned();
            (name, fs::read_to_string(&path).expect("a text"))
        };
        let mut content: Vec<_> = files.filter(|path| path.is_file()).map(text).collect();
        content.sort();
        content
    }

    #[test]
    fn newer_copies_replace_the_data() {
        let new = [("data".to_owned(), "new".to_owned()), ("log-2".to_owned(), "new".to_owned())];
        // The state after each step at which this can be interrupted.
        for (marks, moved) in [
            (vec![], false),
            (vec![CHOSEN], false),
            (vec![CHOSEN, CLEARED], false),
            (vec![CHOSEN, CLEARED], true),
        ] {
            let directory = directory(&marks, moved);
            use_copy::<ClusterError>(directory.path(), |_| Ok(marks.is_empty())).expect("replaced");
            assert_eq!(content(directory.path()), new, "{marks:?}");
            assert!(!folder(directory.path()).exists());
            use_copy::<ClusterError>(directory.path(), |_| panic!("there is no copy"))
                .expect("nothing to do");
        }
    }

    #[test]
    fn older_copies_are_removed() {
        let directory = directory(&[], false);
        use_copy::<ClusterError>(directory.path(), |_| Ok(false)).expect("removed");
        let old = [("data".to_owned(), "old".to_owned()), ("log-1".to_owned(), "old".to_owned())];
        assert_eq!(content(directory.path()), old);
        assert!(!folder(directory.path()).exists());
    }
}
