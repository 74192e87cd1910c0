//! The commands of the guide, and sources with TLS.

use std::fs;
use std::process::Command;

use photondb_test_support::{Server, ServerOptions, server_binary, workspace_root};

use super::{Role, Run, SHOP, Site, assert_equal, assert_says};

fn run(site: &Site, line: &str) -> Run {
    Run::spawn(
        Command::new(server_binary())
            .env_clear()
            .current_dir(site.folder.path())
            .args(line.split_whitespace()),
    )
}

#[test]
fn the_commands_of_the_guide_work() {
    let [old, new] = Site::old_and_new();
    old.ask(SHOP);
    fs::write(new.folder.path().join("ann.txt"), "old\n").expect("a file");
    let page = fs::read_to_string(workspace_root().join("docs/guide/from-rethinkdb.md")).expect("the page");
    let commands: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("photondb ")).collect();
    assert!(commands.len() >= 5);

    for command in commands {
        let address = |site: &Site| format!("127.0.0.1:{}", site.proxy.port);
        let running =
            run(&new, &command.replace("old.example", &address(&old)).replace("new.example", &address(&new)));
        if command.contains("--follow") {
            running.wait_until_current(0);
            running.signal("TERM");
        }
        assert!(!running.wait(0).contains("Password of user"), "users that exist keep their passwords");
    }
    assert_equal(&old.server, &new.server);
}

#[test]
fn a_source_can_require_tls_and_a_client_certificate() {
    let new = Site::start(Role::PhotonDb);
    let path = |name: &str| new.folder.path().join(name);
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    fs::write(path("cert"), made.cert.pem()).expect("a file");
    fs::write(path("key"), made.signing_key.serialize_pem()).expect("a file");

    run(&new, "create -d old").wait(0);
    run(&new, "table create t --data-dir old").wait(0);
    let arguments = [("cert", "cert"), ("key", "key"), ("ca", "cert")]
        .map(|(flag, file)| format!("--driver-tls-{flag}={}", path(file).display()));
    let options = ServerOptions { arguments: arguments.to_vec(), ..ServerOptions::default() };
    let old = Server::start_with(&path("old"), &options).expect("the server starts");

    let migrate = format!(
        "migrate --from 127.0.0.1:{} -c 127.0.0.1:{} --from-tls-cert cert",
        old.port(),
        new.proxy.port
    );
    assert_says(&run(&new, &migrate).wait(3), &["--from-tls-client-cert"]);
    let printed =
        run(&new, &format!("{migrate} --from-tls-client-cert cert --from-tls-client-key key")).wait(0);
    assert_says(&printed, &["Migrated 1 table"]);
}
