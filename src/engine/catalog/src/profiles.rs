//! What is known about users beyond their passwords and permissions.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_datum::{Datum, Text};

use crate::catalog::{Applied, CatalogEditor, new_credentials};
use crate::chunked_map::ChunkedMap;
use crate::codec::{FORMAT_VERSION_DECLARATIONS, read_user, user_record, whole};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::User;
use crate::permissions::Grants;
use crate::record::Fields;
use crate::state::State;
use crate::users::{self, ADMIN, ITERATIONS_MAX};

type Result<T> = std::result::Result<T, CatalogError>;

/// The names of users by their providers and subjects.
pub(crate) type LinkedUsers = ChunkedMap<(Text, Text), Text>;

/// The properties of a user besides its password, role and grants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserProfile {
    /// The e-mail address. No login depends on it.
    pub email: Option<Text>,
    /// The provider and the subject whose tokens act as this user.
    pub oauth: Option<(Text, Text)>,
    /// When SQL created the user, in milliseconds since 1970.
    pub created_at_ms: Option<u64>,
    /// When SQL last changed the user, in milliseconds since 1970.
    pub updated_at_ms: Option<u64>,
    /// When an administrator last ended the user's connections, in milliseconds since 1970. It grows each time.
    pub disconnected_at_ms: Option<u64>,
}

impl UserProfile {
    /// Its fields in the record of the user.
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&'static str, Datum)> {
        let (provider, subject) = self.oauth.clone().unzip();
        let fields = [
            ("email", self.email.clone().map(Datum::String)),
            ("provider", provider.map(Datum::String)),
            ("subject", subject.map(Datum::String)),
            ("created_at_ms", self.created_at_ms.map(whole)),
            ("updated_at_ms", self.updated_at_ms.map(whole)),
            ("disconnected_at_ms", self.disconnected_at_ms.map(whole)),
        ];
        fields.into_iter().filter_map(|(name, value)| Some((name, value?)))
    }

    pub(crate) fn read(fields: &Fields<'_>) -> Result<Self> {
        let text = |name| fields.find(name).map(|_| fields.text(name)).transpose();
        let time = |name| fields.find(name).map(|_| fields.whole(name)).transpose();
        Ok(Self {
            email: text("email")?,
            oauth: text("provider")?.zip(text("subject")?),
            created_at_ms: time("created_at_ms")?,
            updated_at_ms: time("updated_at_ms")?,
            disconnected_at_ms: time("disconnected_at_ms")?,
        })
    }
}

impl User {
    /// The stored record with the hash of the password. It has no grants, because those name the ids of this server.
    pub fn export(&self) -> Datum {
        user_record(&Self { grants: Grants::default(), ..self.clone() })
    }

    /// The inverse of [`User::export`]. `None` for other values.
    pub fn import(record: &Datum) -> Option<Self> {
        let user = read_user(&Fields::of(record.view())).ok()?;
        let is_valid = !user.name.is_empty() && (1..=ITERATIONS_MAX).contains(&user.credentials.iterations);
        is_valid.then(|| Self { grants: Grants::default(), ..user })
    }
}

impl CatalogEditor<'_> {
    /// Returns a user with a password and nothing else, without storing it.
    pub fn draft_user(&self, name: &str, password: &str) -> User {
        User {
            name: name.into(),
            credentials: new_credentials(self.catalog.random.as_ref(), password.into()),
            has_password: !password.is_empty(),
            grants: Grants::default(),
            role: None,
            deleted_at_ms: None,
            profile: UserProfile::default(),
        }
    }

    /// Makes all servers end the connections of a user.
    pub fn disconnect_user(&self, name: &str, now_ms: u64) -> Result<Applied<()>> {
        Ok(self.execute(Command::DisconnectUser { name: name.into(), now_ms })?.map(|_, _| ()))
    }

    /// Stores users, each in the place of its expected version, in one command. Fails with [`CatalogError::Overtaken`] if
    /// one has changed, or if its subject belongs to another user.
    pub fn replace_users(&self, users: Vec<(Option<Arc<User>>, User)>) -> Result<Applied<()>> {
        Ok(self.execute(Command::ReplaceUsers(users))?.map(|_, _| ()))
    }
}

pub(crate) fn replace(edit: &mut Edit, users: Vec<(Option<Arc<User>>, User)>) -> Result<()> {
    edit.state.require_format(FORMAT_VERSION_DECLARATIONS);
    for (expected, user) in users {
        let linked = user.profile.oauth.as_ref().and_then(|subject| edit.state.linked_users.get(subject));
        if edit.state.user(&user.name) != expected.as_ref() || linked.is_some_and(|name| *name != user.name) {
            return Err(CatalogError::Overtaken);
        }
        if user.name == *ADMIN && user.deleted_at_ms.is_some() {
            return Err(CatalogError::AdminDrop);
        }
        if user.name == *ADMIN && user.role.is_some() {
            return Err(CatalogError::AdminGrant);
        }
        link(&mut edit.state, &user.name, user.profile.oauth.as_ref());
        users::store(edit, user);
    }
    Ok(())
}

pub(crate) fn disconnect(edit: &mut Edit, name: &str, now_ms: u64) -> Result<()> {
    let mut user = User::clone(&*users::find(edit, name)?);
    let earliest_ms = user.profile.disconnected_at_ms.map_or(0, |last_ms| last_ms + 1);
    user.profile.disconnected_at_ms = Some(now_ms.max(earliest_ms));
    users::store(edit, user);
    Ok(())
}

/// Updates the index of subjects before a user is stored or removed.
pub(crate) fn link(state: &mut State, name: &str, subject: Option<&(Text, Text)>) {
    let old = state.users.get(name).and_then(|user| user.profile.oauth.as_ref());
    if old == subject {
        return;
    }
    let linked = Arc::make_mut(&mut state.linked_users);
    if let Some(old) = old {
        linked.remove(old);
    }
    if let Some(subject) = subject {
        linked.insert(subject.clone(), name.into());
    }
}

pub(crate) fn linked_users(state: &State) -> LinkedUsers {
    let linked = state.users().filter_map(|user| Some((user.profile.oauth.clone()?, user.name.clone())));
    BTreeMap::from_iter(linked).into()
}

impl State {
    /// The name of the user as which the tokens of a provider's subject act. That user may be deleted.
    pub fn linked_user(&self, provider: &str, subject: &str) -> Option<&Text> {
        self.linked_users.get(&(provider.into(), subject.into()))
    }

    /// The users whose connections a newer state ends, with the time of that.
    pub fn users_disconnected_in<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = (&'a Text, u64)> {
        self.changed_users(newer).filter_map(|(old, new)| {
            let at_ms = new?.profile.disconnected_at_ms?;
            (old?.profile.disconnected_at_ms != Some(at_ms)).then_some((&new?.name, at_ms))
        })
    }

    /// The users that have lost their subject in a newer state. `None` if the two states link the same subjects.
    pub fn users_unlinked_in<'a>(&'a self, newer: &'a Self) -> Option<impl Iterator<Item = &'a Text>> {
        let changed = self.linked_users.differences(&newer.linked_users, Text::eq);
        (!changed.is_empty()).then(|| changed.into_iter().filter_map(|(lost, _)| lost))
    }
}
