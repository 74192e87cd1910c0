//! The configuration of providers, their peculiarities, and the uids of their users.

use photondb_accounts::Manager;
use serde_json::{Value, json};

use crate::support::{ISSUER, JWKS_URL, SECRET, World, assert_fails, claims, from, hs256, with};

#[tokio::test]
async fn google_names_its_issuer_with_or_without_a_scheme() {
    let world = World::new().await;
    world.provider("google", json!({"kind": "google", "issuer": null})).await.expect("a provider");
    for issuer in ["https://accounts.google.com", "accounts.google.com"] {
        assert_eq!(world.uid_with(json!({"iss": issuer})).await.as_deref(), Ok("google:ann"));
    }
    assert_fails(world.uid_with(json!({"iss": "http://accounts.google.com"})).await, "issuer");
}

#[tokio::test]
async fn azure_admits_the_listed_tenants() {
    let mut world = World::new().await;
    let azure = json!({"kind": "azure", "issuer": format!("{ISSUER}/common/v2.0"), "jwks_url": null});
    assert_fails(world.provider("azure", azure.clone()).await, "needs `tenants`");
    world
        .provider("azure", with(azure, json!({"tenants": ["one", "two", "example.com"]})))
        .await
        .expect("a provider");
    let issuer = |tenant: &str| format!("{ISSUER}/{tenant}/v2.0");
    let metadata = json!({"issuer": issuer("{tenantid}"), "jwks_uri": JWKS_URL});
    world
        .host
        .documents
        .lock()
        .insert(format!("{}/.well-known/openid-configuration", issuer("common")), metadata);
    let of = |named: &str, tenant: &str| json!({"iss": issuer(named), "tid": tenant, "oid": "object"});
    assert_eq!(world.uid_with(of("one", "one")).await.as_deref(), Ok("azure:object"));
    for (named, tenant) in
        [("three", "three"), ("three", "one"), ("one", "three"), ("{tenantid}", "{tenantid}")]
    {
        assert_fails(world.uid_with(of(named, tenant)).await, "issuer");
    }

    world.key.jwk["issuer"] = issuer("two").into();
    world.publish(&[&world.key]);
    world.advance_sec(600);
    assert_fails(world.uid_with(of("one", "one")).await, "not signed");
    assert!(world.uid_with(of("two", "two")).await.is_ok());
}

#[tokio::test]
async fn keycloak_names_the_client_in_azp() {
    let world = World::new().await;
    assert_fails(
        world.provider("sso", json!({"kind": "keycloak", "audience": "account"})).await,
        "All clients",
    );
    world.provider("sso", json!({"kind": "keycloak"})).await.expect("a provider");
    let access_token = world.key.token(json!({"aud": "account", "azp": "shop"}));
    assert!(world.uid(&access_token).await.is_ok());
    assert_fails(world.uid_with(json!({"aud": "account", "azp": "other"})).await, "audience");
    let exchange = json!({"grant_type": "id_token", "provider": "sso", "id_token": access_token});
    assert_fails(world.grant(exchange).await, "audience");
}

#[tokio::test]
async fn auth0_has_a_slash_after_its_issuer_and_two_audiences() {
    let world = World::new().await;
    world.provider("auth0", json!({"kind": "auth0", "client_id": "web"})).await.expect("a provider");
    let token = |audience: Value| {
        world.key.token(json!({"iss": format!("{ISSUER}/"), "aud": audience, "sub": "db|1"}))
    };
    let exchange =
        |token| world.grant(json!({"grant_type": "id_token", "provider": "auth0", "id_token": token}));
    let access_token = token(json!(["shop", format!("{ISSUER}/userinfo")]));
    assert_eq!(world.uid(&access_token).await.as_deref(), Ok("auth0:db|1"));
    assert_fails(exchange(access_token).await, "audience");
    let tokens = exchange(token(json!("web"))).await.expect("tokens");
    assert_eq!(world.uid(&tokens.access_token).await.as_deref(), Ok("auth0:db|1"));
    world.accounts.remove_provider(Manager::Dba, "auth0").await.expect("removes");
    assert_fails(world.uid(&tokens.access_token).await, "has been removed");
    assert_fails(world.refresh(&tokens).await, "has been removed");
}

#[tokio::test]
async fn no_subject_takes_the_uid_of_somebody_else() {
    let world = World::new().await;
    let fields = json!({"issuer": "legacy", "jwks_url": null, "secret": SECRET, "uid_prefix": ""});
    world.provider("legacy", fields).await.expect("a provider");
    world.provider("idp", json!({})).await.expect("a provider");
    let token = |subject: &str| hs256(SECRET.as_bytes(), &claims(json!({"iss": "legacy", "sub": subject})));
    assert_eq!(world.uid(&token("17")).await.as_deref(), Ok("17"));
    let guest = world.guest().await.user.uid;
    for (subject, words) in [("admin", "database user"), ("idp:ann", "subject"), (&guest, "another provider")]
    {
        assert_fails(world.uid(&token(subject)).await, words);
        let exchange = json!({"grant_type": "id_token", "provider": "legacy", "id_token": token(subject)});
        assert_fails(world.grant(exchange).await, words);
    }
    assert_fails(world.accounts.delete(Manager::Service, "admin").await, "no account");
    assert_fails(world.provider("twin", json!({"uid_prefix": "idp:"})).await, "same `uid_prefix`");
}

#[tokio::test]
async fn only_listed_claims_are_copied_and_those_of_the_account_win() {
    let world = World::new().await;
    world.provider("idp", json!({"claims": ["email", "plan", "team", "odd"]})).await.expect("a provider");
    world
        .accounts
        .change(Manager::Service, "idp:ann", from(json!({"claims": {"plan": "free"}})))
        .await
        .expect("set");
    let sent = json!({
        "email": "ann@example.com", "plan": "gold", "team": "red", "role": "boss", "uid": "bob",
        "odd": [{"$reql_type$": "LITERAL"}],
    });
    let expected = json!({"uid": "idp:ann", "provider": "idp", "plan": "free", "team": "red"});
    for (is_verified, email) in [(true, sent["email"].clone()), (false, Value::Null)] {
        let token = world.key.token(with(sent.clone(), json!({"email_verified": is_verified})));
        let auth = world.accounts.verify(&token).await.expect("valid").auth();
        assert_eq!(Value::from(auth), with(expected.clone(), json!({"email": email})));
    }
}

#[tokio::test]
async fn mistakes_in_a_configuration_are_named() {
    let world = World::new().await;
    for (fields, words) in [
        (json!({"audience": null}), "needs `audience`"),
        (json!({"audience": ""}), "needs `audience`"),
        (json!({"audience": []}), "needs `audience`"),
        (json!({"audience": ["web", 1]}), "list of strings"),
        (json!({"kind": "keycloak", "audience": ["web", "account"]}), "All clients"),
        (json!({"kind": "azure", "tenants": ["../other"]}), "`tenants` must be"),
        (json!({"scopes": ["email groups"]}), "one word"),
        (json!({"response_mode": "fragment"}), "`response_mode` must be"),
        (json!({"issuer": "photondb"}), "own tokens"),
        (json!({"jwks_url": "http://login.example/keys"}), "`jwks_url` must be"),
        (json!({"jwks_url": null, "issuer": "login.example"}), "`issuer` must be"),
        (json!({"jwks_url": null, "secret": "short"}), "32 bytes"),
        (json!({"secret": SECRET}), "either"),
        (json!({"uid_prefix": "idp"}), "`uid_prefix` must be"),
        (json!({"uid_prefix": "idp:a:"}), "`uid_prefix` must be"),
        (json!({"claims": ["uid"]}), "name of a claim"),
        (json!({"tenants": ["one"]}), "Only a provider"),
        (json!({"kind": "github"}), "needs `client_id`"),
        (json!({"user": "ghost"}), "does not exist"),
        (json!({"is_set_by_system": true}), "unknown field"),
        (json!({"audiences": []}), "unknown field"),
    ] {
        assert_fails(world.provider("idp", fields).await, words);
    }
    for name in ["password", "guest", "database", "a:b", "Ä", ""] {
        assert_fails(world.provider(name, json!({})).await, "name of a provider");
    }
    assert!(world.host.requests.lock().is_empty());
}

#[tokio::test]
async fn secrets_are_kept_but_neither_returned_nor_sent_elsewhere() {
    let world = World::new().await;
    let described =
        world.provider("idp", json!({"client_id": "web", "client_secret": SECRET})).await.expect("set");
    assert!(described["has_client_secret"] == true && !format!("{described:?}").contains(SECRET));
    assert_eq!(world.accounts.set_provider(Manager::Dba, "idp", &described).await, Ok(described));
    assert_fails(world.provider("idp", json!({"token_url": "https://other.example/"})).await, "again");
}

/// The claims that rules see of a token.
async fn copied(world: &World, sent: Value) -> Value {
    world.accounts.verify(&world.key.token(sent)).await.expect("valid").user.claims.into()
}

#[tokio::test]
async fn azure_marks_unverified_addresses() {
    let world = World::new().await;
    world.provider("idp", json!({"kind": "azure", "claims": ["email"]})).await.expect("a provider");
    let sent = |flag: Value| json!({"tid": "one", "oid": "ann", "email": "a@example.com", "xms_edov": flag});
    for flag in [json!(true), json!("1"), json!("True"), json!(1)] {
        assert_eq!(copied(&world, sent(flag)).await, json!({"email": "a@example.com"}));
    }
    for flag in [json!(false), json!("0"), json!("false"), json!(0), Value::Null] {
        assert_eq!(copied(&world, with(sent(flag), json!({"email_verified": true}))).await, json!({}));
    }
}

#[tokio::test]
async fn dots_lead_to_nested_claims() {
    let world = World::new().await;
    let names = ["realm.roles", "realm.name", "https://a.example/app.plan", "uid.old", "odd.$reql_type$"];
    world.provider("idp", json!({"claims": names})).await.expect("a provider");
    for (sent, expected) in [
        (json!({"realm": {"roles": [1], "name": 2, "more": 3}}), json!({"realm": {"roles": [1], "name": 2}})),
        (json!({"realm.name": 1, "realm": {"name": 2}}), json!({"realm.name": 1})),
        (json!({"realm": 1}), json!({})),
        (json!({"https://a.example/app": {"plan": 1}}), json!({"https://a.example/app.plan": 1})),
        (json!({"uid": {"old": 1}}), json!({"uid.old": 1})),
        (json!({"odd": {"$reql_type$": "LITERAL"}}), json!({"odd.$reql_type$": "LITERAL"})),
    ] {
        assert_eq!(copied(&world, sent).await, expected);
    }
}

#[tokio::test]
async fn an_application_may_have_a_claim_events() {
    let world = World::new().await;
    world.provider("idp", json!({"claims": ["events"]})).await.expect("a provider");
    for events in [json!({}), json!({"fair": true}), json!({"fair:2027": {"seat": 1}})] {
        assert_eq!(copied(&world, json!({"events": events})).await["events"], events);
    }
}

#[tokio::test]
async fn a_kept_uid_may_have_a_colon() {
    let world = World::new().await;
    world.provider("legacy", json!({"uid_prefix": ""})).await.expect("a provider");
    world.provider("staff", json!({"audience": "other"})).await.expect("a provider");
    assert_eq!(world.uid_with(json!({"sub": "line:4"})).await.as_deref(), Ok("line:4"));
    assert_fails(world.uid_with(json!({"sub": "staff:4"})).await, "prefix of another");
    for (uid, sent) in [("line:4", json!({"sub": "line:4"})), ("staff:ann", json!({"aud": "other"}))] {
        world.accounts.delete(Manager::Service, uid).await.expect("deletes");
        assert_fails(world.uid_with(sent).await, "deleted");
    }
}

#[tokio::test]
async fn all_clients_of_an_application_get_the_same_uid() {
    let world = World::new().await;
    let exchange = |client: &str| {
        let token = world.key.token(json!({"aud": client}));
        world.grant(json!({"grant_type": "id_token", "provider": "idp", "id_token": token}))
    };
    for client_id in [None, Some("web")] {
        world
            .provider("idp", json!({"audience": ["web", "ios"], "client_id": client_id}))
            .await
            .expect("set");
        for client in ["web", "ios"] {
            assert_eq!(exchange(client).await.expect("tokens").user.uid, "idp:ann");
            assert_eq!(world.uid_with(json!({"aud": client})).await.as_deref(), Ok("idp:ann"));
        }
        assert_fails(exchange("other").await, "audience");
    }
}
