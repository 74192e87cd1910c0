//! The stored providers, and the tokens that they issue.

use crate::error::{AccountError, Result};
use crate::jwk::KeySet;
use crate::jwt::{Jwt, WRONG_SIGNATURE};
use crate::management::Manager;
use crate::provider::{Kind, Provider, prefix_of};
use crate::provider_claims::{Purpose, SKEW_MS, Subject, WRONG_AUDIENCE, WRONG_ISSUER, is_issuer_of_tenant};
use crate::{Accounts, Object};

const PROVIDERS_MAX: usize = 100;

impl Accounts {
    /// Describes all providers, without their secrets.
    pub async fn providers(&self) -> Result<Vec<Object>> {
        Ok(self.all_providers().await?.iter().map(Provider::describe).collect())
    }

    /// Adds or replaces a provider, and describes it. The provider is not contacted yet.
    pub async fn set_provider(&self, manager: Manager, name: &str, fields: &Object) -> Result<Object> {
        let is_full = self.all_providers().await?.len() >= PROVIDERS_MAX;
        let set = |old: Option<Provider>| {
            if is_full && old.is_none() {
                return Err(AccountError::Conflict(format!(
                    "There can be at most {PROVIDERS_MAX} providers."
                )));
            }
            self.check_control(manager, old.as_ref().and_then(|old| old.user.as_deref()))?;
            let provider = Provider::configure(name, fields, old.as_ref(), manager == Manager::System)?;
            self.check_assignment(manager, provider.user.as_deref())?;
            let described = provider.describe();
            Ok((Some(provider), described))
        };
        self.host.prepare().await?;
        self.store.change(name, set).await
    }

    /// Removes a provider. Its accounts remain, but cannot log in.
    pub async fn remove_provider(&self, manager: Manager, name: &str) -> Result<()> {
        let remove = |old: Option<Provider>| {
            let old = old.ok_or_else(|| no_provider(name))?;
            self.check_control(manager, old.user.as_deref()).map(|()| (None, ()))
        };
        self.store.change(name, remove).await?;
        self.provider_keys.forget(name);
        Ok(())
    }

    pub(crate) async fn all_providers(&self) -> Result<Vec<Provider>> {
        // Concurrent requests can exceed the limit a little.
        self.store.list("", "", 2 * PROVIDERS_MAX).await
    }

    /// The first provider that has the issuer and the audience of a token.
    pub(crate) async fn provider_of(&self, token: &Jwt<'_>) -> Result<Provider> {
        let mut providers = self.all_providers().await?;
        providers.retain(|provider| provider.has_issued(token));
        let refusal = if providers.is_empty() { WRONG_ISSUER } else { WRONG_AUDIENCE };
        providers.into_iter().find(|provider| provider.is_audience_of(token, Purpose::Access)).ok_or(refusal)
    }

    /// Checks a token of a provider. Also returns the time from which it is refused.
    pub(crate) async fn check_token(
        &self,
        provider: &Provider,
        token: &Jwt<'_>,
        purpose: Purpose,
    ) -> Result<(Subject, u64)> {
        if !provider.has_issued(token) {
            return Err(WRONG_ISSUER);
        }
        if !provider.is_audience_of(token, purpose) {
            return Err(WRONG_AUDIENCE);
        }
        let keys = match &provider.secret {
            Some(secret) => KeySet::from_secret(secret).into(),
            None => self.provider_keys.keys(provider, token).await?,
        };
        let issuer_of_key = keys.signer(token).ok_or(WRONG_SIGNATURE)?.issuer.as_deref();
        if provider.kind == Kind::Azure
            && issuer_of_key.is_some_and(|issuer| !is_issuer_of_tenant(issuer, token))
        {
            return Err(WRONG_SIGNATURE);
        }
        let expires_at_ms = token.check_times(self.host.now_ms(), SKEW_MS)?;
        let subject = provider.subject_of(token)?;
        if provider.uid_prefix.is_empty()
            && let Some(prefix) = prefix_of(&subject.uid)
            && self.store.find::<Provider>(prefix).await?.is_some()
        {
            return Err(AccountError::Refused(
                "The subject of the token has the prefix of another provider.",
            ));
        }
        Ok((subject, expires_at_ms))
    }
}

pub(crate) fn no_provider(name: &str) -> AccountError {
    AccountError::NotFound(format!("There is no provider `{name}`."))
}
