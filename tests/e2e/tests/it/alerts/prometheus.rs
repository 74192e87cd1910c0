//! A real Prometheus scrapes a cluster.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use photondb_test_support::{Cluster, Process, Server, free_port, installed_program};
use serde_json::{Value, json};

use super::{RULES, read};
use crate::reql::{PATIENCE, eventually, photondb};

struct Prometheus {
    port: u16,
    _process: Process,
}

impl Prometheus {
    fn start(folder: &Path, cluster: &Cluster) -> Self {
        let shorten = |line: &str| match line.split_once("for: ") {
            Some((indent, _)) => format!("{indent}for: 2s\n"),
            None => format!("{line}\n"),
        };
        fs::write(folder.join("alerts.yaml"), read(RULES).lines().map(shorten).collect::<String>()).unwrap();
        let targets: Vec<String> = (0..3).map(|number| instance(server(cluster, number))).collect();
        let settings = json!({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yaml"],
            "scrape_configs": [{"job_name": "shop", "metrics_path": "/_metrics", "static_configs": [{"targets": targets}]}],
        });
        fs::write(folder.join("prometheus.yml"), settings.to_string()).unwrap();
        let port = free_port().unwrap();
        let mut command = Command::new(installed_program("prometheus", "prometheus"));
        command
            .current_dir(folder)
            .stdout(Stdio::null())
            .arg(format!("--web.listen-address=127.0.0.1:{port}"));
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=series", "--log.level=warn"]);
        Self { port, _process: Process::spawn(&mut command).unwrap() }
    }

    fn query(&self, expression: &str) -> Result<Vec<Value>, String> {
        let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let answer = request(self.port, &format!("GET /api/v1/query?query={encoded}"), "")?;
        answer["data"]["result"].as_array().cloned().ok_or_else(|| answer.to_string())
    }

    fn wait_for_data(&self, expression: &str) {
        eventually(|| self.query(expression)?.pop().ok_or_else(|| format!("no data: {expression}")));
    }

    /// Waits until exactly these alerts fire, and no other is pending. The disk of the machine may really be filling.
    fn wait_for_alerts(&self, names: &[&str]) {
        let expected: BTreeSet<_> =
            names.iter().map(|name| format!(r#""PhotonDB{name}" "firing""#)).collect();
        eventually(|| {
            let alerts = self.query(r#"ALERTS unless (ALERTS{alertname="PhotonDBDiskFilling"} and on (instance) photondb_current_issues{type="disk_nearly_full"})"#)?;
            let describe =
                |alert: &Value| format!("{} {}", alert["metric"]["alertname"], alert["metric"]["alertstate"]);
            let found: BTreeSet<_> = alerts.iter().map(describe).collect();
            (found == expected).then_some(()).ok_or_else(|| format!("{found:?} instead of {names:?}"))
        });
    }
}

fn request(port: u16, target: &str, body: &str) -> Result<Value, String> {
    let exchange = || -> std::io::Result<String> {
        let mut socket = TcpStream::connect(("127.0.0.1", port))?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let headers =
            format!("Host: localhost\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
        write!(socket, "{target} HTTP/1.0\r\n{headers}\r\n\r\n{body}")?;
        let mut response = String::new();
        socket.read_to_string(&mut response)?;
        Ok(response)
    };
    let response = exchange().map_err(|error| error.to_string())?;
    let success = response.split_once("\r\n\r\n").filter(|(head, _)| head.get(9..10) == Some("2"));
    success.and_then(|(_, body)| serde_json::from_str(body).ok()).ok_or(response)
}

fn server(cluster: &Cluster, number: usize) -> &Server {
    cluster.members[number].server.as_ref().expect("it runs")
}

fn instance(server: &Server) -> String {
    format!("127.0.0.1:{}", server.http_port().unwrap())
}

fn write_certificate(folder: &Path, first_invalid_year: i32) {
    let key = rcgen::KeyPair::generate().unwrap();
    let mut parameters = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    parameters.not_after = rcgen::date_time_ymd(first_invalid_year, 1, 1);
    fs::write(folder.join("cert.pem"), parameters.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(folder.join("key.pem"), key.serialize_pem()).unwrap();
}

fn check_dashboards(prometheus: &Prometheus) {
    for name in ["dashboard", "cluster"] {
        let dashboard: Value =
            serde_json::from_str(&read(&format!("helm/photondb/monitoring/grafana-{name}.json"))).unwrap();
        for panel in dashboard["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                let expression = target["expr"].as_str().unwrap().replace("$__rate_interval", "1m");
                // Only the leader has backups, and it may change.
                prometheus.wait_for_data(&expression.replace(r#"="$instance""#, r#"!="""#));
            }
        }
    }
    // A rule with a misspelt metric would never fire. A cluster with a continuous backup has no groups; `group_tools` checks theirs.
    for word in read(RULES)
        .split([' ', '(', '{'])
        .filter(|word| word.starts_with("photondb_") && *word != "photondb_group_unavailable")
    {
        prometheus.wait_for_data(word);
    }
}

#[test]
#[ignore = "long run; needs Prometheus"]
fn failures_of_a_cluster_fire_their_alerts() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_certificate(folder, 2100);
    let paths = [
        ("driver-tls-cert", "cert.pem"),
        ("driver-tls-key", "key.pem"),
        ("storage-root", "cold"),
        ("backup-to", "log"),
    ];
    let arguments = paths.map(|(flag, name)| format!("--{flag}={}", folder.join(name).display()));
    let mut cluster = Cluster::start_with_http_and(folder, &arguments, |_| {}).unwrap();
    let prometheus = Prometheus::start(folder, &cluster);
    let first = server(&cluster, 0);
    let query = |text: &str| photondb(folder, first, &["query", "--tls-cert=cert.pem", text]);
    query("r.tableCreate('events')");
    query("r.table('events').config().update({cold: {storage: 'local', rows: 1}})");
    photondb(folder, first, &["backup", "--tls-cert=cert.pem", "--into=backups"]);
    prometheus.wait_for_data("abs(time() - photondb_backup_last_timestamp_seconds) < 3600");
    eventually(|| request(first.http_port().unwrap(), "POST /api/backups", r#"{"mode": "full"}"#));
    check_dashboards(&prometheus);
    prometheus.wait_for_data("count(count_over_time(photondb_cluster_has_leader[1m]) > 3) == 3");
    prometheus.wait_for_alerts(&[]);

    let storage = folder.join("cold");
    fs::create_dir_all(&storage).unwrap();
    fs::rename(&storage, folder.join("unmounted")).unwrap();
    fs::write(&storage, "").unwrap();
    query("r.table('events').insert([{id: 1}, {id: 2}])");
    prometheus.wait_for_alerts(&["StorageFailing"]);
    fs::remove_file(&storage).unwrap();
    fs::rename(folder.join("unmounted"), &storage).unwrap();
    prometheus.wait_for_alerts(&[]);

    prometheus.wait_for_data("photondb_certificate_expiry_timestamp_seconds == 4102444800");
    write_certificate(folder, 2101);
    first.signal("HUP").unwrap();
    prometheus.wait_for_data("photondb_certificate_expiry_timestamp_seconds == 4133980800");

    let leader = cluster.leader().unwrap();
    cluster.members[leader].server = None;
    prometheus.wait_for_alerts(&["ServerDown", "ServerUnreachable"]);
    prometheus.wait_for_data(&format!(r#"ALERTS{{server="{}"}}"#, cluster.members[leader].name));
    cluster.members[(leader + 1) % 3].server = None;
    prometheus.wait_for_alerts(&["NoLeader", "ServerDown", "CriticalIssue"]);
}
