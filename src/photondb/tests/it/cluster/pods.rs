//! The pods of the Kubernetes manifest as processes, with its commands, probes and environment. Each has a loopback address
//! of its own, and finds the others through a simulated Kubernetes API.

use std::collections::BTreeMap;
use std::env;
use std::fs::{self, File};
use std::net::TcpStream;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command};
use std::sync::{Arc, Mutex};

use photondb_client::{Connection, Options};
use tempfile::TempDir;

use super::kubernetes_api::{self, Objects};
use super::{PROGRAM, ask, wait};

/// What the chart creates by default.
const MANIFEST: &str = include_str!("../../../../../k8s/photondb.yaml");
const DRIVER_PORT: u16 = 28015;
const PASSWORD: &str = "secret";

fn address(pod: u32) -> String {
    // Other test runs on this machine use other addresses.
    format!("127.{}.{}.{}", 1 + process::id() / 250 % 250, process::id() % 250, pod + 1)
}

/// The rest of the first line of the manifest that contains `text`, after the line with `section`.
fn in_manifest(section: &str, text: &str) -> &'static str {
    let mut lines = MANIFEST.lines().skip_while(|line| !line.contains(section));
    lines.find_map(|line| Some(line.split_once(text)?.1)).unwrap_or_else(|| panic!("{section} has no {text}"))
}

struct StatefulSet {
    folder: PathBuf,
    objects: Arc<Mutex<Objects>>,
    pods: BTreeMap<u32, Child>,
}

impl StatefulSet {
    fn new(folder: &Path) -> Self {
        let objects = Arc::default();
        let config = format!(
            "{{current-context: c, contexts: [{{name: c, context: {{cluster: c, user: u}}}}], users: [{{name: u}}], \
             clusters: [{{name: c, cluster: {{server: '{}'}}}}]}}",
            kubernetes_api::serve(Arc::clone(&objects))
        );
        let secret = "s".repeat(32);
        for (file, text) in [
            ("config", config.as_str()),
            ("secrets/admin/password", PASSWORD),
            ("secrets/cluster/secret", &secret),
        ] {
            let path = folder.join(file);
            fs::create_dir_all(path.parent().expect("a folder"))
                .and_then(|()| fs::write(path, text))
                .expect("written");
        }
        Self { folder: folder.to_owned(), objects, pods: BTreeMap::new() }
    }

    /// A command in the container of a pod.
    fn command(&self, pod: u32, words: &[&str]) -> Command {
        let (name, root) = (format!("photondb-{pod}"), self.folder.display());
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).env_clear();
        for line in MANIFEST
            .lines()
            .filter_map(|line| line.trim().strip_prefix("- {name: PHOTONDB_")?.strip_suffix('}'))
        {
            let (variable, value) = line.split_once(", value: ").expect("a value");
            let value = match value.trim_matches('"') {
                _ if ["BIND", "CANONICAL_ADDRESS"].contains(&variable) => address(pod),
                path if path.starts_with("/data/") => format!("{root}/{name}{path}"),
                path if path.starts_with("/secrets/") => format!("{root}{path}"),
                value => value.replace("$(POD_NAME)", &name),
            };
            command.env(format!("PHOTONDB_{variable}"), value);
        }
        let programs = Path::new(PROGRAM).parent().expect("a folder").display();
        command.env("PATH", format!("{programs}:{}", env::var("PATH").unwrap_or_default()));
        // The pods share one network.
        command.env("PHOTONDB_NO_DEFAULT_BIND", "true");
        command.env("POD_NAME", name).env("KUBECONFIG", self.folder.join("config"));
        command
    }

    /// The command of a probe.
    fn handler(&self, pod: u32, section: &str) -> Command {
        let words: Vec<&str> =
            in_manifest(section, "command: ").trim_matches(['[', ']']).split(", ").collect();
        self.command(pod, &words)
    }

    fn spawn(&mut self, pods: Range<u32>) {
        for pod in pods {
            let log = File::create(self.folder.join(format!("{pod}.log"))).expect("a log");
            let mut command = self.command(pod, &["bash", "-c", in_manifest("args:", "- ")]);
            command.stdout(log.try_clone().expect("a log")).stderr(log);
            self.pods.insert(pod, command.spawn().expect("it starts"));
        }
    }

    fn start(&mut self, pods: Range<u32>) {
        self.spawn(pods.clone());
        for pod in pods {
            wait("the startup probe", || TcpStream::connect((address(pod), DRIVER_PORT)).ok());
            wait("the readiness probe", || {
                self.handler(pod, "readinessProbe:").output().ok().filter(|probe| probe.status.success())
            });
        }
    }

    fn delete(&mut self, pods: Range<u32>) {
        let script = MANIFEST
            .split_once("preStop:")
            .and_then(|(_, rest)| rest.split_once("- |")?.1.split_once("resources:"));
        let (script, _) = script.expect("a hook");
        let hook = |pod| (pod, self.command(pod, &["bash", "-c", script]).spawn().expect("it starts"));
        for (pod, mut hook) in pods.map(hook).collect::<Vec<_>>() {
            assert!(hook.wait().expect("it ends").success(), "the hook of pod {pod} has failed");
            let mut process = self.pods.remove(&pod).expect("it runs");
            Command::new("kill").args(["-TERM", &process.id().to_string()]).status().expect("it runs");
            process.wait().expect("it ends");
        }
    }

    /// Ends a pod without its hook.
    fn kill(&mut self, pod: u32) {
        let mut process = self.pods.remove(&pod).expect("it runs");
        process.kill().and_then(|()| process.wait()).expect("killed");
    }

    /// Kills a pod, and deletes its volume.
    fn lose(&mut self, pod: u32) {
        self.kill(pod);
        fs::remove_dir_all(self.folder.join(format!("photondb-{pod}"))).expect("deleted");
    }

    fn scale(&mut self, replicas: u32) {
        let before = self.pods.len() as u32;
        self.objects.lock().expect("no panic").pods = (0..replicas).map(address).collect();
        self.start(before..replicas);
        self.delete(replicas..before);
    }
}

impl Drop for StatefulSet {
    fn drop(&mut self) {
        for process in self.pods.values_mut() {
            drop(process.kill().and_then(|()| process.wait()));
        }
    }
}

/// Repeats a query until it has a result.
fn expect(pod: u32, query: &str, expected: &str) {
    let mut options = Options::new(address(pod), DRIVER_PORT);
    options.password = PASSWORD.into();
    wait(query, || {
        ask(&mut Connection::open(&options).ok()?, query).ok().filter(|result| result == expected)
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
#[ignore = "long run"]
fn pods_are_replaced_and_scaled_without_losing_shards() {
    let folder = TempDir::new().expect("a folder");
    let mut set = StatefulSet::new(folder.path());
    set.scale(3);
    let copies = "r.db('rethinkdb').table('replication')('shards').coerceTo('array').orderBy(count => count)";
    expect(1, "r.db('rethinkdb').table('server_config').count()", "3");
    expect(1, "r.tableCreate('t', {shards: 5})('tables_created')", "1");
    let insert = format!(
        "r.table('t').insert(r.range(500).map(n => ({{n: n, text: '{}'}})))('inserted')",
        "x".repeat(100)
    );
    expect(2, &insert, "500");
    expect(0, copies, "[5,5,5]");
    let check = |pod| expect(pod, "r.table('t').sum('n')", "124750");

    // As in an upgrade. Each pod keeps its volume.
    for pod in (0..3).rev() {
        set.delete(pod..pod + 1);
        set.start(pod..pod + 1);
        check(pod);
    }
    set.scale(5);
    expect(0, copies, "[3,3,3,3,3]");
    check(4);
    set.scale(3);
    expect(0, copies, "[5,5,5]");
    check(1);

    // The pod that may found a cluster is lost with its node.
    expect(1, "r.table('t').reconfigure({shards: 3, replicas: 2})('reconfigured')", "1");
    expect(1, copies, "[3,3,3]");
    expect(1, "r.table('t').wait()('ready')", "1");
    set.lose(0);
    let removal = set.command(1, &["photondb", "cluster", "remove", "photondb-0", "--yes"]).output();
    assert!(removal.as_ref().is_ok_and(|output| output.status.success()), "{removal:?}");
    set.start(0..1);
    expect(0, copies, "[3,3,3]");
    check(0);

    // A pod that does not run has no hook, so the leader retires it.
    expect(0, "r.table('t').wait()('ready')", "1");
    set.kill(2);
    set.scale(2);
    expect(0, "r.db('rethinkdb').table('server_config').count()", "2");
    check(1);

    // Only a person can allow another cluster.
    set.lose(0);
    set.lose(1);
    set.spawn(0..2);
    let log = || fs::read_to_string(folder.path().join("0.log")).expect("a log");
    wait("a refusal", || log().contains("no other one is founded").then_some(()));
    set.objects.lock().expect("no panic").record.remove("id");
    expect(0, "r.tableList()", "[]");
}
