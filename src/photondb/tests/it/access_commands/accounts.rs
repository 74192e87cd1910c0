//! `photondb account` and `photondb provider`.

use serde_json::json;

use super::{access_token, assert_fails, assert_prints, json, with_input};
use crate::support::Fixture;

const ANN: &str = "ann+1@example.com";

fn create_ann(server: &Fixture) -> String {
    let words = format!("account create {ANN} --new-password-stdin --claims {{\"tenant\":7}}");
    let ran = with_input(server, &words, "first password\n");
    let uid = ran.output.strip_prefix(&format!("Created account {ANN} with the uid "));
    uid.unwrap_or_else(|| panic!("{ran:?}")).trim().to_owned()
}

fn log_in(server: &Fixture, password: &str) -> Option<String> {
    access_token(server, &json!({"grant_type": "password", "email": ANN, "password": password}))
}

#[test]
fn accounts_are_found_changed_deleted_and_restored() {
    let server = Fixture::start();
    assert_eq!(json(&server, "account list"), json!([]));
    let uid = create_ann(&server);
    assert_eq!(json(&server, "account list --search n+1")[0]["uid"], uid);
    assert_eq!(json(&server, "account list --search bob&limit=1"), json!([]));
    assert_eq!(json(&server, "account show ANN+1@example.com")["claims"], json!({"tenant": 7}));

    server.did(&format!("account update {uid} --email ann@example.org --claims {{\"plan\":\"pro\"}}"));
    let ann = json(&server, &format!("account show {uid}"));
    assert_eq!(json!([ann["email"], ann["claims"]]), json!(["ann@example.org", {"plan": "pro"}]));
    assert_eq!(json(&server, "account delete ann@example.org --yes"), json!({"deleted": uid}));
    assert!(json(&server, "account list")[0]["deleted_at"].is_string());
    assert_eq!(server.did("account restore ann@example.org"), "Restored account ann@example.org\n");
    assert!(json(&server, "account list")[0]["deleted_at"].is_null());

    for (words, code, message) in [
        ("account show nn@example.org", 1, "no account has the address nn@example.org"),
        ("account show a/b", 1, "no account `a/b`"),
        ("account update ann@example.org", 2, "--claims"),
        ("account update ann@example.org --claims [1]", 2, "not a JSON object"),
        ("account update ann@example.org --acts-as stranger", 1, "`stranger` does not exist"),
        ("account delete ann@example.org", 2, "confirm with --yes"),
        ("account create bob@example.org --new-password-stdin", 1, "password"),
    ] {
        assert_fails(&with_input(&server, words, ""), code, message);
    }
}

#[test]
fn long_lists_of_accounts_are_complete() {
    let server = Fixture::start();
    let uid = create_ann(&server);
    let accounts = "r.db('photondb_auth').table('accounts')";
    let copy = format!("{accounts}.get('{uid}').without('id', 'email', 'login', 'password')");
    let copies = format!("{accounts}.insert(r.range(250).map(n => {copy}))('inserted')");
    assert_prints(&server.command(&["query", &copies]), "250\n");
    assert_eq!(server.did("account list -o ndjson").lines().count(), 251);
}

#[test]
fn tokens_log_in_until_their_sessions_end() {
    let server = Fixture::start();
    create_ann(&server);
    let query = |token: &str| with_input(&server, "query 1 --token-file -", token);
    let changed =
        with_input(&server, &format!("account passwd {ANN} --new-password-stdin"), "second password");
    assert_prints(&changed, &format!("Changed the password of account {ANN}\n"));
    let token = log_in(&server, "second password").expect("a token");
    assert_prints(&query(&token), "1\n");

    server.did(&format!("account logout {ANN}"));
    let refused = query(&token);
    assert!(refused.code == Some(3) && !refused.errors.contains(&token), "{refused:?}");

    server.did("account rotate-signing-key");
    let code = server.did(&format!("account reset-code {ANN}"));
    let grant = json!({"grant_type": "reset_code", "code": code.trim(), "password": "third password"});
    let renewed = access_token(&server, &grant).expect("a token");
    // The header names the key.
    assert_ne!(renewed.split('.').next(), token.split('.').next());
    assert_prints(&query(&renewed), "1\n");
}

#[test]
fn settings_change_one_by_one() {
    let server = Fixture::start();
    let mut expected = json!({"signup": false, "guests": false, "redirect_urls": [], "public_url": null, "token_lifetime_sec": 900});
    assert_eq!(json(&server, "account settings"), expected);
    for (flags, field, value) in [
        ("--signup yes", "signup", json!(true)),
        ("--guests yes", "guests", json!(true)),
        (
            "--redirect-url http://localhost/a,b --redirect-url app://x",
            "redirect_urls",
            json!(["http://localhost/a,b", "app://x"]),
        ),
        ("--public-url http://localhost:1", "public_url", json!("http://localhost:1")),
        ("--token-lifetime 60", "token_lifetime_sec", json!(60)),
        ("--no-redirect-urls", "redirect_urls", json!([])),
        ("--public-url=", "public_url", json!(null)),
    ] {
        expected[field] = value;
        assert_eq!(json(&server, &format!("account settings {flags}")), expected, "{flags}");
    }
    assert_fails(&with_input(&server, "account settings --token-lifetime 0", ""), 1, "token_lifetime_sec");
}

#[test]
fn providers_are_stored_without_showing_their_secrets() {
    let server = Fixture::start();
    let secret = "a secret with more than thirty-two bytes";
    let set = "provider set staff --kind oidc --issuer staff --audience shop";
    let stored = with_input(&server, &format!("{set} --secret-file - --claim groups,tenant"), secret);
    assert_prints(&stored, "Stored provider staff\n");
    let providers = json(&server, "provider list");
    assert_eq!(
        json!([providers[0]["claims"], providers[0]["has_secret"]]),
        json!([["groups", "tenant"], true])
    );
    assert!(!providers.to_string().contains(secret));

    server.did(set);
    let providers = json(&server, "provider list");
    assert_eq!(json!([providers[0]["claims"], providers[0]["has_secret"]]), json!([[], true]));
    assert!(server.did("provider list -o csv").contains("staff,oidc,staff,shop"));
    assert_fails(&with_input(&server, &format!("{set} --secret-file -"), ""), 1, "the secret is empty");
    assert_fails(&with_input(&server, "provider set other --kind github", ""), 1, "client_id");
    server.did("provider remove staff --yes");
    assert_eq!(json(&server, "provider list"), json!([]));
}

#[test]
fn an_export_of_firebase_is_imported_in_batches() {
    let server = Fixture::start();
    let folder = tempfile::tempdir().expect("a folder");
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).expect("written");
    let import = |arguments: &[&str]| {
        server.command_with(folder.path(), &[&["account", "import"], arguments].concat(), "")
    };

    // The example of Firebase's own scrypt program, after a batch of anonymous users.
    let key = "jxspr8Ki0RYycVU8zykbdLGjFQ3McFUH0uiiTvC8pVMXAn210wjLNmdZJzxUECKbm0QsEmYUSDzZvpjeJ9WmXA==";
    let hash = "lSrfV15cpx95/sZS2W9c9Kp6i/LVgQNDNC/qzrCnh1SAyZvqmZqAjTdn3aoItz+VHjoZilo78198JAdRuid5lQ==";
    let mut users = vec![json!({"localId": "anonymous"}); 201];
    users.push(json!({"localId": "u1", "email": ANN, "passwordHash": hash, "salt": "42xEC+ixf3L2lw=="}));
    let config =
        json!({"base64_signer_key": key, "base64_salt_separator": "Bw==", "rounds": 8, "mem_cost": 14});
    write("users.json", &format!("\u{feff}{}\r\n", json!({"users": users})));
    write("users.csv", "u1,ann@example.com,false");
    write("broken.json", "[\n{},]");
    write("config", &config.to_string());

    assert_fails(&import(&["users.csv"]), 1, "is not JSON");
    assert_fails(&import(&["broken.json"]), 1, "trailing comma at line 2");
    assert_fails(&import(&["users.json"]), 2, "--hash-config");
    let ran = import(&["users.json", "--hash-config", "config"]);
    assert_fails(&ran, 1, "account 201 (anonymous): The account has no e-mail address.");
    assert_eq!(ran.output, "Imported 1 of 202 accounts\n");
    assert!(log_in(&server, "user1password").is_some());
}
