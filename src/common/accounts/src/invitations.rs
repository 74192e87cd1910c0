//! Invitations, by managers and by members. Whoever accepts one chooses a password, also while signing up is off.

use serde::{Deserialize, Serialize};

use crate::codes::{Code, WRONG_CODE};
use crate::error::{AccountError, Result, invalid};
use crate::grants::Client;
use crate::host::Table;
use crate::language::Language;
use crate::mail::{Letter, Order};
use crate::management::Manager;
use crate::password::PasswordHash;
use crate::rows::{Account, Time, normalized};
use crate::secret::{hash, random_text};
use crate::settings::require;
use crate::store::{Row, is_id};
use crate::{Accounts, Object, claims};

/// The ids of invitations begin with this, unlike those of codes.
const PREFIX: &str = "+";
/// For how long an invitation can be accepted.
const INVITATION_MS: u64 = 7 * 24 * 3600 * 1000;
const MESSAGE_CHARACTERS_MAX: usize = 500;
/// Number of invitations on a page.
const PAGE_ROWS: usize = 100;

/// A request to invite somebody. Only managers may set `claims` and `user`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewInvitation {
    email: String,
    redirect_uri: Option<String>,
    language: Option<Language>,
    message: Option<String>,
    claims: Option<Object>,
    user: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Invitation {
    /// Follows from the address and the inviter, so a member cannot replace the invitation of another.
    id: String,
    /// Changes when the invitation is replaced.
    version: String,
    email: String,
    /// The uid of a member, or none for a manager.
    inviter: Option<String>,
    pub message: Option<String>,
    claims: Object,
    user: Option<String>,
    pub expires_at: Time,
}

impl Row for Invitation {
    const TABLE: Table = Table::Codes;

    fn id(&self) -> &str {
        &self.id
    }
}

/// Names an invitation in its queued mail and its code, until it is revoked or replaced.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct InvitationRef {
    id: String,
    version: String,
}

/// An invitation that can still be accepted.
pub(crate) struct OpenInvitation {
    pub invitation: Invitation,
    /// The address of the member who has sent it.
    pub inviter: Option<String>,
}

/// An invitation as managers see it.
#[derive(Debug, Serialize)]
pub struct InvitationView {
    /// By which it is revoked.
    pub id: String,
    email: String,
    inviter: Option<String>,
    claims: Object,
    user: Option<String>,
    expires_at: String,
}

impl From<Invitation> for InvitationView {
    fn from(Invitation { id, email, inviter, claims, user, expires_at, .. }: Invitation) -> Self {
        let id = id.trim_start_matches(PREFIX).to_owned();
        Self { id, email, inviter, claims, user, expires_at: expires_at.to_iso8601() }
    }
}

/// Invitations in the order of their ids.
#[derive(Debug, Serialize)]
pub struct InvitationPage {
    items: Vec<InvitationView>,
    /// The value of `after` for the next page, if there is one.
    next: Option<String>,
}

enum Inviter<'a> {
    Manager(Manager),
    Member(&'a Account, &'a Client),
}

impl Accounts {
    /// Invites an address. If it has an account, it is only told.
    pub async fn invite(&self, manager: Manager, new: NewInvitation) -> Result<InvitationView> {
        new.claims.as_ref().map_or(Ok(()), claims::check)?;
        self.check_assignment(manager, new.user.as_deref())?;

        let grants_something = new.claims.is_some() || new.user.is_some();
        if grants_something && self.account_with_address(new.email.trim()).await?.is_some() {
            let message = "This address has an account, whose `claims` and `user` no invitation changes.";
            return Err(AccountError::Conflict(message.to_owned()));
        }
        self.send_invitation(Inviter::Manager(manager), new).await.map(InvitationView::from)
    }

    /// Invites an address in the caller's name. The answer does not reveal whether it has an account.
    pub async fn invite_as_member(
        &self,
        session: &str,
        new: NewInvitation,
        client: impl Into<Client>,
    ) -> Result<()> {
        require(self.settings().await?.invitations, "invitations")?;
        let (_, member) = self.owner_of(session).await?;
        if address_for_inviting(&member).is_none() {
            return Err(AccountError::Forbidden("Inviting others needs a verified address.".to_owned()));
        }
        if new.claims.is_some() || new.user.is_some() {
            return Err(AccountError::Forbidden(
                "Only managers of accounts set `claims` and `user`.".to_owned(),
            ));
        }

        // The mail comes from the application, so its readers would trust a link in it.
        let note = new.message.as_deref().unwrap_or_default().to_ascii_lowercase();
        if note.contains("://") || note.contains("www.") {
            return Err(invalid("The `message` of an invitation cannot have links."));
        }
        self.send_invitation(Inviter::Member(&member, &client.into()), new).await.map(drop)
    }

    async fn send_invitation(&self, inviter: Inviter<'_>, new: NewInvitation) -> Result<Invitation> {
        self.settings().await?.check_page(new.redirect_uri.as_ref())?;
        if new.message.as_ref().is_some_and(|text| text.chars().count() > MESSAGE_CHARACTERS_MAX) {
            return Err(invalid(format!("`message` has at most {MESSAGE_CHARACTERS_MAX} characters.")));
        }

        let now_ms = self.host.now_ms();
        let mut languages = Vec::from_iter(new.language);
        let (uid, client) = match inviter {
            Inviter::Manager(_) => (None, None),
            Inviter::Member(member, client) => {
                self.mail_limits.count_invitation(&member.id, now_ms)?;
                languages.extend(member.language.iter().chain(&client.languages).cloned());
                (Some(member.id.clone()), Some(client.address))
            }
        };

        let email = new.email.trim();
        let key = hash(format!("{} {}", normalized(email), uid.as_deref().unwrap_or_default()));
        let invitation = Invitation {
            id: format!("{PREFIX}{key}"),
            version: random_text(),
            email: email.to_owned(),
            inviter: uid,
            message: new.message,
            claims: new.claims.unwrap_or_default(),
            user: new.user,
            expires_at: Time(now_ms + INVITATION_MS),
        };

        // The limits come first, so that a refused request does not end the earlier invitation.
        let letter = Letter::Invitation(InvitationRef {
            id: invitation.id.clone(),
            version: invitation.version.clone(),
        });
        let mail = self.admit_mail(Order { letter, to: email, page: new.redirect_uri, client, languages })?;
        let replace = |earlier: Option<Invitation>| {
            if let (Inviter::Manager(manager), Some(earlier)) = (&inviter, earlier) {
                self.check_control(*manager, earlier.user.as_deref())?;
            }
            Ok((Some(invitation.clone()), ()))
        };
        self.store.change(&invitation.id, replace).await?;
        self.enqueue(&mail).await?;
        Ok(invitation)
    }

    /// Lists the invitations that have not been accepted.
    pub async fn invitations(&self, after: &str) -> Result<InvitationPage> {
        if !is_id(&format!("{PREFIX}{after}")) {
            return Err(invalid("`after` must be the id of an invitation."));
        }

        let rows: Vec<Invitation> = self.store.list_within(PREFIX, after, PAGE_ROWS + 1).await?;
        let mut items: Vec<_> = rows.into_iter().map(InvitationView::from).collect();
        let next = (items.len() > PAGE_ROWS).then(|| items[PAGE_ROWS - 1].id.clone());
        items.truncate(PAGE_ROWS);
        Ok(InvitationPage { items, next })
    }

    /// Ends an invitation and its code.
    pub async fn revoke_invitation(&self, manager: Manager, id: &str) -> Result<()> {
        let revoke = |row: Option<Invitation>| {
            let row = row.ok_or_else(|| AccountError::NotFound("There is no such invitation.".to_owned()))?;
            self.check_control(manager, row.user.as_deref())?;
            Ok((None, ()))
        };
        self.store.change(&format!("{PREFIX}{id}"), revoke).await
    }

    /// Reads an invitation. That of a member holds only while the member could send it again.
    pub(crate) async fn open_invitation(&self, reference: &InvitationRef) -> Result<Option<OpenInvitation>> {
        let row = self.store.read::<Invitation>(&reference.id).await?;
        let Some(invitation) = row.filter(|row| row.version == reference.version) else { return Ok(None) };
        let Some(uid) = &invitation.inviter else {
            return Ok(Some(OpenInvitation { invitation, inviter: None }));
        };

        let member = self.store.read::<Account>(uid).await?;
        let inviter = member.as_ref().and_then(address_for_inviting);
        if inviter.is_none() || !self.settings().await?.invitations {
            return Ok(None);
        }
        Ok(Some(OpenInvitation { invitation, inviter }))
    }

    pub(crate) async fn close_invitation(&self, reference: &InvitationRef) -> Result<()> {
        let close = |row: Option<Invitation>| Ok((row.filter(|row| row.version != reference.version), ()));
        self.store.change(&reference.id, close).await
    }

    pub(crate) async fn accept_invitation(
        &self,
        code: &Code,
        reference: &InvitationRef,
        password: PasswordHash,
    ) -> Result<Account> {
        let invitation = self.open_invitation(reference).await?.ok_or(WRONG_CODE)?.invitation;
        let equip = |account: &mut Account| {
            account.password = Some(password.clone());
            account.claims.clone_from(&invitation.claims);
            account.user.clone_from(&invitation.user);
        };
        let account = self.create_with_code(code, equip).await?;

        self.close_invitation(reference).await?;
        Ok(account)
    }
}

/// The address that a member's invitations show. Accounts of providers have none that the provider calls unverified.
fn address_for_inviting(member: &Account) -> Option<String> {
    let is_verified = member.email_verified || member.is_external();
    if is_verified && member.deleted_at.is_none() { member.email.clone() } else { None }
}
