//! Who administers a tree, what rules see of the others, and when their logins end.

use std::sync::Arc;

use bytes::Bytes;
use photondb_accounts::Manager;
use photondb_catalog::KeyScope;
use photondb_datum::json::to_string;
use photondb_firebase::TreeError::{self, Denied, ExpiredToken, InvalidToken};
use photondb_firebase::service::{Caller, Trees};
use photondb_reql::ErrorKind;
use photondb_reql::text::TextQuery;
use photondb_server::auth::now_ms;
use photondb_server::procedures::Call;
use photondb_server::protocol::{ClientQuery, Identity};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{App, CLIENT, NAMESPACE, get, path, put};
use crate::support::{PATIENCE, unsigned_token};

pub(super) fn auth(caller: &Caller) -> Value {
    serde_json::from_str(&to_string(caller.auth()).expect("JSON")).expect("JSON")
}

/// Users read and write their own node, and all can use `public`.
pub(super) async fn start() -> App {
    let own = json!({".read": "auth.uid == $uid", ".write": "auth.uid == $uid"});
    App::start(json!({"users": {"$uid": own}, "public": {".read": true, ".write": true}})).await
}

async fn ended(caller: &Caller) -> TreeError {
    timeout(PATIENCE, caller.ended()).await.expect("in time")
}

#[tokio::test]
async fn visitors_have_no_auth_even_while_admin_has_no_password() {
    let app = start().await;
    let public_key = app.site.key("app", |_| {}).await;
    for visitor in [app.visitor().await, app.log_in(&public_key).await.unwrap()] {
        assert!(auth(&visitor).is_null() && !visitor.is_administrator());
        assert!(put(&visitor, "public", json!(1)).await.is_ok());
        assert_eq!(get(&visitor, "").await, Err(Denied));
        assert_eq!(visitor.rules().await, Err(Denied));
        assert_eq!(visitor.set_rules("{}", true).await, Err(Denied));
        assert_eq!(visitor.check(false).await, Err(Denied));
        assert_eq!(visitor.leaves(&path(""), None).await, Err(Denied));
        assert_eq!(visitor.children(&path(""), None, 1, false).await, Err(Denied));
        assert_eq!(visitor.mint_token("ann", None).await, Err(Denied));
    }
    let unsigned = unsigned_token(json!({"sub": "ann"}));
    for wrong in ["", "owner", "admin", &unsigned, &public_key[..public_key.len() - 1], &"eyJ.".repeat(9000)]
    {
        assert!(matches!(app.log_in(wrong).await, Err(InvalidToken(_))), "{wrong:.40}");
    }
}

#[tokio::test]
async fn the_scope_of_a_key_holds_whatever_the_rules_allow() {
    let app = start().await;
    for user in ["admin", "app"] {
        put(&app.owner, "public", json!({"a": 1})).await.unwrap();
        let with_scope =
            async |scope| app.log_in(&app.site.key(user, |key| key.scope = scope).await).await.unwrap();
        let (reader, writer) = (with_scope(KeyScope::Readonly).await, with_scope(KeyScope::ReadWrite).await);
        assert_eq!(reader.is_administrator(), user == "admin");
        assert_eq!(get(&reader, "public/a").await, Ok(json!(1)));
        assert_eq!(put(&reader, "public/b", json!(1)).await, Err(Denied));
        assert!(put(&writer, "public", json!({"a": 2, "b": 2})).await.is_ok());
        for (at, value) in [("public/a", json!(null)), ("public", json!({"a": 3})), ("public", json!(0))] {
            assert_eq!(put(&writer, at, value).await, Err(Denied));
        }
        for narrow in [reader, writer] {
            assert_eq!(narrow.set_rules(r#"{"rules": {}}"#, false).await, Err(Denied));
            assert_eq!(
                (narrow.check(true).await, narrow.mint_token("a", None).await),
                (Err(Denied), Err(Denied))
            );
        }
        let elsewhere = app.site.key(user, |key| key.databases = Some(vec!["test".into()])).await;
        assert_eq!(get(&app.log_in(&elsewhere).await.unwrap(), "public").await, Err(Denied));
    }
}

#[tokio::test]
async fn grants_for_the_table_make_an_administrator_until_they_are_withdrawn() {
    let app = start().await;
    app.query("r.db('rethinkdb').table('users').insert({id: 'ops', password: 'secret'})").await;
    let key = app.site.key("ops", |_| {}).await;
    let user = app.log_in(&key).await.unwrap();
    assert!(put(&user, "users/ops", json!(1)).await.is_ok());
    assert_eq!(get(&user, "").await, Err(Denied));

    app.query("LEAVES.grant('ops', {read: true})").await;
    let administrator = app.log_in(&key).await.unwrap();
    assert_eq!(get(&administrator, "").await, Ok(json!({"users": {"ops": 1}})));
    assert_eq!(put(&administrator, "public", json!(1)).await, Err(Denied));
    app.query("LEAVES.grant('ops', {write: true})").await;
    assert!(put(&administrator, "anything", json!(1)).await.is_ok());
    let other = app.trees.log_in("other", Some(&key), None, CLIENT).await.unwrap();
    assert_eq!(other.set_rules(r#"{"rules": {}}"#, false).await, Err(Denied));

    app.query("LEAVES.grant('ops', {read: false})").await;
    assert!(matches!(administrator.check_login(), Err(InvalidToken(_))));
    assert!(matches!(get(&administrator, "").await, Err(InvalidToken(_))));
}

#[tokio::test]
async fn only_administrators_act_as_others() {
    let app = start().await;
    let act = async |credential, json: &str| {
        app.trees.log_in(NAMESPACE, credential, Some(json.as_bytes()), CLIENT).await
    };
    let (owner, ann) = (Some(app.site.administrator()), r#"{"uid": "ann"}"#);
    let acting = act(owner, ann).await.unwrap();
    assert!(put(&acting, "users/ann", json!(1)).await.is_ok() && acting.limits().is_none());
    assert_eq!((get(&acting, "users").await, acting.rules().await), (Err(Denied), Err(Denied)));
    assert_eq!(get(&act(owner, "null").await.unwrap(), "users/ann").await, Err(Denied));
    for invalid in ["5", "[]", "{", r#""ann""#] {
        assert!(matches!(act(owner, invalid).await, Err(TreeError::Invalid(_))), "{invalid}");
    }
    let (bob, reader) =
        (app.site.token("bob").await, app.site.key("admin", |key| key.scope = KeyScope::Readonly).await);
    assert!(matches!((act(None, ann).await, act(Some(&bob), ann).await), (Err(Denied), Err(Denied))));
    assert_eq!(put(&act(Some(&reader), ann).await.unwrap(), "users/ann", json!(2)).await, Err(Denied));
}

#[tokio::test]
async fn logins_end_with_their_keys_and_sessions() {
    let app = start().await;
    let key = app.site.token("ann").await;
    let ann = app.log_in(&key).await.unwrap();
    app.site.revoke(&key).await;
    assert!(matches!(
        (ended(&ann).await, get(&ann, "public").await),
        (InvalidToken(_), Err(InvalidToken(_)))
    ));

    let brief = app.site.key("admin", |key| key.expires_at_ms = Some(now_ms() + 1000)).await;
    // A slow machine may be too late for the login.
    if let Ok(caller) = app.log_in(&brief).await {
        assert_eq!(
            (ended(&caller).await, put(&caller, "a", json!(1)).await),
            (ExpiredToken, Err(ExpiredToken))
        );
        assert!(matches!(app.log_in(&brief).await, Err(ExpiredToken)));
    }

    let accounts = &app.site.context.accounts;
    accounts.change_settings(json!({"guests": true}).as_object().unwrap()).await.unwrap();
    let tokens = accounts
        .sign_up(serde_json::from_value(json!({"guest": true})).unwrap(), CLIENT.ip())
        .await
        .unwrap()
        .unwrap();
    let guest = app.log_in(&tokens.access_token).await.unwrap();
    assert_eq!(auth(&guest)["provider"], "anonymous");
    assert!(put(&guest, &format!("users/{}", tokens.user.uid), json!(1)).await.is_ok());
    accounts.log_out(&tokens.refresh_token).await.unwrap();
    assert!(matches!(ended(&guest).await, InvalidToken(_)));
}

#[tokio::test]
async fn a_minted_token_is_valid_for_its_namespace_and_port_only() {
    let app = start().await;
    let token = app.owner.mint_token("ann", Some("ann@example.com")).await.unwrap();
    let ann = app.log_in(&token).await.unwrap();
    let seen = auth(&ann);
    assert_eq!(
        [&seen["uid"], &seen["email"], &seen["token"]["email"]],
        ["ann", "ann@example.com", "ann@example.com"]
    );
    assert!(put(&ann, "users/ann", json!(1)).await.is_ok() && ann.limits().is_some());
    assert!(ann.expires_at_ms().is_some_and(|expiry| expiry <= now_ms() + 3_600_000));

    assert!(matches!(app.trees.log_in("other", Some(&token), None, CLIENT).await, Err(InvalidToken(_))));
    assert!(app.site.context.logins.log_in_bearer(&token, CLIENT).await.is_err());
    let other = app.owner.mint_token("bob", None).await.unwrap();
    let (signed, signature) = (other.rsplit_once('.').unwrap().0, token.rsplit_once('.').unwrap().1);
    for altered in [format!("{signed}.{signature}"), format!("{signed}.")] {
        assert!(matches!(app.log_in(&altered).await, Err(InvalidToken(_))));
    }
    assert!(matches!(app.owner.mint_token("", None).await, Err(TreeError::Invalid(_))));
}

#[tokio::test]
async fn the_emulator_accepts_its_owner_and_unsigned_tokens() {
    let app = start().await;
    let emulator = Trees::new(Arc::clone(&app.site.context), true);
    let log_in = async |credential: &str| emulator.log_in(NAMESPACE, Some(credential), None, CLIENT).await;
    assert!(log_in("owner").await.unwrap().is_administrator());
    let claims =
        json!({"sub": "ann", "exp": 3600, "uid": "bob", "firebase": {"sign_in_provider": "google.com"}});
    let ann = log_in(&unsigned_token(claims.clone())).await.unwrap();
    let seen = auth(&ann);
    assert_eq!((&seen["uid"], &seen["provider"], &seen["token"]), (&json!("ann"), &json!("google"), &claims));
    assert!(put(&ann, "users/ann", json!(1)).await.is_ok() && ann.expires_at_ms().is_none());
    assert_eq!(get(&ann, "users/bob").await, Err(Denied));
    for wrong in [unsigned_token(json!({})), unsigned_token(claims) + "signature"] {
        assert!(matches!(log_in(&wrong).await, Err(InvalidToken(_))));
    }
}

#[tokio::test]
async fn only_servers_call_the_procedures_and_reach_nothing_else() {
    let app = start().await;
    let key = app.site.key("admin", |key| key.databases = Some(vec!["tree".into()])).await;
    let with_key = app.site.state.log_in_with_key(&key, CLIENT).await.unwrap();
    for session in [&app.site.admin, &with_key] {
        for name in ["tree", "tree_logins", "tree_tokens"] {
            let refusal = session.call(Call::at_leader(name, Bytes::new())).await.unwrap_err();
            assert_eq!(refusal.kind, ErrorKind::Permission, "{name}");
        }
    }
    app.query("r.db('test').tableCreate('t')").await;
    for text in
        ["r.db('test').table('t').count()", "r.db('photondb_auth').table('keys').count()", "r.dbDrop('tree')"]
    {
        let query = ClientQuery::with_options(TextQuery::parse(text).unwrap().ast, [], false, None).unwrap();
        assert!(
            app.trees.session().run(query).await.is_err_and(|error| error.kind == ErrorKind::Permission),
            "{text}"
        );
    }
    let ticket = app.trees.session().identity().encode();
    let for_another_database = [ticket.strip_suffix(b"tree").unwrap(), b"test"].concat();
    for (ticket, is_accepted) in [(ticket, true), (for_another_database, false)] {
        let identity = Identity::decode_bearer(&ticket).unwrap();
        assert_eq!(app.site.context.logins.resume(&identity).await.is_ok(), is_accepted);
    }
}

#[tokio::test]
async fn a_minted_token_has_the_grants_of_app_and_ends_with_its_account() {
    let app = start().await;
    let accounts = &app.site.context.accounts;
    accounts.change_settings(json!({"guests": true}).as_object().unwrap()).await.unwrap();
    let signup = serde_json::from_value(json!({"guest": true})).unwrap();
    let uid = accounts.sign_up(signup, CLIENT.ip()).await.unwrap().unwrap().user.uid;
    let token = app.owner.mint_token(&uid, None).await.unwrap();
    let guest = app.log_in(&token).await.unwrap();
    put(&guest, "public", json!(1)).await.unwrap();
    app.query("LEAVES.grant('app', {write: false})").await;
    assert_eq!(put(&guest, "public", json!(2)).await, Err(Denied));
    accounts.delete(Manager::System, &uid).await.unwrap();
    assert!(matches!(ended(&guest).await, InvalidToken(_)));
    assert!(matches!(app.log_in(&token).await, Err(InvalidToken(_))));
}

#[tokio::test]
async fn new_rules_are_in_the_audit_log() {
    let app = start().await;
    let audit = &app.site.context.process.audit;
    audit.turn_on();
    app.owner.set_rules(r#"{"rules": {}}"#, true).await.unwrap();
    app.set_rules(json!({".read": true})).await;
    let events: Vec<_> = audit.events().into_iter().map(|event| (event.client, event.text)).collect();
    assert_eq!(events, [(CLIENT.ip(), format!("The rules of tree `{NAMESPACE}` were changed."))]);
}
