//! A cluster with a continuous backup, whose clocks can be set.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use photondb_test_support::{Cluster, Server, ServerOptions};
use serde_json::Value;

use crate::continuous_backup::{metric, now_ms, photondb, printed, wait};

pub struct Site {
    folder: PathBuf,
    cluster: Cluster,
    clock_error: File,
    /// The argument for the key file, if the data is encrypted.
    keys: Vec<String>,
}

impl Site {
    pub fn start(folder: &Path, features: &super::Features) -> Self {
        let path = |name: &str| folder.join(name).display().to_string();
        fs::write(path("clock.c"), include_str!("clock.c")).expect("written");
        let compiled =
            Command::new("cc").args(["-shared", "-fPIC", "-o", &path("clock.so"), &path("clock.c")]).status();
        assert!(compiled.expect("a C compiler").success());
        let clock_error = File::create(path("clock")).expect("created");
        clock_error.set_len(8).expect("extended");

        let mut keys = Vec::new();
        if features.is_encrypted {
            assert!(photondb(&["encryption", "new-key", &path("keys")], &[]).status.success());
            keys.push(format!("--encryption-key-file={}", path("keys")));
        }

        let mut arguments = vec![
            format!("--backup-to={}", path("backups")),
            format!("--backup-full-after={}", f64::from(features.full_after_seconds) / 86_400.0),
            format!("--storage-root={}", path("cold")),
            "--postgres-port=0".to_owned(),
        ];
        arguments.extend(keys.clone());
        let environment =
            vec![("LD_PRELOAD".into(), path("clock.so")), ("CLOCK_ERROR_FILE".into(), path("clock"))];
        let options = ServerOptions { arguments, environment, http: true, program: None };
        let cluster = Cluster::start_with(folder, &options).expect("starts");
        Self { folder: folder.to_owned(), cluster, clock_error, keys }
    }

    pub fn set_clock_error(&self, seconds: i64) {
        self.clock_error.write_all_at(&seconds.to_ne_bytes(), 0).expect("written");
    }

    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        self.cluster.members.iter().filter_map(|member| member.server.as_ref())
    }

    pub fn server(&self) -> &Server {
        self.servers().next().expect("one runs")
    }

    /// Repeats a statement until it is acknowledged, because a busy machine has elections at any time.
    pub fn execute(&self, statement: &str) {
        let port = self.server().postgres_port().expect("SQL is on");
        let address = format!("host=127.0.0.1 port={port} user=admin dbname=test");
        wait(statement, || {
            let result = postgres::Client::connect(&address, postgres::NoTls)
                .and_then(|mut client| client.batch_execute(statement));
            result.inspect_err(|error| println!("{error:?}")).ok()
        });
    }

    /// The same for ReQL.
    pub fn run(&self, query: &str) {
        let address = format!("127.0.0.1:{}", self.server().port());
        wait(query, || photondb(&["query", "-c", &address, query], &[]).status.success().then_some(()));
    }

    /// Ends the leader with a signal, and starts it again when another one sends the backup.
    pub fn fail_over(&mut self, signal: &str) {
        let leader = self.cluster.leader().expect("a leader");
        self.assert_no_check_has_failed();
        self.cluster.members[leader].server.take().expect("runs").stop(signal).expect("ends");
        wait("a leader", || self.servers().find_map(|server| metric(server, "lag_seconds")));

        self.cluster.members[leader].start().expect("starts");
        self.cluster.wait_until_ready(3).expect("catches up");
    }

    /// Waits until the metric says that the present can be restored, and returns that time. The clock must be right.
    pub fn wait_for_backup(&self) -> u64 {
        let start_ms = now_ms();
        let covered_ms = |server| Some((metric(server, "timestamp_seconds")? * 1000.0).round() as u64);
        wait("the backup", || {
            self.servers().filter_map(covered_ms).find(|time_ms| (start_ms..=now_ms()).contains(time_ms))
        })
    }

    fn assert_no_check_has_failed(&self) {
        for output in self.servers().map(Server::output) {
            assert!(!output.contains("an internal check failed"), "{output}");
        }
    }

    /// Leaves only the backup.
    pub fn destroy(&mut self) {
        self.assert_no_check_has_failed();
        for member in &mut self.cluster.members {
            member.server = None;
        }
        fs::remove_dir_all(self.folder.join("cold")).ok();
    }

    /// Restores a moment, checks the directory and runs a query there. The error is that of a refused restore.
    pub fn ask_restored(&self, time_ms: u64, query: &str) -> Result<Value, String> {
        let folder = tempfile::tempdir_in(&self.folder).expect("a folder");
        let data = folder.path().display().to_string();
        let backups = self.folder.join("backups").display().to_string();
        let restored =
            photondb(&["restore", &backups, "--data-dir", &data, "--to", &time_text(time_ms)], &self.keys);
        if !restored.status.success() {
            return Err(String::from_utf8_lossy(&restored.stderr).into_owned());
        }

        let checked = photondb(&["check", &data], &self.keys);
        assert!(checked.status.success(), "{time_ms}: {}", String::from_utf8_lossy(&checked.stdout));
        Ok(printed(photondb(&["query", "--data-dir", &data, "-o", "json", query], &self.keys)))
    }
}

fn time_text(time_ms: u64) -> String {
    let date = Command::new("date")
        .args(["-u", "-d", &format!("@{}", time_ms / 1000), "+%FT%T"])
        .output()
        .expect("it runs");
    format!("{}.{:03}Z", String::from_utf8_lossy(&date.stdout).trim(), time_ms % 1000)
}
