//! Logging in with a mailed code.

use photondb_accounts::{AccountError, Tokens};
use serde_json::json;

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from};

const ANN: &str = "ann@example.com";

async fn ask(world: &World) -> Result<(), AccountError> {
    world.accounts.request_login_link(from(json!({"email": ANN})), CLIENT).await
}

async fn new_code(world: &World) -> String {
    ask(world).await.expect("accepted");
    world.code_for(ANN).await
}

async fn log_in(world: &World, email: &str, code: &str) -> Result<Tokens, AccountError> {
    world.grant(json!({"grant_type": "login_code", "email": email, "code": code})).await
}

#[tokio::test]
async fn a_code_logs_its_address_in_once_within_15_minutes() {
    let world = World::with_mail().await;
    assert_fails(ask(&world).await, "`login_links`");
    world.set(json!({"login_links": true, "signup": false})).await;
    ask(&world).await.expect("the same answer for an unknown address");
    assert!(world.mails().await.is_empty());

    // The first code creates the account.
    world.set(json!({"signup": true})).await;
    let mut users = Vec::new();
    for _ in 0..2 {
        let code = new_code(&world).await;
        assert_fails(log_in(&world, "bob@example.com", &code).await, "The code is wrong");
        assert_fails(world.reset(&code, PASSWORD).await, "The code is wrong");
        let (first, second) =
            tokio::join!(log_in(&world, ANN, &code), log_in(&world, "ANN@example.com ", &code));
        assert_ne!(first.is_ok(), second.is_ok());
        users.push(first.or(second).expect("a login").user);
    }
    assert!(users[0] == users[1] && users[0].email_verified);

    let code = new_code(&world).await;
    world.advance_sec(900);
    assert_fails(log_in(&world, ANN, &code).await, "has expired");
    let code = new_code(&world).await;
    assert!(matches!(ask(&world).await, Err(AccountError::TooMany(_))));
    world.set(json!({"login_links": false})).await;
    assert_fails(log_in(&world, ANN, &code).await, "`login_links`");
}

#[tokio::test]
async fn passwords_and_sessions_stay_only_if_the_address_was_verified() {
    for is_verified in [false, true] {
        let world = World::with_mail().await;
        world.set(json!({"login_links": true})).await;
        let earlier = world.member(ANN).await;
        let welcome = world.code_for(ANN).await;
        assert_fails(log_in(&world, ANN, &welcome).await, "The code is wrong");
        if is_verified {
            world.confirm(&welcome).await.expect("confirmed");
        }

        log_in(&world, ANN, &new_code(&world).await).await.expect("a login");
        assert_eq!(world.refresh(&earlier).await.is_ok(), is_verified);
        assert_eq!(world.log_in(ANN, PASSWORD).await.is_ok(), is_verified);
    }
}
