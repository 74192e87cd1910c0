//! Connects the accounts of `photondb-accounts` to the server.

mod host;

use std::sync::{Arc, Weak};

use photondb_accounts::{AccountError, Accounts};

use super::{TokenRefusal, VerifiedToken};
use crate::context::Context;
use host::{ServerHost, to_datum};

/// Returns the accounts that are stored in the database `photondb_auth`.
pub(crate) fn accounts(context: Weak<Context>) -> Accounts {
    Accounts::new(Arc::new(ServerHost::new(context)))
}

/// Checks a token of this cluster or of a provider.
pub(crate) async fn verify(context: &Arc<Context>, token: &str) -> Result<VerifiedToken, TokenRefusal> {
    let verified = context.accounts.verify(token).await?;
    Ok(VerifiedToken {
        auth: verified.is_account.then(|| to_datum(&verified.auth().into())).transpose()?,
        user: verified.database_user.into(),
        expires_at_ms: verified.expires_at_ms,
        session: verified.session.map(Into::into),
        account: verified.is_account.then(|| verified.account.into()),
    })
}

impl From<AccountError> for TokenRefusal {
    fn from(error: AccountError) -> Self {
        tracing::debug!(reason = %error, "a token was not accepted");
        match error {
            AccountError::Expired => Self::Expired,
            AccountError::Revoked(_) => Self::Revoked,
            AccountError::Unavailable(reason) => Self::Unavailable(reason),
            _ => Self::Invalid,
        }
    }
}
