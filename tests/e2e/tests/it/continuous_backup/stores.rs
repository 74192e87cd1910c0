//! Destinations that can be taken down: a directory, and SeaweedFS on loopback.

use std::fs::{self, File};
use std::io;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;

use photondb_test_support::{Process, free_port, installed_program};
use serde_json::json;

use super::{request, wait};

pub const SECRET: &str = "the-secret-of-a-test";

/// The connections of a relay. `None` while it is down.
type Connections = Arc<Mutex<Option<Vec<TcpStream>>>>;

pub enum Store {
    Directory(PathBuf),
    SeaweedFs { relay_port: u16, connections: Connections, _process: Process },
}

impl Store {
    pub fn directory(folder: &Path) -> Self {
        let link = folder.join("store");
        fs::create_dir(folder.join("files")).expect("created");
        point(&link, &folder.join("files"));
        Self::Directory(link)
    }

    pub fn seaweedfs(folder: &Path) -> Self {
        let folder = folder.join("weed");
        fs::create_dir(&folder).expect("created");
        let keys = json!({"accessKey": "tester", "secretKey": SECRET});
        let identity =
            json!({"name": "tester", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]});
        fs::write(folder.join("s3.json"), json!({"identities": [identity]}).to_string()).expect("written");
        let mut command = Command::new(installed_program("seaweedfs", "weed"));
        command.current_dir(&folder).env_clear().env("HOME", &folder);
        command.env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1");
        command.args(["server", "-s3", "-ip=127.0.0.1", "-master.telemetry=false", "-s3.config=s3.json"]);
        command.args(["-dir=.", "-s3.port.iceberg=0", "-master.peers=none", "-volume.max=32"]);
        command.args([
            "-volume.minFreeSpace=0",
            "-filer.localSocket=filer.socket",
            "-s3.localSocket=s3.socket",
        ]);
        let [s3_port, filer_port, ..] = ["s3", "filer", "master", "volume"].map(|part| {
            let [port, grpc_port] = [free_port(), free_port()].map(|port| port.expect("a port"));
            command.args([format!("-{part}.port={port}"), format!("-{part}.port.grpc={grpc_port}")]);
            port
        });
        let log = File::create(folder.join("log")).expect("created");
        command.stdout(log.try_clone().expect("shared")).stderr(log);
        let process = Process::spawn(&mut command).expect("SeaweedFS starts");
        // A new server accepts one upload, and refuses others for about 15 seconds.
        for target in ["PUT /warm-up", "PUT /warm-up", "POST /buckets/files/"] {
            let body = if target.starts_with("PUT") { "1" } else { "" };
            wait(target, || request(filer_port, target, body));
        }
        wait("the port for S3", || TcpStream::connect(("127.0.0.1", s3_port)).ok());
        let connections = Arc::new(Mutex::new(Some(Vec::new())));
        Self::SeaweedFs {
            relay_port: relay(s3_port, Arc::clone(&connections)),
            connections,
            _process: process,
        }
    }

    /// The directory or URL, followed by the flags that it needs.
    pub fn arguments(&self) -> Vec<String> {
        match self {
            Self::Directory(path) => vec![path.display().to_string()],
            Self::SeaweedFs { relay_port, .. } => {
                let endpoint = format!("http://127.0.0.1:{relay_port}");
                let keys =
                    json!({"access_key_id": "tester", "secret_access_key": SECRET, "endpoint": endpoint});
                vec!["s3://files/shop".to_owned(), format!("--backup-credentials={keys}")]
            }
        }
    }

    /// Makes it fail while some work runs.
    pub fn outage(&self, meanwhile: impl FnOnce()) {
        match self {
            // A link is replaced in one step, so the server never finds the path free.
            Self::Directory(path) => {
                let target = fs::read_link(path).expect("a link");
                let file = path.with_extension("file");
                fs::write(&file, "").expect("written");
                point(path, &file);
                meanwhile();
                point(path, &target);
            }
            Self::SeaweedFs { connections, .. } => {
                for stream in connections.lock().expect("no panic").take().into_iter().flatten() {
                    drop(stream.shutdown(Shutdown::Both));
                }
                meanwhile();
                *connections.lock().expect("no panic") = Some(Vec::new());
            }
        }
    }
}

fn point(link: &Path, target: &Path) {
    let draft = link.with_extension("link");
    std::os::unix::fs::symlink(target, &draft).expect("linked");
    fs::rename(draft, link).expect("renamed");
}

/// Passes connections on to a port. Returns its own.
fn relay(port: u16, connections: Connections) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
    let own_port = listener.local_addr().expect("an address").port();
    let connect = move |client: TcpStream| -> io::Result<()> {
        let mut connections = connections.lock().expect("no panic");
        let Some(open) = connections.as_mut() else { return Ok(()) };
        let service = TcpStream::connect(("127.0.0.1", port))?;
        open.push(client.try_clone()?);
        for (mut from, mut to) in [(client.try_clone()?, service.try_clone()?), (service, client)] {
            thread::spawn(move || {
                drop(io::copy(&mut from, &mut to));
                drop(to.shutdown(Shutdown::Both));
            });
        }
        Ok(())
    };
    thread::spawn(move || listener.incoming().for_each(|client| drop(client.and_then(&connect))));
    own_port
}
