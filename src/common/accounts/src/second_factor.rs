//! What users do with their second factor: setting it up, raising a session with a code, and removing it.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::Accounts;
use crate::error::{AccountError, Result};
use crate::factor::{Enrolment, Factor};
use crate::mail::Letter;
use crate::own_account::RECENT_LOGIN_MS;
use crate::rows::{Account, GUEST, Time};
use crate::sessions::{ENDED, Session};

/// The name in authenticator apps, unless the request has one.
const DEFAULT_ISSUER: &str = "PhotonDB";

/// Who sends a request about a second factor.
#[derive(Clone, Copy)]
pub enum Holder<'a> {
    /// An account, by the id of its session.
    Session(&'a str),
    /// A database user, whose login the caller has checked.
    User {
        /// Its name.
        name: &'a str,
        /// The code of that login.
        raise: Option<Raise>,
    },
}

/// The record of a right code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Raise {
    /// The serial number of the factor.
    pub factor: u32,
    /// Milliseconds since 1970.
    pub at_ms: u64,
}

/// A request for a new second factor.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewFactor {
    /// The caller's password.
    pub password: Option<String>,
    /// The name of the application in authenticator apps.
    pub issuer: Option<String>,
}

/// A second factor as its owner sees it.
#[derive(Debug, Serialize)]
pub struct FactorView {
    enabled: bool,
    recovery_codes_left: usize,
    /// Only in the answer that creates them.
    #[serde(skip_serializing_if = "Option::is_none")]
    recovery_codes: Option<Vec<String>>,
}

impl FactorView {
    fn of(factor: Option<&Factor>, recovery_codes: Option<Vec<String>>) -> Self {
        let recovery_codes_left = factor.map_or(0, Factor::recovery_codes_left);
        Self { enabled: factor.is_some(), recovery_codes_left, recovery_codes }
    }

    /// Whether the request has created recovery codes.
    pub fn has_new_codes(&self) -> bool {
        self.recovery_codes.is_some()
    }
}

/// How a session stands to the second factor of its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Assurance {
    NoFactor,
    Unraised,
    Raised(Raise),
}

impl Assurance {
    fn of(factor: Option<&Factor>, raise: Option<Raise>) -> Self {
        match (factor.filter(|factor| factor.is_confirmed()), raise) {
            (None, _) => Self::NoFactor,
            (Some(factor), Some(raise)) if raise.factor == factor.serial => Self::Raised(raise),
            (Some(_), _) => Self::Unraised,
        }
    }

    /// The value of `auth("second_factor")`.
    pub(crate) fn is_raised(self) -> Option<bool> {
        (self != Self::NoFactor).then_some(self != Self::Unraised)
    }

    pub(crate) fn raise(self) -> Option<Raise> {
        match self {
            Self::Raised(raise) => Some(raise),
            Self::NoFactor | Self::Unraised => None,
        }
    }
}

/// A [`Holder`] that has been looked up.
struct Owner {
    id: String,
    raise: Option<Raise>,
    account: Option<(Session, Account)>,
}

impl Accounts {
    /// Describes the caller's second factor.
    pub async fn second_factor(&self, holder: Holder<'_>) -> Result<FactorView> {
        let factor = self.store.read::<Factor>(&self.owner_by(holder).await?.id).await?;
        Ok(FactorView::of(factor.filter(Factor::is_confirmed).as_ref(), None))
    }

    /// Creates a secret, which counts once a code of it has been [verified](Self::verify_second_factor). The caller checks the
    /// password of a database user.
    pub async fn enrol(&self, holder: Holder<'_>, new: NewFactor, client: IpAddr) -> Result<Enrolment> {
        // An earlier server would accept the password alone, and lower each session that it refreshes.
        if !self.host.is_upgraded() {
            return Err(conflict("A second factor needs the upgrade of the cluster to be finished."));
        }

        let owner = self.owner_by(holder).await?;
        let mut name = owner.id.as_str();
        if let Some((session, account)) = &owner.account {
            if account.provider == GUEST {
                return Err(conflict("A guest cannot have a second factor. Sign up first."));
            }
            self.require_owner_in_person(session, account, new.password, client).await?;
            name = account.email.as_deref().unwrap_or(name);
        }

        let factor = Factor::new(&owner.id);
        let enrolment = factor.enrolment(new.issuer.as_deref().unwrap_or(DEFAULT_ISSUER), name)?;
        let replace = |old: Option<Factor>| match old {
            Some(old) if old.is_confirmed() => Err(conflict("You have a second factor. Remove it first.")),
            _ => Ok((Some(factor.clone()), ())),
        };
        self.store.change(&owner.id, replace).await?;
        Ok(enrolment)
    }

    /// Uses up a code, and raises the session of an account. The first one turns the factor on, and returns its recovery codes.
    pub async fn verify_second_factor(&self, holder: Holder<'_>, code: &str) -> Result<FactorView> {
        let owner = self.owner_by(holder).await?;
        let (factor, recovery_codes) = self.use_code(&owner.id, code).await?;

        if let Some((session, account)) = &owner.account {
            let raise = self.raise_by(&factor);
            let set = |session: Option<Session>| Ok((Some(session.ok_or(ENDED)?.raised_by(raise)), ()));
            self.store.change(&session.id, set).await?;
            if recovery_codes.is_some() {
                self.notify(account, Letter::SecondFactorChanged).await;
            }
        }
        Ok(FactorView::of(Some(&factor), recovery_codes))
    }

    /// Replaces all recovery codes. It needs a code, unless one has raised the session a moment ago.
    pub async fn renew_recovery_codes(&self, holder: Holder<'_>, code: Option<&str>) -> Result<FactorView> {
        let owner = self.owner_by(holder).await?;
        let serial = self.require_recent_code(&owner, code).await?;

        let renew = |factor: Option<Factor>| {
            let mut factor = factor.filter(|factor| factor.serial == serial).ok_or_else(no_factor)?;
            let codes = factor.renew_recovery_codes();
            let view = FactorView::of(Some(&factor), Some(codes));
            Ok((Some(factor), view))
        };
        self.store.change(&owner.id, renew).await
    }

    /// Removes the caller's second factor, which lowers all sessions. It needs a code, like [`Self::renew_recovery_codes`].
    pub async fn remove_own_factor(&self, holder: Holder<'_>, code: Option<&str>) -> Result<()> {
        let owner = self.owner_by(holder).await?;
        let serial = self.require_recent_code(&owner, code).await?;

        let remove = |factor: Option<Factor>| Ok((factor.filter(|factor| factor.serial != serial), ()));
        self.store.change(&owner.id, remove).await?;
        if let Some((_, account)) = &owner.account {
            self.notify(account, Letter::SecondFactorChanged).await;
        }
        Ok(())
    }

    /// Decides on the login of a database user whose password is right. One with a second factor also needs a code.
    pub async fn admit_user(&self, name: &str, code: Option<&str>) -> Result<Option<Raise>> {
        if self.accepts_login(name, None).await? {
            return Ok(None);
        }
        let (factor, _) = self.use_code(name, code.ok_or(AccountError::CodeRequired)?).await?;
        Ok(Some(self.raise_by(&factor)))
    }

    /// Whether the earlier login of a database user still suffices, as far as this server knows.
    pub async fn accepts_login(&self, name: &str, raise: Option<Raise>) -> Result<bool> {
        Ok(self.known_assurance(name, raise).await? != Assurance::Unraised)
    }

    /// By this server's own copy of the factor.
    pub(crate) async fn known_assurance(&self, owner: &str, raise: Option<Raise>) -> Result<Assurance> {
        Ok(Assurance::of(self.store.peek::<Factor>(owner).await?.as_ref(), raise))
    }

    /// By the latest version of the factor.
    pub(crate) async fn assurance(&self, session: &Session) -> Result<Assurance> {
        Ok(Assurance::of(self.store.read::<Factor>(&session.account).await?.as_ref(), session.raise))
    }

    async fn owner_by(&self, holder: Holder<'_>) -> Result<Owner> {
        Ok(match holder {
            Holder::User { name, raise } => Owner { id: name.to_owned(), raise, account: None },
            Holder::Session(id) => {
                let (session, account) = self.account_of_session(id).await?;
                Owner { id: account.id.clone(), raise: session.raise, account: Some((session, account)) }
            }
        })
    }

    fn raise_by(&self, factor: &Factor) -> Raise {
        Raise { factor: factor.serial, at_ms: self.host.now_ms() }
    }

    /// Returns the factor, and its recovery codes if this was its first code.
    async fn use_code(&self, owner: &str, code: &str) -> Result<(Factor, Option<Vec<String>>)> {
        let now_ms = self.host.now_ms();
        let attempt = |factor: Option<Factor>| {
            let mut factor = factor.ok_or_else(no_factor)?;
            let outcome = factor.use_code(code, now_ms);

            let mut recovery_codes = None;
            if outcome.is_ok() && !factor.is_confirmed() {
                factor.confirmed_at = Some(Time(now_ms));
                recovery_codes = Some(factor.renew_recovery_codes());
            }

            // The outcome is told only after the attempt is stored, so simultaneous guesses all count.
            Ok((Some(factor.clone()), outcome.map(|()| (factor, recovery_codes))))
        };
        self.store.change(owner, attempt).await?
    }

    /// A raised session may have been left open. Returns the serial number of the factor.
    async fn require_recent_code(&self, owner: &Owner, code: Option<&str>) -> Result<u32> {
        let factor = self.store.read::<Factor>(&owner.id).await?;
        match (Assurance::of(factor.as_ref(), owner.raise), code) {
            (Assurance::NoFactor, _) => Err(no_factor()),
            (Assurance::Raised(raise), _) if self.host.now_ms() <= raise.at_ms + RECENT_LOGIN_MS => {
                Ok(raise.factor)
            }
            (_, Some(code)) => Ok(self.use_code(&owner.id, code).await?.0.serial),
            (_, None) => Err(AccountError::CodeRequired),
        }
    }
}

fn conflict(message: &str) -> AccountError {
    AccountError::Conflict(message.to_owned())
}

fn no_factor() -> AccountError {
    conflict("You have no second factor.")
}
