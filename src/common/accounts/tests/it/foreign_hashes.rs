//! The password hashes of other systems.

use photondb_accounts::{FirebaseHashConfig, ForeignHash, Table};
use proptest::prelude::*;
use serde_json::json;

use crate::support::{World, assert_fails};

const ANN: &str = "ann@example.com";
const PASSWORD: &str = "corr\u{e9}ct horse";
/// Its hashes, as other implementations have made them.
const HASHES: [&str; 12] = [
    // Django 5.2
    "pbkdf2_sha256$1000$Yq3kTzR8mWb2LxV5nHc7Ja$v5xaRR5hULxWjx6oIqRJT9vnrIgPEe+kvy8bobRwFks=",
    "pbkdf2_sha1$1000$Yq3kTzR8mWb2LxV5nHc7Ja$CqDyr+W1tZ40uYsSHRsCPk8F+7w=",
    "argon2$argon2id$v=19$m=64,t=2,p=8$WXEza1R6UjhtV2IyTHhWNW5IYzdKYQ$w146ImXBUXr+7V7Vf/HA+9LES7e189sPTYHpKFxYvbU",
    // Passlib
    "$pbkdf2$1000$....MTIzNDU2Nzg$n8GKzV5Brwis3mKRKgvNl1upq18",
    "$pbkdf2-sha256$1000$....MTIzNDU2Nzg$U3ND3VMgnoinBDcqFcoURirZtLiBQyCb2cZl9bwQzj0",
    "$pbkdf2-sha512$1000$....MTIzNDU2Nzg$Mt7SXaZJIRYN5eWxv.abTRepPJ5I8/.70LOgSI0rKmpQNblYCG6Ko4mQC4Ti7EC4TlO8eojPP25k.O.wA4xsoQ",
    // argon2-cffi
    "$argon2id$v=19$m=32,t=2,p=2$c29tZSBzYWx0$xzjB1taWQ3evth7pLOq+3t2QkoyPv9rX",
    "$argon2i$v=16$m=32,t=2,p=2$c29tZSBzYWx0$c3OuAw4ZTbE1EZ1Dzxo1dmYWZ5TnWvQq",
    "$argon2d$v=19$m=32,t=2,p=2$c29tZSBzYWx0$JrySlTPT84GJ6XFmYsOTX4UeQXjtqFc6",
    // @phc/pbkdf2
    "$pbkdf2-sha256$i=1000$CGvPxGAnSZy1nIhIz0JeAw$Pu/4VJUDnbFPXj2/1Vlp3rDWRlCdnCaCcCT04Lpa8Ec",
    "$pbkdf2-sha1$i=1000$4tD3eezGTYJokvH8LBrM2g$/8VSmatY1zMDkyN10hdATcZcaR0",
    "$pbkdf2-sha512$i=1000$vsBl1Ztaz2hdGXcXqybRdA$DLZ82lzbmeAychIe80xIWTYheXpv5VoXAIdg4ffKwUk7TiKHDCOTTOgKSk4wOyWM18sKXqc+0OmolRC5o4svPQ",
];
/// The published example of Firebase's own scrypt program, for `user1password`.
const FIREBASE_HASH: &str =
    "lSrfV15cpx95/sZS2W9c9Kp6i/LVgQNDNC/qzrCnh1SAyZvqmZqAjTdn3aoItz+VHjoZilo78198JAdRuid5lQ==";
const FIREBASE_CONFIG: &str = "hash_config {
  algorithm: SCRYPT,
  base64_signer_key: jxspr8Ki0RYycVU8zykbdLGjFQ3McFUH0uiiTvC8pVMXAn210wjLNmdZJzxUECKbm0QsEmYUSDzZvpjeJ9WmXA==,
  base64_salt_separator: Bw==,
  rounds: 8,
  mem_cost: 14,
}
";

#[test]
fn hashes_of_other_implementations_match_only_their_password() {
    for text in HASHES {
        let hash = ForeignHash::parse(text).expect(text);
        assert!(hash.matches(PASSWORD) && !hash.matches("correct horse") && !hash.matches(""), "{text}");
    }
}

#[test]
fn costs_are_bounded() {
    let parse = |head: &str| ForeignHash::parse(&format!("{head}$c29tZSBzYWx0${}", "A".repeat(43)));
    for head in ["$argon2id$v=19$m=262144,t=4,p=64", "$pbkdf2-sha256$i=5000000,l=32"] {
        assert!(parse(head).is_ok(), "{head}");
    }
    for (head, reason) in [
        ("$argon2id$v=19$m=262145,t=1,p=1", "memory"),
        ("$argon2id$v=19$m=262144,t=5,p=1", "passes"),
        ("$argon2id$v=19$m=4096,t=1,p=65", "lanes"),
        ("$argon2id$v=19$m=64,t=1,p=1,keyid=AA", "not supported"),
        ("pbkdf2_sha256$5000001", "iterations"),
        ("pbkdf2_sha256$0", "iterations"),
        ("$pbkdf2-sha1$i=2500001", "iterations"),
        ("md5", "must be a hash of"),
    ] {
        assert_fails(parse(head), reason);
    }
    assert_fails(ForeignHash::parse("pbkdf2_sha256$1$salt$"), "16 to 128 bytes");
    for (old, new, reason) in
        [(": 14", ": 15", "mem_cost"), (": 8", ": 9", "rounds"), ("signer", "", "lacks")]
    {
        assert_fails(FirebaseHashConfig::parse(&FIREBASE_CONFIG.replace(old, new)), reason);
    }
}

#[tokio::test]
async fn an_export_of_firebase_keeps_its_uids_claims_and_passwords() {
    let world = World::new().await;
    let users = json!([
        {"localId": "u1", "email": ANN, "emailVerified": true, "passwordHash": FIREBASE_HASH, "salt": "42xEC+ixf3L2lw==",
         "createdAt": "1508893925000", "customAttributes": "{\"team\":7}", "providerUserInfo": []},
        {"localId": "u2", "email": "bob@example.com", "disabled": true},
    ]);
    assert_eq!(world.import(json!({"users": users})).await["imported"], 0);
    let report = world.import(json!({"users": users, "hash_config": FIREBASE_CONFIG})).await;
    assert_eq!(report["errors"], json!([{"index": 1, "message": "The account is disabled in Firebase."}]));
    assert_eq!(json!(world.accounts.get("u1").await.expect("Ann"))["created_at"], "2017-10-25T01:12:05.000Z");

    assert_fails(world.log_in(ANN, "user2password").await, "Wrong e-mail");
    for _ in 0..2 {
        let user = world.log_in(ANN, "user1password").await.expect("a login").user;
        assert_eq!(json!(user.claims), json!({"email": ANN, "team": 7}));
        assert_eq!(world.host.rows.lock()[&(Table::Accounts, user.uid)]["password"]["rounds"], 600_000);
    }
}

#[tokio::test]
async fn another_text_that_bcrypt_accepts_does_not_become_the_password() {
    let long = "€".repeat(29);
    for (right, other) in [(&long[..], &long[..84]), (&long[..], &long[..72]), ("secret", "secret\0secret")] {
        let world = World::new().await;
        let hash = bcrypt::hash(right, 4).expect("a hash");
        world.import(json!({"accounts": [{"email": ANN, "password_hash": hash}]})).await;
        for password in [other, right] {
            world.log_in(ANN, password).await.expect(password);
        }
    }
}

proptest! {
    #[test]
    fn no_damaged_hash_matches_another_password(index in 0..HASHES.len(), at in 0..50_usize, damage in "[$,=.0aé]{0,2}") {
        let mut text = HASHES[index].to_owned();
        text.replace_range(at..=at, &damage);
        prop_assert!(!ForeignHash::parse(&text).is_ok_and(|hash| hash.matches("another")));
    }

    #[test]
    fn the_layout_of_hash_parameters_does_not_matter(separator in "[ \t]{0,2}(,|\n|\r\n|,\r\n)[ \t\n]{0,2}") {
        prop_assert!(FirebaseHashConfig::parse(&FIREBASE_CONFIG.replace(",\n", &separator)).is_ok());
    }
}
