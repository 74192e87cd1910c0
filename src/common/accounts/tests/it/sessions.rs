//! Sessions, refresh tokens and signing keys.

use photondb_accounts::{AccountError, Manager, Table};
use serde_json::json;

use crate::support::{CLIENT, World, assert_fails, from};

const DAY_SEC: u64 = 24 * 3600;

#[tokio::test]
async fn a_refresh_token_repeats_its_successor_until_that_is_used() {
    let world = World::new().await;
    let first = world.guest().await;
    let (second, again, third_tab) =
        tokio::join!(world.refresh(&first), world.refresh(&first), world.refresh(&first));
    let second = second.expect("tokens");
    assert_ne!(second.refresh_token, first.refresh_token);
    for same in [again, third_tab, world.refresh(&first).await] {
        assert_eq!(same.expect("tokens").refresh_token, second.refresh_token);
    }
    let third = world.refresh(&second).await.expect("tokens");
    assert_eq!(world.uid(&third.access_token).await, Ok(first.user.uid.clone()));
    let stored = format!("{:?}", world.host.rows.lock());
    for tokens in [&first, &second, &third] {
        assert!(!tokens.refresh_token[4..].split('.').any(|part| stored.contains(part)));
    }

    assert_fails(world.refresh(&first).await, "has ended");
    assert_fails(world.refresh(&third).await, "has ended");
    assert_fails(world.uid(&third.access_token).await, "has ended");
}

#[tokio::test]
async fn the_id_of_a_session_does_not_end_it() {
    let world = World::new().await;
    let tokens = world.guest().await;
    let id = world.accounts.verify(&tokens.access_token).await.expect("valid").session.expect("a session");
    let forged = format!("pdr_{id}.{id}");
    assert_fails(
        world.grant(json!({"grant_type": "refresh_token", "refresh_token": forged})).await,
        "has ended",
    );
    world.accounts.log_out(&forged).await.expect("nothing to end");
    let tokens = world.refresh(&tokens).await.expect("the session continues");
    world.accounts.log_out(&tokens.refresh_token).await.expect("ends");
    assert_fails(world.uid(&tokens.access_token).await, "has ended");
}

#[tokio::test]
async fn tokens_last_15_minutes_and_sessions_30_days_from_their_last_use() {
    let world = World::new().await;
    let mut tokens = world.guest().await;
    world.advance_sec(899);
    assert!(world.uid(&tokens.access_token).await.is_ok());
    world.advance_sec(1);
    assert_eq!(world.uid(&tokens.access_token).await, Err(AccountError::Expired));
    for _ in 0..2 {
        world.advance_sec(29 * DAY_SEC);
        tokens = world.refresh(&tokens).await.expect("tokens");
    }
    world.advance_sec(30 * DAY_SEC);
    assert_fails(world.refresh(&tokens).await, "has ended");
}

#[tokio::test]
async fn a_rotated_key_verifies_until_its_tokens_have_expired() {
    let world = World::new().await;
    world.accounts.change_settings(&from(json!({"token_lifetime_sec": DAY_SEC}))).await.expect("settings");
    let (old, other) = tokio::join!(world.guest(), world.guest());
    let id = world.accounts.rotate_signing_key().await.expect("rotates");
    let new = world.refresh(&old).await.expect("tokens");
    world.advance_sec(DAY_SEC - 1);
    for tokens in [old, other, new] {
        assert!(world.uid(&tokens.access_token).await.is_ok());
    }
    assert!(world.accounts.jwks().await.expect("keys")["keys"][1].is_object());
    world.advance_sec(61);
    let jwks = world.accounts.jwks().await.expect("keys");
    assert!(jwks["keys"][0]["kid"] == id && jwks["keys"][1].is_null(), "{jwks}");
}

#[tokio::test]
async fn sessions_end_even_if_their_rows_remain() {
    let world = World::new().await;
    let tokens = world.guest().await;
    world.accounts.end_sessions(Manager::Service, &tokens.user.uid).await.expect("ends");
    assert_fails(world.uid(&tokens.access_token).await, "has ended");
    assert_fails(world.refresh(&tokens).await, "has ended");
}

#[tokio::test]
async fn a_client_signs_up_60_times_a_minute() {
    let world = World::new().await;
    let sign_up = |client| world.accounts.sign_up(from(json!({"guest": true})), client);
    for host in 0..60 {
        assert!(sign_up([0x2001, 0xdb8, 0, 0, 0, 0, 0, host].into()).await.is_ok());
    }
    let neighbour = [0x2001, 0xdb8, 0, 0, 1, 0, 0, 0].into();
    assert_eq!(sign_up(neighbour).await.err(), Some(AccountError::TooMany(60)));
    assert!(sign_up(CLIENT).await.is_ok());
    world.advance_sec(60);
    assert!(sign_up(neighbour).await.is_ok());
}

#[tokio::test]
async fn a_session_survives_the_restore_of_any_backup_and_still_notices_theft() {
    let world = World::new().await;
    let mut tokens = vec![world.guest().await];
    let mut backups = Vec::new();
    for round in 0..6 {
        backups.push(world.host.rows.lock().clone());
        tokens.push(world.refresh(&tokens[round]).await.expect("tokens"));
        world.accounts.rotate_signing_key().await.expect("rotates");
    }

    for (age, backup) in backups.into_iter().enumerate() {
        *world.host.rows.lock() = backup;
        let next = world.refresh(&tokens[6]).await.expect("the session goes on");
        assert_eq!(world.uid(&next.access_token).await, Ok(tokens[0].user.uid.clone()));
        assert_eq!(world.refresh(&tokens[6]).await.expect("a second tab").refresh_token, next.refresh_token);

        assert_fails(world.refresh(&tokens[age]).await, "has ended");
        assert_fails(world.refresh(&next).await, "has ended");
    }
}

#[tokio::test]
async fn a_stored_session_without_a_number_goes_on() {
    let world = World::new().await;
    let mut used = world.guest().await;
    let family = used.refresh_token.split_once('.').expect("two parts").0.to_owned();
    used.refresh_token = format!("{family}.used");

    // The first releases stored the hashes of the secret `used`, and of its HMAC of the salt.
    for (_, session) in world.host.rows.lock().iter_mut().filter(|((table, _), _)| *table == Table::Sessions)
    {
        session["previous"] = json!({"hash": "-DkWE1UJH82eM_Vx4LEcYCF6UAn5lz52nBPXhY2xYsw", "salt": "salt"});
        session["current"] = json!("QnDVBaFw7paiC7E0rOu5AeqGJgW77bubnTNa0-H20oM");
    }

    let salted = world.refresh(&used).await.expect("the last answer again");
    assert_eq!(salted.refresh_token, format!("{family}.ja7R80Eja23az0JCHJasvb38nUporyP_yW_e3loUbYI"));
    let numbered = world.refresh(&salted).await.expect("the session goes on");
    assert!(numbered.refresh_token.starts_with(&format!("{family}.1_")));
    assert_fails(world.refresh(&used).await, "has ended");
}

#[tokio::test]
async fn a_token_cannot_pose_as_a_newer_one() {
    let world = World::new().await;
    let mut renumbered = world.refresh(&world.guest().await).await.expect("tokens");
    let mut grafted = world.guest().await;
    let (family, _) = grafted.refresh_token.split_once('.').expect("two parts");
    let (_, secret) = renumbered.refresh_token.split_once('.').expect("two parts");

    grafted.refresh_token = format!("{family}.{secret}");
    renumbered.refresh_token = renumbered.refresh_token.replace(".1_", ".9_");
    for forged in [grafted, renumbered] {
        assert_fails(world.refresh(&forged).await, "has ended");
    }
}
