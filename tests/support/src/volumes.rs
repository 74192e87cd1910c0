//! Small file systems for tests that fill a disk.

use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::{SupportError, while_doing};

/// Small file systems in memory. They are mounted in a namespace, which needs no privileges and ends with its process.
#[derive(Debug)]
pub struct Volumes {
    holder: Child,
    /// The folder that contains them, as seen from outside the namespace.
    pub folder: PathBuf,
    _empty: TempDir,
}

impl Volumes {
    /// Mounts one for each name. Needs Linux with user namespaces.
    pub fn mount(names: &[&str], size_mb: u64) -> Result<Self, SupportError> {
        let empty = TempDir::new().map_err(while_doing("create a folder"))?;
        let script = format!(
            r#"for name; do mkdir "$name" && mount -t tmpfs -o size={size_mb}m none "$name" || exit; done; echo ready; cat"#
        );
        let mut command = Command::new("unshare");
        command
            .args(["--map-root-user", "--mount", "sh", "-c", &script, "sh"])
            .args(names)
            .current_dir(empty.path());
        let mut holder = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(while_doing("start `unshare`"))?;
        let output = holder.stdout.take();
        let folder = Path::new("/proc").join(holder.id().to_string()).join("cwd");
        let volumes = Self { holder, folder, _empty: empty };
        let line = output.and_then(|output| BufReader::new(output).lines().next());
        line.unwrap_or(Err(io::ErrorKind::UnexpectedEof.into()))
            .map_err(while_doing("mount a file system"))?;
        Ok(volumes)
    }
}

impl Drop for Volumes {
    fn drop(&mut self) {
        // This closes its input, at whose end it exits.
        self.holder.wait().ok();
    }
}
