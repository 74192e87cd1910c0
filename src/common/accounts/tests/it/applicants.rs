//! A code gives an address only to the account for which its owner has wanted it.

use photondb_accounts::{Table, Tokens};
use serde_json::json;

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from, session};

const ANN: &str = "ann@example.com";
const OWN_PASSWORD: &str = "what only Ann knows";

async fn ask_to_move(world: &World, member: &Tokens, email: &str) {
    let new = from(json!({"email": email, "password": PASSWORD}));
    world.accounts.change_address(&session(member), new, CLIENT).await.expect("accepted");
}

async fn code_to_move(world: &World, member: &Tokens, email: &str) -> String {
    world.mails().await;
    ask_to_move(world, member, email).await;
    world.code_for(email).await
}

async fn sign_up(world: &World, guest: Option<&Tokens>, email: &str, password: &str) -> String {
    let fields = json!({"email": email, "password": password});
    let answer = match guest {
        Some(guest) => world.accounts.sign_up_guest(&session(guest), from(fields), CLIENT).await.map(drop),
        None => world.accounts.sign_up(from(fields), CLIENT).await.map(drop),
    };
    answer.expect("accepted");
    world.code_for(email).await
}

#[tokio::test]
async fn a_new_request_ends_the_code_and_the_queued_mail_for_a_mistyped_address() {
    let world = World::with_mail().await;
    let ann = world.member(ANN).await;
    let welcome = world.code_for(ANN).await;
    let mistyped = code_to_move(&world, &ann, "anm@example.org").await;
    ask_to_move(&world, &ann, "amn@example.org").await;
    assert_fails(world.confirm(&mistyped).await, "The code is wrong");

    ask_to_move(&world, &ann, "ann@example.org").await;
    let right = world.code_for("ann@example.org").await;
    assert_eq!(world.mails().await.len(), 3);
    world.confirm(&welcome).await.expect("the present address");
    world.confirm(&right).await.expect("the new address");
    world.mails().await;

    let guest = world.guest().await;
    let mistyped = sign_up(&world, Some(&guest), "bpb@example.com", PASSWORD).await;
    let right = sign_up(&world, Some(&guest), "bob@example.com", PASSWORD).await;
    assert_fails(world.confirm(&mistyped).await, "The code is wrong");
    world.confirm(&right).await.expect("confirmed");
}

#[tokio::test]
async fn no_code_revives_with_a_former_address() {
    let world = World::with_mail().await;
    let ann = world.member(ANN).await;
    let welcome = world.code_for(ANN).await;
    world.accounts.request_reset(from(json!({"email": ANN})), CLIENT).await.expect("accepted");
    let reset = world.code_for(ANN).await;
    for email in ["ann@example.org", ANN] {
        world.confirm(&code_to_move(&world, &ann, email).await).await.expect("moved");
    }

    assert_fails(world.confirm(&welcome).await, "The code is wrong");
    assert_fails(world.reset(&reset, OWN_PASSWORD).await, "The code is wrong");
}

#[tokio::test]
async fn a_contested_address_goes_only_to_the_applicant_who_confirms_it() {
    for rival in ["visitor", "guest", "member"] {
        let world = World::with_mail().await;
        let member = world.member("eve@example.com").await;
        world.mails().await;
        let ann = world.guest().await;
        let own = sign_up(&world, Some(&ann), ANN, OWN_PASSWORD).await;
        let other = match rival {
            "visitor" => sign_up(&world, None, ANN, PASSWORD).await,
            "guest" => sign_up(&world, Some(&world.guest().await), ANN, PASSWORD).await,
            _ => code_to_move(&world, &member, ANN).await,
        };

        assert_fails(world.confirm_with(&own, None, None).await, "needs the `password`");
        assert_fails(world.confirm_with(&other, None, Some(&ann)).await, "needs the `password`");
        assert_fails(world.confirm_with(&other, Some(OWN_PASSWORD), None).await, "password is wrong");
        world.confirm_with(&own, None, Some(&ann)).await.expect(rival);
        assert_fails(world.confirm(&other).await, "address exists");
    }
}

#[tokio::test]
async fn a_reset_settles_a_contest_without_a_proof() {
    let world = World::with_mail().await;
    for password in [PASSWORD, "one that she has forgotten"] {
        sign_up(&world, None, ANN, password).await;
    }

    world.accounts.request_reset(from(json!({"email": ANN})), CLIENT).await.expect("accepted");
    let ann = world.reset(&world.code_for(ANN).await, OWN_PASSWORD).await.expect("an account");
    assert_eq!(ann.user.claims["email"], ANN);
}

#[tokio::test]
async fn the_recipient_of_a_mistyped_address_gets_no_account() {
    const TYPO: &str = "anm@example.org";
    for applicant in ["visitor", "guest", "member"] {
        let world = World::with_mail().await;
        let code = match applicant {
            "visitor" => sign_up(&world, None, TYPO, PASSWORD).await,
            "guest" => sign_up(&world, Some(&world.guest().await), TYPO, PASSWORD).await,
            _ => code_to_move(&world, &world.member(ANN).await, TYPO).await,
        };

        let stranger = world.guest().await;
        assert_fails(world.confirm_with(&code, None, None).await, "needs the `password`");
        assert_fails(world.confirm_with(&code, None, Some(&stranger)).await, "needs the `password`");
        assert_fails(world.confirm_with(&code, Some("a guess"), None).await, "password is wrong");
        assert_fails(world.reset(&code, OWN_PASSWORD).await, "The code is wrong");

        let sent = world.mails().await.len();
        world.accounts.request_reset(from(json!({"email": TYPO})), CLIENT).await.expect("accepted");
        assert_eq!(world.mails().await.len(), sent, "{applicant}");
        world.confirm(&code).await.expect(applicant);
    }
}

#[tokio::test]
async fn no_setting_switches_verification_off() {
    let world = World::with_mail().await;
    let key = (Table::Settings, "accounts".to_owned());
    let stored = json!({"signup": true, "verify_email": false, "strict_verification": true});
    world.host.rows.lock().insert(key.clone(), json!({"id": "accounts", "settings": stored}));
    assert!(world.accounts.settings().await.expect("settings").verify_email);
    for setting in ["verify_email", "strict_verification"] {
        assert_fails(world.accounts.change_settings(&from(json!({setting: false}))).await, "always");
    }

    // Servers of the earlier version, and those without mail, go by the row.
    world.set(json!({"guests": true})).await;
    let row = world.host.rows.lock()[&key].clone();
    assert_eq!([&row["settings"]["verify_email"], &row["settings"]["strict_verification"]], [true, true]);

    let without_mail = World::new().await;
    without_mail.host.rows.lock().insert(key, row);
    let signup = from(json!({"email": ANN, "password": PASSWORD}));
    assert_fails(without_mail.accounts.sign_up(signup, CLIENT).await, "`verify_email`");
    without_mail.set(json!({"verify_email": false})).await;
    without_mail.member(ANN).await;
}

#[tokio::test]
async fn of_simultaneous_posts_of_a_code_one_succeeds() {
    let world = World::with_mail().await;
    world.member("bob@example.com").await;
    for code in [world.code_for("bob@example.com").await, sign_up(&world, None, ANN, PASSWORD).await] {
        let (first, second) = tokio::join!(world.confirm(&code), world.confirm(&code));
        assert_ne!(first.is_ok(), second.is_ok());
    }
}
