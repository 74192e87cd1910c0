//! Checks that the settings for containers and systemd are supported by the binary.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Server, ServerOptions, server_binary};

fn project() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn read(name: &str) -> String {
    fs::read_to_string(project().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns all words that look like environment variables of the server.
fn variables(text: &str) -> BTreeSet<&str> {
    let is_part = |c: char| c.is_ascii_uppercase() || c == '_';
    text.split(|c| !is_part(c)).filter(|word| word.starts_with("PHOTONDB_")).collect()
}

#[test]
fn packaging_uses_existing_variables_and_flags() {
    let help = Command::new(server_binary()).args(["serve", "--help"]).output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let known = variables(&help);
    for file in ["Dockerfile", "docker-compose.yml", "packaging/photondb.service"] {
        let text = read(file);
        let used = variables(&text);
        assert!(!used.is_empty(), "{file}");
        assert!(used.is_subset(&known), "{file} has {:?}", used.difference(&known));
    }
    let unit = read("packaging/photondb.service");
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
    let flags: Vec<_> = command.split(' ').filter(|word| word.starts_with("--")).collect();
    assert!(!flags.is_empty() && flags.iter().all(|flag| help.contains(flag)), "{command}");
}

/// Runs the container's health check with environment variables of its server.
fn is_healthy(variables: &[(&str, String)]) -> bool {
    let dockerfile = read("Dockerfile").replace("\\\n", "");
    let (_, check) = dockerfile.split_once("HEALTHCHECK").unwrap();
    let (_, check) = check.lines().next().unwrap().split_once(" CMD ").unwrap();
    let check: Vec<String> = serde_json::from_str(check.trim()).unwrap();
    let mut command = Command::new(&check[0]);
    let variables = variables.iter().map(|(name, value)| (name, value));
    command.args(&check[1..]).envs(variables).output().unwrap().status.success()
}

fn wait_until_healthy(server: &Server, variables: &[(&str, String)]) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !is_healthy(variables) {
        assert!(Instant::now() < deadline, "{variables:?}: {}", server.output());
        thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn the_health_check_of_the_container_works() {
    let directory = tempfile::tempdir().unwrap();
    let key = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (certificate_path, key_path) = (directory.path().join("cert.pem"), directory.path().join("key.pem"));
    fs::write(&certificate_path, key.cert.pem()).unwrap();
    fs::write(&key_path, key.signing_key.serialize_pem()).unwrap();
    let tls = ["--tls-cert", certificate_path.to_str().unwrap(), "--tls-key", key_path.to_str().unwrap()];
    for arguments in [Vec::new(), tls.map(str::to_owned).to_vec()] {
        let options = ServerOptions { http: true, arguments, ..ServerOptions::default() };
        let server = Server::spawn(&directory.path().join("data"), &options).unwrap();
        let port = server.http_port().unwrap();
        let variables = [("PHOTONDB_HTTP_PORT", port.to_string())];
        wait_until_healthy(&server, &variables);
        let (base, offset) = ((port - 7).to_string(), "7".to_owned());
        assert!(is_healthy(&[("PHOTONDB_HTTP_PORT", base), ("PHOTONDB_PORT_OFFSET", offset)]));
        drop(server);
        assert!(!is_healthy(&variables));
    }
    let server = Server::start(&directory.path().join("data")).unwrap();
    let off = ("PHOTONDB_NO_HTTP_ADMIN", "1".to_owned());
    assert!(is_healthy(&[off, ("PHOTONDB_DRIVER_PORT", server.port().to_string())]));
}

#[test]
fn images_contain_what_the_dockerfile_says() {
    run_script("tests/e2e/scripts/image.py");
}

#[test]
#[ignore = "long run"]
fn releases_have_the_notices_of_others_and_normal_versions() {
    run_script("tests/e2e/scripts/release_texts.py");
}

fn run_script(path: &str) {
    let mut check = Command::new("python3");
    check.current_dir(project()).env("PYTHONDONTWRITEBYTECODE", "1").arg(path);
    let output = check.output().expect("Python runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
