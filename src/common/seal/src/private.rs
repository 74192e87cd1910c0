//! Files and directories that other users of the machine cannot read.
//!
//! The group gets the access that the enclosing directory gives it, and others get none. The umask can take more away. It is
//! never changed, because it belongs to the program that embeds a database. Existing files keep their modes.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

const OWNER: u32 = 0o700;
const GROUP: u32 = 0o070;
const OTHERS: u32 = 0o007;
const READ_WRITE: u32 = 0o666;
const SET_GROUP_ID: u32 = 0o2000;

/// The options for writing a file in a directory, which give it its mode if they create it.
pub fn file_options(directory: &Path) -> OpenOptions {
    let mut options = system::file_options(inherited(mode_at(directory)) & READ_WRITE);
    options.write(true);
    options
}

/// Creates or truncates a file.
pub fn create_file(path: &Path) -> io::Result<File> {
    file_options(path.parent().unwrap_or(path)).create(true).truncate(true).open(path)
}

/// Creates a directory and its missing parents anywhere, such as in a home directory that everyone can list. So the group
/// only gets access if the existing parent is shared with it on purpose.
pub fn create_directories(path: &Path) -> io::Result<()> {
    system::directory_builder(inherited_if_shared(mode_at(path))).recursive(true).create(path)
}

/// The same inside a directory that exists for our files, whose group always keeps its access.
pub fn create_subdirectories(path: &Path) -> io::Result<()> {
    system::directory_builder(inherited(mode_at(path))).recursive(true).create(path)
}

/// Takes from a new file or directory the access that [`create_directories`] would not give in its parent.
pub fn restrict(file: &File, parent: &Path) {
    // Not all file systems have modes.
    drop(system::retain_mode(file, inherited_if_shared(mode_at(parent)) | SET_GROUP_ID));
}

/// The mode of a path, or of its nearest parent that exists.
fn mode_at(path: &Path) -> u32 {
    Path::new(".").join(path).ancestors().find_map(system::mode).unwrap_or(OWNER)
}

fn inherited(parent_mode: u32) -> u32 {
    OWNER | (parent_mode & GROUP)
}

fn inherited_if_shared(parent_mode: u32) -> u32 {
    let favours_group = ((parent_mode & GROUP) >> 3) > (parent_mode & OTHERS);
    // Kubernetes marks the volumes of an `fsGroup` in this way.
    let passes_group_on = parent_mode & SET_GROUP_ID != 0;
    if favours_group || passes_group_on { inherited(parent_mode) } else { OWNER }
}

#[cfg(unix)]
mod system {
    use std::fs::Permissions;
    use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};

    use super::{DirBuilder, File, OpenOptions, Path, io};

    pub fn mode(path: &Path) -> Option<u32> {
        Some(path.metadata().ok()?.mode())
    }

    pub fn file_options(mode: u32) -> OpenOptions {
        File::options().mode(mode).clone()
    }

    pub fn directory_builder(mode: u32) -> DirBuilder {
        let mut builder = DirBuilder::new();
        builder.mode(mode);
        builder
    }

    pub fn retain_mode(file: &File, mask: u32) -> io::Result<()> {
        file.set_permissions(Permissions::from_mode(file.metadata()?.mode() & mask))
    }
}

/// WebAssembly has no modes.
#[cfg(not(unix))]
mod system {
    use super::{DirBuilder, File, OpenOptions, Path, io};

    pub fn mode(_path: &Path) -> Option<u32> {
        None
    }

    pub fn file_options(_mode: u32) -> OpenOptions {
        File::options()
    }

    pub fn directory_builder(_mode: u32) -> DirBuilder {
        DirBuilder::new()
    }

    pub fn retain_mode(_file: &File, _mask: u32) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
