//! What the claims of a provider's token must say, with the peculiarities of each kind of provider.

use serde_json::Value;

use crate::error::{AccountError, Result};
use crate::jwt::Jwt;
use crate::provider::{Kind, Provider, TENANT};
use crate::rows::Account;
use crate::store::is_id;
use crate::{Object, claims};

/// By how much the clock of a provider may differ from ours.
pub(crate) const SKEW_MS: u64 = 60_000;
const AZURE_VERIFIED_FLAG: &str = "xms_edov";
/// The claims that say whether `email` is verified: that of OpenID Connect, and Azure's.
const VERIFIED_FLAGS: [&str; 2] = ["email_verified", AZURE_VERIFIED_FLAG];
const LOGOUT_EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// The claim in which Firebase says how a user has signed in.
const SIGN_IN_PROVIDER: &str = "firebase.sign_in_provider";

pub(crate) const WRONG_ISSUER: AccountError =
    AccountError::Refused("The issuer of the token is not a known provider.");
pub(crate) const WRONG_AUDIENCE: AccountError =
    AccountError::Refused("The token is meant for another audience.");

/// What a token is presented for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// One request or connection.
    Access,
    /// A session of our own, which takes an ID token.
    Login,
    /// The same with an ID token that this server has asked for.
    BrowserLogin,
}

/// Somebody for whom a provider vouches.
pub(crate) struct Subject {
    pub uid: String,
    email: Option<String>,
    claims: Object,
}

impl Subject {
    /// The stored account with what the provider says now, or a new one.
    pub(crate) fn account(
        &self,
        provider: &Provider,
        stored: Option<Account>,
        now_ms: u64,
    ) -> Result<Account> {
        let account = stored.unwrap_or_else(|| Account::new(self.uid.clone(), &provider.id, now_ms));
        if account.provider != provider.id {
            return Err(AccountError::Refused("The uid belongs to an account of another provider."));
        }
        Ok(Account { email: self.email.clone(), provider_claims: self.claims.clone(), ..account })
    }
}

impl Provider {
    pub(crate) fn has_issued(&self, token: &Jwt<'_>) -> bool {
        let (Some(issuer), Some(named)) = (self.issuer.as_deref(), token.text("iss")) else { return false };
        match self.kind {
            Kind::Google => {
                named == issuer || issuer.split_once("://").is_some_and(|(_, host)| named == host)
            }
            Kind::Azure => token.text("tid").is_some_and(|tenant| {
                let is_listed = self.tenants.iter().any(|listed| listed.eq_ignore_ascii_case(tenant));
                let is_only_tenant = self.tenants.is_empty() && !issuer.contains(TENANT);
                (is_listed || is_only_tenant) && is_issuer_of_tenant(issuer, token)
            }),
            Kind::Oidc | Kind::Keycloak | Kind::Auth0 => named == issuer,
            Kind::Github => false,
        }
    }

    pub(crate) fn is_audience_of(&self, token: &Jwt<'_>, purpose: Purpose) -> bool {
        let audiences = self.audiences();
        let is_listed = |name: &str| audiences.iter().any(|audience| audience == name);
        let has_audience = audiences.iter().any(|audience| token.has_audience(audience));
        match (purpose, self.client_id.as_deref()) {
            // Keycloak leaves the client out of the audience of its access tokens.
            (Purpose::Access, _) => {
                has_audience || self.kind == Kind::Keycloak && token.text("azp").is_some_and(is_listed)
            }
            // Then the audiences are the clients of one application. Those of Auth0 are APIs.
            (Purpose::Login, Some(client)) if is_listed(client) && self.kind != Kind::Auth0 => has_audience,
            (_, Some(client)) => token.has_audience(client),
            (_, None) => has_audience,
        }
    }

    /// Reads the claims of a token whose signature has been checked.
    pub(crate) fn subject_of(&self, token: &Jwt<'_>) -> Result<Subject> {
        // A logout token has the same issuer, audience and subject as an ID token.
        if reports_event(token) {
            return Err(AccountError::Refused("The token reports an event, and is no credential."));
        }
        // Azure's `sub` differs between the applications of one user.
        let id = token.text(if self.kind == Kind::Azure { "oid" } else { "sub" });
        self.subject(id.unwrap_or_default(), &token.claims)
    }

    pub(crate) fn subject(&self, id: &str, claims: &Object) -> Result<Subject> {
        let uid = format!("{}{id}", self.uid_prefix);
        if !self.owns(&uid) {
            return Err(AccountError::Refused(
                "The subject of the token is missing, or cannot be part of a uid.",
            ));
        }

        // A tenant of Azure can give a user any address, and its tokens have the flag only on request.
        let lacks_flag = self.kind == Kind::Azure && !claims.contains_key(AZURE_VERIFIED_FLAG);
        let mut flags = VERIFIED_FLAGS.iter().filter_map(|name| claims.get(*name));
        let is_verified = !lacks_flag && flags.all(is_true);
        let email = claims.get("email").and_then(Value::as_str).filter(|_| is_verified).map(str::to_owned);
        let names = self.claim_names().filter(|name| is_verified || *name != "email");
        Ok(Subject { uid, email, claims: claims::select(claims, names) })
    }

    /// The claims that rules see. The provider without a prefix can stand for Firebase, whose anonymous users must stay
    /// anonymous in a session.
    pub(crate) fn claim_names(&self) -> impl Iterator<Item = &str> {
        self.claims.iter().map(String::as_str).chain(self.uid_prefix.is_empty().then_some(SIGN_IN_PROVIDER))
    }

    /// Whether a uid can be one of this provider's. If it fits two providers, it belongs to the one with a prefix.
    pub(crate) fn owns(&self, uid: &str) -> bool {
        is_id(uid) && uid.strip_prefix(&self.uid_prefix).is_some_and(|id| !id.is_empty())
    }
}

/// Providers also write their flags as strings and numbers.
fn is_true(flag: &Value) -> bool {
    flag == true
        || flag == 1
        || flag.as_str().is_some_and(|text| text == "1" || text.eq_ignore_ascii_case("true"))
}

/// In a security event token (RFC 8417), `events` maps URIs to objects. Applications use the name for other things.
fn reports_event(token: &Jwt<'_>) -> bool {
    let Some(Value::Object(events)) = token.claims.get("events") else { return false };
    let is_uri = |name: &str| name.contains("://") || name.starts_with("urn:");
    events.iter().any(|(name, event)| name == LOGOUT_EVENT || is_uri(name) && event.is_object())
}

/// Whether a token names an issuer of Azure, with its own tenant in place of the placeholder.
pub(crate) fn is_issuer_of_tenant(issuer: &str, token: &Jwt<'_>) -> bool {
    token.text("tid").is_some_and(|tenant| token.text("iss") == Some(&issuer.replace(TENANT, tenant)))
}
