//! Files that receive their name only when they are complete, so that an interrupted command leaves
//! no partial file.

use std::fs::File;
use std::io::{self, ErrorKind, Seek};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use photondb_seal::private;
use rustix::fs::{AtFlags, CWD, linkat};
use tempfile::NamedTempFile;

use crate::command_error::CommandError;

/// A file without a name, in the same folder as its final path. Other users cannot read it.
pub struct NamelessFile {
    file: File,
    path: PathBuf,
}

impl NamelessFile {
    /// Creates a file whose final path is `path`.
    pub fn create(path: &Path) -> Result<Self, CommandError> {
        let folder = folder_of(path);
        let file = tempfile::tempfile_in(folder).map_err(CommandError::file("create a file in", folder))?;
        private::restrict(&file, folder);
        Ok(Self { file, path: path.to_owned() })
    }

    /// The file to write to.
    pub fn file(&mut self) -> &mut File {
        &mut self.file
    }

    /// Syncs the file and gives it its name. Returns its size in bytes. An existing file is
    /// replaced only if `overwrite` is true.
    pub fn keep(self, overwrite: bool) -> Result<u64, CommandError> {
        let fail = |error: io::Error| match error.kind() {
            ErrorKind::AlreadyExists => exists_already(&self.path),
            _ => CommandError::file("write", &self.path)(error),
        };
        self.file.sync_all().map_err(fail)?;
        let length = self.file.metadata().map_err(fail)?.len();
        match self.link(overwrite) {
            Ok(()) => Ok(length),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(fail(error)),
            // Some file systems cannot name a file that was created without a name.
            Err(_) => self.copy(overwrite).map(|()| length).map_err(fail),
        }
    }

    fn link(&self, overwrite: bool) -> io::Result<()> {
        let source = format!("/proc/self/fd/{}", self.file.as_raw_fd());
        let link = |path: &Path| linkat(CWD, source.as_str(), CWD, path, AtFlags::SYMLINK_FOLLOW);
        match link(&self.path) {
            Err(rustix::io::Errno::EXIST) if overwrite => {
                // A link cannot replace an existing file, but renaming can.
                let mut draft = self.path.clone().into_os_string();
                draft.push(format!(".{}", std::process::id()));
                let draft = PathBuf::from(draft);
                link(&draft)?;
                std::fs::rename(&draft, &self.path)
            }
            other => Ok(other?),
        }
    }

    fn copy(&self, overwrite: bool) -> io::Result<()> {
        let mut copy = NamedTempFile::new_in(folder_of(&self.path))?;
        let mut source = &self.file;
        source.rewind()?;
        io::copy(&mut source, &mut copy)?;
        copy.as_file().sync_all()?;
        let kept = if overwrite { copy.persist(&self.path) } else { copy.persist_noclobber(&self.path) };
        kept.map(drop).map_err(|error| error.error)
    }
}

/// The error for a file that exists already.
pub fn exists_already(path: &Path) -> CommandError {
    CommandError::Refused(format!("{} already exists; --overwrite-file replaces it", path.display()))
}

/// Returns the folder of a file.
pub fn folder_of(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn files(folder: &Path) -> Vec<String> {
        let mut names: Vec<String> = std::fs::read_dir(folder)
            .expect("reads")
            .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn file_appears_only_when_it_is_complete() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a");
        let with = |text: &str| {
            let mut file = NamelessFile::create(&path).expect("creates");
            file.file().write_all(text.as_bytes()).expect("writes");
            file
        };
        let first = with("first");
        assert!(files(folder.path()).is_empty());
        assert_eq!(first.keep(false).expect("keeps"), 5);
        let error = with("second").keep(false).expect_err("is there").to_string();
        assert!(error.contains("--overwrite-file replaces it"), "{error}");
        assert_eq!(std::fs::read_to_string(&path).expect("reads"), "first");
        with("second").keep(true).expect("replaces");
        let third = with("third");
        third.copy(true).expect("replaces");
        assert_eq!(third.copy(false).expect_err("is there").kind(), ErrorKind::AlreadyExists);
        assert_eq!(std::fs::read_to_string(&path).expect("reads"), "third");
        assert_eq!(files(folder.path()), ["a"]);
    }
}
