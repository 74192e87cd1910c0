//! Which passwords are accepted, their forms in Unicode, and imported accounts.

use photondb_accounts::{Manager, Table};
use serde_json::json;

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from};

#[tokio::test]
async fn users_cannot_choose_common_passwords() {
    let world = World::new().await;
    let sign_up = |password: &str| {
        world.accounts.sign_up(from(json!({"email": "annabelle@example.com", "password": password})), CLIENT)
    };
    let common = "password Password1 P@ssw0rd! passwordpassword 12345678 987654321 1234567890 qwertyuiop qwerty123 \
                  1q2w3e4r 11111111 abcabcabc abcd1234 iloveyou Welcome2024! Annabelle annabelle99 annabelle@example.com";
    for password in common.split(' ') {
        assert_fails(sign_up(password).await, "too easy");
    }
    for (number, password) in
        ["my password is long", "74920583", "tigerlily7", "日本語のパスワード"].iter().enumerate()
    {
        let signup = from(json!({"email": format!("{number}@example.com"), "password": password}));
        world.accounts.sign_up(signup, CLIENT).await.expect(password);
    }
    let seeded = from(json!({"email": "demo@example.com", "password": "password"}));
    world.accounts.create(Manager::Service, seeded).await.expect("a backend decides for itself");
}

#[tokio::test]
async fn settings_of_version_0_1_0_go_on_allowing_common_passwords_and_stay_readable() {
    let world = World::new().await;
    let key = (Table::Settings, "accounts".to_owned());
    let stored = json!({"signup": true, "guests": false, "redirect_urls": [], "public_url": null, "token_lifetime_sec": 900});
    world.host.rows.lock().insert(key.clone(), json!({"id": "accounts", "settings": stored}));
    world.set(json!({"signup": true})).await;
    let sign_up =
        |email| world.accounts.sign_up(from(json!({"email": email, "password": "password"})), CLIENT);
    sign_up("ann@example.com").await.expect("as before");
    world.set(json!({"allow_common_passwords": false})).await;
    assert_fails(sign_up("bob@example.com").await, "too easy");
    assert_eq!(world.host.rows.lock()[&key]["settings"], stored);
}

#[tokio::test]
async fn the_form_of_an_accent_does_not_matter() {
    let world = World::new().await;
    let [composed, decomposed] = ["ren\u{e9}e", "rene\u{301}e"];
    let signup =
        json!({"email": format!("{decomposed}@example.com"), "password": format!("{decomposed}'s secret")});
    world.accounts.sign_up(from(signup), CLIENT).await.expect("a member");
    for name in [composed, decomposed] {
        world.log_in(&format!("{name}@example.com"), &format!("{name}'s secret")).await.expect("the same");
    }
}

#[tokio::test]
async fn a_stored_hash_of_a_decomposed_accent_matches_both_forms() {
    let world = World::new().await;
    let key = (Table::Accounts, world.member("ann@example.com").await.user.uid);
    // The first releases hashed the bytes that were sent.
    let stored =
        json!({"rounds": 1000, "salt": "salt", "hash": "ZiZdlVP1-rZ8t0CuhUIyht83zcrM2D1r3JEOZn2Gi7c"});
    world.host.rows.lock().get_mut(&key).expect("an account")["password"] = stored;

    for password in ["ren\u{e9}e's secret", "rene\u{301}e's secret"] {
        world.log_in("ann@example.com", password).await.expect("the same password");
    }
    assert!(world.log_in("ann@example.com", "renee's secret").await.is_err());
}

#[tokio::test]
async fn imported_accounts_keep_their_uids_and_passwords() {
    let world = World::with_mail().await;
    let hash = bcrypt::hash(PASSWORD, 4).expect("a hash");
    let accounts = json!([
        {"uid": "auth0|17", "email": "ann@example.com", "email_verified": true, "password_hash": hash,
         "claims": {"plan": "gold"}, "created_at": "2020-02-03T04:05:06+01:00"},
        {"uid": "18", "email": "bob@example.com", "password_hash": "", "created_at": "2020-01-02 03:04:05.123+00"},
        {"uid": "18", "email": "same-uid@example.com"},
        {"uid": "19", "email": "ANN@example.com"},
        {"uid": "backend", "email": "user@example.com"},
        {"uid": "idp:20", "email": "provider@example.com"},
        {"email": "costly@example.com", "password_hash": hash.replacen("$04$", "$31$", 1)},
        {"email": "argon@example.com", "password_hash": "$argon2id$v=19$m=16,t=2,p=1$c2FsdA$aGFzaA"},
        {"email": "plain@example.com", "password": PASSWORD},
        {"email": "root@example.com", "user": "admin"},
        17,
    ]);
    let report = json!(
        world.accounts.import(Manager::Service, from(json!({"accounts": accounts}))).await.expect("a report")
    );
    let reasons = [
        "this uid",
        "e-mail address exists",
        "database user",
        "colons",
        "bcrypt",
        "16 to 128 bytes",
        "slow",
        "Your role",
        "invalid",
    ];
    assert_eq!(report["imported"], 2, "{report}");
    for (index, reason) in reasons.into_iter().enumerate() {
        let error = &report["errors"][index];
        assert!(error["index"] == index + 2 && error["message"].to_string().contains(reason), "{error}");
    }
    let view = json!(world.accounts.get("auth0|17").await.expect("an account"));
    assert_eq!(view["created_at"], "2020-02-03T03:05:06.000Z");

    assert_fails(world.log_in("ann@example.com", "a wrong guess").await, "Wrong e-mail");
    for _ in 0..2 {
        let user = world.log_in("ann@example.com", PASSWORD).await.expect("a login").user;
        assert_eq!(
            (user.uid.as_str(), json!(user.claims)),
            ("auth0|17", json!({"email": "ann@example.com", "plan": "gold"}))
        );
        assert_eq!(world.host.rows.lock()[&(Table::Accounts, user.uid)]["password"]["rounds"], 600_000);
    }
    assert_fails(world.log_in("bob@example.com", "").await, "Wrong e-mail");
    world.accounts.request_reset(from(json!({"email": "bob@example.com"})), CLIENT).await.expect("accepted");
    let bob =
        world.reset(&world.code_for("bob@example.com").await, PASSWORD).await.expect("a first password");
    assert_eq!(bob.user.uid, "18");
}
