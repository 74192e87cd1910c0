//! A user's empty project, and a repository with the current files of the checkout.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_conformance::{ExpectedFailures, VectorFile, run_on};
use photondb_test_support::{Process, Script, artifacts, target_root, workspace_root};
use tempfile::TempDir;

const ARTIFACTS: &str = "PHOTONDB_ARTIFACTS";
const TAG: &str = concat!("v", env!("CARGO_PKG_VERSION"));
/// What the packages are made from, unless they are compiled.
const SOURCES: [&str; 5] = ["bindings", "Cargo.toml", "LICENSE", "README.md", "package.json"];
const SAMPLED_ANSWERS: [&str; 7] =
    ["changefeeds/point", "control", "datum/", "math_logic/", "matrix/wire", "mutation/insert", "times/"];

pub struct Project {
    folder: TempDir,
    /// For the repository and the packed files.
    scratch: TempDir,
}

/// Runs a program that must succeed, and returns its output.
#[track_caller]
pub fn run(command: &mut Command) -> String {
    let timeout = Duration::from_secs(if photondb_sample::is_long() { 3 * 3600 } else { 900 });
    let description = format!("{command:?}");
    let output = Script::new(std::mem::replace(command, Command::new("")), timeout).run().expect("it starts");
    assert!(output.success, "{description}\n{}\n{}", output.stdout, output.stderr);
    output.stdout
}

/// Writes an executable shell script.
pub fn write_script(path: &Path, commands: &str) {
    fs::write(path, format!("#!/bin/sh\n{commands}\n")).expect("written");
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("changed");
}

impl Project {
    pub fn new() -> Self {
        let project =
            Self { folder: TempDir::new().expect("a folder"), scratch: TempDir::new().expect("a folder") };
        let git = |arguments: &[&str]| {
            run(Command::new("git")
                .current_dir(workspace_root())
                .envs([("GIT_DIR", project.repository()), ("GIT_WORK_TREE", workspace_root())])
                .env("GIT_CONFIG_GLOBAL", "/dev/null")
                .env_remove("GIT_INDEX_FILE")
                .args(["-c", "user.name=Test", "-c", "user.email=test@example.com"])
                .args(arguments))
        };
        git(&["init"]);
        let paths: &[&str] = if photondb_sample::is_long() { &["."] } else { &SOURCES };
        git(&[&["add"], paths].concat());
        git(&["commit", "--message", "Test"]);
        git(&["tag", TAG]);
        project
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A command that runs in the project.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.folder).env_remove(ARTIFACTS);
        // Large packages would pile up in the user's caches.
        command.env("npm_config_cache", self.scratch.path().join("npm")).env("PIP_NO_CACHE_DIR", "1");
        command.envs([("npm_config_update_notifier", "false"), ("PIP_DISABLE_PIP_VERSION_CHECK", "1")]);
        command
    }

    fn repository(&self) -> PathBuf {
        self.scratch.path().join("photondb.git")
    }

    pub fn git_url(&self) -> String {
        format!("git+file://{}", self.repository().display())
    }

    /// The release script, for one kind of file.
    pub fn release_command(&self, kind: &str) -> Command {
        let mut command = Command::new("python3");
        command.current_dir(&self.scratch).env("GIT_DIR", self.repository());
        command.arg(workspace_root().join("packaging/release")).args([TAG, "--only", kind]);
        command
    }

    /// Makes the files of one kind with the release script.
    pub fn release(&self, kind: &str) -> Vec<PathBuf> {
        let printed = run(self
            .release_command(kind)
            .args(["--compression", "0", "--program"])
            .arg(artifacts().join("photondb"))
            .args(["--architecture", if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" }]));
        printed
            .lines()
            .map(|line| self.scratch.path().join(line.split(": ").next().expect("a name")))
            .collect()
    }

    /// The variable for an installation from git. In a sample it names built files, which are small because npm
    /// compresses slowly: the library is stripped, and the program is a script that starts the real one.
    pub fn build_variable(&self, library: &str) -> (&'static str, PathBuf) {
        if !photondb_sample::omits("compiling a package from its git URL") {
            return ("CARGO_TARGET_DIR", target_root().join("from-git"));
        }
        let folder = self.scratch.path();
        run(Command::new("strip").arg("-o").arg(folder.join(library)).arg(artifacts().join(library)));
        let real = artifacts().join("photondb").display().to_string().replace('\'', r"'\''");
        write_script(&folder.join("photondb"), &format!("exec '{real}' \"$@\""));
        (ARTIFACTS, folder.to_owned())
    }

    /// Copies the scripts for a language into the project.
    pub fn add_scripts(&self, language: &str) {
        run(self
            .command("cp")
            .arg("-R")
            .arg(format!("{}/{language}/.", env!("CARGO_MANIFEST_DIR")))
            .arg("."));
    }

    /// Runs examples as one script. It must print the comments that follow its printing statements.
    pub fn run_examples(&self, mut interpreter: Command, file: &str, examples: &[String]) {
        let script = examples.concat();
        fs::write(self.path(file), &script).expect("written");
        let printing = script.lines().filter(|line| line.contains("print(") || line.contains("console.log("));
        let comments = printing.filter_map(|line| line.split_once("  # ").or(line.split_once(" // ")));
        let expected: Vec<_> = comments.map(|(_, comment)| comment).collect();
        assert!(!expected.is_empty(), "there is no example for {file}");
        let folder = TempDir::new_in(&self.folder).expect("a folder");
        let printed = run(interpreter.current_dir(&folder).arg(self.path(file)));
        assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
    }

    /// Compares the recorded answers with those of a script that relays a port to its database.
    pub fn check_recorded_answers(&self, relay: &mut Command) {
        let mut relay = Process::spawn(relay).expect("it starts");
        let port = loop {
            if let Some(port) = fs::read_to_string(self.path("port")).ok().and_then(|text| text.parse().ok())
            {
                break port;
            }
            assert_eq!(relay.status(), None, "the relay has ended");
            std::thread::sleep(Duration::from_millis(20));
        };
        let folder = workspace_root().join("tests/conformance");
        let mut files = VectorFile::load_all(&folder.join("vectors")).expect("the vectors can be read");
        if photondb_sample::omits("most recorded answers through the package") {
            files.retain(|file| SAMPLED_ANSWERS.iter().any(|start| file.name.starts_with(start)));
        }
        let expected = ExpectedFailures::load(&folder.join("expected_failures.txt")).expect("a list");
        let report = run_on(port, &files);
        let checks =
            report.files.iter().flat_map(|file| file.checks.iter().map(move |check| (&file.name, check)));
        let failed: Vec<_> = checks
            .filter(|(file, check)| check.failure.is_some() && !expected.contains(file, check.n))
            .collect();
        assert!(failed.is_empty() && report.passes() > 500, "{} passed; {failed:#?}", report.passes());
    }
}

/// The blocks of code in a page that are in a language, and contain a text.
pub fn examples(page: &str, language: &str, text: &str) -> Vec<String> {
    let page = fs::read_to_string(workspace_root().join(page)).expect("the page exists");
    let blocks = page.split("```").skip(1).step_by(2).filter_map(|block| block.strip_prefix(language));
    blocks.filter(|block| block.contains(text)).map(str::to_owned).collect()
}
