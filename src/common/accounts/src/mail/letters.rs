//! What mails say. They are plain text, and contain nothing that a user has typed.

use serde::{Deserialize, Serialize};

use crate::Accounts;
use crate::codes::{Code, RESET_CODE_MS};
use crate::error::Result;
use crate::password::PasswordHash;
use crate::rows::{Account, GUEST, Time, login_of};

const IGNORE: &str = "If you did not ask for this, ignore this mail.";

/// Why a mail is wanted. The accounts decide what it says.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum Letter {
    /// A sign-up of somebody new, or of the guest with this uid.
    SignUp {
        password: PasswordHash,
        guest: Option<String>,
    },
    /// An account wants this address, or has it and wants it verified.
    Address {
        account: String,
        epoch: u64,
    },
    Reset,
    PasswordChanged,
    /// To the former address.
    AddressChanged,
}

impl Letter {
    /// Letters of different kinds have limits of their own.
    pub(super) fn kind(&self) -> std::mem::Discriminant<Self> {
        std::mem::discriminant(self)
    }
}

pub(super) struct Mail {
    pub to: String,
    pub subject: String,
    pub text: String,
}

/// A mail whose code has not been issued yet.
pub(super) struct Draft {
    to: String,
    subject: &'static str,
    /// The first paragraph.
    opening: &'static str,
    /// The code, with its `photondb_action`, and for how long it works.
    pub code: Option<(Code, &'static str, &'static str)>,
}

impl Draft {
    fn notice(to: &str, subject: &'static str, opening: &'static str) -> Self {
        Self { to: to.to_owned(), subject, opening, code: None }
    }

    fn confirmation(to: &str, opening: &'static str, code: Code) -> Self {
        Self { code: Some((code, "verify", "a day")), ..Self::notice(to, "Confirm your address", opening) }
    }

    /// Goes to the stored address, never to a typed one that only equals it in lower case.
    fn reset(account: &Account, subject: &'static str, opening: &'static str, now_ms: u64) -> Option<Self> {
        let to = account.email.as_deref().filter(|_| account.deleted_at.is_none())?;
        let mut code = Code::new(account, None, Time(now_ms + RESET_CODE_MS));
        code.sent_to = Some(to.to_owned());
        Some(Self { code: Some((code, "reset", "an hour")), ..Self::notice(to, subject, opening) })
    }

    fn taken(to: &str) -> Self {
        let opening = "Somebody has asked to use this address for an account, but it belongs to one already. Nothing has changed.";
        Self::notice(to, "You have an account already", opening)
    }

    pub(super) fn finish(self, secret: Option<&str>, page: Option<&str>, application: Option<&str>) -> Mail {
        let mut text = format!("{}\n", self.opening);
        if let Some(((_, action, duration), secret)) = self.code.zip(secret) {
            let (step, thing, line) = match page {
                Some(page) => ("Open", "link", format!("{page}#photondb_action={action}&code={secret}")),
                None => ("Enter", "code", format!("Code: {secret}")),
            };
            text +=
                &format!("\n{step} this {thing}:\n\n{line}\n\nIt works once, within {duration}. {IGNORE}\n");
        }
        let subject = match application {
            Some(application) => format!("{application}: {}", self.subject),
            None => self.subject.to_owned(),
        };
        Mail { to: self.to, subject, text }
    }
}

impl Accounts {
    /// Decides what to write to an address. `None` if there is nothing to say.
    pub(super) async fn draft(&self, letter: &Letter, to: &str) -> Result<Option<Draft>> {
        let now_ms = self.host.now_ms();
        let holder = self.account_with_address(to).await?;
        Ok(match (letter, holder) {
            (Letter::Reset, holder) => holder.and_then(|account| {
                Draft::reset(&account, "Reset your password", "You can now choose a new password.", now_ms)
            }),
            (Letter::SignUp { .. }, Some(account)) => {
                let opening = "Somebody has tried to sign up with this address, but it has an account already. \
                               If that was you, log in, or choose a new password.";
                let may_reset = self.settings().await?.self_service;
                let reset = Draft::reset(&account, "You have an account already", opening, now_ms);
                Some(reset.filter(|_| may_reset).unwrap_or_else(|| Draft::taken(to)))
            }
            (Letter::SignUp { password, guest }, None) => {
                let account = match guest {
                    Some(uid) => self.store.read::<Account>(uid).await?,
                    None => Some(Account::guest(now_ms)),
                };
                account.filter(|account| account.provider == GUEST).map(|account| {
                    let mut code = Code::for_address(&account, to, now_ms);
                    code.password = Some(password.clone());
                    code.is_new = guest.is_none();
                    Draft::confirmation(
                        to,
                        "Confirm this address to finish signing up. This replaces any earlier sign-up.",
                        code,
                    )
                })
            }
            (Letter::Address { account, .. }, Some(holder)) if holder.id != *account => {
                Some(Draft::taken(to))
            }
            (Letter::Address { account, epoch }, _) => {
                let account = self.store.read::<Account>(account).await?;
                account.filter(|account| account.epoch == *epoch).map(|account| {
                    let opening = if account.login == Some(login_of(to)) {
                        "Confirm that this is the address of your account."
                    } else {
                        "Confirm that this is the new address of your account."
                    };
                    Draft::confirmation(to, opening, Code::for_address(&account, to, now_ms))
                })
            }
            (Letter::PasswordChanged, _) => Some(Draft::notice(
                to,
                "Your password has changed",
                "The password of your account has changed. If that was not you, reset it now.",
            )),
            (Letter::AddressChanged, _) => Some(Draft::notice(
                to,
                "Your address has changed",
                "Your account now has another address. If that was not you, contact the support of the application.",
            )),
        })
    }
}
