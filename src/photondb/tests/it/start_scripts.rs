//! RethinkDB's flags, configuration files and data directories.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::time::{Duration, Instant};

use photondb_client::{Connection, Options};
use rustix::process::{Pid, Signal, kill_process};

use crate::support::{Ran, binary, ran};

const PORTS: &str = "--driver-port 0 --no-http-admin";

fn run(folder: &Path, line: &str) -> Ran {
    ran(binary(folder, &line.split(' ').collect::<Vec<_>>()), "")
}

/// Stops a server when it is dropped, and waits until that has removed its pid file.
struct Daemon<'a>(&'a Path);

impl Drop for Daemon<'_> {
    fn drop(&mut self) {
        let pid = fs::read_to_string(self.0).ok().and_then(|text| Pid::from_raw(text.trim().parse().ok()?));
        if pid.is_some_and(|pid| kill_process(pid, Signal::INT).is_ok()) {
            let end = Instant::now() + Duration::from_secs(60);
            while self.0.exists() && Instant::now() < end {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }
}

#[test]
fn the_command_of_an_init_script_starts_a_daemon() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let file = "\u{feff}# An instance\r\nbind=127.0.0.1\r\ndriver-port = 0 # any\r\nno-http-admin\r\ncores=2\r\ndirect-io\r\n\
        server-name=first\r\nserver-tag=a\r\nserver-tag=b\r\ninitial-password=a=b c\r\ntls-min-protocol=TLSv1.2\r\n";
    fs::write(folder.join("one.conf"), file).expect("writes");
    let owner = folder.metadata().expect("an owner");
    let start =
        format!("--daemon --config-file one.conf --rungroup {} --pid-file pid --io-threads 8", owner.gid());

    let pid_file = folder.join("pid");
    let daemon = Daemon(&pid_file);
    let started = run(folder, &start);
    assert_eq!(started.code, Some(0), "{started:?}");
    assert_eq!(started.output.matches("has no effect").count(), 3, "{started:?}");

    let port = started
        .output
        .lines()
        .find_map(|line| line.strip_prefix("Listening for client driver connections on port "));
    let options = Options::new("127.0.0.1", port.expect("a port").parse().expect("a number"));
    let mut connection = Connection::open(&options.with_user("admin", "a=b c")).expect("connects");
    let tags = photondb::Term::db("rethinkdb").table_of("server_config").nth(0).field("tags").count();
    assert_eq!(connection.run_value(&tags.start()).expect("the tags"), 3.into());

    let second = run(folder, &start);
    assert!(second.code == Some(1) && second.errors.contains("belongs to a running server"), "{second:?}");
    drop(daemon);
    assert!(!pid_file.exists());
    let log = fs::read_to_string(folder.join("rethinkdb_data/log_file")).expect("a log");
    assert!(log.contains("Server ready, \"first\"") && log.contains("stopping"), "{log}");
}

#[test]
fn mistakes_and_unsupported_settings_are_explained() {
    let folder = tempfile::tempdir().expect("a folder");
    for (line, message) in [
        ("drvier-port=1", "a.conf:2: there is no key `drvier-port`; did you mean `driver-port`?"),
        ("driver-port=99999", "99999 is not in 0..=65535"),
        ("driver-port 1", "a.conf:2: expected `key=value`"),
        ("directory=", "`directory` needs a value"),
        ("directory=\"data\"", "values have no quotes"),
        ("no-http-admin=false", "`no-http-admin` takes no value"),
        ("cores=2", "is already set in line 1"),
        ("reql-http-proxy=localhost", "http_proxy and https_proxy"),
        ("tls-min-protocol=TLSv1.3", "TLSv1, TLSv1.1, TLSv1.2"),
        ("bind=all\nbind-http=127.0.0.1", "--http-allow-from"),
        ("runuser=no-such-user", "the system has no user"),
    ] {
        fs::write(folder.path().join("a.conf"), format!("cores=1\n{line}\n")).expect("writes");
        let refused = run(folder.path(), "--config-file a.conf");
        assert!(refused.code == Some(2) && refused.errors.contains(message), "{line}: {refused:?}");
    }
    assert_eq!(fs::read_dir(folder.path()).expect("lists").count(), 1);
    assert_eq!(run(folder.path(), "-v").output, run(folder.path(), "--version").output);
}

#[test]
fn a_directory_of_rethinkdb_is_refused_unless_photondb_has_data_there() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    fs::create_dir(folder.join("rethinkdb_data")).expect("a directory");
    fs::write(folder.join("rethinkdb_data/metadata"), b"RethinkDB\0\0").expect("writes");

    let mut renamed = binary(folder, &["--driver-port", "0", "--no-http-admin"]);
    renamed.arg0("bin/rethinkdb");
    let commands = [
        &format!("serve {PORTS} --daemon -d"),
        &format!("{PORTS} --cluster-port 0 -d"),
        "create -d",
        "check --accept-loss",
        "db list --data-dir",
    ];
    let refusals = commands.map(|command| run(folder, &format!("{command} rethinkdb_data")));
    for refused in refusals.into_iter().chain([ran(renamed, ""), run(folder, &format!("serve {PORTS}"))]) {
        assert!(refused.code == Some(1) && refused.errors.contains("photondb migrate"), "{refused:?}");
    }
    assert_eq!(fs::read_dir(folder.join("rethinkdb_data")).expect("lists").count(), 1);

    run(folder, "create -d both");
    fs::copy(folder.join("rethinkdb_data/metadata"), folder.join("both/metadata")).expect("copies");
    let pid_file = folder.join("pid");
    let _daemon = Daemon(&pid_file);
    assert_eq!(run(folder, &format!("serve {PORTS} -d both --daemon --pid-file pid")).code, Some(0));
}
