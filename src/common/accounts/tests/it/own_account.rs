//! What users do with their own accounts.

use photondb_accounts::{AccountError, Client, Erasure, Manager};
use serde_json::{Value, json};

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from, session};

const NEW_PASSWORD: &str = "another long secret";

fn address(email: &str, password: &str) -> Value {
    json!({"email": email, "password": password})
}

#[tokio::test]
async fn a_new_password_needs_the_old_one_and_ends_all_sessions() {
    let world = World::with_mail().await;
    let old = world.member("ann@example.com").await;
    world.confirm(&world.code_for("ann@example.com").await).await.expect("confirmed");
    let id = session(&old);
    let change = |current: &str, new: &str| {
        world.accounts.change_password(
            &id,
            from(json!({"current_password": current, "password": new})),
            CLIENT.into(),
        )
    };
    assert!(matches!(change("a wrong guess", NEW_PASSWORD).await, Err(AccountError::Forbidden(_))));
    assert_fails(change(PASSWORD, "ann@example.com").await, "too easy");
    let new = change(PASSWORD, NEW_PASSWORD).await.expect("changed");
    assert_eq!(world.uid(&new.access_token).await, Ok(old.user.uid.clone()));
    assert_fails(world.uid(&old.access_token).await, "has ended");
    assert_fails(change(NEW_PASSWORD, PASSWORD).await, "has ended");
    assert_eq!(world.mails().await[0].subject, "Shop: Your password has changed");
    world.log_in("ann@example.com", NEW_PASSWORD).await.expect("the new password");
}

#[tokio::test]
async fn an_address_changes_when_it_is_confirmed() {
    let world = World::with_mail().await;
    world.member("bob@example.com").await;
    world.mails().await;
    let ann = world.member("ann@example.com").await;
    world.confirm(&world.code_for("ann@example.com").await).await.expect("confirmed");
    world.accounts.request_reset(from(json!({"email": "ann@example.com"})), CLIENT).await.expect("accepted");
    let reset_at_old_address = world.code_for("ann@example.com").await;
    let id = session(&ann);
    let change = |email, password| world.accounts.change_address(&id, from(address(email, password)), CLIENT);
    assert_fails(change("new@example.com", "a wrong guess").await, "password is wrong");
    assert_eq!(change("bob@example.com", PASSWORD).await, Ok(None));
    assert!(!world.mails().await[0].text.contains("Code"));
    assert_eq!(change("new@example.com", PASSWORD).await, Ok(None));
    let code = world.code_for("new@example.com").await;
    assert_fails(world.log_in("new@example.com", PASSWORD).await, "Wrong e-mail");

    world.confirm(&code).await.expect("confirmed");
    let user = world.accounts.verify(&ann.access_token).await.expect("the session goes on").user;
    assert_eq!(user.claims["email"], "new@example.com");
    let notice = &world.mails().await[0];
    assert_eq!([&notice.to, &notice.subject], ["ann@example.com", "Shop: Your address has changed"]);
    assert_fails(world.reset(&reset_at_old_address, NEW_PASSWORD).await, "The code is wrong");
}

#[tokio::test]
async fn without_mail_an_address_changes_only_if_that_reveals_nothing_new() {
    let world = World::new().await;
    let id = session(&world.member("ann@example.com").await);
    let change = |email| world.accounts.change_address(&id, from(address(email, PASSWORD)), CLIENT);
    let user = change("new@example.com").await.expect("changed").expect("at once");
    assert_eq!((user.email.as_deref(), user.email_verified), (Some("new@example.com"), false));
    world.set(json!({"signup": false})).await;
    assert_fails(change("third@example.com").await, "--smtp-url");
}

#[tokio::test]
async fn a_guest_keeps_its_uid_and_session() {
    let world = World::with_mail().await;
    let without_mail = World::new().await;
    let email = "ann@example.com";
    for (world, has_mail) in [(&world, true), (&without_mail, false)] {
        let guest = world.guest().await;
        let id = session(&guest);
        let sign_up = || world.accounts.sign_up_guest(&id, from(address(email, PASSWORD)), CLIENT);
        assert_eq!(sign_up().await.expect("accepted").is_none(), has_mail);
        if has_mail {
            world.confirm(&world.code_for(email).await).await.expect("confirmed");
        }
        assert_eq!(world.refresh(&guest).await.expect("the session goes on").user.provider, "password");
        assert_eq!(world.log_in(email, PASSWORD).await.expect("a member").user.uid, guest.user.uid);
        assert_fails(sign_up().await, "no guest");
    }
    world.set(json!({"signup": false})).await;
    let id = session(&world.guest().await);
    let refused = world.accounts.sign_up_guest(&id, from(address("cy@example.com", PASSWORD)), CLIENT).await;
    assert_fails(refused, "`signup`");
}

#[tokio::test]
async fn users_list_and_end_only_their_own_sessions() {
    let world = World::new().await;
    let first = world.member("ann@example.com").await;
    let stranger = world.guest().await;
    let mut others = Vec::new();
    for device in ["phone", "tablet"] {
        world.advance_sec(60);
        let grant = from(json!({"grant_type": "password", "email": "ann@example.com", "password": PASSWORD}));
        others.push(world.accounts.log_in(grant, Client::new(CLIENT, Some(device))).await.expect("a login"));
    }
    let id = session(&first);
    let listed = async || {
        let list = json!(world.accounts.own_sessions(&id).await.expect("a list"));
        let items = list["items"].as_array().expect("items").iter();
        items.map(|item| json!([item["user_agent"], item["current"]])).collect::<Value>()
    };
    assert_eq!(listed().await, json!([["tablet", false], ["phone", false], [null, true]]));
    assert_fails(world.accounts.end_own_session(&id, &session(&stranger)).await, "no such session");
    world.accounts.end_own_session(&id, &session(&others[1])).await.expect("ended");
    assert_eq!(listed().await, json!([["phone", false], [null, true]]));
    world.accounts.end_other_sessions(&id).await.expect("ended");
    assert_eq!(listed().await, json!([[null, true]]));
    assert_fails(world.refresh(&others[0]).await, "has ended");
    world.refresh(&stranger).await.expect("untouched");
}

#[tokio::test]
async fn deleting_oneself_frees_the_address_and_cannot_be_undone() {
    let world = World::new().await;
    let ann = world.member("ann@example.com").await;
    let id = session(&ann);
    let delete = |password: Option<&str>| world.accounts.delete_own(&id, password.map(str::to_owned), CLIENT);
    assert_fails(delete(None).await, "needs its `password`");
    assert_fails(delete(Some("a wrong guess")).await, "password is wrong");
    world.set(json!({"self_service": false})).await;
    assert_fails(delete(Some(PASSWORD)).await, "`self_service`");
    world.set(json!({"self_service": true})).await;
    assert_eq!(delete(Some(PASSWORD)).await, Ok(true));
    assert_eq!(*world.host.erasures.lock(), [(ann.user.uid.clone(), Erasure::Rows)]);
    assert!(!json!(world.host.rows.lock().values().collect::<Vec<_>>()).to_string().contains("ann@"));
    assert_fails(world.uid(&ann.access_token).await, "has ended");
    assert_fails(world.accounts.restore(Manager::System, &ann.user.uid).await, "being erased");
    assert_ne!(world.member("ann@example.com").await.user.uid, ann.user.uid);
}

#[tokio::test]
async fn users_of_a_provider_delete_themselves_after_a_recent_login() {
    let world = World::new().await;
    world.provider("idp", json!({})).await.expect("a provider");
    let grant = json!({"grant_type": "id_token", "provider": "idp", "id_token": world.key.token(json!({}))});
    let old = session(&world.grant(grant.clone()).await.expect("a login"));
    world.advance_sec(601);
    assert_fails(world.accounts.delete_own(&old, None, CLIENT).await, "Log in again");
    let recent = session(&world.grant(grant).await.expect("a login"));
    assert_eq!(world.accounts.delete_own(&recent, None, CLIENT).await, Ok(true));
}
