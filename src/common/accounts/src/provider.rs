//! The configuration of an identity provider.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::{Host, Url};

use crate::error::{Result, invalid};
use crate::host::Table;
use crate::rows::{GUEST, PASSWORD};
use crate::settings::URL_BYTES_MAX;
use crate::store::Row;
use crate::verification::OWN_ISSUER;
use crate::{Object, claims};

/// Stands for the tenant in Azure's common issuer.
pub(crate) const TENANT: &str = "{tenantid}";
/// Lets a token of GitHub read the private addresses of its user.
pub(crate) const GITHUB_EMAIL_SCOPE: &str = "user:email";
/// Values of `auth('provider')` that mean something else.
const RESERVED_NAMES: [&str; 4] = [PASSWORD, GUEST, "database", "key"];
const NAME_BYTES_MAX: usize = 32;
/// RFC 7518 demands a key that is as long as the hash.
const SECRET_BYTES_MIN: usize = 32;
/// The fields that are stored but never returned.
const SECRETS: [&str; 2] = ["secret", "client_secret"];

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Oidc,
    Google,
    Azure,
    Keycloak,
    Auth0,
    Github,
}

/// The values of `aud` that are accepted.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "`audience` must be a string or a list of strings")]
pub(crate) enum Audience {
    One(String),
    Several(Vec<String>),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Provider {
    /// The name.
    pub id: String,
    pub kind: Kind,
    pub issuer: Option<String>,
    pub audience: Option<Audience>,
    pub jwks_url: Option<String>,
    pub secret: Option<String>,
    pub client_id: Option<String>,
    pub client_secret: Option<String>,
    #[serde(default)]
    pub tenants: Vec<String>,
    pub uid_prefix: String,
    /// The names of the claims that are copied from its tokens.
    #[serde(default)]
    pub claims: Vec<String>,
    /// What browser logins ask for, instead of the usual scopes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_mode: Option<String>,
    pub user: Option<String>,
    pub authorize_url: Option<String>,
    pub token_url: Option<String>,
    pub api_url: Option<String>,
    /// Whether the last change was made by a user who may do everything.
    pub is_set_by_system: bool,
}

impl Row for Provider {
    const TABLE: Table = Table::Providers;
    const TAKEN: &'static str = "Another provider has the same `uid_prefix`.";

    fn id(&self) -> &str {
        &self.id
    }
}

impl Provider {
    /// Reads and checks the fields of a request. Secrets that it does not mention are taken from the old configuration.
    pub(crate) fn configure(
        name: &str,
        given: &Object,
        old: Option<&Self>,
        is_set_by_system: bool,
    ) -> Result<Self> {
        check_name(name)?;
        let mut fields = given.clone();
        // What `describe` returns can be sent back.
        let is_described = |field: &str, value: &Value| {
            ["has_secret", "has_client_secret"].contains(&field) || field == "name" && value == name
        };
        fields.retain(|field, value| !value.is_null() && !is_described(field, value));
        fields.entry("uid_prefix").or_insert_with(|| format!("{name}:").into());
        for (field, value) in [("id", Value::from(name)), ("is_set_by_system", is_set_by_system.into())] {
            if fields.insert(field.to_owned(), value).is_some() {
                return Err(invalid(format!("The provider is invalid: unknown field `{field}`.")));
            }
        }
        let mut provider = Self::deserialize(fields)
            .map_err(|error| invalid(format!("The provider is invalid: {error}.")))?;
        provider.complete();
        if let Some(old) = old {
            provider.keep_secrets(old, given)?;
        }
        provider.check().map(|()| provider)
    }

    /// The fields without the secrets.
    pub(crate) fn describe(&self) -> Object {
        let Ok(Value::Object(mut fields)) = serde_json::to_value(self) else { return Object::new() };
        fields
            .retain(|field, value| !value.is_null() && !["id", "is_set_by_system"].contains(&field.as_str()));
        for secret in SECRETS {
            let is_set = fields.remove(secret).is_some();
            fields.insert(format!("has_{secret}"), is_set.into());
        }
        fields.insert("name".to_owned(), self.id.as_str().into());
        fields
    }

    pub(crate) fn audiences(&self) -> &[String] {
        match &self.audience {
            Some(Audience::One(audience)) => std::slice::from_ref(audience),
            Some(Audience::Several(audiences)) => audiences,
            None => &[],
        }
    }

    /// The scopes of a browser login.
    pub(crate) fn requested_scopes(&self) -> Vec<&str> {
        let mut scopes: Vec<&str> = self.scopes.iter().map(String::as_str).collect();
        let needed: &[&str] = match self.kind {
            Kind::Github if self.claims.iter().any(|name| name == "email") => &[GITHUB_EMAIL_SCOPE],
            Kind::Github => &[],
            _ if scopes.is_empty() => &["openid", "email", "profile"],
            _ => &["openid"],
        };
        scopes.retain(|scope| !needed.contains(scope));
        [needed, &scopes].concat()
    }

    /// The issuer whose metadata are loaded. Azure refuses the common endpoints to applications of a single tenant.
    pub(crate) fn discovery_issuer(&self) -> String {
        let issuer = self.issuer.clone().unwrap_or_default();
        match self.tenants.as_slice() {
            [tenant] if is_tenant(tenant) => issuer.replace(TENANT, &tenant.to_ascii_lowercase()),
            _ => issuer,
        }
    }

    /// The URL of the provider's metadata.
    pub(crate) fn discovery_url(&self) -> String {
        let issuer = self.discovery_issuer().replace(TENANT, "common");
        format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
    }

    /// Fills in what is the same for all providers of a kind.
    fn complete(&mut self) {
        let default =
            |field: &mut Option<String>, url: &str| field.get_or_insert_with(|| url.to_owned()).clone();
        match self.kind {
            Kind::Google => drop(default(&mut self.issuer, "https://accounts.google.com")),
            Kind::Azure => {
                let issuer = default(&mut self.issuer, "https://login.microsoftonline.com/common/v2.0");
                let tenant = format!("/{TENANT}/");
                self.issuer = Some(issuer.replace("/common/", &tenant).replace("/organizations/", &tenant));
            }
            Kind::Auth0 => {
                self.issuer = self.issuer.as_ref().map(|issuer| format!("{}/", issuer.trim_end_matches('/')))
            }
            Kind::Github => {
                default(&mut self.authorize_url, "https://github.com/login/oauth/authorize");
                default(&mut self.token_url, "https://github.com/login/oauth/access_token");
                default(&mut self.api_url, "https://api.github.com");
            }
            Kind::Oidc | Kind::Keycloak => {}
        }
    }

    fn keep_secrets(&mut self, old: &Self, given: &Object) -> Result<()> {
        if !given.contains_key("secret") {
            self.secret.clone_from(&old.secret);
        }
        if !given.contains_key("client_secret") && old.client_secret.is_some() {
            // Otherwise, the secret could be sent to a server of the caller's choice.
            if (&self.issuer, &self.token_url) != (&old.issuer, &old.token_url)
                || self.discovery_origin() != old.discovery_origin()
            {
                return Err(invalid("Send `client_secret` again when you change `issuer` or `token_url`."));
            }
            self.client_secret.clone_from(&old.client_secret);
        }
        Ok(())
    }

    /// The server that names the token endpoint. It depends on the tenant if that is part of the issuer's host.
    fn discovery_origin(&self) -> Option<String> {
        Some(Url::parse(&self.discovery_url()).ok()?.origin().ascii_serialization())
    }

    fn check(&self) -> Result<()> {
        let urls = [
            ("jwks_url", &self.jwks_url),
            ("authorize_url", &self.authorize_url),
            ("token_url", &self.token_url),
            ("api_url", &self.api_url),
        ];
        for (field, url) in urls {
            url.as_deref().map_or(Ok(()), |url| check_url(field, url))?;
        }
        // With exactly one colon, at the end, no prefix is the beginning of another one.
        if !self.uid_prefix.is_empty() && !self.uid_prefix.strip_suffix(':').is_some_and(is_name) {
            return Err(invalid(
                "`uid_prefix` must be empty, or a name followed by a colon, such as `google:`.",
            ));
        }
        self.claims.iter().try_for_each(|name| claims::check_name(name))?;
        if self.kind != Kind::Azure && !self.tenants.is_empty() {
            return Err(invalid("Only a provider of the kind `azure` has `tenants`."));
        }
        // Other entries match no token, and do no harm beside an id.
        if !self.tenants.is_empty() && !self.tenants.iter().any(|tenant| is_tenant(tenant)) {
            return Err(invalid("`tenants` must be ids of letters, digits and hyphens, not domains."));
        }
        if !self.scopes.iter().all(|scope| is_scope(scope)) {
            return Err(invalid("Each of `scopes` must be one word of ASCII, without quotes."));
        }
        if !matches!(self.response_mode.as_deref(), None | Some("query" | "form_post")) {
            return Err(invalid("`response_mode` must be `query` or `form_post`."));
        }
        if self.kind == Kind::Github { self.check_github() } else { self.check_issuer() }
    }

    fn check_github(&self) -> Result<()> {
        required("client_id", &self.client_id)?;
        required("client_secret", &self.client_secret)?;
        if self.audience.is_some()
            || [&self.issuer, &self.jwks_url, &self.secret].iter().any(|field| field.is_some())
        {
            return Err(invalid(
                "GitHub issues no ID tokens, so it has no `issuer`, `audience`, `jwks_url` or `secret`.",
            ));
        }
        Ok(())
    }

    fn check_issuer(&self) -> Result<()> {
        let issuer = required("issuer", &self.issuer)?;
        let audiences = self.audiences();
        let problem = match &self.secret {
            _ if audiences.is_empty() || audiences.iter().any(String::is_empty) => {
                "The provider needs `audience`."
            }
            _ if issuer == OWN_ISSUER => "This `issuer` is that of the server's own tokens.",
            _ if self.api_url.is_some() => "Only a provider of the kind `github` has an `api_url`.",
            _ if self.kind == Kind::Azure && issuer.contains(TENANT) && self.tenants.is_empty() => {
                "The common issuer of Azure needs `tenants`: the ids of the tenants whose users may log in."
            }
            _ if self.kind == Kind::Keycloak && audiences.iter().any(|audience| audience == "account") => {
                "All clients of a realm have the audience `account`. Set `audience` to the id of your client."
            }
            Some(_) if self.jwks_url.is_some() => "A provider has either a `secret` or a `jwks_url`.",
            Some(secret) if secret.len() < SECRET_BYTES_MIN => "`secret` must have at least 32 bytes.",
            _ if self.needs_discovery() => return check_url("issuer", issuer),
            _ => return Ok(()),
        };
        Err(invalid(problem))
    }

    fn needs_discovery(&self) -> bool {
        let has_endpoints = self.authorize_url.is_some() && self.token_url.is_some();
        self.secret.is_none() && self.jwks_url.is_none() || self.client_id.is_some() && !has_endpoints
    }
}

fn required<'a>(field: &str, value: &'a Option<String>) -> Result<&'a str> {
    value
        .as_deref()
        .filter(|value| !value.is_empty())
        .ok_or_else(|| invalid(format!("The provider needs `{field}`.")))
}

/// A tenant becomes part of a URL.
fn is_tenant(id: &str) -> bool {
    !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// RFC 6749, section 3.3.
fn is_scope(scope: &str) -> bool {
    !scope.is_empty() && scope.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte))
}

/// The beginning of a uid, if it has the form of a `uid_prefix`.
pub(crate) fn prefix_of(uid: &str) -> Option<&str> {
    uid.split_inclusive(':').next().filter(|prefix| prefix.strip_suffix(':').is_some_and(is_name))
}

fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
    (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

fn check_name(name: &str) -> Result<()> {
    if RESERVED_NAMES.contains(&name) {
        return Err(invalid(format!("`{name}` cannot be the name of a provider.")));
    }
    if !is_name(name) {
        return Err(invalid(format!(
            "The name of a provider has up to {NAME_BYTES_MAX} lower-case letters, digits, hyphens and underscores."
        )));
    }
    Ok(())
}

/// Keys and secrets must not cross a network in plain text.
pub(crate) fn check_url(field: &str, text: &str) -> Result<()> {
    let is_loopback = |url: &Url| match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    let is_safe = |url: Url| url.scheme() == "https" || url.scheme() == "http" && is_loopback(&url);
    if text.len() <= URL_BYTES_MAX && Url::parse(text).is_ok_and(is_safe) {
        return Ok(());
    }
    Err(invalid(format!("`{field}` must be a URL with `https`, or with `http` on this machine.")))
}
