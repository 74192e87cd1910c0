//! Ends the leases that a change of `photondb_auth` or of the users revokes.
//!
//! Each server subscribes to the tables of credentials when it first checks a key or token. Subscribers receive changes in
//! log order, so a lease has ended before the next write is applied.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{AUTH_DATABASE, Principal, State, StateObserver};
use photondb_datum::{Datum, Object, Text};
use photondb_table::{Change, CloseReason, Subscriber, Subscription, TableError};

use super::lease::Lease;
use super::store::{ACCOUNTS, FACTORS, KEYS, PROVIDERS, SESSIONS, SETTINGS, is_deleted};
use crate::database::OpenDatabase;

/// The tables on which logins depend.
const WATCHED: [&str; 6] = [KEYS, SESSIONS, ACCOUNTS, FACTORS, PROVIDERS, SETTINGS];
/// Below this number of subjects, those without leases are not removed.
const SUBJECTS_SWEPT_MIN: usize = 1024;

const KEY_REVOKED: &str = "The API key was revoked.";
const SESSION_ENDED: &str = "The session has ended.";
const ACCOUNT_DELETED: &str = "The account was deleted.";
const ACCOUNT_CHANGED: &str = "The account has changed. Connect again.";
const PROVIDER_CHANGED: &str = "The provider has changed. Connect again.";
const PASSWORD_CHANGED: &str = "The user has another password.";
const TABLES_CHANGED: &str = "The tables of credentials have changed. Connect again.";
pub(crate) const USER_DELETED: &str = "The user was deleted.";

/// What a login depends on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    User(Text),
    Password(Text),
    Key(Text),
    Session(Text),
    Account(Text),
    Provider(Text),
}

/// The leases of a server, by what they depend on.
#[derive(Default)]
pub(crate) struct Revocations {
    leases: Mutex<Leases>,
    /// Grows before leases are ended.
    count: AtomicU64,
    /// Grows when providers or settings change.
    settings_version: AtomicU64,
    /// The ids of [`WATCHED`], while the subscriptions belong to them.
    watched: Mutex<Option<TableIds>>,
    /// The last disconnection of users. A leader learns of each twice: from its database, and from its read replica.
    disconnected_at_ms: Mutex<HashMap<Text, u64>>,
    /// Subscribers never take this lock, which is held while subscribing.
    subscriptions: Mutex<Vec<Subscription>>,
}

type TableIds = [Option<TableId>; WATCHED.len()];

#[derive(Default)]
struct Leases {
    by_subject: HashMap<Subject, Vec<Weak<Lease>>>,
    /// Number of subjects after the last sweep.
    swept_count: usize,
}

impl Revocations {
    /// Returns a lease that ends with any of its subjects. The caller must check them afterwards, or else make sure that
    /// [`Revocations::count`] has not changed since it did.
    pub(crate) fn lease(
        &self,
        subjects: impl IntoIterator<Item = Subject>,
        expires_at_ms: Option<u64>,
    ) -> Arc<Lease> {
        let lease = Arc::new(Lease::new(expires_at_ms));
        let is_used = |lease: &Weak<Lease>| lease.strong_count() > 0;
        let mut leases = self.leases.lock();
        // Unused entries are removed when a collection has doubled, so that the costs are amortised.
        if leases.by_subject.len() >= SUBJECTS_SWEPT_MIN.max(2 * leases.swept_count) {
            leases.by_subject.retain(|_, list| list.iter().any(is_used));
            leases.swept_count = leases.by_subject.len();
        }
        for subject in subjects {
            let list = leases.by_subject.entry(subject).or_default();
            if list.len() == list.capacity() {
                list.retain(is_used);
                list.reserve(list.len());
            }
            list.push(Arc::downgrade(&lease));
        }
        lease
    }

    /// Number of revocations so far.
    pub(super) fn count(&self) -> u64 {
        self.count.load(Ordering::SeqCst)
    }

    /// Changes whenever a token that was valid may have lost its issuer or signing key.
    pub(super) fn settings_version(&self) -> u64 {
        self.settings_version.load(Ordering::SeqCst)
    }

    /// Whether changes of the tables of credentials end leases.
    pub(super) fn is_watching(&self) -> bool {
        self.watched.lock().is_some()
    }

    /// Subscribes to the tables of credentials in the database that runs changefeeds. Blocks.
    pub(super) fn watch(self: &Arc<Self>, database: &OpenDatabase) -> Result<(), TableError> {
        let mut subscriptions = self.subscriptions.lock();
        if self.is_watching() {
            return Ok(());
        }
        subscriptions.clear();
        let ids = table_ids(&database.catalog.state());
        for (table, id) in WATCHED.into_iter().zip(ids) {
            let Some(id) = id else { continue };
            let subscriber = Arc::new(TableWatcher { revocations: Arc::downgrade(self), table });
            let mut subscription = database.sources.shards.subscribe(id, subscriber)?;
            drop(subscription.take_snapshot());
            subscriptions.push(subscription);
        }
        *self.watched.lock() = Some(ids);
        self.check_tables(&database.catalog.state());
        Ok(())
    }

    fn revoke(&self, subject: &Subject, reason: &'static str) {
        self.count.fetch_add(1, Ordering::SeqCst);
        let leases = self.leases.lock().by_subject.remove(subject);
        end_all(leases.into_iter().flatten(), reason);
    }

    /// The users on whom open leases depend.
    pub(super) fn users(&self) -> Vec<Text> {
        let leases = self.leases.lock();
        let used =
            leases.by_subject.iter().filter(|(_, list)| list.iter().any(|lease| lease.strong_count() > 0));
        used.filter_map(|(subject, _)| match subject {
            Subject::User(name) => Some(name.clone()),
            _ => None,
        })
        .collect()
    }

    /// Ends the leases that a user has got until some time.
    pub(super) fn disconnect(&self, user: &Text, until: Instant) {
        self.count.fetch_add(1, Ordering::SeqCst);
        let leases = self.leases.lock();
        let of_user = leases.by_subject.get(&Subject::User(user.clone())).into_iter().flatten();
        for lease in of_user.filter_map(Weak::upgrade).filter(|lease| lease.began <= until) {
            lease.disconnect();
        }
    }

    /// Ends the leases of all keys and tokens, because changes of their rows would go unnoticed.
    fn stop_watching(&self) {
        *self.watched.lock() = None;
        self.count.fetch_add(1, Ordering::SeqCst);
        self.settings_version.fetch_add(1, Ordering::SeqCst);
        let mut leases = self.leases.lock();
        let of_rows = leases.by_subject.extract_if(|subject, _| !matches!(subject, Subject::User(_)));
        for lease in of_rows.flat_map(|(_, list)| list).filter_map(|lease| lease.upgrade()) {
            lease.end_unwatched(TABLES_CHANGED);
        }
    }

    fn check_tables(&self, state: &State) {
        let watched = *self.watched.lock();
        if watched.is_some_and(|ids| ids != table_ids(state)) {
            self.stop_watching();
        }
    }
}

fn end_all(leases: impl Iterator<Item = Weak<Lease>>, reason: &'static str) {
    leases.filter_map(|lease| lease.upgrade()).for_each(|lease| lease.end(reason));
}

fn table_ids(state: &State) -> TableIds {
    WATCHED.map(|name| state.table(AUTH_DATABASE, name).ok().map(|table| table.id))
}

impl StateObserver for Revocations {
    fn changed(&self, old: &Arc<State>, new: &Arc<State>, _author: Option<&Principal>) {
        self.reloaded(old, new);
    }

    fn reloaded(&self, old: &Arc<State>, new: &Arc<State>) {
        for (user, at_ms) in old.users_disconnected_in(new) {
            let known_ms = self.disconnected_at_ms.lock().insert(user.clone(), at_ms);
            if known_ms != Some(at_ms) {
                self.disconnect(user, Instant::now());
            }
        }
        for user in old.users_deleted_in(new) {
            self.revoke(&Subject::User(user.clone()), USER_DELETED);
        }
        for user in old.passwords_changed_in(new) {
            self.revoke(&Subject::Password(user.clone()), PASSWORD_CHANGED);
        }
        if let Some(unlinked) = old.users_unlinked_in(new) {
            self.settings_version.fetch_add(1, Ordering::SeqCst);
            unlinked.for_each(|user| self.revoke(&Subject::User(user.clone()), ACCOUNT_CHANGED));
        }
        self.check_tables(new);
    }
}

/// Receives the changes of one of [`WATCHED`].
struct TableWatcher {
    revocations: Weak<Revocations>,
    table: &'static str,
}

impl Subscriber for TableWatcher {
    fn change(&self, change: &Arc<Change>) {
        let Some(revocations) = self.revocations.upgrade() else { return };
        if matches!(self.table, PROVIDERS | SETTINGS) {
            revocations.settings_version.fetch_add(1, Ordering::SeqCst);
        }
        if let Some((subject, reason)) = revoked_by(self.table, change.old.as_ref(), change.new.as_ref()) {
            revocations.revoke(&subject, reason);

            // The owner of a second factor can also be a database user, whose tokens depend on its password.
            if let (FACTORS, Subject::Account(owner)) = (self.table, subject) {
                revocations.revoke(&Subject::Password(owner), reason);
            }
        }
    }

    fn closed(&self, _why: CloseReason) {
        if let Some(revocations) = self.revocations.upgrade() {
            revocations.stop_watching();
        }
    }
}

/// What the change of a row revokes, and why.
fn revoked_by(table: &str, old: Option<&Datum>, new: Option<&Datum>) -> Option<(Subject, &'static str)> {
    let id = old.or(new)?.get("id")?.as_text()?.clone();
    let is_set = |value: &Datum| !value.is_null() && !value.as_object().is_some_and(Object::is_empty);
    let differs = |field| {
        let value = |row: Option<&Datum>| row?.get(field).filter(is_set);
        value(old) != value(new)
    };
    match table {
        KEYS if old.is_some() => Some((Subject::Key(id), KEY_REVOKED)),
        SESSIONS if new.is_none() => Some((Subject::Session(id), SESSION_ENDED)),
        SESSIONS if old.is_some() && differs("raise") => Some((Subject::Session(id), ACCOUNT_CHANGED)),
        FACTORS if differs("confirmed_at") => Some((Subject::Account(id), ACCOUNT_CHANGED)),
        ACCOUNTS if new.is_none_or(is_deleted) => Some((Subject::Account(id), ACCOUNT_DELETED)),
        ACCOUNTS if differs("claims") || differs("user") => Some((Subject::Account(id), ACCOUNT_CHANGED)),
        ACCOUNTS if old.is_some() && differs("provider_claims") => {
            Some((Subject::Account(id), ACCOUNT_CHANGED))
        }
        // Rules see a verified address, and whether the account is a guest.
        ACCOUNTS
            if old.is_some() && (differs("provider") || verified_address(old) != verified_address(new)) =>
        {
            Some((Subject::Account(id), ACCOUNT_CHANGED))
        }
        PROVIDERS if new.is_none() || differs("claims") || differs("user") => {
            Some((Subject::Provider(id), PROVIDER_CHANGED))
        }
        _ => None,
    }
}

fn verified_address(account: Option<&Datum>) -> Option<Datum> {
    account.filter(|account| account.get("email_verified") == Some(Datum::Bool(true)))?.get("email")
}

#[cfg(test)]
mod tests {
    use photondb_datum::json::{ParseLimits, parse};

    use super::*;

    #[test]
    fn only_changes_that_matter_revoke() {
        let row = |fields: Option<&str>| {
            fields.map(|fields| {
                parse(format!(r#"{{"id":"a"{fields}}}"#).as_bytes(), ParseLimits::default()).expect("JSON")
            })
        };
        for (table, old, new, expected) in [
            (KEYS, None, Some(""), None),
            (PROVIDERS, Some(""), None, Some(PROVIDER_CHANGED)),
            (PROVIDERS, Some(""), Some(r#","client_id":"web""#), None),
            (KEYS, Some(""), Some(r#","scope":"readonly""#), Some(KEY_REVOKED)),
            (KEYS, Some(""), None, Some(KEY_REVOKED)),
            (SESSIONS, Some(""), Some(r#","generation":2"#), None),
            (SESSIONS, Some(""), None, Some(SESSION_ENDED)),
            (SESSIONS, Some(""), Some(r#","raise":{"factor":1}"#), Some(ACCOUNT_CHANGED)),
            (FACTORS, None, Some(""), None),
            (FACTORS, Some(""), Some(r#","confirmed_at":1"#), Some(ACCOUNT_CHANGED)),
            (FACTORS, Some(r#","confirmed_at":1"#), Some(r#","confirmed_at":1,"failures":1"#), None),
            (FACTORS, Some(r#","confirmed_at":1"#), None, Some(ACCOUNT_CHANGED)),
            (ACCOUNTS, None, Some(r#","claims":{},"deleted_at":null"#), None),
            (ACCOUNTS, Some(""), Some(r#","email":"a@example.com""#), None),
            (
                ACCOUNTS,
                Some(r#","email":"a@b""#),
                Some(r#","email":"a@b","email_verified":true"#),
                Some(ACCOUNT_CHANGED),
            ),
            (
                ACCOUNTS,
                Some(r#","provider":"guest""#),
                Some(r#","provider":"password""#),
                Some(ACCOUNT_CHANGED),
            ),
            (ACCOUNTS, None, Some(r#","deleted_at":1"#), Some(ACCOUNT_DELETED)),
            (ACCOUNTS, Some(""), None, Some(ACCOUNT_DELETED)),
            (ACCOUNTS, Some(r#","claims":{"tenant":1}"#), Some(r#","claims":{}"#), Some(ACCOUNT_CHANGED)),
            (ACCOUNTS, Some(""), Some(r#","user":"staff""#), Some(ACCOUNT_CHANGED)),
        ] {
            let revoked = revoked_by(table, row(old).as_ref(), row(new).as_ref());
            assert_eq!(revoked.map(|(_, reason)| reason), expected, "{table}: {old:?} to {new:?}");
        }
    }

    #[test]
    fn unused_leases_are_forgotten() {
        let revocations = Revocations::default();
        let subjects =
            |number: usize| [Subject::User("app".into()), Subject::Session(number.to_string().into())];
        let kept = revocations.lease(subjects(0), None);
        for number in 1..10 * SUBJECTS_SWEPT_MIN {
            revocations.lease(subjects(number), None);
        }
        let stored: usize = revocations.leases.lock().by_subject.values().map(Vec::len).sum();
        assert!(stored < 2 * SUBJECTS_SWEPT_MIN, "{stored}");
        revocations.revoke(&Subject::Session("0".into()), SESSION_ENDED);
        assert_eq!(kept.check(), Err(SESSION_ENDED));
    }
}
