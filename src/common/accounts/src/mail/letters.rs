//! Decides which mail a request leads to, and what its code does.

use serde::{Deserialize, Serialize};

use super::built_in::MailKind;
use super::queue::Queued;
use super::wording::MailText;
use crate::Accounts;
use crate::codes::{Code, RESET_CODE_MS};
use crate::error::Result;
use crate::invitations::{InvitationRef, OpenInvitation};
use crate::language::Language;
use crate::password::PasswordHash;
use crate::rows::{Account, GUEST, Time};

/// Why a mail is wanted. The accounts decide what it says.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum Letter {
    /// A sign-up of somebody new, or of the guest with this uid.
    SignUp {
        password: PasswordHash,
        guest: Option<String>,
        /// The guest's `address_requests`.
        #[serde(default)]
        request: u64,
    },
    /// An account wants this address, or has it and wants it verified.
    Address {
        account: String,
        epoch: u64,
        /// Its `address_requests`.
        #[serde(default)]
        request: u64,
    },
    Reset,
    Login,
    Invitation(InvitationRef),
    PasswordChanged,
    /// To the former address.
    AddressChanged,
    SecondFactorChanged,
}

impl Letter {
    pub(crate) fn address(account: &Account) -> Self {
        Self::Address { account: account.id.clone(), epoch: account.epoch, request: account.address_requests }
    }

    /// Letters of different kinds have limits of their own.
    pub(super) fn kind(&self) -> std::mem::Discriminant<Self> {
        std::mem::discriminant(self)
    }
}

pub(super) struct Mail {
    pub to: String,
    pub content: MailText,
}

/// A mail that has no words yet, and whose code has not been issued.
pub(super) struct Draft {
    pub kind: MailKind,
    pub to: String,
    /// That of the account which the mail is about.
    pub language: Option<Language>,
    pub code: Option<Code>,
    pub inviter: Option<String>,
    pub message: Option<String>,
}

impl Draft {
    pub(super) fn new(kind: MailKind, to: &str, account: Option<&Account>, code: Option<Code>) -> Self {
        let language = account.and_then(|account| account.language.clone());
        Self { kind, to: to.to_owned(), language, code, inviter: None, message: None }
    }
}

impl Accounts {
    /// Decides what to write. `None` if there is nothing to say.
    pub(super) async fn draft(&self, row: &Queued) -> Result<Option<Draft>> {
        let holder = self.account_with_address(&row.to).await?;
        let mut draft = match (&row.letter, &holder) {
            (Letter::PasswordChanged, _) => Some(Draft::new(MailKind::PasswordChanged, &row.to, None, None)),
            (Letter::AddressChanged, _) => Some(Draft::new(MailKind::AddressChanged, &row.to, None, None)),
            (Letter::SecondFactorChanged, _) => {
                Some(Draft::new(MailKind::SecondFactorChanged, &row.to, None, None))
            }
            (Letter::Invitation(invitation), _) => {
                self.draft_invitation(invitation, &row.to, holder.as_ref()).await?
            }
            (letter, Some(holder)) => self.draft_to_holder(letter, &row.to, holder).await?,
            (letter, None) => self.draft_to_free_address(letter, &row.to).await?,
        };

        if let Some(Draft { code: Some(code), .. }) = &mut draft
            && code.is_new
        {
            code.language = row.languages.first().cloned();
        }
        Ok(draft)
    }

    async fn draft_to_holder(&self, letter: &Letter, typed: &str, holder: &Account) -> Result<Option<Draft>> {
        let now_ms = self.host.now_ms();
        let is_active = holder.deleted_at.is_none();

        // A way into the account goes to the stored address, never to a typed one that only equals it in lower case.
        let to = holder.email.as_deref().unwrap_or_default();
        let draft = |kind, code| Some(Draft::new(kind, to, Some(holder), code));
        let reset = Some(Code::for_password(Some(holder), to, Time(now_ms + RESET_CODE_MS)));

        Ok(match letter {
            Letter::Reset if is_active => draft(MailKind::Reset, reset),
            Letter::Login if is_active => {
                draft(MailKind::Login, Some(Code::for_login(Some(holder), to, now_ms)))
            }
            Letter::SignUp { .. } if is_active && self.settings().await?.self_service => {
                draft(MailKind::AccountExists, reset)
            }
            Letter::Address { account, epoch, .. } if *account == holder.id => {
                let code = Code::for_address(Some(holder), typed, now_ms);
                (holder.epoch == *epoch)
                    .then(|| Draft::new(MailKind::Verify, typed, Some(holder), Some(code)))
            }
            Letter::SignUp { .. } | Letter::Address { .. } => draft(MailKind::AddressTaken, None),
            _ => None,
        })
    }

    async fn draft_to_free_address(&self, letter: &Letter, to: &str) -> Result<Option<Draft>> {
        let now_ms = self.host.now_ms();
        let confirmation = |kind, account: Option<&Account>, password: Option<&PasswordHash>| {
            let mut code = Code::for_address(account, to, now_ms);
            code.password = password.cloned();
            Draft::new(kind, to, account, Some(code))
        };

        Ok(match letter {
            Letter::SignUp { password, guest: None, .. } => {
                Some(confirmation(MailKind::Signup, None, Some(password)))
            }
            Letter::SignUp { password, guest: Some(uid), request } => {
                let guest = self.store.read::<Account>(uid).await?;
                let guest =
                    guest.filter(|guest| guest.provider == GUEST && guest.address_requests == *request);
                guest.map(|guest| confirmation(MailKind::Signup, Some(&guest), Some(password)))
            }
            Letter::Address { account, epoch, request } => {
                let account = self.store.read::<Account>(account).await?;
                let account =
                    account.filter(|account| account.epoch == *epoch && account.address_requests == *request);
                account.map(|account| confirmation(MailKind::NewAddress, Some(&account), None))
            }
            Letter::Login if self.settings().await?.signup => {
                Some(Draft::new(MailKind::Login, to, None, Some(Code::for_login(None, to, now_ms))))
            }
            // The owner of a contested address may not know which code belongs to which password.
            Letter::Reset if self.is_contested(to).await? => {
                let code = Code::for_password(None, to, Time(now_ms + RESET_CODE_MS));
                self.settings().await?.signup.then(|| Draft::new(MailKind::Reset, to, None, Some(code)))
            }
            _ => None,
        })
    }

    async fn draft_invitation(
        &self,
        reference: &InvitationRef,
        to: &str,
        holder: Option<&Account>,
    ) -> Result<Option<Draft>> {
        let Some(OpenInvitation { invitation, inviter }) = self.open_invitation(reference).await? else {
            return Ok(None);
        };
        let draft = match holder {
            Some(holder) if holder.deleted_at.is_some() => return Ok(None),
            Some(_) => Draft::new(MailKind::InvitationNotice, to, holder, None),
            None => {
                let mut code = Code::for_password(None, to, invitation.expires_at);
                code.invitation = Some(reference.clone());
                Draft::new(MailKind::Invitation, to, None, Some(code))
            }
        };
        Ok(Some(Draft { inviter, message: invitation.message, ..draft }))
    }
}
