//! Second factors: their codes, and what raises or lowers a session.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use photondb_accounts::{AccountError, Accounts, Holder, Host, Manager, Table, Tokens};
use proptest::prelude::*;
use serde_json::{Value, json};
use totp_rs::Totp;

use crate::support::{CLIENT, MemoryHost, PASSWORD, World, assert_fails, from, session};

const ANN: &str = "ann@example.com";
const ADMIN: Holder<'static> = Holder::User { name: "admin", raise: None };

/// An account with a second factor, and its authenticator app.
struct Ann {
    world: World,
    /// Of the session that has set up the factor.
    tokens: Tokens,
    app: Totp,
    recovery_codes: Vec<String>,
}

impl Ann {
    async fn new() -> Self {
        let world = World::with_mail().await;
        let tokens = world.member(ANN).await;
        world.confirm(&world.code_for(ANN).await).await.expect("confirmed");
        let app = enrol(&world, &tokens, json!({"password": PASSWORD})).await.expect("a secret");

        let mut ann = Self { world, tokens, app, recovery_codes: Vec::new() };
        let answer = ann.verify(&ann.tokens, &ann.next_code()).await.expect("the first code");
        ann.recovery_codes = from(answer["recovery_codes"].clone());
        ann
    }

    fn code_at(&self, offset_sec: i64) -> String {
        self.app.generate((self.world.host.now_ms() / 1000).saturating_add_signed(offset_sec)).to_string()
    }

    fn next_code(&self) -> String {
        self.world.advance_sec(30);
        self.code_at(0)
    }

    /// Is none of the present ones, not even by chance.
    fn wrong_code(&self) -> String {
        let right = [-30, 0, 30].map(|offset| self.code_at(offset));
        (0..4).map(|number| format!("{number:06}")).find(|code| !right.contains(code)).expect("a code")
    }

    async fn log_in(&self) -> Tokens {
        self.world.log_in(ANN, PASSWORD).await.expect("a login")
    }

    async fn verify(&self, tokens: &Tokens, code: &str) -> Result<Value, AccountError> {
        Ok(json!(self.world.accounts.verify_second_factor(Holder::Session(&session(tokens)), code).await?))
    }

    async fn remove(&self, tokens: &Tokens, code: Option<&str>) -> Result<(), AccountError> {
        self.world.accounts.remove_own_factor(Holder::Session(&session(tokens)), code).await
    }

    /// What rules see as `auth("second_factor")`.
    async fn seen(&self, tokens: &Tokens) -> Value {
        auth(&self.world, &tokens.access_token).await["second_factor"].clone()
    }
}

async fn enrol(world: &World, tokens: &Tokens, request: Value) -> Result<Totp, AccountError> {
    let enrolment = world.accounts.enrol(Holder::Session(&session(tokens)), from(request), CLIENT).await?;
    Ok(Totp::from_url(enrolment.uri).expect("an address for apps"))
}

async fn auth(world: &World, token: &str) -> Value {
    world.accounts.verify(token).await.expect("a valid token").auth().into()
}

#[tokio::test]
async fn the_vectors_of_rfc_6238_pass() {
    let world = World::new().await;
    world.accounts.enrol(ADMIN, from(json!({})), CLIENT).await.expect("a secret");
    let key = (Table::Factors, "admin".to_owned());
    world.host.rows.lock().get_mut(&key).expect("a row")["secret"] =
        json!("GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ");

    for (seconds, eight_digits) in [
        (59, "94287082"),
        (1_111_111_109, "07081804"),
        (1_111_111_111, "14050471"),
        (1_234_567_890, "89005924"),
        (2_000_000_000, "69279037"),
        (20_000_000_000, "65353130"),
    ] {
        world.set_clock_sec(seconds);
        assert_fails(world.accounts.verify_second_factor(ADMIN, eight_digits).await, "is wrong");
        world.accounts.verify_second_factor(ADMIN, &eight_digits[2..]).await.expect(eight_digits);
    }
}

#[tokio::test]
async fn a_factor_needs_the_password_and_counts_after_its_first_code() {
    let world = World::new().await;
    assert_fails(enrol(&world, &world.guest().await, json!({})).await, "A guest cannot");
    let tokens = world.member(ANN).await;
    assert_fails(enrol(&world, &tokens, json!({})).await, "needs its `password`");
    assert_fails(enrol(&world, &tokens, json!({"password": "a guess"})).await, "password is wrong");
    for issuer in ["", "a:b", &"x".repeat(101)] {
        assert_fails(
            enrol(&world, &tokens, json!({"password": PASSWORD, "issuer": issuer})).await,
            "`issuer`",
        );
    }

    let request = json!({"password": PASSWORD, "issuer": "Café & Co?"});
    world.host.is_upgrading.store(true, Ordering::Relaxed);
    assert_fails(enrol(&world, &tokens, request.clone()).await, "upgrade");
    world.host.is_upgrading.store(false, Ordering::Relaxed);

    let app = enrol(&world, &tokens, request).await.expect("a secret");
    assert_eq!((app.issuer(), app.account_name()), (Some("Café & Co?"), ANN));
    let uid = &tokens.user.uid;
    assert_eq!(auth(&world, &tokens.access_token).await, json!({"uid": uid, "provider": "password"}));
}

#[tokio::test]
async fn a_code_raises_one_session_and_works_once() {
    let ann = Ann::new().await;
    assert_eq!(ann.world.mails().await[0].subject, "Shop: Your second factor has changed");
    assert_fails(enrol(&ann.world, &ann.tokens, json!({"password": PASSWORD})).await, "Remove it first");
    let (first, second) = (ann.log_in().await, ann.log_in().await);
    assert_eq!(first.user.second_factor, Some(false));
    assert_fails(ann.verify(&first, &ann.code_at(0)).await, "has been used");

    let code = ann.next_code();
    let (one, other) = tokio::join!(ann.verify(&first, &code), ann.verify(&second, &code));
    assert_ne!(one.is_ok(), other.is_ok());
    assert_eq!([ann.seen(&first).await, ann.seen(&second).await], [one.is_ok(), other.is_ok()]);

    let raised = ann.world.refresh(if one.is_ok() { &first } else { &second }).await.expect("refreshed");
    assert_eq!(raised.user.second_factor, Some(true));
    let at = &auth(&ann.world, &raised.access_token).await["second_factor_at"];
    assert_eq!(at["epoch_time"].as_f64(), Some(ann.world.host.now_ms() as f64 / 1000.0));
}

#[tokio::test]
async fn a_clock_may_be_one_step_off() {
    let ann = Ann::new().await;
    ann.world.advance_sec(300);
    for (offset_sec, is_accepted) in [(-60, false), (60, false), (-30, true), (30, true), (0, false)] {
        let spaced = ann.code_at(offset_sec).split_inclusive(|_| true).collect::<Vec<_>>().join(" ");
        assert_eq!(ann.verify(&ann.tokens, &spaced).await.is_ok(), is_accepted, "{offset_sec}");
    }
}

#[tokio::test]
async fn wrong_codes_count_for_the_account_at_all_servers() {
    let ann = Ann::new().await;
    let other_server = Accounts::new(Arc::<MemoryHost>::clone(&ann.world.host));
    let (sessions, wrong) = ([session(&ann.log_in().await), session(&ann.log_in().await)], ann.wrong_code());

    let guess = |number: usize| {
        [&ann.world.accounts, &other_server][number % 2]
            .verify_second_factor(Holder::Session(&sessions[number % 2]), &wrong)
    };
    let answers = join_all((0..12).map(guess)).await;
    let judged = answers.iter().filter(|answer| matches!(answer, Err(AccountError::Forbidden(_))));
    assert_eq!(judged.count(), 5);
    assert_eq!(ann.verify(&ann.tokens, &ann.code_at(30)).await, Err(AccountError::TooMany(30)));

    let mut pause_sec = 30;
    for _ in 0..14 {
        ann.world.advance_sec(pause_sec);
        assert_fails(ann.verify(&ann.tokens, &ann.wrong_code()).await, "is wrong");
        pause_sec = (2 * pause_sec).min(24 * 3600);
        assert_eq!(ann.verify(&ann.tokens, &ann.code_at(0)).await, Err(AccountError::TooMany(pause_sec)));
    }

    ann.verify(&ann.tokens, &ann.recovery_codes[0]).await.expect("a recovery code ends the pause");
    ann.verify(&ann.tokens, &ann.next_code()).await.expect("no pause");
}

#[tokio::test]
async fn recovery_codes_work_once_until_they_are_replaced() {
    let ann = Ann::new().await;
    let (tokens, codes) = (ann.log_in().await, &ann.recovery_codes);
    let stored = json!(ann.world.host.rows.lock().values().collect::<Vec<_>>()).to_string();
    assert!(codes.iter().all(|code| !stored.contains(code) && !stored.contains(&code.replace('-', ""))));

    let id = session(&tokens);
    let renew = || ann.world.accounts.renew_recovery_codes(Holder::Session(&id), None);
    assert_eq!(renew().await.err(), Some(AccountError::CodeRequired));

    let answer = ann.verify(&tokens, &codes[0].to_uppercase().replace('-', " ")).await;
    assert_eq!(answer, Ok(json!({"enabled": true, "recovery_codes_left": 9})));
    assert_eq!(ann.seen(&tokens).await, true);
    assert_fails(ann.verify(&tokens, &codes[0]).await, "wrong or used");

    let new: Vec<String> = from(json!(renew().await.expect("new codes"))["recovery_codes"].clone());
    assert_fails(ann.verify(&tokens, &codes[1]).await, "wrong or used");
    assert_eq!(ann.verify(&tokens, &new[9]).await.expect("a new code")["recovery_codes_left"], 9);
}

#[tokio::test]
async fn a_mail_raises_nothing() {
    let ann = Ann::new().await;
    let (world, accounts) = (&ann.world, &ann.world.accounts);
    world.set(json!({"login_links": true})).await;
    world.mails().await;

    accounts.request_login_link(from(json!({"email": ANN})), CLIENT).await.expect("queued");
    let grant = json!({"grant_type": "login_code", "email": ANN, "code": world.code_for(ANN).await});
    assert_eq!(ann.seen(&world.grant(grant).await.expect("a login")).await, false);

    accounts.request_reset(from(json!({"email": ANN})), CLIENT).await.expect("queued");
    let tokens = world.reset(&world.code_for(ANN).await, PASSWORD).await.expect("a reset");
    assert_eq!(ann.seen(&tokens).await, false);

    // Nor can such a session take the account from its owner.
    let id = session(&tokens);
    let address = json!({"email": "eve@example.com", "password": PASSWORD});
    let password = json!({"current_password": PASSWORD, "password": "another long secret"});
    let refusals = [
        accounts.change_address(&id, from(address), CLIENT).await.err(),
        accounts.change_password(&id, from(password.clone()), CLIENT.into()).await.err(),
        accounts.delete_own(&id, Some(PASSWORD.to_owned()), CLIENT).await.err(),
        accounts.end_other_sessions(&id).await.err(),
        ann.remove(&tokens, None).await.err(),
    ];
    assert_eq!(refusals, [const { Some(AccountError::CodeRequired) }; 5]);

    ann.verify(&tokens, &ann.next_code()).await.expect("raised");
    let changed = accounts.change_password(&id, from(password), CLIENT.into()).await.expect("changed");
    assert_eq!(ann.seen(&changed).await, true);
}

#[tokio::test]
async fn removing_a_factor_lowers_its_sessions_for_good() {
    let mut ann = Ann::new().await;
    ann.world.advance_sec(601);
    assert_eq!(ann.remove(&ann.tokens, None).await, Err(AccountError::CodeRequired));
    assert_fails(ann.remove(&ann.tokens, Some(&ann.wrong_code())).await, "is wrong");
    ann.remove(&ann.tokens, Some(&ann.next_code())).await.expect("removed");
    assert_eq!(ann.seen(&ann.tokens).await, Value::Null);

    let other = ann.log_in().await;
    ann.app = enrol(&ann.world, &other, json!({"password": PASSWORD})).await.expect("a secret");
    ann.verify(&other, &ann.next_code()).await.expect("the first code");
    assert_eq!([ann.seen(&ann.tokens).await, ann.seen(&other).await], [false, true]);

    let (accounts, uid) = (&ann.world.accounts, &other.user.uid);
    assert_eq!(json!(accounts.get(uid).await.expect("an account"))["has_second_factor"], true);
    accounts.remove_second_factor(Manager::Service, uid).await.expect("removed");
    assert_eq!(ann.seen(&other).await, Value::Null);
}

#[tokio::test]
async fn neither_a_claim_nor_a_provider_raises_a_session() {
    let world = World::new().await;
    let tokens = world.member(ANN).await;
    let (uid, claims) = (&tokens.user.uid, json!({"second_factor": true}));
    let change = world.accounts.change(Manager::System, uid, from(json!({"claims": claims})));
    assert_fails(change.await, "cannot be the name of a claim");
    world.host.rows.lock().get_mut(&(Table::Accounts, uid.clone())).expect("a row")["claims"] =
        claims.clone();
    assert_eq!(auth(&world, &tokens.access_token).await["second_factor"], Value::Null);

    world.provider("idp", json!({})).await.expect("a provider");
    let token = world.key.token(claims);
    let tokens = world.grant(json!({"grant_type": "id_token", "provider": "idp", "id_token": token})).await;
    let tokens = tokens.expect("a login");
    let app = enrol(&world, &tokens, json!({})).await.expect("a recent login needs no password");
    let ann = Ann { world, tokens, app, recovery_codes: Vec::new() };
    ann.verify(&ann.tokens, &ann.next_code()).await.expect("the first code");
    assert_eq!(ann.seen(&ann.tokens).await, true);
    assert_eq!(auth(&ann.world, &token).await["second_factor"], false);
}

proptest! {
    #[test]
    fn any_text_is_an_issuer_or_refused_and_no_code(text in "\\PC{0,20}|[a-z2-7 -]{14,22}") {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let accounts = Accounts::new(Arc::new(MemoryHost::default()));
            match accounts.enrol(ADMIN, from(json!({"issuer": text})), CLIENT).await {
                Ok(enrolment) => assert!(enrolment.uri.is_ascii() && !enrolment.uri.contains(['#', ' '])),
                Err(error) => assert!(text.is_empty() || text.contains(':'), "{error}"),
            }
            assert!(accounts.verify_second_factor(ADMIN, &format!("{text}x")).await.is_err());
        });
    }
}
