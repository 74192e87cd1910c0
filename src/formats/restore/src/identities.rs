//! What tells a user from another one of the same name.

use std::collections::BTreeMap;

use photondb_catalog::SYSTEM_DATABASE;
use photondb_client::Term;
use photondb_datum::pseudo::{TIME_ZONE_UTC, epoch_time, time};
use photondb_datum::{Datum, Object};
use photondb_reql::TermType;

use crate::server::{Cause, Server, find, items, text, write};

/// The field of a dump's `server.access` with the result of [`Identities::encode`].
pub const IDENTITIES: &str = "identities";

/// A user keeps the first until its password changes, and the second for good. Only users of SQL have the second.
const MARKS: [&str; 2] = ["salt", "created_at_ms"];
const ROLE: &str = "role";
const DELETED_AT_MS: &str = "deleted_at_ms";
/// The time of deletion of a user who only holds a name: the start of the year 9999. So its rows are never erased.
const RESERVED_SECONDS: f64 = 253_370_764_800.0;

/// The users of a server, without anything that would help to log in.
#[derive(Clone, Debug, Default)]
pub struct Identities {
    users: BTreeMap<String, Datum>,
    /// Whether the server had no others.
    pub(crate) is_complete: bool,
}

impl Identities {
    /// Takes them from the records of all users.
    pub fn of_records(records: impl IntoIterator<Item = Datum>) -> Self {
        let identity = |record: Datum| {
            let names = MARKS.into_iter().chain([ROLE, DELETED_AT_MS]);
            Some((
                text(&record, "name")?,
                Datum::object(names.filter_map(|name| Some((name, record.get(name)?)))),
            ))
        };
        Self { users: records.into_iter().filter_map(identity).collect(), is_complete: true }
    }

    /// Asks a server. A user who may not read `secrets` only learns names and roles, or nothing.
    pub fn read<S: Server>(server: &mut S) -> Result<Self, S::Error> {
        if let Some(secrets) = find(server, &system("secrets").coerce_to("array"))? {
            return Ok(Self::of_secrets(secrets));
        }
        let Some(users) = find(server, &system("users").coerce_to("array"))? else {
            return Ok(Self::default());
        };

        let record = |user: Datum| {
            let deleted_at = user.get("deleted_at");
            let deleted_at_ms =
                deleted_at.as_ref().and_then(Datum::as_object).map(|at| epoch_time(at) * 1000.0);
            let fields = [
                ("name", user.get("id")),
                (ROLE, user.get(ROLE)),
                (DELETED_AT_MS, deleted_at_ms.map(Datum::Number)),
            ];
            Datum::object(fields.into_iter().filter_map(|(name, value)| Some((name, value?))))
        };
        Ok(Self::of_records(items(Some(users)).into_iter().map(record)))
    }

    /// Those in the `server.access` of a dump. Earlier versions have saved only `secrets`, or nothing.
    pub fn saved(access: Option<&Object>) -> Self {
        match access.map(|access| (access.get(IDENTITIES), access.get("secrets"))) {
            Some((Some(records), _)) => Self::of_records(items(Some(records))),
            Some((None, Some(secrets))) => Self::of_secrets(secrets),
            _ => Self::default(),
        }
    }

    fn of_secrets(rows: Datum) -> Self {
        let is_user = |row: &Datum| items(row.get("id")).first().and_then(Datum::as_str) == Some("user");
        Self::of_records(items(Some(rows)).into_iter().filter(is_user).filter_map(|row| row.get("record")))
    }

    /// The form in which they are saved. `None` if they are unknown.
    pub fn encode(&self) -> Option<Datum> {
        let record = |(name, identity): (&String, &Datum)| {
            Some(identity.as_object()?.clone().with("name".into(), name.as_str().into()).into())
        };
        self.is_complete.then(|| Datum::array(self.users.iter().filter_map(record).collect::<Vec<Datum>>()))
    }

    /// The users who may have existed at a moment, for a copy that this server has made then, without a list of them.
    #[must_use]
    pub fn as_of(&self, time_ms: u64) -> Self {
        let is_later = |identity: &Datum| {
            identity.get("created_at_ms").and_then(|at| at.as_number()).is_some_and(|at| at > time_ms as f64)
        };
        let mut users = self.users.clone();
        users.retain(|_, identity| !is_later(identity));
        Self { users, is_complete: false }
    }

    /// The names of all users.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.users.keys().map(String::as_str)
    }

    /// The names of the users to whom rules apply.
    pub(crate) fn restricted(&self) -> impl Iterator<Item = &str> {
        self.names().filter(|name| text(&self.users[*name], ROLE).as_deref() == Some("user"))
    }

    /// Whether there is a user with this name.
    pub fn contains(&self, name: &str) -> bool {
        self.users.contains_key(name)
    }

    /// Whether a name is only held, as after a restore without its user.
    pub fn is_reserved(&self, name: &str) -> bool {
        let deleted_at_ms = self.users.get(name).and_then(|identity| identity.get(DELETED_AT_MS));
        deleted_at_ms == Some(Datum::Number(RESERVED_SECONDS * 1000.0))
    }

    /// Whether a name is known to mean the same user in both.
    pub fn agree(&self, other: &Self, name: &str) -> bool {
        let (Some(own), Some(other)) = (self.users.get(name), other.users.get(name)) else { return false };
        MARKS.iter().any(|mark| own.get(mark).is_some_and(|value| Some(value) == other.get(mark)))
    }
}

/// Keeps a name from being taken, by a deleted user. Returns `false` if there is a user with it.
pub(crate) fn reserve<S: Server>(server: &mut S, name: &str) -> Result<bool, S::Error> {
    if !server.run(&system("users").get(name))?.is_null() {
        return Ok(false);
    }

    let fields = [
        ("id", name.into()),
        ("password", Term::call(TermType::Uuid, &[], &[])),
        ("deleted_at", time(RESERVED_SECONDS, TIME_ZONE_UTC).into()),
    ];
    match write(server, &system("users").insert(Term::object(&fields))) {
        // RethinkDB has no deleted users. Nobody learns the password.
        Err(error) if S::cause(&error) == Cause::Other => {
            write(server, &system("users").insert(Term::object(&fields[..2])))?;
        }
        result => result?,
    }
    Ok(true)
}

fn system(table: &str) -> Term {
    Term::db(SYSTEM_DATABASE).table_of(table)
}
