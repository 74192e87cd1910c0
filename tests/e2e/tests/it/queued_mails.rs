//! Mails that wait for the mail server survive the loss of the leader, and are part of backups. So do templates and
//! invitations.

use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Server, ServerOptions, free_port, server_binary};
use serde_json::{Value, json};

use crate::credentials::request;

const PATIENCE: Duration = Duration::from_secs(120);

/// The state of mail, once it has a property.
fn mail_status(server: &Server, is_awaited: impl Fn(&Value) -> bool) -> Value {
    let end = Instant::now() + PATIENCE;
    loop {
        let (code, status) = request(server, "GET /api/auth/mail", None, &Value::Null);
        if code == 200 && is_awaited(&status) {
            return status;
        }
        assert!(Instant::now() < end, "{status}\n{}", server.output());
        sleep(Duration::from_millis(100));
    }
}

#[test]
#[ignore = "long run"]
fn a_sign_up_outlives_an_outage_a_failover_and_a_restore() {
    let folder = tempfile::tempdir().expect("a folder");
    let closed_port = free_port().expect("a port");
    let flags =
        [format!("--smtp-url=smtp://127.0.0.1:{closed_port}"), "--mail-from=a@example.com".to_owned()];
    let mut cluster = Cluster::start_with_http_and(folder.path(), &flags, |_| {}).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let lost = cluster.members[leader].server.take().expect("it runs");
    let follower = cluster.members[(leader + 1) % 3].server.as_ref().expect("it runs");
    let settings = json!({"signup": true, "guests": true});
    assert_eq!(request(follower, "PATCH /api/auth/settings", None, &settings).0, 200);
    let ann = json!({"email": "ann@example.com", "password": "correct horse"});
    assert_eq!(request(follower, "POST /api/auth/signup", None, &ann).0, 202);

    let run = |server: &Server, words: &str| {
        let mut command = Command::new(server_binary());
        let output = command
            .args(words.split(' '))
            .arg(format!("--connect=127.0.0.1:{}", server.port()))
            .output()
            .expect("it runs");
        String::from_utf8([output.stdout, output.stderr].concat()).expect("text")
    };
    let template = json!({"subject": "Välkommen", "text": "{{code}}"});
    assert_eq!(request(follower, "PUT /api/auth/mail/templates/invitation/sv", None, &template).0, 200);
    let invited = run(follower, r#"account invite bob@example.com --language sv --claims {"team":7}"#);
    assert_eq!(invited, "Queued an invitation to bob@example.com\n");
    assert!(run(follower, "account test-mail bob@example.com").contains("has not accepted"));

    lost.kill().expect("it is killed");
    // Only the new leader can have counted this.
    assert_eq!(mail_status(follower, |status| status["failed_attempts"] != 0)["waiting"], 2);
    let guest = request(follower, "POST /api/auth/signup", None, &json!({"guest": true})).1;

    let address = format!("127.0.0.1:{}", follower.port());
    for arguments in
        [&["backup", "-c", &address, "--into", "backups"][..], &["restore", "backups", "--data-dir", "copy"]]
    {
        let output = Command::new(server_binary()).current_dir(folder.path()).args(arguments).output();
        assert!(output.as_ref().is_ok_and(|output| output.status.success()), "{output:?}");
    }

    let refresh = |server: &Server, tokens: &Value| {
        let grant = json!({"grant_type": "refresh_token", "refresh_token": tokens["refresh_token"]});
        request(server, "POST /api/auth/token", None, &grant).1
    };
    let after_backup = refresh(follower, &guest);

    let options =
        ServerOptions { http: true, arguments: vec!["--dev-mode".to_owned()], ..ServerOptions::default() };
    let copy = Server::start_with(&folder.path().join("copy"), &options).expect("it starts");
    let status = mail_status(&copy, |status| status["sent"] == 2);
    let mail_to = |to: &str| {
        status["items"].as_array().into_iter().flatten().find(|mail| mail["to"] == to).expect("a mail")
    };
    let code = mail_to("ann@example.com")["text"]
        .as_str()
        .and_then(|text| text.lines().find_map(|line| line.strip_prefix("Code: ")));
    let confirmation = json!({"code": code, "password": ann["password"]});
    assert_eq!(request(&copy, "POST /api/auth/verify", None, &confirmation).0, 200);
    let grant = json!({"grant_type": "password", "email": ann["email"], "password": ann["password"]});
    assert_eq!(request(&copy, "POST /api/auth/token", None, &grant).1["user"]["email_verified"], true);

    let code = &mail_to("bob@example.com")["text"];
    let grant = json!({"grant_type": "reset_code", "code": code, "password": ann["password"]});
    assert_eq!(request(&copy, "POST /api/auth/token", None, &grant).1["user"]["claims"]["team"], 7);
    assert!(
        run(&copy, "account test-mail bob@example.com --kind invitation --language sv -o json")
            .contains("Välkommen")
    );
    assert_eq!(refresh(&copy, &after_backup)["user"]["provider"], "guest");
}
