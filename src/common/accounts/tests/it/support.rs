//! A host with tables in memory, a manual clock, and providers that answer from a list.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use photondb_accounts::{
    AccountError, Accounts, Erasure, Host, HostFuture, KeptMail, Mailer, Manager, Object, Proof,
    ProviderRequest, ProviderResponse, Standing, Swap, Table, Tokens,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::task::yield_now;

pub const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
pub const ISSUER: &str = "https://login.example";
pub const JWKS_URL: &str = "https://login.example/keys";
pub const PASSWORD: &str = "correct horse";
pub const SECRET: &str = "a secret of at least thirty-two bytes";
pub const START_SEC: u64 = 1_800_000_000;

#[derive(Default)]
pub struct MemoryHost {
    elapsed_ms: AtomicU64,
    pub is_follower: AtomicBool,
    pub is_upgrading: AtomicBool,
    pub rows: Mutex<BTreeMap<(Table, String), Value>>,
    /// What providers answer, by URL. A number is a status. Other URLs cannot be reached.
    pub documents: Mutex<BTreeMap<String, Value>>,
    pub requests: Mutex<Vec<String>>,
    pub erasures: Mutex<Vec<(String, Erasure)>>,
    mailer: OnceLock<Arc<Mailer>>,
}

impl MemoryHost {
    fn rows_of(&self, table: Table) -> Vec<Value> {
        self.rows.lock().iter().filter(|((of, _), _)| *of == table).map(|(_, row)| row.clone()).collect()
    }
}

/// Lets other requests run before and after a step.
fn interleaved<'a, T: Send>(step: impl FnOnce() -> T + Send + 'a) -> HostFuture<'a, T> {
    Box::pin(async {
        yield_now().await;
        let result = step();
        yield_now().await;
        Ok(result)
    })
}

impl Host for MemoryHost {
    fn now_ms(&self) -> u64 {
        (START_SEC * 1000).wrapping_add(self.elapsed_ms.load(Ordering::Relaxed))
    }

    fn is_leader(&self) -> bool {
        !self.is_follower.load(Ordering::Relaxed)
    }

    fn is_upgraded(&self) -> bool {
        !self.is_upgrading.load(Ordering::Relaxed)
    }

    fn has_tables(&self) -> HostFuture<'_, bool> {
        interleaved(|| true)
    }

    fn prepare(&self) -> HostFuture<'_, ()> {
        interleaved(|| ())
    }

    fn peek<'a>(&'a self, table: Table, id: &'a str) -> HostFuture<'a, Option<Value>> {
        self.read(table, "id", id)
    }

    fn read<'a>(
        &'a self,
        table: Table,
        field: &'static str,
        value: &'a str,
    ) -> HostFuture<'a, Option<Value>> {
        interleaved(move || self.rows_of(table).into_iter().find(|row| row[field] == value))
    }

    fn list<'a>(
        &'a self,
        table: Table,
        after: &'a str,
        _: &'a str,
        limit: usize,
    ) -> HostFuture<'a, Vec<Value>> {
        let is_later = move |row: &Value| row["id"].as_str() > Some(after);
        interleaved(move || self.rows_of(table).into_iter().filter(is_later).take(limit).collect())
    }

    fn count<'a>(&'a self, table: Table, after: &'a str) -> HostFuture<'a, usize> {
        Box::pin(async move { Ok(self.list(table, after, "", usize::MAX).await?.len()) })
    }

    fn sessions_of<'a>(&'a self, uid: &'a str, limit: usize) -> HostFuture<'a, Vec<Value>> {
        interleaved(move || {
            let mut rows = self.rows_of(Table::Sessions);
            rows.sort_by_key(|row| row["expires_at"]["epoch_time"].as_f64().map(|seconds| -seconds as i64));
            rows.into_iter().filter(|row| row["account"] == uid).take(limit).collect()
        })
    }

    fn swap<'a>(&'a self, table: Table, id: &'a str, old: &'a Value, new: &'a Value) -> HostFuture<'a, Swap> {
        interleaved(move || {
            let (others, key) = (self.rows_of(table), (table, id.to_owned()));
            let is_taken = |field: &str| {
                !new[field].is_null() && others.iter().any(|row| row["id"] != id && row[field] == new[field])
            };
            let mut rows = self.rows.lock();
            if rows.get(&key).unwrap_or(&Value::Null) != old {
                return Swap::Changed;
            }
            if table.unique_field().is_some_and(is_taken) {
                return Swap::Taken;
            }
            drop(if new.is_null() { rows.remove(&key) } else { rows.insert(key, new.clone()) });
            Swap::Done
        })
    }

    /// Leaves the sessions, like a login that inserts its own a moment later.
    fn delete_sessions<'a>(&'a self, _: &'a str, _: u64) -> HostFuture<'a, ()> {
        interleaved(|| ())
    }

    fn erase<'a>(&'a self, uid: &'a str, extent: Erasure) -> HostFuture<'a, ()> {
        interleaved(move || self.erasures.lock().push((uid.to_owned(), extent)))
    }

    fn mailer(&self) -> Option<Arc<Mailer>> {
        self.mailer.get().cloned()
    }

    fn standing(&self, user: &str) -> Option<Standing> {
        match user {
            "app" | "customer" | "former" => Some(Standing::Restricted),
            "backend" => Some(Standing::Trusted),
            "admin" => Some(Standing::System),
            _ => None,
        }
    }

    fn is_deleted(&self, user: &str) -> bool {
        user == "former"
    }

    fn password_version(&self, _: &str) -> Option<String> {
        None
    }

    fn linked_user(&self, _: &str, _: &str) -> Option<String> {
        None
    }

    fn login_wait(&self, _: IpAddr, _: &str) -> Option<u64> {
        None
    }

    fn note_failed_login(&self, _: IpAddr, _: &str) {}

    fn send(&self, request: &ProviderRequest) -> Result<ProviderResponse, String> {
        self.requests.lock().push(request.url.clone());
        let body = self.documents.lock().get(&request.url).ok_or("no connection")?.clone();
        let status = body.as_u64().unwrap_or(200) as u16;
        Ok(ProviderResponse { status, body: body.to_string().into() })
    }
}

pub struct World {
    pub host: Arc<MemoryHost>,
    pub accounts: Accounts,
    /// The key that is published at [`JWKS_URL`].
    pub key: Key,
}

impl World {
    pub async fn new() -> Self {
        let host = Arc::new(MemoryHost::default());
        let world =
            Self { accounts: Accounts::new(Arc::<MemoryHost>::clone(&host)), host, key: Key::new("first") };
        world.publish(&[&world.key]);
        world
            .accounts
            .change_settings(&from(json!({"signup": true, "guests": true})))
            .await
            .expect("settings");
        world
    }

    /// With a mailer that keeps its mails.
    pub async fn with_mail() -> Self {
        Self::with_mail_server(None).await
    }

    pub async fn with_mail_server(url: Option<&str>) -> Self {
        let world = Self::new().await;
        let mailer = Mailer::new(url, Some("Shop <no-reply@shop.example>"), true).expect("a mailer");
        world.host.mailer.get_or_init(|| Arc::new(mailer));
        world
    }

    pub async fn set(&self, settings: Value) {
        self.accounts.change_settings(&from(settings)).await.expect("settings");
    }

    /// Delivers what is queued, and returns all mails, the newest first.
    pub async fn mails(&self) -> Vec<KeptMail> {
        self.accounts.deliver_mails().await.expect("delivered");
        self.accounts.mail_status().await.expect("a status").items
    }

    /// The code in the newest mail, which must go to this address.
    pub async fn code_for(&self, email: &str) -> String {
        let mail = self.mails().await.swap_remove(0);
        assert_eq!(mail.to, email);
        code_in(&mail.text)
    }

    /// Posts a code together with [`PASSWORD`].
    pub async fn confirm(&self, code: &str) -> Result<String, AccountError> {
        self.confirm_with(code, Some(PASSWORD), None).await
    }

    pub async fn confirm_with(
        &self,
        code: &str,
        password: Option<&str>,
        tokens: Option<&Tokens>,
    ) -> Result<String, AccountError> {
        let proof =
            Proof { password: password.map(str::to_owned), session: tokens.map(session), client: CLIENT };
        self.accounts.confirm_address(code, proof).await
    }

    /// Returns the report.
    pub async fn import(&self, import: Value) -> Value {
        json!(self.accounts.import(Manager::Service, from(import)).await.expect("a report"))
    }

    /// Logs in to a new account whose address is not verified. With mail, the code for that is queued.
    pub async fn member(&self, email: &str) -> Tokens {
        let fields = json!({"email": email, "password": PASSWORD});
        if self.host.mailer().is_none() {
            return self.accounts.sign_up(from(fields), CLIENT).await.expect("a member").expect("tokens");
        }

        self.accounts.create(Manager::System, from(fields)).await.expect("a member");
        let tokens = self.log_in(email, PASSWORD).await.expect("tokens");
        self.accounts.request_verification(&session(&tokens), None, CLIENT).await.expect("queued");
        tokens
    }

    pub async fn log_in(&self, email: &str, password: &str) -> Result<Tokens, AccountError> {
        self.grant(json!({"grant_type": "password", "email": email, "password": password})).await
    }

    pub async fn reset(&self, code: &str, password: &str) -> Result<Tokens, AccountError> {
        self.grant(json!({"grant_type": "reset_code", "code": code, "password": password})).await
    }

    pub fn advance_sec(&self, seconds: u64) {
        self.host.elapsed_ms.fetch_add(seconds * 1000, Ordering::Relaxed);
    }

    /// Also to before the start.
    pub fn set_clock_sec(&self, seconds: u64) {
        self.host.elapsed_ms.store((seconds * 1000).wrapping_sub(START_SEC * 1000), Ordering::Relaxed);
    }

    pub fn publish(&self, keys: &[&Key]) {
        let keys: Vec<_> = keys.iter().map(|key| &key.jwk).collect();
        self.host.documents.lock().insert(JWKS_URL.to_owned(), json!({ "keys": keys }));
    }

    /// Sets a provider with [`ISSUER`] and the audience `shop`, apart from some fields.
    pub async fn provider(&self, name: &str, fields: Value) -> Result<Object, AccountError> {
        let usual = json!({"kind": "oidc", "issuer": ISSUER, "audience": "shop", "jwks_url": JWKS_URL});
        self.accounts.set_provider(Manager::System, name, &from(with(usual, fields))).await
    }

    pub async fn guest(&self) -> Tokens {
        self.accounts.sign_up(from(json!({"guest": true})), CLIENT).await.expect("a guest").expect("tokens")
    }

    pub async fn grant(&self, grant: Value) -> Result<Tokens, AccountError> {
        self.accounts.log_in(from(grant), CLIENT).await
    }

    pub async fn refresh(&self, tokens: &Tokens) -> Result<Tokens, AccountError> {
        self.grant(json!({"grant_type": "refresh_token", "refresh_token": tokens.refresh_token})).await
    }

    /// The uid of a token.
    pub async fn uid(&self, token: &str) -> Result<String, AccountError> {
        self.accounts.verify(token).await.map(|verified| verified.user.uid)
    }

    /// The uid of a token of the provider with these claims.
    pub async fn uid_with(&self, changes: Value) -> Result<String, AccountError> {
        self.uid(&self.key.token(changes)).await
    }
}

/// A provider's key for ES256.
pub struct Key {
    pair: EcdsaKeyPair,
    pub jwk: Value,
}

impl Key {
    pub fn new(id: &str) -> Self {
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).expect("a key");
        let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
        let jwk = json!({"kty": "EC", "crv": "P-256", "kid": id, "x": encode(x), "y": encode(y)});
        Self { pair, jwk }
    }

    /// A token with the usual claims, apart from some.
    pub fn token(&self, changes: Value) -> String {
        self.sign(json!({}), &claims(changes))
    }

    pub fn sign(&self, header: Value, claims: &Value) -> String {
        let signed = unsigned(&with(json!({"alg": "ES256", "kid": self.jwk["kid"]}), header), claims);
        format!(
            "{signed}.{}",
            encode(self.pair.sign(&SystemRandom::new(), signed.as_bytes()).expect("signs"))
        )
    }
}

pub fn claims(changes: Value) -> Value {
    with(json!({"iss": ISSUER, "aud": "shop", "sub": "ann", "exp": START_SEC + 3600}), changes)
}

pub fn hs256(secret: &[u8], claims: &Value) -> String {
    let signed = unsigned(&json!({"alg": "HS256"}), claims);
    format!("{signed}.{}", encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), signed.as_bytes())))
}

pub fn unsigned(header: &Value, claims: &Value) -> String {
    format!("{}.{}", encode(header.to_string()), encode(claims.to_string()))
}

pub fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

pub fn code_in(text: &str) -> String {
    let code = text.lines().find_map(|line| line.split_once("Code: ").or(line.split_once("&code=")));
    code.expect("a code").1.to_owned()
}

pub fn session(tokens: &Tokens) -> String {
    claims_of(&tokens.access_token)["sid"].as_str().expect("a session").to_owned()
}

pub fn claims_of(token: &str) -> Value {
    let part = URL_SAFE_NO_PAD.decode(token.split('.').nth(1).expect("claims")).expect("Base64");
    serde_json::from_slice(&part).expect("JSON")
}

/// Replaces fields; `null` removes one.
pub fn with(object: Value, changes: Value) -> Value {
    let mut fields: Object = from(object);
    fields.extend(from::<Object>(changes));
    fields.retain(|_, value| !value.is_null());
    fields.into()
}

pub fn from<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).expect("the expected form")
}

/// Asserts that a result is an error whose text contains some words.
#[track_caller]
pub fn assert_fails<T>(result: Result<T, AccountError>, words: &str) {
    let error = result.err().unwrap_or_else(|| panic!("succeeded instead of: {words}")).to_string();
    assert!(error.contains(words), "`{error}` instead of `{words}`");
}
