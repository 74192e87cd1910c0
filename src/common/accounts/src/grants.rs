//! The ways to obtain tokens.

use std::net::IpAddr;

use serde::Deserialize;

use crate::codes::WRONG_CODE;
use crate::error::{AccountError, Result, invalid};
use crate::jwt::Jwt;
use crate::language::Language;
use crate::mail::{Letter, Order};
use crate::password::Checked;
use crate::provider::Provider;
use crate::provider_claims::{Purpose, Subject};
use crate::rate_limit::network_of;
use crate::rows::{Account, check_email, normalized};
use crate::sessions::Tokens;
use crate::{Accounts, Settings};

/// Maximum length of the name under which failed logins are counted, in characters.
const NAME_CHARACTERS_MAX: usize = 254;
/// Maximum length of the description of a device, in characters.
const USER_AGENT_CHARACTERS_MAX: usize = 300;

/// Who asks for tokens or a mail.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) address: IpAddr,
    pub(crate) user_agent: Option<String>,
    /// The preferred one first.
    pub(crate) languages: Vec<Language>,
}

impl Client {
    /// A client with the value of its header `User-Agent`.
    pub fn new(address: IpAddr, user_agent: Option<&str>) -> Self {
        Self {
            address,
            user_agent: user_agent.map(|text| text.chars().take(USER_AGENT_CHARACTERS_MAX).collect()),
            languages: Vec::new(),
        }
    }

    /// Adds the value of its header `Accept-Language`.
    pub fn accepting(self, languages: &str) -> Self {
        Self { languages: Language::accepted(languages), ..self }
    }
}

impl From<IpAddr> for Client {
    fn from(address: IpAddr) -> Self {
        Self::new(address, None)
    }
}

/// A request for a new account: an address and a password, or a guest.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Signup {
    email: Option<String>,
    password: Option<String>,
    guest: bool,
    redirect_uri: Option<String>,
}

/// A credential that is exchanged for tokens.
#[derive(Deserialize)]
#[serde(tag = "grant_type", rename_all = "snake_case", deny_unknown_fields)]
pub enum Grant {
    /// The password of an account.
    Password {
        /// The address, in any case.
        email: String,
        /// The password.
        password: String,
    },
    /// Continues a session.
    RefreshToken {
        /// The token of the last answer.
        refresh_token: String,
    },
    /// A token that the application has obtained from an identity provider.
    IdToken {
        /// The name of the provider.
        provider: String,
        /// The token.
        id_token: String,
    },
    /// Finishes a browser login.
    AuthorizationCode {
        /// The code with which the browser has returned.
        code: String,
        /// The secret whose hash was the `code_challenge`.
        code_verifier: String,
    },
    /// Logs in with the code of a mail.
    LoginCode {
        /// The address to which it was sent.
        email: String,
        /// The code.
        code: String,
    },
    /// Sets a new password, and ends all other sessions. Also accepts an invitation.
    ResetCode {
        /// The code.
        code: String,
        /// The new password.
        password: String,
    },
}

impl Settings {
    /// Checks the fields of a sign-up.
    pub(crate) fn check_signup(&self, email: &str, password: &str, page: Option<&String>) -> Result<()> {
        check_email(email)?;
        self.check_page(page)?;
        self.check_chosen_password(password, email)
    }
}

impl Accounts {
    /// Creates an account and logs it in, if the settings allow that. Returns no tokens if the address has to be confirmed first.
    pub async fn sign_up(&self, signup: Signup, client: impl Into<Client>) -> Result<Option<Tokens>> {
        let client = client.into();
        let settings = self.settings().await?;
        settings.require_signup(signup.guest)?;
        self.count_signup(client.address)?;
        let mut account = Account::guest(self.host.now_ms());
        account.language = client.languages.first().cloned();
        self.admit(&account, None)?;
        let page = signup.redirect_uri;
        match (signup.email, signup.password, signup.guest) {
            (Some(email), Some(password), false) => {
                settings.check_signup(&email, &password, page.as_ref())?;
                if settings.verify_email {
                    self.require_mail_for_signups()?;
                    let password = self.note_signup(&email, password, None).await?;
                    let letter = Letter::SignUp { password, guest: None, request: 0 };
                    let order = Order::new(letter, &email, page, &client);
                    return self.queue_mail(order).await.map(|()| None);
                }
                account.set_email(&email)?;
                account.password = Some(self.passwords.hash(password).await?);
            }
            (None, None, true) => {}
            _ => return Err(invalid("Expected either `email` and `password`, or `guest: true`.")),
        }
        self.store.insert(&account).await?;
        self.begin_session(&account, client).await.map(Some)
    }

    pub(crate) fn count_signup(&self, client: IpAddr) -> Result<()> {
        self.signups.count(network_of(client), self.host.now_ms())
    }

    /// A server that has lost its mail must not begin to accept unverified sign-ups by itself.
    pub(crate) fn require_mail_for_signups(&self) -> Result<()> {
        if self.host.mailer().is_some() {
            return Ok(());
        }
        let message = "Sign-ups are verified by mail, but this server sends none. Start it with --smtp-url, or \
                       with --dev-mode. To accept unverified sign-ups, set `verify_email` to false at /api/auth/settings.";
        Err(AccountError::Conflict(message.to_owned()))
    }

    /// Exchanges a credential for tokens.
    pub async fn log_in(&self, grant: Grant, client: impl Into<Client>) -> Result<Tokens> {
        let client = client.into();
        let account = match grant {
            Grant::RefreshToken { refresh_token } => return self.refresh(&refresh_token).await,
            Grant::Password { email, password } => {
                self.check_password(&email, password, client.address).await?
            }
            Grant::AuthorizationCode { code, code_verifier } => {
                self.redeem_code(&code, &code_verifier).await?
            }
            Grant::LoginCode { email, code } => self.redeem_login_code(&code, &email).await?,
            Grant::ResetCode { code, password } => self.reset_password(&code, password).await?,
            Grant::IdToken { provider, id_token } => {
                let provider = self.store.read::<Provider>(&provider).await?;
                let provider = provider.ok_or_else(|| invalid("There is no provider of this name."))?;
                let (subject, _) =
                    self.check_token(&provider, &Jwt::parse(&id_token)?, Purpose::Login).await?;
                self.account_of(&provider, &subject).await?
            }
        };
        self.begin_session(&account, client).await
    }

    async fn check_password(&self, email: &str, password: String, client: IpAddr) -> Result<Account> {
        const WRONG: AccountError = AccountError::Refused("Wrong e-mail address or password.");
        // Keyboards of phones add a space after a suggestion.
        let email = email.trim();
        let account = self.account_with_address(email).await?.filter(|account| account.deleted_at.is_none());
        let stored = account.as_ref().and_then(|account| account.password.clone());
        let name = normalized(email).chars().take(NAME_CHARACTERS_MAX).collect();
        let checked = self.passwords.check(password, stored.clone(), client, name).await?;
        let account = account.filter(|_| !matches!(checked, Checked::Wrong)).ok_or(WRONG)?;
        if let Checked::Rehashed(hash) = checked {
            let replace = |mut row: Option<Account>| {
                if let Some(row) = row.as_mut().filter(|row| row.password == stored) {
                    row.password = Some(hash.clone());
                }
                Ok((row, ()))
            };
            self.store.change(&account.id, replace).await?;
        }
        Ok(account)
    }

    /// The new epoch of the account uses up the code, together with all its other codes. One that came by mail also
    /// verifies the address.
    async fn reset_password(&self, code: &str, password: String) -> Result<Account> {
        let code = self.check_reset_code(code).await?;
        let account = code.subject(self.store.read(&code.account).await?, self.host.now_ms())?;
        let email = account.email.as_deref().or(code.sent_to.as_deref()).unwrap_or_default();
        let settings = self.settings().await?;
        settings.check_chosen_password(&password, email)?;
        let password = self.passwords.hash(password).await?;

        if let Some(invitation) = &code.invitation {
            return self.accept_invitation(&code, invitation, password).await;
        }
        if code.is_new {
            settings.require_signup(false)?;
            return self.create_with_code(&code, |account| account.password = Some(password.clone())).await;
        }

        let reset = |account: Option<Account>| {
            let mut account = account.filter(|account| code.fits(account)).ok_or(WRONG_CODE)?;
            account.password = Some(password.clone());
            account.email_verified |= code.sent_to.is_some();
            account.epoch += 1;
            Ok((Some(account.clone()), account))
        };
        let account = self.store.change(&code.account, reset).await?;
        self.host.delete_sessions(&account.id, account.epoch).await?;
        Ok(account)
    }

    /// Creates or updates the account of somebody for whom a provider vouches. Addresses never link accounts.
    pub(crate) async fn account_of(&self, provider: &Provider, subject: &Subject) -> Result<Account> {
        let now_ms = self.host.now_ms();
        let update = |account: Option<Account>| {
            let account = subject.account(provider, account, now_ms)?;
            self.admit(&account, Some(provider))?;
            Ok((Some(account.clone()), account))
        };
        self.store.change(&subject.uid, update).await
    }
}
