//! Password hashes, which are slow on purpose, and the limits on the time that clients can spend on them.

use std::net::IpAddr;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use unicode_normalization::UnicodeNormalization;

use crate::error::{AccountError, Result, invalid, unavailable};
use crate::foreign_hash::ForeignHash;
use crate::host::Host;
use crate::secret::{encode, is_same, random_text};

/// Number of rounds of new hashes.
const ROUNDS: NonZeroU32 = NonZeroU32::new(600_000).expect("not zero");
const PASSWORD_CHARACTERS_MIN: usize = 8;
const PASSWORD_BYTES_MAX: usize = 1024;
/// Maximum number of hashes that are being computed or wait for that.
const PENDING_MAX: usize = 128;
/// Each step doubles the time. The last one takes seconds.
const BCRYPT_COSTS: RangeInclusive<u32> = 4..=15;
/// Bcrypt ignores the rest of a password.
const BCRYPT_PASSWORD_BYTES: usize = 72;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum PasswordHash {
    /// PBKDF2-HMAC-SHA-256.
    Pbkdf2 { rounds: NonZeroU32, salt: String, hash: String },
    /// From another system. The first login replaces it.
    Bcrypt { bcrypt: String },
    /// The same for the text of a [`ForeignHash`].
    Foreign { foreign: String },
}

impl PasswordHash {
    fn new(password: &str, salt: String) -> Self {
        Self::Pbkdf2 { rounds: ROUNDS, hash: derive(password, &salt, ROUNDS), salt }
    }

    /// A hash that no password has.
    pub(crate) fn unusable() -> Self {
        Self::Pbkdf2 { rounds: ROUNDS, salt: random_text(), hash: random_text() }
    }

    /// Checks the form and the cost of another system's hash.
    pub(crate) fn imported(text: String) -> Result<Self> {
        // Django marks accounts without a password so.
        if text.starts_with('!') {
            return Ok(Self::unusable());
        }
        if !text.starts_with("$2") {
            ForeignHash::parse(&text)?;
            return Ok(Self::Foreign { foreign: text });
        }

        // `$2x$` marks the hashes of an implementation that misread other characters than ASCII.
        let has_version = ["$2a$", "$2b$", "$2y$"].iter().any(|version| text.starts_with(version));
        let parts = text.parse::<bcrypt::HashParts>().ok().filter(|_| has_version);
        if parts.is_some_and(|parts| BCRYPT_COSTS.contains(&parts.get_cost())) {
            return Ok(Self::Bcrypt { bcrypt: text });
        }
        Err(invalid(format!(
            "`password_hash` must be a bcrypt hash: 60 characters that begin with $2a$, $2b$ or $2y$, with a cost from {} to {}.",
            BCRYPT_COSTS.start(),
            BCRYPT_COSTS.end()
        )))
    }

    fn matches(&self, password: &str) -> bool {
        match self {
            Self::Pbkdf2 { rounds, salt, hash } => is_same(&derive(password, salt, *rounds), hash),
            Self::Bcrypt { bcrypt } => bcrypt::verify(password, bcrypt).unwrap_or(false),
            Self::Foreign { foreign } => ForeignHash::parse(foreign).is_ok_and(|hash| hash.matches(password)),
        }
    }

    /// Whether our own hash of a password that matches should replace this one.
    fn is_replaced_by(&self, password: &str) -> bool {
        // Other texts than the password can match: bcrypt cuts it or repeats it after a NUL, and HMAC pads it with NULs.
        match self {
            Self::Pbkdf2 { .. } => false,
            _ if password.contains('\0') => false,
            Self::Bcrypt { .. } => password.len() < BCRYPT_PASSWORD_BYTES,
            Self::Foreign { .. } => true,
        }
    }
}

fn derive(password: &str, salt: &str, rounds: NonZeroU32) -> String {
    let mut hash = [0; 32];
    pbkdf2::derive(PBKDF2_HMAC_SHA256, rounds, salt.as_bytes(), password.as_bytes(), &mut hash);
    encode(hash)
}

/// The ways in which keyboards send the same characters. New hashes are of the first, and others of whichever was sent.
fn unicode_forms(password: String) -> Vec<String> {
    let mut forms = vec![password.nfc().collect()];
    for form in [password.nfd().collect(), password] {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

/// The outcome of checking a password.
pub(crate) enum Checked {
    Wrong,
    Right,
    /// It is right, and this should replace its imported hash.
    Rehashed(PasswordHash),
}

/// Computes hashes off the threads of the network, on at most half of the processors.
pub(crate) struct Passwords {
    host: Arc<dyn Host>,
    turns: Arc<Semaphore>,
    pending: Semaphore,
    /// How long the last check against one of our own hashes took.
    usual_time: Arc<Mutex<Option<Duration>>>,
}

impl Passwords {
    pub(crate) fn new(host: Arc<dyn Host>) -> Self {
        let turns = std::thread::available_parallelism().map_or(1, |count| count.get().div_ceil(2));
        Self {
            host,
            turns: Arc::new(Semaphore::new(turns)),
            pending: Semaphore::new(PENDING_MAX),
            usual_time: Arc::default(),
        }
    }

    /// Checks the length of a new password, and hashes it.
    pub(crate) async fn hash(&self, password: String) -> Result<PasswordHash> {
        self.hash_with_salt(password, random_text()).await
    }

    pub(crate) async fn hash_with_salt(&self, password: String, salt: String) -> Result<PasswordHash> {
        check_length(&password)?;
        let password: String = password.nfc().collect();
        self.in_turn(move || PasswordHash::new(&password, salt)).await
    }

    /// Checks the password of a login, and counts a failure. Takes as long without a stored hash, so that the time does
    /// not reveal which accounts exist.
    pub(crate) async fn check(
        &self,
        password: String,
        stored: Option<PasswordHash>,
        client: IpAddr,
        name: String,
    ) -> Result<Checked> {
        let wait = move |host: &dyn Host, name: &str| {
            host.login_wait(client, name).map_or(Ok(()), |seconds| Err(AccountError::TooMany(seconds)))
        };
        wait(&*self.host, &name)?;
        let host = Arc::clone(&self.host);
        let usual_time = Arc::clone(&self.usual_time);
        let check = move || {
            // Guesses that were sent together have all passed the first check.
            wait(&*host, &name)?;
            let stored = stored.unwrap_or_else(PasswordHash::unusable);
            let forms = unicode_forms(password);
            let Some(form) = forms.iter().find(|form| matches_in_usual_time(&stored, form, &usual_time))
            else {
                host.note_failed_login(client, &name);
                return Ok(Checked::Wrong);
            };

            if stored.is_replaced_by(form) {
                return Ok(Checked::Rehashed(PasswordHash::new(&forms[0], random_text())));
            }
            Ok(Checked::Right)
        };
        self.in_turn(check).await?
    }

    async fn in_turn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
        let busy = || unavailable("The server is checking too many passwords. Try again in a moment.");
        let _place = self.pending.try_acquire().map_err(|_| busy())?;
        let turn = Arc::clone(&self.turns).acquire_owned().await.map_err(|_| busy())?;
        // The thread holds the turn, because it continues if the client disconnects.
        let work = move || {
            let _turn = turn;
            work()
        };
        spawn_blocking(work).await.map_err(|_| busy())
    }
}

pub(crate) fn check_length(password: &str) -> Result<()> {
    if password.len() > PASSWORD_BYTES_MAX || password.chars().count() < PASSWORD_CHARACTERS_MIN {
        return Err(invalid(format!(
            "A password has at least {PASSWORD_CHARACTERS_MIN} characters and at most {PASSWORD_BYTES_MAX} bytes."
        )));
    }
    Ok(())
}

/// An imported hash that is quicker than ours would reveal its account, so a wrong password waits for the difference.
fn matches_in_usual_time(
    stored: &PasswordHash,
    password: &str,
    usual_time: &Mutex<Option<Duration>>,
) -> bool {
    let began = Instant::now();
    let is_right = stored.matches(password);
    let known_time = *usual_time.lock();
    match (stored, known_time) {
        (PasswordHash::Pbkdf2 { .. }, _) => *usual_time.lock() = Some(began.elapsed()),
        _ if is_right => {}
        (_, Some(time)) => std::thread::sleep(time.saturating_sub(began.elapsed())),
        (_, None) => return matches_in_usual_time(&PasswordHash::unusable(), password, usual_time),
    }
    is_right
}
