//! Accounts and identity providers in a cluster, with OpenID Connect servers, an SMTP server, `jose` and the official driver.

use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{JavascriptClient, Script, Server, ServerOptions, free_port, installed_program};

const FOLDER: &str = "accounts-8.2.3-9.16.1-6.3.1";
const PACKAGES: [&str; 4] =
    ["oauth2-mock-server@8.2.3", "oidc-provider@9.16.1", "jose@6.3.1", "rethinkdb@2.4.2"];
const MAIL_FOLDER: &str = "mail-3.21.7-3.15.2-3.0.3";
const MAIL_PACKAGES: [&str; 3] = ["smtp-server@3.21.7", "mailparser@3.15.2", "bcryptjs@3.0.3"];
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(300);

#[test]
fn passwords_and_sessions() {
    run("scripts/accounts/sessions.js", 13);
}

#[test]
#[ignore = "long run"]
fn providers_and_browser_logins() {
    run("scripts/accounts/providers.js", 6);
}

#[test]
#[ignore = "long run"]
fn mails_and_own_accounts() {
    run_with_mail("scripts/accounts/mail.js", 12, &[]);
}

#[test]
#[ignore = "long run; needs Postfix"]
fn mails_through_postfix() {
    let postconf = installed_program("postfix", "postconf").display().to_string();
    run_with_mail("scripts/accounts/postfix.js", 5, &[("POSTCONF", postconf)]);
}

/// The script runs the mail server.
fn run_with_mail(script: &str, checks: usize, more: &[(&str, String)]) {
    let client =
        JavascriptClient::fetch_packages(MAIL_FOLDER, &MAIL_PACKAGES).expect("the packages can be fetched");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let write = |name: &str, text: String| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("it is written");
        path.display().to_string()
    };
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let certificate = write("certificate.pem", identity.cert.pem());
    let port = free_port().expect("a port");
    let environment = [
        ("PHOTONDB_SMTP_URL", format!("smtp://shop:p%40ss%20word@127.0.0.1:{port}?tls=required")),
        ("PHOTONDB_MAIL_FROM", r#""Müller, Söhne & <Co>" <no-reply@shop.example>"#.to_owned()),
        ("SSL_CERT_FILE", certificate.clone()),
        ("SMTP_CERTIFICATE", certificate),
        ("SMTP_KEY", write("key.pem", identity.signing_key.serialize_pem())),
        ("SMTP_PORT", port.to_string()),
    ];
    run_with(&client, script, checks, &[&environment[..], more].concat());
}

fn run(script: &str, checks: usize) {
    let client = JavascriptClient::fetch_packages(FOLDER, &PACKAGES).expect("the packages can be fetched");
    // The providers are on this machine, whatever proxy it uses otherwise.
    run_with(&client, script, checks, &[("no_proxy", "*".to_owned())]);
}

/// The servers and the script get the same environment.
fn run_with(client: &JavascriptClient, script: &str, checks: usize, environment: &[(&str, String)]) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let start = |name: &str, arguments: &[&str]| {
        let arguments = [&["-n", name], arguments].concat().into_iter().map(str::to_owned).collect();
        let environment =
            environment.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
        let options = ServerOptions { arguments, environment, http: true, ..ServerOptions::default() };
        Server::found_cluster(&folder.path().join(name), &options).expect("the server starts")
    };
    let (leader, address) = start("ann", &[]);
    let (follower, _) = start("bob", &["--join", &address]);
    let ports = [&leader, &follower].map(|server| server.http_port().expect("HTTP is on").to_string());
    let mut command = client.command();
    command.arg(file(script)).env("PHOTONDB_HTTP_PORTS", ports.join(","));
    command.env("PHOTONDB_PORT", follower.port().to_string()).envs(environment.iter().cloned());
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
    let logs = format!("{}\n{}", leader.output(), follower.output());
    let shown = format!("{}\n{}\nservers:\n{logs}", output.stdout, output.stderr);
    assert!(output.success, "{shown}");
    assert!(output.stdout.contains(&format!("\n{checks} checks passed")), "checks were lost:\n{shown}");
    for secret in ["eyJ", "pdr_", "gho_", "correct horse", "battery staple", "p%40ss", "code=", "gone@"] {
        assert!(!logs.contains(secret), "the logs contain `{secret}`:\n{logs}");
    }
}
