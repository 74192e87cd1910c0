//! Runs the containers of a restore as processes, with their scripts and variables as the API server has them.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use base64::prelude::{BASE64_STANDARD, Engine};
use photondb_test_support::{Process, free_port, server_binary};
use serde_json::Value;
use tempfile::TempDir;

use super::control_plane::{ControlPlane, isolated, wait};
use super::releases::IMAGE;
use super::{chart, text};

/// The files and the addresses of a release's pods.
struct Pods<'a> {
    plane: &'a ControlPlane,
    name: String,
    folder: TempDir,
    /// The ports that replace those of the services: for drivers, for HTTP and for the backups.
    ports: [u16; 3],
}

impl<'a> Pods<'a> {
    /// Installs a release, and takes a backup into `backups`.
    fn install(plane: &'a ControlPlane, release: &str, settings: &str, backups: &str) -> Self {
        text(plane.helm(&format!("install {release}"), &chart(), &format!("{IMAGE},{settings}")));
        let (name, folder) = (format!("{release}-photondb"), TempDir::new().expect("a folder"));
        let pods = Self { plane, name, folder, ports: [(); 3].map(|()| free_port().expect("a port")) };
        let secrets = plane.get(&format!("secrets -l app.kubernetes.io/instance={release}"));
        for secret in secrets["items"].as_array().expect("a list") {
            let kind = string(&secret["metadata"]["name"]).rsplit('-').next().expect("a name");
            fs::create_dir_all(pods.path(&format!("secrets/{kind}"))).expect("a folder");
            for (key, value) in secret["data"].as_object().expect("data") {
                let content = BASE64_STANDARD.decode(string(value)).expect("Base64");
                fs::write(pods.path(&format!("secrets/{kind}/{key}")), content).expect("written");
            }
        }
        fs::create_dir(pods.path("source")).expect("a folder");
        pods.photondb(&["query", "--data-dir=source", "r.tableCreate('films')"]);
        pods.photondb(&["backup", "--data-dir=source", "--into", backups]);
        pods
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn photondb(&self, arguments: &[&str]) -> String {
        text(isolated(server_binary(), self.folder.path()).args(arguments).output().expect("it runs"))
    }

    fn command(&self, container: &Value, pod: u32) -> Command {
        let (name, root, [driver, http, backups]) = (&self.name, self.folder.path().display(), self.ports);
        let replacements = [
            ("/data/".to_owned(), format!("{root}/data/")),
            ("/secrets/".to_owned(), format!("{root}/secrets/")),
            ("/backups".to_owned(), format!("{root}/backups")),
            ("$address:8080".to_owned(), format!("127.0.0.1:{backups}")),
            ("--addr=:8080".to_owned(), format!("--addr=127.0.0.1:{backups}")),
            (format!("{name}-restore 8080"), format!("127.0.0.1 {backups}")),
            (format!("{name}-restore:8080"), format!("127.0.0.1:{backups}")),
            (format!("{name} 28015"), format!("127.0.0.1 {driver}")),
            (format!("{name}:8080"), format!("127.0.0.1:{http}")),
        ];
        let local = |word: &Value| {
            let word =
                replacements.iter().fold(string(word).to_owned(), |word, (from, to)| word.replace(from, to));
            assert!(!word.contains(name), "a host remains in {word}");
            word
        };
        let words = [&container["command"], &container["args"]].map(|words| words.as_array().expect("words"));
        let words: Vec<String> = words.into_iter().flatten().map(local).collect();
        let mut command = isolated(&words[0], self.folder.path());
        for variable in container["env"].as_array().expect("variables") {
            command.env(string(&variable["name"]), variable["value"].as_str().unwrap_or_default());
        }
        command.args(&words[1..]).env("POD_NAME", format!("{name}-{pod}")).stdout(Stdio::null());
        command.envs([
            ("AWS_ACCESS_KEY_ID", "test-key-id"),
            ("AWS_SECRET_ACCESS_KEY", "test-secret-key"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ]);
        if words[0] == "bash" {
            command.env("PATH", self.programs());
        }
        command
    }

    fn start_job(&self) -> Process {
        let jobs = self
            .plane
            .get(&format!("jobs -l app.kubernetes.io/instance={}", self.name.replace("-photondb", "")));
        let container = &jobs["items"][0]["spec"]["template"]["spec"]["containers"][0];
        Process::spawn_group(self.command(container, 0).stderr(Stdio::null())).expect("it starts")
    }

    fn servers(&self) -> Value {
        self.plane.get(&format!("statefulset {}", self.name))["spec"]["template"]["spec"].clone()
    }

    fn start_init_container(&self, pod: u32) -> Process {
        Process::spawn(&mut self.command(&self.servers()["initContainers"][0], pod)).expect("it starts")
    }

    /// As in the image, there are no other programs than bash and photondb.
    fn programs(&self) -> PathBuf {
        let programs = self.path("bin");
        if fs::create_dir(&programs).is_ok() {
            std::os::unix::fs::symlink(server_binary(), programs.join("photondb")).expect("a link");
            std::os::unix::fs::symlink("/bin/bash", programs.join("bash")).expect("a link");
        }
        programs
    }

    /// Whether the first server would be allowed to found a cluster.
    fn may_found(&self) -> bool {
        let mut container = self.servers()["containers"][0].clone();
        let script =
            string(&container["args"][0]).replace("exec photondb serve", "test \"$PHOTONDB_FOUND_IF_ALONE\"");
        container["args"][0] = script.into();
        self.command(&container, 0).status().expect("it runs").success()
    }

    fn restore_with_tls(&self) {
        let tls = self.path("secrets/tls").display().to_string();
        self.restore(&[&format!("--tls-cert={tls}/tls.crt"), &format!("--tls-key={tls}/tls.key")]);
    }

    /// Restores the first volume, and starts a server with it. Returns when the job has ended.
    fn restore(&self, arguments: &[&str]) -> Process {
        let mut first = self.start_init_container(0);
        succeeds(&mut self.start_init_container(1));
        assert!(first.status().is_none() && !self.may_found());
        let mut job = self.start_job();
        wait("the restore", || first.status().or_else(|| job.status()));
        assert!(first.status().is_some_and(|status| status.success()), "{:?}", job.status());
        assert!(job.status().is_none() && self.may_found());
        assert!(self.photondb(&["query", "--data-dir=data/photondb", "r.tableList()"]).contains("films"));
        // The pod is restarted.
        succeeds(&mut self.start_init_container(0));
        let [driver, http, _] = self.ports;
        let mut serve = isolated(server_binary(), self.folder.path());
        serve.args(["serve", "--directory=data/photondb", "--bind=127.0.0.1"]).args(arguments);
        serve.args([format!("--driver-port={driver}"), format!("--http-port={http}")]);
        let server = Process::spawn(serve.stdout(Stdio::null()).stderr(Stdio::null())).expect("it starts");
        succeeds(&mut job);
        server
    }
}

fn string(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn succeeds(process: &mut Process) {
    assert!(wait("a container", || process.status()).success());
}

pub fn from_a_claim(plane: &ControlPlane) {
    let pods = Pods::install(plane, "claim", "restore.existingClaim=old", "backups");
    // Only one node could mount it.
    assert!(!pods.servers()["volumes"].to_string().contains("persistentVolumeClaim"));
    let _cluster = pods.restore(&[]);

    // The first server loses its volume later.
    fs::rename(pods.path("data"), pods.path("lost")).expect("renamed");
    succeeds(&mut pods.start_init_container(0));
    assert!(!pods.path("data").exists() && !pods.may_found());
}

pub fn from_a_claim_with_tls(plane: &ControlPlane) {
    Pods::install(plane, "secure", "restore.existingClaim=old,tls.selfSigned=true", "backups")
        .restore_with_tls();
}

pub fn from_a_bucket_with_tls(plane: &ControlPlane) {
    let address = format!("127.0.0.1:{}", free_port().expect("a port"));
    let settings = format!("restore.bucket=bucket/db,s3.endpoint=http://{address},tls.selfSigned=true");
    let pods = Pods::install(plane, "bucket", &settings, "s3/bucket/db");
    let mut s3 = isolated("rclone", pods.folder.path());
    s3.args(["serve", "s3", "s3", "--auth-key=test-key-id,test-secret-key", "--addr", &address])
        .stderr(Stdio::null());
    let _s3 = Process::spawn(&mut s3).expect("it starts");
    wait("the bucket", || std::net::TcpStream::connect(&address).ok());
    pods.restore_with_tls();
}
