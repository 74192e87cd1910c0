//! Logins that lead a browser through a provider's pages: the authorization code flow of OAuth, twice. Towards the
//! application this server issues the code, and towards the provider it redeems one. Both use PKCE.
//!
//! Nothing is stored until the provider has vouched for the user. The signed `state` carries the login, so any server
//! can finish it.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use url::Url;
use url::form_urlencoded::{self, byte_serialize};

use crate::Accounts;
use crate::codes::Code;
use crate::error::{AccountError, Result, invalid, unavailable};
use crate::host::{ProviderRequest, ProviderResponse};
use crate::jwt::Jwt;
use crate::key_cache::{error_code, json_of};
use crate::provider::{GITHUB_EMAIL_SCOPE, Kind, Provider};
use crate::provider_claims::{Purpose, Subject, WRONG_ISSUER};
use crate::providers::no_provider;
use crate::rows::Time;
use crate::secret::{decode, encode, hash, is_same, mac, random_text};

/// For how long the user may stay on the provider's pages.
const STATE_MS: u64 = 15 * 60_000;
/// For how long the application may take to redeem its code.
const CODE_MS: u64 = 2 * 60_000;
/// Maximum length of an application's `state` in bytes.
const STATE_BYTES_MAX: usize = 512;
/// So many characters of a provider's `error_description` are passed on.
const DESCRIPTION_CHARACTERS_MAX: usize = 500;
/// Limits the concurrent requests to providers, each of which takes a thread.
static REQUESTS: Semaphore = Semaphore::const_new(64);

/// An application's request for a login.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BrowserLogin {
    provider: String,
    redirect_uri: String,
    code_challenge: String,
    code_challenge_method: Option<String>,
    state: Option<String>,
}

/// The parameters with which a provider sends the browser back.
#[derive(Deserialize)]
pub struct Callback {
    state: String,
    code: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
    iss: Option<String>,
}

impl Callback {
    /// Reads the form that a browser posts for `response_mode=form_post`.
    pub fn from_form(body: &[u8]) -> Result<Self> {
        let fields: Value = form_urlencoded::parse(body).into_owned().collect();
        Self::deserialize(fields).map_err(|error| invalid(format!("The form is invalid: {error}.")))
    }
}

/// A login that is under way.
#[derive(Serialize, Deserialize)]
struct Pending {
    provider: String,
    redirect_uri: String,
    challenge: String,
    state: Option<String>,
    callback_url: String,
    nonce: String,
    expires_ms: u64,
}

impl Pending {
    fn seal(&self, secret: &str) -> String {
        let payload = encode(serde_json::to_vec(self).unwrap_or_default());
        format!("{payload}.{}", mac(secret, &format!("state {payload}")))
    }

    fn open(state: &str, secret: &str) -> Option<Self> {
        let (payload, tag) = state.split_once('.')?;
        let payload = is_same(tag, &mac(secret, &format!("state {payload}"))).then_some(payload)?;
        serde_json::from_slice(&decode(payload)?).ok()
    }

    /// The PKCE verifier towards the provider. It is derived, because the browser can read the state.
    fn verifier(&self, secret: &str) -> String {
        mac(secret, &format!("verifier {}", self.nonce))
    }
}

impl Accounts {
    /// Returns the URL of the provider's login page. `own_url` is the one under which the browser has reached this
    /// server; the setting `public_url` overrides it.
    pub async fn begin_browser_login(&self, login: BrowserLogin, own_url: &str) -> Result<String> {
        let settings = self.settings().await?;
        settings.check_page(Some(&login.redirect_uri))?;
        let is_s256 = login.code_challenge_method.is_none_or(|method| method == "S256");
        if !is_s256 || decode(&login.code_challenge).is_none_or(|hash| hash.len() != 32) {
            return Err(invalid(
                "`code_challenge` must be the SHA-256 of the verifier, as Base64url without padding.",
            ));
        }
        if login.state.as_ref().is_some_and(|state| state.len() > STATE_BYTES_MAX) {
            return Err(invalid(format!("`state` has at most {STATE_BYTES_MAX} bytes.")));
        }
        let provider = self.browser_provider(&login.provider).await?;
        let endpoint = match &provider.authorize_url {
            Some(url) => Some(url.clone()),
            None => self.provider_keys.discovery(&provider).await?.authorization_endpoint.clone(),
        };
        let own_url = settings.public_url.as_deref().unwrap_or(own_url).trim_end_matches('/');
        let pending = Pending {
            provider: login.provider,
            redirect_uri: login.redirect_uri,
            challenge: login.code_challenge,
            state: login.state,
            callback_url: format!("{own_url}/api/auth/callback"),
            nonce: random_text(),
            expires_ms: self.host.now_ms() + STATE_MS,
        };
        let secret = self.signing_keys().await?.state_secret;
        let is_oidc = provider.kind != Kind::Github;
        let scope = provider.requested_scopes().join(" ");
        let parameters = [
            ("response_type", Some("code")),
            ("client_id", provider.client_id.as_deref()),
            ("redirect_uri", Some(&pending.callback_url)),
            ("scope", (!scope.is_empty()).then_some(&scope)),
            ("response_mode", provider.response_mode.as_deref()),
            ("nonce", is_oidc.then_some(&pending.nonce)),
            ("state", Some(&pending.seal(&secret))),
            ("code_challenge", Some(&hash(pending.verifier(&secret)))),
            ("code_challenge_method", Some("S256")),
        ];
        with_parameters(&endpoint.ok_or_else(|| lacks(&provider, "authorization_endpoint"))?, &parameters)
    }

    /// Returns the URL of the application, with a code or an error. Fails if the state does not name an application.
    pub async fn finish_browser_login(&self, callback: Callback) -> Result<String> {
        let wrong = || invalid("The login is unknown or has taken too long. Begin it again.");
        let secret = self.existing_signing_keys().await?.ok_or_else(wrong)?.state_secret;
        let pending = Pending::open(&callback.state, &secret).ok_or_else(wrong)?;
        let is_listed = self.settings().await?.redirect_urls.contains(&pending.redirect_uri);
        if !is_listed || pending.expires_ms <= self.host.now_ms() {
            return Err(wrong());
        }
        let back = |outcome: &[_]| {
            with_parameters(
                &pending.redirect_uri,
                &[outcome, &[("state", pending.state.as_deref())]].concat(),
            )
        };
        let Some(code) = callback.code.filter(|_| callback.error.is_none()) else {
            let error = error_code(callback.error.as_deref().unwrap_or_default());
            let description = callback.error_description.as_deref().map(one_line);
            tracing::warn!(
                provider = pending.provider,
                error,
                description,
                "a provider has refused a browser login"
            );
            return back(&[("error", Some(error)), ("error_description", description.as_deref())]);
        };
        match self.issue_login_code(&pending, code, callback.iss.as_deref(), &secret).await {
            Ok(code) => back(&[("code", Some(&code))]),
            Err(error) => {
                tracing::warn!(provider = pending.provider, %error, "a browser login has failed");
                let kind = if matches!(error, AccountError::Unavailable(_)) {
                    "server_error"
                } else {
                    "access_denied"
                };
                back(&[("error", Some(kind)), ("error_description", Some(&error.to_string()))])
            }
        }
    }

    async fn browser_provider(&self, name: &str) -> Result<Provider> {
        let provider = self.store.read::<Provider>(name).await?.ok_or_else(|| no_provider(name))?;
        match provider.client_id {
            Some(_) => Ok(provider),
            None => Err(invalid(format!("The provider `{name}` needs a `client_id` for browser logins."))),
        }
    }

    async fn issue_login_code(
        &self,
        pending: &Pending,
        code: String,
        issuer: Option<&str>,
        secret: &str,
    ) -> Result<String> {
        let provider = self.browser_provider(&pending.provider).await?;
        // RFC 9207: the code of one provider must not be sent to another one.
        if provider.kind != Kind::Azure
            && issuer.zip(provider.issuer.as_deref()).is_some_and(|(named, own)| named != own)
        {
            return Err(WRONG_ISSUER);
        }
        let request = self.token_request(&provider, pending, code, secret).await?;
        let answer = self.ask(&provider, request).await?;
        let subject = match provider.kind {
            Kind::Github => self.github_user(&provider, &answer).await?,
            _ => {
                let token =
                    Jwt::parse(answer["id_token"].as_str().ok_or_else(|| lacks(&provider, "id_token"))?)?;
                if token.text("nonce") != Some(&pending.nonce) {
                    return Err(AccountError::Refused("The ID token belongs to another login."));
                }
                self.check_token(&provider, &token, Purpose::BrowserLogin).await?.0
            }
        };
        let account = self.account_of(&provider, &subject).await?;
        let expires_at = Time(self.host.now_ms() + CODE_MS);
        self.issue_code(Code::new(&account, Some(pending.challenge.clone()), expires_at)).await
    }

    async fn token_request(
        &self,
        provider: &Provider,
        pending: &Pending,
        code: String,
        secret: &str,
    ) -> Result<ProviderRequest> {
        let (url, takes_form) = match &provider.token_url {
            Some(url) => (url.clone(), provider.kind != Kind::Oidc),
            None => {
                let discovery = self.provider_keys.discovery(provider).await?;
                let url =
                    discovery.token_endpoint.clone().ok_or_else(|| lacks(provider, "token_endpoint"))?;
                let methods = &discovery.token_endpoint_auth_methods_supported;
                let supports = |method: &str| methods.iter().any(|supported| supported == method);
                // Basic is the default of the standard. Auth0's clients begin with the other method.
                let prefers_form = provider.kind == Kind::Auth0 || !supports("client_secret_basic");
                (url, prefers_form && supports("client_secret_post"))
            }
        };
        let client_id = provider.client_id.clone().unwrap_or_default();
        let mut form = vec![
            ("grant_type", "authorization_code".to_owned()),
            ("code", code),
            ("redirect_uri", pending.callback_url.clone()),
            ("code_verifier", pending.verifier(secret)),
        ];
        let mut authorization = None;
        match &provider.client_secret {
            Some(client_secret) if !takes_form => authorization = Some(basic(&client_id, client_secret)),
            client_secret => {
                form.push(("client_id", client_id));
                form.extend(client_secret.clone().map(|secret| ("client_secret", secret)));
            }
        }
        let form = form.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        Ok(ProviderRequest { url, authorization, form })
    }

    /// GitHub has no ID tokens. Its numeric ids are permanent, unlike its user names.
    async fn github_user(&self, provider: &Provider, answer: &Value) -> Result<Subject> {
        let token = answer["access_token"].as_str().ok_or_else(|| lacks(provider, "access_token"))?;
        let api = provider.api_url.as_deref().unwrap_or_default().trim_end_matches('/');
        let get = |path: &str| ProviderRequest {
            url: format!("{api}/{path}"),
            authorization: Some(format!("Bearer {token}")),
            form: Vec::new(),
        };
        let user = self.ask(provider, get("user")).await?;
        let (id, mut fields) =
            user["id"].as_u64().zip(user.as_object().cloned()).ok_or_else(|| lacks(provider, "id"))?;
        let may_read_addresses =
            provider.requested_scopes().iter().any(|scope| [GITHUB_EMAIL_SCOPE, "user"].contains(scope));
        if user["email"].is_null() && may_read_addresses {
            fields.insert("email".to_owned(), self.github_address(provider, get("user/emails")).await?);
        }
        provider.subject(&id.to_string(), &fields)
    }

    /// The user's primary address if it is verified, or else null.
    async fn github_address(&self, provider: &Provider, request: ProviderRequest) -> Result<Value> {
        let response = self.send(provider, request).await?;
        // A user can withhold the scope, and a GitHub App can lack the permission.
        if matches!(response.status, 403 | 404) {
            tracing::warn!(provider = provider.id, "GitHub does not permit reading the addresses of a user");
            return Ok(Value::Null);
        }
        let addresses = json_of(&response).map_err(|reason| login_failure(provider, &reason))?;
        let is_usable = |address: &&Value| address["primary"] == true && address["verified"] == true;
        let address = addresses.as_array().into_iter().flatten().find(is_usable);
        Ok(address.map(|address| address["email"].clone()).unwrap_or_default())
    }

    async fn ask(&self, provider: &Provider, request: ProviderRequest) -> Result<Value> {
        json_of(&self.send(provider, request).await?).map_err(|reason| login_failure(provider, &reason))
    }

    async fn send(&self, provider: &Provider, request: ProviderRequest) -> Result<ProviderResponse> {
        let failed = |reason: &str| login_failure(provider, reason);
        let permit =
            REQUESTS.try_acquire().map_err(|_| failed("too many logins are waiting for providers"))?;
        let host = Arc::clone(&self.host);
        let send = move || {
            let _permit = permit;
            host.send(&request)
        };
        spawn_blocking(send)
            .await
            .map_err(|_| failed("the server is stopping"))?
            .map_err(|reason| failed(&reason))
    }
}

fn login_failure(provider: &Provider, reason: &str) -> AccountError {
    unavailable(format!("The login at `{}` failed: {reason}.", provider.id))
}

/// Makes a text that any browser can send fit for the log.
fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ").chars().take(DESCRIPTION_CHARACTERS_MAX).collect()
}

fn lacks(provider: &Provider, field: &str) -> AccountError {
    unavailable(format!("The answer of the provider `{}` lacks `{field}`.", provider.id))
}

/// RFC 6749 encodes both parts as in a form.
fn basic(client_id: &str, client_secret: &str) -> String {
    let escape = |text: &str| byte_serialize(text.as_bytes()).collect::<String>();
    format!("Basic {}", STANDARD.encode(format!("{}:{}", escape(client_id), escape(client_secret))))
}

/// Appends the parameters that have a value.
fn with_parameters(url: &str, parameters: &[(&str, Option<&str>)]) -> Result<String> {
    let mut url = Url::parse(url).map_err(|_| invalid("A stored URL is malformed."))?;
    url.query_pairs_mut().extend_pairs(parameters.iter().filter_map(|(name, value)| Some((name, (*value)?))));
    Ok(url.into())
}
