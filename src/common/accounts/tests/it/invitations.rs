//! Invitations by managers and by members.

use photondb_accounts::{AccountError, Manager};
use serde_json::{Value, json};

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from, session, with};

const ANN: &str = "ann@example.com";
const BOB: &str = "bob@example.com";

async fn page(world: &World, after: &str) -> Value {
    json!(world.accounts.invitations(after).await.expect("a page"))
}

#[tokio::test]
async fn an_invitation_creates_an_account_unless_it_has_expired_or_is_replaced_or_revoked() {
    let world = World::with_mail().await;
    world.set(json!({"signup": false})).await;
    let invite = |team: u8| {
        world.accounts.invite(Manager::Service, from(json!({"email": BOB, "claims": {"team": team}})))
    };
    for ending in ["expired", "revoked", "replaced"] {
        let id = invite(1).await.expect("invited").id;
        let code = world.code_for(BOB).await;
        match ending {
            "expired" => world.advance_sec(7 * 24 * 3600),
            "revoked" => world.accounts.revoke_invitation(Manager::Service, &id).await.expect("revoked"),
            _ => assert_eq!(invite(2).await.expect("invited").id, id),
        }
        assert_fails(world.reset(&code, PASSWORD).await, "The code is wrong");
    }

    let code = world.code_for(BOB).await;
    let bob = world.reset(&code, PASSWORD).await.expect("accepted");
    assert_eq!(json!(bob.user.claims), json!({"email": BOB, "team": 2}));
    assert_fails(world.reset(&code, PASSWORD).await, "The code is wrong");
    assert_fails(invite(3).await, "has an account");
    assert_eq!(page(&world, "").await["items"], json!([]));
}

#[tokio::test]
async fn managers_list_all_invitations_and_control_those_of_their_rank() {
    let world = World::with_mail().await;
    let invite = |manager, email: &str, user| {
        world.accounts.invite(manager, from(json!({"email": email, "user": user})))
    };
    assert_fails(invite(Manager::Dba, BOB, "admin").await, "Your role");
    let id = invite(Manager::System, BOB, "admin").await.expect("invited").id;
    assert_fails(invite(Manager::Dba, BOB, "app").await, "Your role");
    assert_fails(world.accounts.revoke_invitation(Manager::Dba, &id).await, "Your role");

    for number in 0..101 {
        invite(Manager::Service, &format!("{number}@example.com"), "app").await.expect("invited");
    }
    let last = page(&world, page(&world, "").await["next"].as_str().expect("a second page")).await;
    assert_eq!((last["items"].as_array().map(Vec::len), &last["next"]), (Some(2), &Value::Null));
}

#[tokio::test]
async fn verified_members_invite_within_limits() {
    let world = World::with_mail().await;
    let ann = world.member(ANN).await;
    let id = session(&ann);
    let invite =
        |fields| world.accounts.invite_as_member(&id, from(with(json!({"email": BOB}), fields)), CLIENT);
    assert_fails(invite(json!({})).await, "`invitations`");
    world.set(json!({"invitations": true})).await;
    assert_fails(invite(json!({})).await, "verified address");
    world.confirm(&world.code_for(ANN).await).await.expect("confirmed");
    for (fields, reason) in [
        (json!({"claims": {}}), "Only managers"),
        (json!({"user": "app"}), "Only managers"),
        (json!({"message": "See https://other.example"}), "links"),
        (json!({"message": "a".repeat(501)}), "500"),
        (json!({"redirect_uri": "https://other.example"}), "not listed"),
    ] {
        assert_fails(invite(fields).await, reason);
    }

    invite(json!({"email": ANN, "message": "Hi\n{{link}}"})).await.expect("the same answer");
    let notice =
        "ann@example.com has invited you.\n\n> Hi {{link}}\n\nLog in with the account that you have.\n";
    assert_eq!(world.mails().await[0].text, notice);
    assert_eq!(page(&world, "").await["items"], json!([]));

    let mut codes = Vec::new();
    for number in 1..20 {
        let email = format!("{number}@example.com");
        invite(json!({"email": email})).await.expect("invited");
        codes.push(world.code_for(&email).await);
    }
    assert!(matches!(invite(json!({})).await, Err(AccountError::TooMany(86_400))));

    world.reset(&codes[0], PASSWORD).await.expect("accepted");
    world.accounts.delete(Manager::Service, &ann.user.uid).await.expect("deleted");
    assert_fails(world.reset(&codes[1], PASSWORD).await, "The code is wrong");
}
