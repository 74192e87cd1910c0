//! What users do with their own accounts. Each method takes the id of the caller's session.
//!
//! A token alone may have been stolen, so whatever could lock the owner out asks for the password again. An account with
//! a second factor needs a raised session for all of this.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::applicants::Applicant;
use crate::error::{AccountError, Result, invalid};
use crate::grants::Client;
use crate::host::Erasure;
use crate::language::Language;
use crate::mail::{Letter, Order};
use crate::password::{Checked, PasswordHash};
use crate::rows::{Account, GUEST, PASSWORD, Time, check_email, normalized};
use crate::second_factor::Assurance;
use crate::sessions::{ENDED, SESSION_MS, Session, Tokens, User};
use crate::settings::require;
use crate::{Accounts, Settings};

/// Maximum number of sessions in a list.
const SESSIONS_LISTED_MAX: usize = 1000;
/// For how long a login at a provider, or the code of a second factor, shows that the owner is present.
pub(crate) const RECENT_LOGIN_MS: u64 = 10 * 60 * 1000;

/// A request for a new password.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PasswordChange {
    current_password: String,
    password: String,
}

/// A member's request for a new address, with the current password, or a guest's for an address and a first password.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewAddress {
    email: String,
    password: String,
    redirect_uri: Option<String>,
}

/// A session as its owner sees it.
#[derive(Debug, Serialize)]
pub struct SessionView {
    id: String,
    /// Whether it is the caller's.
    current: bool,
    user_agent: Option<String>,
    created_at: String,
    /// When its refresh token was last used.
    last_used_at: String,
    expires_at: String,
}

/// The sessions of an account, the last used one first.
#[derive(Debug, Serialize)]
pub struct SessionList {
    items: Vec<SessionView>,
    /// Always null: ending the listed sessions brings up the others.
    next: Option<String>,
    /// Whether there are more.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    truncated: bool,
}

impl Accounts {
    /// Replaces the password, and ends all sessions. Returns the tokens of a new one.
    pub async fn change_password(
        &self,
        session: &str,
        change: PasswordChange,
        client: Client,
    ) -> Result<Tokens> {
        let settings = self.settings().await?;
        settings.require_self_service()?;
        let (session, account) = self.owner_of(session).await?;
        settings.check_chosen_password(&change.password, address_of(&account)?)?;
        self.check_own_password(&account, change.current_password, client.address).await?;
        let password = self.passwords.hash(change.password).await?;
        let replace = |account: &mut Account| {
            account.password = Some(password.clone());
            account.epoch += 1;
            Ok(())
        };
        let account = self.change_own(&account, replace).await?;
        self.host.delete_sessions(&account.id, account.epoch).await?;
        self.notify(&account, Letter::PasswordChanged).await;
        self.begin_raised_session(&account, client, session.raise).await
    }

    /// Sends a link to a new address. A server without mail changes the address at once, and returns the user.
    pub async fn change_address(
        &self,
        session: &str,
        new: NewAddress,
        client: impl Into<Client>,
    ) -> Result<Option<User>> {
        let client = client.into();
        let NewAddress { email, password, redirect_uri: page } = new;
        let settings = self.settings().await?;
        settings.require_self_service()?;
        settings.check_page(page.as_ref())?;
        check_email(&email)?;
        let (session, account) = self.owner_of(session).await?;
        self.check_own_password(&account, password, client.address).await?;

        // Without mail, the answer tells whether the address is taken. That is news unless signing up tells it, too.
        if settings.verify_email || !settings.signup {
            self.mailer()?;
            let account = self.begin_address_request(&account).await?;
            self.note_applicant(&email, Applicant { account: Some(account.id.clone()), password: None })
                .await?;
            self.queue_mail(Order::new(Letter::address(&account), &email, page, &client)).await?;
            return Ok(None);
        }

        self.count_signup(client.address)?;
        let account = self.change_own(&account, |account| self.move_to_address(account, &email)).await?;
        session.describe(self.admitted_user(&account).await?, self.assurance(&session).await?).map(Some)
    }

    /// Sends the link for the present address again.
    pub async fn request_verification(
        &self,
        session: &str,
        page: Option<String>,
        client: impl Into<Client>,
    ) -> Result<()> {
        self.settings().await?.check_page(page.as_ref())?;
        let (_, account) = self.owner_of(session).await?;
        let to = address_of(&account)?;
        if account.email_verified {
            return Err(AccountError::Conflict("The address is verified already.".to_owned()));
        }
        self.queue_mail(Order::new(Letter::address(&account), to, page, &client.into())).await
    }

    /// Gives a guest an address and a password. It keeps its uid and its session. Returns no user if the address has to be
    /// confirmed first.
    pub async fn sign_up_guest(
        &self,
        session: &str,
        new: NewAddress,
        client: impl Into<Client>,
    ) -> Result<Option<User>> {
        let client = client.into();
        let NewAddress { email, password, redirect_uri: page } = new;
        let settings = self.settings().await?;
        settings.require_signup(false)?;
        let (_, guest) = self.owner_of(session).await?;
        let require_guest = |account: &Account| match account.provider.as_str() {
            GUEST => Ok(()),
            _ => Err(AccountError::Conflict("This account is no guest.".to_owned())),
        };
        require_guest(&guest)?;
        self.count_signup(client.address)?;
        settings.check_signup(&email, &password, page.as_ref())?;

        if settings.verify_email {
            self.require_mail_for_signups()?;
            let password = self.note_signup(&email, password, Some(guest.id.clone())).await?;
            let request = self.begin_address_request(&guest).await?.address_requests;
            let letter = Letter::SignUp { password, guest: Some(guest.id), request };
            self.queue_mail(Order::new(letter, &email, page, &client)).await?;
            return Ok(None);
        }

        let password = self.passwords.hash(password).await?;
        let enrol = |account: &mut Account| {
            require_guest(account)?;
            account.password = Some(password.clone());
            self.move_to_address(account, &email)
        };
        let account = self.change_own(&guest, enrol).await?;
        self.admitted_user(&account).await.map(Some)
    }

    /// The earlier request may have gone to a mistyped address, so it ends before the new mail is sent.
    async fn begin_address_request(&self, account: &Account) -> Result<Account> {
        let begin = |account: &mut Account| {
            self.end_address_requests(account);
            Ok(())
        };
        self.change_own(account, begin).await
    }

    /// Sets the language of the caller's mails.
    pub async fn set_own_language(&self, session: &str, language: &str) -> Result<()> {
        let language = Language::parse(language)?;
        let (_, account) = self.owner_of(session).await?;

        let set = |account: &mut Account| {
            account.language = Some(language.clone());
            Ok(())
        };
        self.change_own(&account, set).await.map(drop)
    }

    /// Lists the caller's sessions.
    pub async fn own_sessions(&self, session: &str) -> Result<SessionList> {
        let (own, _) = self.owner_of(session).await?;
        let mut sessions = self.store.sessions_of(&own.account, SESSIONS_LISTED_MAX + 1).await?;
        let truncated = sessions.len() > SESSIONS_LISTED_MAX;
        sessions.truncate(SESSIONS_LISTED_MAX);
        let now = Time(self.host.now_ms());
        let open = sessions.into_iter().filter(|other| other.epoch == own.epoch && now < other.expires_at);
        let view = |other: Session| SessionView {
            current: other.id == own.id,
            created_at: other.created_at.to_iso8601(),
            last_used_at: Time(other.expires_at.0.saturating_sub(SESSION_MS)).to_iso8601(),
            expires_at: other.expires_at.to_iso8601(),
            id: other.id,
            user_agent: other.user_agent,
        };
        Ok(SessionList { items: open.map(view).collect(), next: None, truncated })
    }

    /// Ends one of the caller's sessions.
    pub async fn end_own_session(&self, session: &str, id: &str) -> Result<()> {
        let (own, _) = self.owner_of(session).await?;
        let end = |other: Option<Session>| match other {
            Some(other) if other.account == own.account => Ok((None, ())),
            _ => Err(AccountError::NotFound("Your account has no such session.".to_owned())),
        };
        self.store.change(id, end).await
    }

    /// Ends all of the caller's sessions but this one.
    pub async fn end_other_sessions(&self, session: &str) -> Result<()> {
        let (own, _) = self.owner_of(session).await?;
        loop {
            let sessions = self.store.sessions_of(&own.account, SESSIONS_LISTED_MAX).await?;
            for other in sessions.iter().filter(|other| other.id != own.id) {
                self.end_session(&other.id).await?;
            }
            if sessions.len() < SESSIONS_LISTED_MAX {
                return Ok(());
            }
        }
    }

    /// Deletes the caller's account for good, with the rows that it owns. Returns false if some of them have to wait for
    /// the server's next round of erasing.
    pub async fn delete_own(&self, session: &str, password: Option<String>, client: IpAddr) -> Result<bool> {
        self.settings().await?.require_self_service()?;
        let (session, account) = self.owner_of(session).await?;
        self.require_owner_in_person(&session, &account, password, client).await?;
        let purge = |account: &mut Account| {
            account.purge();
            Ok(())
        };
        let account = self.change_own(&account, purge).await?;
        let erase = async {
            self.host.delete_sessions(&account.id, account.epoch).await?;
            self.host.erase(&account.id, Erasure::Rows).await
        };
        Ok(erase.await.is_ok())
    }

    /// Asks for the password again, or for a recent login at the provider.
    pub(crate) async fn require_owner_in_person(
        &self,
        session: &Session,
        account: &Account,
        password: Option<String>,
        client: IpAddr,
    ) -> Result<()> {
        if account.provider == PASSWORD {
            let password = password.ok_or_else(|| invalid("For this, the account needs its `password`."))?;
            return self.check_own_password(account, password, client).await;
        }
        if account.is_external() && session.created_at.0 + RECENT_LOGIN_MS < self.host.now_ms() {
            return Err(AccountError::Forbidden(format!(
                "Log in again, and repeat this within {} minutes.",
                RECENT_LOGIN_MS / 60_000
            )));
        }
        Ok(())
    }

    /// The session and its account, if it has shown all factors.
    pub(crate) async fn owner_of(&self, session: &str) -> Result<(Session, Account)> {
        let (session, account) = self.account_of_session(session).await?;
        if self.assurance(&session).await? == Assurance::Unraised {
            return Err(AccountError::CodeRequired);
        }
        Ok((session, account))
    }

    pub(crate) async fn account_of_session(&self, session: &str) -> Result<(Session, Account)> {
        let session = self.store.read::<Session>(session).await?.ok_or(ENDED)?;
        if session.password_version.is_some() {
            return Err(AccountError::Forbidden("A database user has no account.".to_owned()));
        }
        let account = self.store.read::<Account>(&session.account).await?;
        let account = account.filter(|account| account.epoch == session.epoch).ok_or(ENDED)?;
        Ok((session, account))
    }

    async fn check_own_password(&self, account: &Account, password: String, client: IpAddr) -> Result<()> {
        self.require_password(password, account.password.as_ref(), address_of(account)?, client).await
    }

    /// A wrong password is no refusal of the token, which clients would then discard.
    pub(crate) async fn require_password(
        &self,
        password: String,
        stored: Option<&PasswordHash>,
        email: &str,
        client: IpAddr,
    ) -> Result<()> {
        match self.passwords.check(password, stored.cloned(), client, normalized(email)).await? {
            Checked::Wrong => Err(AccountError::Forbidden("The password is wrong.".to_owned())),
            Checked::Right | Checked::Rehashed(_) => Ok(()),
        }
    }

    /// Changes an account, unless the caller's session has ended since it was read.
    async fn change_own(
        &self,
        read: &Account,
        change: impl Fn(&mut Account) -> Result<()>,
    ) -> Result<Account> {
        let change = |account: Option<Account>| {
            let mut account = account.filter(|account| account.epoch == read.epoch).ok_or(ENDED)?;
            change(&mut account)?;
            Ok((Some(account.clone()), account))
        };
        self.store.change(&read.id, change).await
    }
}

impl Settings {
    pub(crate) fn require_self_service(&self) -> Result<()> {
        require(self.self_service, "self_service")
    }
}

/// The address of an account that has a password.
fn address_of(account: &Account) -> Result<&str> {
    let message = match account.provider.as_str() {
        GUEST => "A guest has no address and no password. Sign up first.",
        _ => "The address and the password of this account belong to its provider.",
    };
    let email = account.email.as_deref().filter(|_| account.provider == PASSWORD);
    email.ok_or_else(|| AccountError::Conflict(message.to_owned()))
}
