//! The row of a second factor, and which codes it accepts.
//!
//! The row also records the last used code and the wrong ones. It is replaced atomically, so both hold for all servers together.

use serde::{Deserialize, Serialize};
use totp_rs::{Builder, Secret, Totp};

use crate::error::{AccountError, Result, invalid};
use crate::host::Table;
use crate::rows::Time;
use crate::secret::{hash, is_same, random};
use crate::store::{Row, damaged};

/// The length that RFC 4226 recommends.
const SECRET_BYTES: usize = 20;
const RECOVERY_CODES: usize = 10;
/// Too many to be guessed, also from the stored hash.
const RECOVERY_CODE_BYTES: usize = 10;
const RECOVERY_CODE_CHARACTERS: usize = RECOVERY_CODE_BYTES * 8 / 5;
/// Number of wrong codes in a row after which the first pause begins.
const FAILURES_MAX: u32 = 5;
/// The pause doubles with each further wrong code. At its maximum, guessing for a year succeeds once in a thousand.
const PAUSE_MS: u64 = 30_000;
const PAUSE_MS_MAX: u64 = 24 * 3600 * 1000;
/// Maximum length of the issuer, in characters. The address with it must fit into a QR code.
const ISSUER_CHARACTERS_MAX: usize = 100;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Factor {
    /// The uid of an account, or the name of a database user.
    pub id: String,
    /// A random number. Sessions name it, so those that an earlier factor has raised do not count.
    pub serial: u32,
    /// In Base32.
    secret: String,
    /// Missing until a right code has shown that a device has the secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmed_at: Option<Time>,
    /// The time step of the last accepted code.
    last_step: u64,
    /// The hashes of the unused ones.
    recovery_codes: Vec<String>,
    /// Number of wrong codes since the last right one.
    failures: u32,
    paused_until: Time,
}

impl Row for Factor {
    const TABLE: Table = Table::Factors;

    fn id(&self) -> &str {
        &self.id
    }
}

/// What an authenticator app needs.
#[derive(Serialize)]
pub struct Enrolment {
    /// In Base32, for typing.
    pub secret: String,
    /// An `otpauth://` address, for a QR code.
    pub uri: String,
    /// Distinguishes the factor from earlier and later ones of its owner.
    #[serde(skip)]
    pub serial: u32,
}

impl Factor {
    pub(crate) fn new(owner: &str) -> Self {
        Self {
            id: owner.to_owned(),
            serial: u32::from_be_bytes(random()),
            secret: Secret::from(random::<SECRET_BYTES>()).to_base32(),
            confirmed_at: None,
            last_step: 0,
            recovery_codes: Vec::new(),
            failures: 0,
            paused_until: Time(0),
        }
    }

    pub(crate) fn is_confirmed(&self) -> bool {
        self.confirmed_at.is_some()
    }

    pub(crate) fn recovery_codes_left(&self) -> usize {
        self.recovery_codes.len()
    }

    /// Six digits for 30 seconds with SHA-1, which all apps support. The steps before and after the present one count too.
    fn builder(&self) -> Result<Builder> {
        let secret = Secret::try_from_base32(&self.secret).map_err(|_| damaged::<Self>())?;
        Ok(Builder::new().with_secret(secret).with_skew(1))
    }

    /// Describes it under the names that the app is to show.
    pub(crate) fn enrolment(&self, issuer: &str, name: &str) -> Result<Enrolment> {
        let wrong_issuer =
            || invalid(format!("`issuer` has 1 to {ISSUER_CHARACTERS_MAX} characters, and no colon."));
        if !(1..=ISSUER_CHARACTERS_MAX).contains(&issuer.chars().count()) {
            return Err(wrong_issuer());
        }

        // In the address, a colon separates the two names. The uids of providers have one.
        let named = self.builder()?.with_issuer(Some(issuer)).with_account_name(name.replace(':', " "));
        let uri = named.build().and_then(|totp| totp.to_url()).map_err(|_| wrong_issuer())?;
        Ok(Enrolment { secret: self.secret.clone(), uri, serial: self.serial })
    }

    /// Replaces all recovery codes, and returns the new ones.
    pub(crate) fn renew_recovery_codes(&mut self) -> Vec<String> {
        let new_code = || {
            let text = Secret::from(random::<RECOVERY_CODE_BYTES>()).to_base32().to_lowercase();
            [&text[..4], &text[4..8], &text[8..12], &text[12..]].join("-")
        };
        let codes: Vec<String> = std::iter::repeat_with(new_code).take(RECOVERY_CODES).collect();
        self.recovery_codes = codes.iter().map(|code| hash(plain(code))).collect();
        codes
    }

    /// Uses up a code of the app or a recovery code. The row must also be stored after an error, because it counts that.
    pub(crate) fn use_code(&mut self, code: &str, now_ms: u64) -> Result<()> {
        let code = plain(code);
        if code.len() == RECOVERY_CODE_CHARACTERS {
            self.use_recovery_code(&code)?;
        } else {
            self.use_timed_code(&code, now_ms)?;
        }
        self.failures = 0;
        self.paused_until = Time(0);
        Ok(())
    }

    /// These also work during a pause. Otherwise, whoever has the password could keep the owner out.
    fn use_recovery_code(&mut self, code: &str) -> Result<()> {
        let given = hash(code);
        let position = self.recovery_codes.iter().position(|stored| is_same(stored, &given));
        self.recovery_codes.remove(position.ok_or_else(|| refusal("The recovery code is wrong or used."))?);
        Ok(())
    }

    fn use_timed_code(&mut self, code: &str, now_ms: u64) -> Result<()> {
        if now_ms < self.paused_until.0 {
            return Err(AccountError::TooMany((self.paused_until.0 - now_ms).div_ceil(1000)));
        }

        let totp: Totp = self.builder()?.build_noncompliant();
        let Some(step) = totp.check(code, now_ms / 1000) else {
            self.count_failure(now_ms);
            return Err(refusal("The code is wrong."));
        };
        if step <= self.last_step {
            return Err(refusal("The code has been used. Wait for the next one."));
        }
        self.last_step = step;
        Ok(())
    }

    fn count_failure(&mut self, now_ms: u64) {
        self.failures = self.failures.saturating_add(1);
        if let Some(doublings) = self.failures.checked_sub(FAILURES_MAX) {
            let pause_ms = PAUSE_MS.saturating_mul(2_u64.saturating_pow(doublings));
            self.paused_until = Time(now_ms + pause_ms.min(PAUSE_MS_MAX));
        }
    }
}

/// A code without the separators and the case in which people type it.
fn plain(code: &str) -> String {
    code.replace(|character: char| character == '-' || character.is_whitespace(), "").to_lowercase()
}

/// A wrong code is no refusal of the token, which clients would then discard.
fn refusal(message: &str) -> AccountError {
    AccountError::Forbidden(message.to_owned())
}
