//! The folder of a schema on the disk.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use photondb_schema::{FILE_BYTES_MAX, Files, Mistake, Schema, SchemaError, is_schema_file, text_of_file};

use super::hashes::Hashes;
use crate::command_error::CommandError;

/// How many levels are read. The third has no files of a schema, but shows that the wrong folder was named.
const DEPTH_MAX: usize = 3;

/// A folder, with the files that it had when it was read.
pub struct Folder {
    path: PathBuf,
    pub files: Files,
}

/// Numbers of files.
#[derive(Default)]
pub struct Changes {
    pub written: u64,
    pub removed: u64,
}

impl Folder {
    /// Reads a folder that must have files.
    pub fn read(path: &Path) -> Result<Self, CommandError> {
        let folder = Self::read_or_empty(path)?;
        if folder.files.is_empty() {
            let message =
                format!("{} has no files of a schema; `photondb schema pull` writes them", path.display());
            return Err(CommandError::Refused(message));
        }
        Ok(folder)
    }

    pub fn read_or_empty(path: &Path) -> Result<Self, CommandError> {
        let mut folder = Self { path: path.to_owned(), files: Files::new() };
        if path.try_exists().map_err(CommandError::file("read", path))? {
            folder.add_files("", 1)?;
        }
        Ok(folder)
    }

    fn add_files(&mut self, prefix: &str, depth: usize) -> Result<(), CommandError> {
        let directory = self.path.join(prefix);
        for entry in fs::read_dir(&directory).map_err(CommandError::file("read", &directory))? {
            let entry = entry.map_err(CommandError::file("read", &directory))?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let relative = format!("{prefix}{name}");
            let path = entry.path();
            if path.is_dir() {
                if depth < DEPTH_MAX && !name.starts_with('.') {
                    self.add_files(&format!("{relative}/"), depth + 1)?;
                }
            } else if is_schema_file(&relative) {
                let mut bytes = Vec::new();
                let file = File::open(&path).map_err(CommandError::file("read", &path))?;
                let limit = FILE_BYTES_MAX as u64 + 1;
                file.take(limit).read_to_end(&mut bytes).map_err(CommandError::file("read", &path))?;
                let text = text_of_file(&relative, &bytes).map_err(|mistake| self.mistake(&mistake))?;
                self.files.insert(relative, text);
            }
        }
        Ok(())
    }

    pub fn schema(&self) -> Result<Schema, CommandError> {
        Schema::read(&self.files).map_err(|mistake| self.mistake(&mistake))
    }

    /// Fails if [`Folder::replace`] would change or remove a file that was neither pulled nor applied as it is.
    pub fn check_unedited(&self, replaced: &[String], files: &Files) -> Result<(), CommandError> {
        let hashes = Hashes::read(&self.path)?;
        let is_lost = |(relative, text): &(&String, &String)| {
            let changes =
                files.get(*relative).map_or_else(|| replaced.contains(relative), |new| new != *text);
            changes && !hashes.knows(relative, text)
        };
        let lost: Vec<String> = self
            .files
            .iter()
            .filter(is_lost)
            .map(|(it, _)| self.path.join(it).display().to_string())
            .collect();
        if lost.is_empty() {
            return Ok(());
        }
        let message = format!("these files may have edits that were never applied:\n  {}", lost.join("\n  "));
        Err(CommandError::Refused(message)
            .unfinished("nothing was written; apply them first, or let --overwrite replace or remove them"))
    }

    /// Notes that a server has the schema of all files, so that `pull` may replace them.
    pub fn note_applied(&self) -> Result<(), CommandError> {
        Hashes::read(&self.path)?.write(&self.files, &Files::new())
    }

    /// Writes those of some files that have changed, and removes the `replaced` ones that are not among them.
    pub fn replace(&self, replaced: &[String], files: &Files) -> Result<Changes, CommandError> {
        let mut changes = Changes::default();

        // Where case does not count, a new file can have the path of an old one. So these go first.
        for relative in replaced.iter().filter(|relative| !files.contains_key(*relative)) {
            let path = self.path.join(relative);
            fs::remove_file(&path).map_err(CommandError::file("remove", &path))?;
            changes.removed += 1;
        }

        for (relative, text) in
            files.iter().filter(|(relative, text)| self.files.get(*relative) != Some(text))
        {
            let path = self.path.join(relative);
            let parent = path.parent().unwrap_or(&self.path);
            fs::create_dir_all(parent).map_err(CommandError::file("create", parent))?;

            // The beginning of a file would be a valid schema, with fewer settings.
            let partial = path.with_extension("partial");
            fs::write(&partial, text).map_err(CommandError::file("write", &partial))?;
            fs::rename(&partial, &path).map_err(CommandError::file("write", &path))?;
            changes.written += 1;
        }

        let mut others = self.files.clone();
        others.retain(|relative, _| !replaced.contains(relative));
        Hashes::read(&self.path)?.write(files, &others)?;
        Ok(changes)
    }

    fn mistake(&self, mistake: &Mistake) -> CommandError {
        let path = self.path.join(&mistake.file);
        CommandError::Refused(format!("{}:{}: {}", path.display(), mistake.line, mistake.message))
    }

    /// Adds what the user can do next.
    pub fn error(&self, error: SchemaError<CommandError>) -> CommandError {
        const CONTINUE: &str =
            "the earlier steps have taken effect; `apply` continues from there when it is run again";
        let refused = CommandError::Refused(error.to_string());
        match error {
            SchemaError::Server(error) => error,
            SchemaError::Mistake(mistake) => self.mistake(&mistake),
            SchemaError::LosesData(_) => refused.unfinished(
                "--allow-data-loss runs it; to keep a table or a column under another name, give it `renamed_from`",
            ),
            SchemaError::Step { error, unenforced, .. } if error.is_fatal() => {
                unenforced.iter().for_each(|constraint| super::warn(&format!("not in force: {constraint}")));
                error.unfinished(CONTINUE)
            }
            SchemaError::Step { .. } => refused.unfinished(CONTINUE),
            SchemaError::Check { .. } => refused.unfinished("nothing was changed"),
            _ => refused,
        }
    }
}
