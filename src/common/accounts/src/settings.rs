//! The settings of accounts.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

use crate::common_passwords::is_common;
use crate::error::{AccountError, Result, invalid};
use crate::host::Table;
use crate::language::Language;
use crate::mail::LANGUAGES_MAX;
use crate::password::check_length;
use crate::store::{Row, damaged};
use crate::{Accounts, Object};

pub(crate) const ID: &str = "accounts";
/// Maximum lifetime of an access token in seconds.
pub(crate) const TOKEN_LIFETIME_SEC_MAX: u64 = 24 * 3600;
const REDIRECT_URLS_MAX: usize = 100;
/// Maximum length of a URL in bytes.
pub(crate) const URL_BYTES_MAX: usize = 2048;
/// Schemes whose URLs lead to no application.
const REFUSED_SCHEMES: [&str; 5] = ["javascript", "data", "blob", "file", "about"];

/// The settings of accounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// Whether anybody may create an account with a password.
    pub signup: bool,
    /// Whether anybody may create an account without one.
    pub guests: bool,
    /// The URLs at which a browser login may end, and to which links in mails may lead.
    pub redirect_urls: Vec<String>,
    /// The URL under which browsers reach the HTTP port.
    pub public_url: Option<String>,
    /// For how long an access token is valid.
    pub token_lifetime_sec: u64,
    // Servers of version 0.1.0 refuse rows with the following fields, so these are left out while they have their defaults.
    /// Whether a sign-up takes effect only when the link in its mail is opened. It is always so on a server with mail.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub verify_email: bool,
    /// Whether users may change their address and password, ask for a reset, and delete their account.
    #[serde(skip_serializing_if = "is_true")]
    pub self_service: bool,
    /// Whether users may choose passwords that are easy to guess.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_common_passwords: bool,
    /// Has no effect and cannot be changed. It stays as stored, because a server of version 0.1.5 in the cluster goes by it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    strict_verification: bool,
    /// Whether users may log in with a mailed link.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub login_links: bool,
    /// Whether users with a verified address may invite others.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub invitations: bool,
    /// The languages whose built-in mails are used. The first is the default. If there is none, that is English.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) mail_languages: Vec<Language>,
}

fn is_true(flag: &bool) -> bool {
    *flag
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            signup: false,
            guests: false,
            redirect_urls: Vec::new(),
            public_url: None,
            token_lifetime_sec: 900,
            verify_email: false,
            self_service: true,
            allow_common_passwords: false,
            strict_verification: false,
            login_links: false,
            invitations: false,
            mail_languages: Vec::new(),
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SettingsRow {
    id: String,
    settings: Settings,
    /// Stands for `allow_common_passwords`. Rows of version 0.1.0 lack it, so their applications go on accepting the passwords that they did.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    refuses_common_passwords: bool,
}

impl SettingsRow {
    pub(crate) fn into_settings(self) -> Settings {
        Settings { allow_common_passwords: !self.refuses_common_passwords, ..self.settings }
    }

    pub(crate) fn of(settings: Settings) -> Self {
        let refuses_common_passwords = !settings.allow_common_passwords;
        let settings = Settings { allow_common_passwords: false, ..settings };
        Self { id: ID.to_owned(), settings, refuses_common_passwords }
    }
}

impl Row for SettingsRow {
    const TABLE: Table = Table::Settings;

    fn id(&self) -> &str {
        &self.id
    }
}

impl Settings {
    pub(crate) fn require_signup(&self, is_guest: bool) -> Result<()> {
        let (is_allowed, setting) = if is_guest { (self.guests, "guests") } else { (self.signup, "signup") };
        if is_allowed {
            return Ok(());
        }
        Err(AccountError::Forbidden(format!(
            "Signing up is switched off by the setting `{setting}`. An administrator allows it with `photondb account settings --{setting} yes`."
        )))
    }

    /// Checks a password that a user has chosen. Those of managers only need the length.
    pub(crate) fn check_chosen_password(&self, password: &str, email: &str) -> Result<()> {
        check_length(password)?;
        if !self.allow_common_passwords && is_common(password, email) {
            return Err(invalid(
                "This password is too easy to guess. Choose another, such as a few unrelated words.",
            ));
        }
        Ok(())
    }

    pub(crate) fn with(&self, changes: &Object) -> Result<Self> {
        let Ok(Value::Object(mut fields)) = serde_json::to_value(self) else {
            return Err(damaged::<SettingsRow>());
        };
        fields.extend(changes.clone());
        let settings = Self::deserialize(fields)
            .map_err(|error| invalid(format!("The settings are invalid: {error}.")))?;
        settings.check().map(|()| settings)
    }

    fn check(&self) -> Result<()> {
        if !(1..=TOKEN_LIFETIME_SEC_MAX).contains(&self.token_lifetime_sec) {
            return Err(invalid(format!(
                "`token_lifetime_sec` must be between 1 and {TOKEN_LIFETIME_SEC_MAX}."
            )));
        }
        if self.redirect_urls.len() > REDIRECT_URLS_MAX {
            return Err(invalid(format!("`redirect_urls` has at most {REDIRECT_URLS_MAX} entries.")));
        }
        if self.mail_languages.len() > LANGUAGES_MAX {
            return Err(invalid(format!("`mail_languages` has at most {LANGUAGES_MAX} entries.")));
        }
        let parse = |text: &str| {
            Url::parse(text).ok().filter(|url| url.fragment().is_none() && text.len() <= URL_BYTES_MAX)
        };
        let is_wrong = |text: &&String| parse(text).is_none_or(|url| REFUSED_SCHEMES.contains(&url.scheme()));
        if let Some(text) = self.redirect_urls.iter().find(is_wrong) {
            return Err(invalid(format!(
                "`redirect_urls` must contain complete URLs of applications, without `#`, but found `{text}`."
            )));
        }
        let is_site = |url: Url| ["http", "https"].contains(&url.scheme()) && url.query().is_none();
        if self.public_url.as_deref().is_some_and(|text| !parse(text).is_some_and(is_site)) {
            return Err(invalid("`public_url` must be a URL such as `https://db.example.com`."));
        }
        Ok(())
    }
}

/// Fails unless a setting allows something.
pub(crate) fn require(is_allowed: bool, setting: &str) -> Result<()> {
    if is_allowed {
        return Ok(());
    }
    Err(AccountError::Forbidden(format!("This is switched off by the setting `{setting}`.")))
}

impl Accounts {
    /// Returns the settings.
    pub async fn settings(&self) -> Result<Settings> {
        Ok(self.settings_in_force(self.store.read::<SettingsRow>(ID).await?))
    }

    fn settings_in_force(&self, row: Option<SettingsRow>) -> Settings {
        let mut settings = row.map(SettingsRow::into_settings).unwrap_or_default();
        settings.verify_email |= self.mailer().is_ok();
        settings
    }

    /// Replaces some fields of the settings, and returns all of them.
    pub async fn change_settings(&self, changes: &Object) -> Result<Settings> {
        if changes.contains_key("strict_verification") {
            return Err(invalid(
                "`strict_verification` is no setting. Confirming an address always needs the password or a session.",
            ));
        }

        let change = |row: Option<SettingsRow>| {
            // This stores `verify_email`, so that a server of the cluster that lacks mail refuses sign-ups.
            let former = self.settings_in_force(row);
            let settings = former.with(changes)?;
            if !settings.verify_email && self.mailer().is_ok() {
                return Err(invalid("`verify_email` is always true on a server with mail."));
            }
            if settings.verify_email && !former.verify_email
                || settings.login_links && !former.login_links
                || settings.invitations && !former.invitations
            {
                self.mailer()?;
            }
            Ok((Some(SettingsRow::of(settings.clone())), settings))
        };
        self.store.change(ID, change).await
    }
}
