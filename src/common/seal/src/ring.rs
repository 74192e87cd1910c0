//! Key files.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::key::{KEY_BYTES, Key, OVERHEAD_BYTES};
use crate::stream::MAGIC;

/// The length of a key that another one has sealed.
pub const WRAPPED_KEY_BYTES: usize = KEY_BYTES + OVERHEAD_BYTES;
const WRAPPING: &[u8] = b"key";
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The keys of a key file. The first one seals, and all of them open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRing {
    /// Never empty.
    keys: Arc<[Key]>,
    /// Without links.
    path: Option<Arc<Path>>,
}

/// The error for encrypted data without a key file.
pub fn missing_key() -> io::Error {
    io::Error::other("it is encrypted, but no encryption key file was given")
}

/// The error for plain data with a key file.
pub fn needless_key() -> io::Error {
    io::Error::other(
        "it is not encrypted, but an encryption key file was given; `photondb encryption convert` encrypts a directory",
    )
}

impl KeyRing {
    /// Reads a key file, which may be a pipe.
    pub fn read(path: &Path) -> io::Result<Self> {
        let ring = read_limited(path).and_then(|bytes| Self::parse(&bytes));
        let ring = ring.map_err(|error| unusable(path, &error))?;
        Ok(Self { path: path.canonicalize().ok().map(Into::into), ..ring })
    }

    /// Parses a key file: 64 hexadecimal digits in each line that is neither empty nor a comment.
    pub fn parse(bytes: &[u8]) -> io::Result<Self> {
        let keys = parse_lines(&decode(bytes))?;
        if keys.is_empty() {
            return Err(io::Error::other("it has no key; `photondb encryption new-key` adds one"));
        }
        Ok(Self { keys: keys.into(), path: None })
    }

    /// Writes the keys in the form of a key file, for a child process. The original may be a pipe, or may have changed.
    pub fn export(&self, out: &mut dyn io::Write) -> io::Result<()> {
        for key in self.keys.iter() {
            writeln!(out, "{}", hex::encode(key.as_bytes()))?;
        }
        Ok(())
    }

    /// Puts a random key before those of a file, atomically, or creates the file. Returns the number of its keys.
    pub fn add_key(path: &Path) -> io::Result<usize> {
        prepend_key(&resolved(path)?).map_err(|error| unusable(path, &error))
    }

    /// Fails if the key file is inside a directory, because it would be stolen with that.
    pub fn check_outside(&self, directory: &Path) -> io::Result<()> {
        match (&self.path, directory.canonicalize()) {
            (Some(path), Ok(directory)) if path.starts_with(&directory) => Err(io::Error::other(format!(
                "the encryption key file {} is inside the directory that it should protect; move it elsewhere",
                path.display()
            ))),
            _ => Ok(()),
        }
    }

    /// Seals a key with the first one.
    pub fn wrap_key(&self, key: &Key) -> Vec<u8> {
        self.keys[0].seal(WRAPPING, key.as_bytes())
    }

    /// Opens a key that any of them has sealed.
    pub fn unwrap_key(&self, wrapped: &[u8]) -> io::Result<Key> {
        let key = self.keys.iter().find_map(|key| Key::from_bytes(&key.open(WRAPPING, wrapped)?));
        key.ok_or_else(|| io::Error::other("it needs an encryption key that the key file does not contain"))
    }

    /// Fails unless they open what other keys seal.
    pub fn check_opens(&self, other: &Self) -> io::Result<()> {
        self.unwrap_key(&other.wrap_key(&Key::random())).map(drop)
    }

    /// Whether the first one has sealed a file.
    pub fn has_sealed(&self, file: &[u8]) -> bool {
        file.strip_prefix(MAGIC)
            .and_then(|rest| rest.get(..WRAPPED_KEY_BYTES))
            .is_some_and(|key| self.is_current(key))
    }

    /// Which of them has sealed a file that begins with these bytes, counted from 1.
    pub fn number_for(&self, file: &[u8]) -> Option<usize> {
        let wrapped = file.strip_prefix(MAGIC)?.get(..WRAPPED_KEY_BYTES)?;
        self.keys.iter().position(|key| key.open(WRAPPING, wrapped).is_some()).map(|index| index + 1)
    }

    /// Whether the first one has sealed a key.
    pub fn is_current(&self, wrapped: &[u8]) -> bool {
        self.keys[0].open(WRAPPING, wrapped).is_some()
    }
}

fn unusable(path: &Path, error: &io::Error) -> io::Error {
    if parse_key(path.to_string_lossy().trim()).is_some() {
        return io::Error::other("the name of an encryption key file is needed, not the key itself");
    }
    io::Error::new(error.kind(), format!("cannot use the encryption key file {}: {error}", path.display()))
}

fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)? as u64 == FILE_BYTES_MAX {
        return Err(io::Error::other("it is too large for a list of keys"));
    }
    Ok(bytes)
}

/// The text of a file as editors and shells save it, with `\n` between its lines.
fn decode(bytes: &[u8]) -> String {
    // Invalid bytes are harmless in a comment, and make any other line invalid.
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);
    text.replace("\r\n", "\n").replace('\r', "\n")
}

fn parse_lines(text: &str) -> io::Result<Vec<Key>> {
    let mut keys = Vec::new();
    for (line, number) in text.lines().zip(1..) {
        let digits = line.split('#').next().unwrap_or_default().trim();
        if !digits.is_empty() {
            let invalid = || io::Error::other(format!("line {number} is not a key of 64 hexadecimal digits"));
            keys.push(parse_key(digits).ok_or_else(invalid)?);
        }
    }
    Ok(keys)
}

fn parse_key(text: &str) -> Option<Key> {
    Key::from_bytes(&hex::decode(text).ok()?)
}

fn resolved(path: &Path) -> io::Result<PathBuf> {
    path.canonicalize().or_else(|_| std::path::absolute(path))
}

fn prepend_key(path: &Path) -> io::Result<usize> {
    let parent = path.parent().unwrap_or(path);
    let folder = File::open(parent)?;
    // Of two commands at once, one would lose its key. Not all file systems have locks.
    drop(folder.lock());
    let mut draft = tempfile::NamedTempFile::new_in(parent)?;
    let old = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        Err(error) => return Err(error),
        Ok(old) if !old.is_file() => return Err(io::Error::other("it is not a regular file")),
        #[cfg(not(unix))]
        Ok(_) => return Err(ErrorKind::Unsupported.into()),
        #[cfg(unix)]
        Ok(old) => {
            use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
            // The server's user must still be able to read what an administrator writes.
            let is_for_group = old.mode() & 0o044 == 0o040;
            if is_for_group || old.uid() != draft.as_file().metadata()?.uid() {
                fchown(draft.as_file(), Some(old.uid()), Some(old.gid()))?;
            }
            if is_for_group {
                draft.as_file().set_permissions(fs::Permissions::from_mode(0o640))?;
            }
            decode(&read_limited(path)?)
        }
    };
    let count = parse_lines(&old)?.len() + 1;
    let digits = hex::encode(Key::random().as_bytes());
    write!(draft, "{digits}\n{old}")?;
    draft.as_file().sync_all()?;
    draft.persist(path)?;
    folder.sync_all()?;
    Ok(count)
}
