//! The official drivers, which are downloaded once into the build folder.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use crate::{SupportError, target_root, while_doing};

const PYTHON_DRIVER: &str = "rethinkdb==2.4.10.post1";
const JAVASCRIPT_PACKAGES: [&str; 2] = ["rethinkdb@2.4.2", "vega-datasets@3.2.1"];
/// These names must change with the lists above, so that outdated downloads are not used.
const PYTHON_FOLDER: &str = "python-2.4.10.post1";
const JAVASCRIPT_FOLDER: &str = "javascript-2.4.2-3.2.1";

/// Allows only one download at a time in this process.
static FETCHING: Mutex<()> = Mutex::new(());

/// Python packages: the driver or others.
#[derive(Debug, Clone)]
pub struct PythonClient {
    folder: PathBuf,
}

impl PythonClient {
    /// Downloads the driver with pip if it is missing.
    pub fn fetch() -> Result<Self, SupportError> {
        Self::fetch_packages(PYTHON_FOLDER, &[PYTHON_DRIVER])
    }

    /// Downloads other packages (`name==version`) into their own folder, whose name must change
    /// with the versions.
    pub fn fetch_packages(folder: &str, packages: &[&str]) -> Result<Self, SupportError> {
        let folder = fetched(folder, |folder| {
            let mut pip = Command::new("python3");
            pip.args(["-m", "pip", "install", "--quiet", "--no-input", "--disable-pip-version-check"]);
            pip.arg("--target").arg(folder).args(packages);
            run("pip (python3 -m pip)", pip)
        })?;
        Ok(Self { folder })
    }

    /// The folder that contains the packages, and their programs in `bin`.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns a `python3` command that can import the packages.
    pub fn command(&self) -> Command {
        let mut command = Command::new("python3");
        command.env("PYTHONPATH", &self.folder).env("PYTHONDONTWRITEBYTECODE", "1");
        command
    }
}

/// npm packages: the JavaScript driver and data sets, or others.
#[derive(Debug, Clone)]
pub struct JavascriptClient {
    folder: PathBuf,
}

impl JavascriptClient {
    /// Downloads the packages with npm if they are missing.
    pub fn fetch() -> Result<Self, SupportError> {
        Self::fetch_packages(JAVASCRIPT_FOLDER, &JAVASCRIPT_PACKAGES)
    }

    /// Downloads other packages (`name@version`) into their own folder, whose name must change with
    /// the versions.
    pub fn fetch_packages(folder: &str, packages: &[&str]) -> Result<Self, SupportError> {
        let folder = fetched(folder, |folder| {
            std::fs::write(folder.join("package.json"), "{\"private\":true}")
                .map_err(while_doing("write package.json"))?;
            let mut npm = Command::new("npm");
            npm.current_dir(folder).args(["install", "--no-audit", "--no-fund", "--ignore-scripts"]);
            npm.args(packages);
            run("npm", npm)
        })?;
        Ok(Self { folder })
    }

    /// Downloads the packages in the `package-lock.json` of a project, into a folder whose name
    /// depends on that file.
    pub fn fetch_locked(name: &str, project: &Path) -> Result<Self, SupportError> {
        let lock =
            std::fs::read(project.join("package-lock.json")).map_err(while_doing("read a lock file"))?;
        let folder = fetched(&format!("{name}-{:016x}", fingerprint(&lock)), |folder| {
            for file in ["package.json", "package-lock.json"] {
                std::fs::copy(project.join(file), folder.join(file))
                    .map_err(while_doing("copy a project's packages"))?;
            }
            let mut npm = Command::new("npm");
            npm.current_dir(folder).args(["ci", "--no-audit", "--no-fund", "--ignore-scripts"]);
            run("npm", npm)
        })?;
        Ok(Self { folder })
    }

    /// Returns a `node` command that can import the packages.
    pub fn command(&self) -> Command {
        let mut command = Command::new("node");
        command.env("NODE_PATH", self.folder.join("node_modules"));
        command
    }

    /// The folder that contains `node_modules`.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns a file of the data sets.
    pub fn dataset(&self, name: &str) -> PathBuf {
        self.folder.join("node_modules/vega-datasets/data").join(name)
    }
}

/// Computes an FNV-1a hash.
fn fingerprint(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// Returns the folder `name` in the downloads. If it does not exist, `fill` creates its contents.
///
/// They are created in a temporary folder that is then renamed, so that interrupted downloads and
/// tests in parallel leave no incomplete folder.
fn fetched(
    name: &str,
    fill: impl FnOnce(&Path) -> Result<(), SupportError>,
) -> Result<PathBuf, SupportError> {
    let _one = FETCHING.lock().unwrap_or_else(PoisonError::into_inner);
    let downloads = target_root().join("clients");
    let folder = downloads.join(name);
    if folder.is_dir() {
        return Ok(folder);
    }
    std::fs::create_dir_all(&downloads).map_err(while_doing("create the downloads' folder"))?;
    let draft = tempfile::tempdir_in(&downloads).map_err(while_doing("create a temporary folder"))?;
    fill(draft.path())?;
    match std::fs::rename(draft.path(), &folder) {
        Err(error) if !folder.is_dir() => Err(while_doing("move a download into place")(error)),
        _ => Ok(folder),
    }
}

fn run(program: &'static str, mut command: Command) -> Result<(), SupportError> {
    let output = command.output().map_err(while_doing(program))?;
    if output.status.success() {
        return Ok(());
    }
    let text = [output.stdout, output.stderr].concat();
    Err(SupportError::Program { program, output: String::from_utf8_lossy(&text).into_owned() })
}
