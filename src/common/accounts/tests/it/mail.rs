//! Confirming addresses and resetting passwords by mail.

use std::net::IpAddr;

use photondb_accounts::{AccountError, Mailer, MailerError, Manager};
use serde_json::json;

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from};

const PAGE: &str = "https://shop.example/account?tab=1";

#[tokio::test]
async fn a_confirmed_address_becomes_a_claim() {
    let world = World::with_mail().await;
    let tokens = world.member("Ann@Example.com").await;
    assert_eq!(json!(tokens.user.claims), json!({}));
    let code = world.code_for("Ann@Example.com").await;
    assert_fails(world.reset(&code, "another long secret").await, "The code is wrong");
    assert_eq!(world.confirm(&code).await.as_deref(), Ok("Ann@Example.com"));
    assert_fails(world.confirm(&code).await, "The code is wrong");
    let user = world.accounts.verify(&tokens.access_token).await.expect("the session goes on").user;
    assert_eq!((user.email_verified, json!(user.claims)), (true, json!({"email": "ann@example.com"})));

    let moved =
        world.accounts.change(Manager::System, &user.uid, from(json!({"email": "b@example.com"}))).await;
    assert_eq!(json!(moved.expect("changed"))["email_verified"], json!(null));
}

#[tokio::test]
async fn a_reset_goes_to_the_stored_address_and_takes_it_from_a_squatter() {
    let world = World::with_mail().await;
    let squatter = world.member("kim@example.com").await;
    let welcome = world.code_for("kim@example.com").await;
    // The first letter is the sign for kelvins, whose lower case is `k`.
    for email in ["\u{212a}im@example.com", "nobody@example.com"] {
        world.accounts.request_reset(from(json!({"email": email})), CLIENT).await.expect("accepted");
    }
    let code = world.code_for("kim@example.com").await;
    assert_eq!(world.mails().await.len(), 2);
    assert_fails(world.confirm(&code).await, "The code is wrong");
    assert_fails(world.reset(&code, "password1").await, "too easy");
    let owner = world.reset(&code, "another long secret").await.expect("the code is not used up");
    assert!(owner.user.email_verified);
    assert_fails(world.uid(&squatter.access_token).await, "has ended");
    assert_fails(world.confirm(&welcome).await, "The code is wrong");
    assert_fails(world.reset(&code, "a third long secret").await, "The code is wrong");
}

#[tokio::test]
async fn a_sign_up_tells_nothing_and_takes_no_address() {
    let world = World::with_mail().await;
    world.member("ann@example.com").await;
    world.mails().await;
    world.set(json!({"redirect_urls": [PAGE]})).await;
    let sign_up = |email: &str, password: &str| {
        world
            .accounts
            .sign_up(from(json!({"email": email, "password": password, "redirect_uri": PAGE})), CLIENT)
    };
    let mut codes = Vec::new();
    for (email, password) in [("ann", "not her own secret"), ("bob", PASSWORD), ("bob", PASSWORD)] {
        let email = format!("{email}@example.com");
        assert!(sign_up(&email, password).await.expect("accepted").is_none());
        codes.push(world.code_for(&email).await);
    }
    let mails = world.mails().await;
    assert!(mails[0].text.contains(&format!("\n{PAGE}#photondb_action=verify&code={}\n", codes[2])));
    assert!(
        mails[2].text.contains("#photondb_action=reset&")
            && mails[2].subject == "Shop: You have an account already"
    );
    assert_fails(world.log_in("bob@example.com", PASSWORD).await, "Wrong e-mail");
    assert_fails(world.confirm(&codes[1]).await, "The code is wrong");
    world.confirm(&codes[2]).await.expect("confirmed");
    assert!(world.log_in("bob@example.com", PASSWORD).await.expect("a member").user.email_verified);
    world.log_in("ann@example.com ", PASSWORD).await.expect("unchanged");
}

#[tokio::test]
async fn links_lead_only_to_listed_pages_and_expire() {
    let world = World::with_mail().await;
    world.member("ann@example.com").await;
    let welcome = world.code_for("ann@example.com").await;
    let request = |page| from(json!({"email": "ann@example.com", "redirect_uri": page}));
    assert_fails(world.accounts.request_reset(request(Some(PAGE)), CLIENT).await, "not listed");
    world.accounts.request_reset(request(None), CLIENT).await.expect("accepted");
    // The hour of a code begins when its mail is sent.
    world.advance_sec(7200);
    let code = world.code_for("ann@example.com").await;
    assert_fails(world.reset(&code, "password1").await, "too easy");
    world.advance_sec(3600);
    assert_fails(world.reset(&code, "another long secret").await, "has expired");
    world.advance_sec(24 * 3600);
    assert_fails(world.confirm(&welcome).await, "has expired");
    assert!(!json!(world.host.rows.lock().values().collect::<Vec<_>>()).to_string().contains(&code));
}

#[tokio::test]
async fn mails_are_limited_alike_for_known_and_unknown_addresses() {
    let world = World::with_mail().await;
    world.member("ann@example.com").await;
    let request = |email: &str, client: u8| {
        world.accounts.request_reset(from(json!({"email": email})), IpAddr::from([127, 0, 1, client]))
    };
    for email in ["ann@example.com", "nobody@example.com"] {
        for client in 0..5 {
            request(email, client).await.expect("accepted");
        }
        assert_eq!(request(&email.to_uppercase(), 5).await, Err(AccountError::TooMany(3600)));
    }
    for number in 0..200 {
        request(&format!("{number}@example.com"), 6).await.expect("accepted");
    }
    assert_eq!(request("next@example.com", 6).await, Err(AccountError::TooMany(3600)));
    world.advance_sec(3600);
    request("ann@example.com", 6).await.expect("accepted");
}

#[tokio::test]
async fn what_is_no_single_address_gets_no_mail() {
    let world = World::with_mail().await;
    for email in
        ["a@example.com\r\nBcc: b@example.com", "a@example.com,b@example.com", "<a@example.com>", "a", ""]
    {
        let answer = world.accounts.request_reset(from(json!({"email": email})), CLIENT).await;
        assert!(matches!(answer, Err(AccountError::Invalid(_))), "{email}: {answer:?}");
    }
}

#[tokio::test]
async fn what_needs_mail_is_refused_without_it() {
    let world = World::new().await;
    let reset = || from(json!({"email": "ann@example.com"}));
    assert_fails(world.accounts.request_reset(reset(), CLIENT).await, "--smtp-url");
    assert_fails(world.accounts.change_settings(&from(json!({"verify_email": true}))).await, "--smtp-url");
}

#[test]
fn the_settings_of_a_mailer_are_checked() {
    let error = |url, from| Mailer::new(Some(url), from, false).err();
    for url in [
        "smtp://localhost:2525",
        "smtp://[::1]",
        "smtp://u:p%40@mail.example?tls=off",
        "smtps://mail.example",
        "smtps://mail.example?",
    ] {
        assert_eq!(error(url, Some("Läden <a@example.com>")), None, "{url}");
    }
    for url in [
        "localhost:25",
        "http://localhost",
        "smtp://",
        "smtp://localhost?tls=no",
        "smtp://mail.example?tls=",
        "smtp://mail.example?tls=opportunistic",
        "smtps://localhost?tls=off",
    ] {
        assert_eq!(error(url, Some("a@example.com")), Some(MailerError::Url), "{url}");
    }
    for from in [None, Some("Shop"), Some("a@example.com\nBcc: b@example.com")] {
        assert_eq!(error("smtp://localhost", from), Some(MailerError::Sender), "{from:?}");
    }
}
