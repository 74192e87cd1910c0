//! Who has asked for an address that is not confirmed yet.
//!
//! A code counts only together with the password or a session of its applicant, because the recipient may be somebody else. An
//! address with several applicants is contested: none of them ends the code of another, and a reset gives its owner a new account.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::Accounts;
use crate::codes::{ADDRESS_CODE_MS, Code};
use crate::error::{AccountError, Result};
use crate::host::Table;
use crate::mail::QUEUE_MS;
use crate::password::PasswordHash;
use crate::rows::{Account, Time, login_of};
use crate::secret::random_text;
use crate::store::Row;

/// What shows that the bearer of a code has asked for it.
pub struct Proof {
    /// The password of the sign-up, or of the account that wants another address.
    pub password: Option<String>,
    /// The id of the caller's session.
    pub session: Option<String>,
    /// Against whom a wrong password counts.
    pub client: IpAddr,
}

/// Is recognized by its account, or by the password of its sign-up.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Applicant {
    pub account: Option<String>,
    pub password: Option<PasswordHash>,
}

impl Applicant {
    fn is(&self, other: &Self) -> bool {
        self.account.is_some() && self.account == other.account
            || self.password.is_some() && self.password == other.password
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Demand {
    Nobody,
    One(Applicant),
    Contested,
}

#[derive(Clone, Serialize, Deserialize)]
struct Applicants {
    id: String,
    /// All sign-ups with the address share it, so that equal passwords have equal hashes.
    salt: String,
    demand: Demand,
    expires_at: Time,
}

impl Row for Applicants {
    const TABLE: Table = Table::Codes;

    fn id(&self) -> &str {
        &self.id
    }
}

/// This is the hash of no code.
fn id_of(email: &str) -> String {
    format!("?{}", login_of(email))
}

impl Accounts {
    /// Records a sign-up of a guest or of somebody new, and returns the hash of its password.
    pub(crate) async fn note_signup(
        &self,
        email: &str,
        password: String,
        guest: Option<String>,
    ) -> Result<PasswordHash> {
        let salt = self.change_demand(email, |demand| demand).await?.salt;
        let password = self.passwords.hash_with_salt(password, salt).await?;

        self.note_applicant(email, Applicant { account: guest, password: Some(password.clone()) }).await?;
        Ok(password)
    }

    pub(crate) async fn note_applicant(&self, email: &str, applicant: Applicant) -> Result<()> {
        let add = |demand| match demand {
            Demand::Nobody => Demand::One(applicant.clone()),
            Demand::One(earlier) if earlier.is(&applicant) => Demand::One(applicant.clone()),
            Demand::One(_) | Demand::Contested => Demand::Contested,
        };
        self.change_demand(email, add).await.map(drop)
    }

    async fn change_demand(&self, email: &str, change: impl Fn(Demand) -> Demand) -> Result<Applicants> {
        let id = id_of(email);
        let now = Time(self.host.now_ms());
        // The row outlives the code of a mail that was sent at the last moment.
        let expires_at = Time(now.0 + QUEUE_MS + ADDRESS_CODE_MS);

        let update = |row: Option<Applicants>| {
            let (salt, demand) = match row {
                Some(row) if now < row.expires_at => (row.salt, row.demand),
                _ => (random_text(), Demand::Nobody),
            };
            let row = Applicants { id: id.clone(), salt, demand: change(demand), expires_at };
            Ok((Some(row.clone()), row))
        };
        self.store.change(&id, update).await
    }

    pub(crate) async fn is_contested(&self, email: &str) -> Result<bool> {
        let row = self.store.read::<Applicants>(&id_of(email)).await?;
        Ok(row.is_some_and(|row| matches!(row.demand, Demand::Contested)))
    }

    /// Is called when the address has got its account.
    pub(crate) async fn forget_applicants(&self, email: &str) -> Result<()> {
        self.store.take::<Applicants>(&id_of(email)).await.map(drop)
    }

    /// Checks that the bearer of a code for an address is the one who has asked for it.
    pub(crate) async fn check_proof(&self, proof: Proof, code: &Code, account: &Account) -> Result<()> {
        if let Some(session) = &proof.session {
            match self.owner_of(session).await {
                Ok((_, owner)) if owner.id == account.id => return Ok(()),
                Err(error @ AccountError::Unavailable(_)) => return Err(error),
                _ => {}
            }
        }

        let message = "Confirming this address needs the `password` or the session with which it was asked for. \
                       If you have neither, sign up again or reset your password.";
        let password = proof.password.ok_or_else(|| AccountError::Forbidden(message.to_owned()))?;
        let stored = code.password.as_ref().or(account.password.as_ref());
        let email = account.email.as_deref().or(code.sent_to.as_deref()).unwrap_or_default();
        self.require_password(password, stored, email, proof.client).await
    }
}
