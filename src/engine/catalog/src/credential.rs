//! What an API key or a token leaves of the permissions of its user.

use photondb_datum::Text;

use crate::permissions::Permission;

/// The database with API keys, accounts and their sessions. Global grants and roles below `system` do not reach it.
pub const AUTH_DATABASE: &str = "photondb_auth";
/// The database of Firebase's trees.
pub const TREE_DATABASE: &str = "tree";
/// Ends the name of the table with the rules of a tree.
pub const TREE_META_SUFFIX: &str = "_meta";
/// Ends the name of the table with the indexes of a tree.
pub const TREE_ORDER_SUFFIX: &str = "_order";
/// The restricted user as which accounts and visitors act.
pub const APP: &str = "app";

/// What a credential may do with documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyScope {
    /// Read them.
    Readonly,
    /// Also insert and change them.
    ReadWrite,
    /// Also delete them.
    ReadWriteDelete,
}

impl KeyScope {
    /// The name in the table `keys`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Readonly => "readonly",
            Self::ReadWrite => "read_write",
            Self::ReadWriteDelete => "read_write_delete",
        }
    }

    /// The scope with this name.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Readonly, Self::ReadWrite, Self::ReadWriteDelete]
            .into_iter()
            .find(|scope| scope.name() == name)
    }

    pub(crate) fn includes(self, permission: Permission) -> bool {
        match permission {
            Permission::Read => true,
            Permission::Write | Permission::Truncate => self != Self::Readonly,
            Permission::Delete => self == Self::ReadWriteDelete,
            Permission::Config
            | Permission::Connect
            | Permission::Create
            | Permission::Usage
            | Permission::Owner => false,
        }
    }
}

/// The limits of a key or token. It reaches only the documents of ordinary databases, whatever its user may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CredentialLimits {
    /// What it may do with them.
    pub scope: KeyScope,
    /// The names of the databases that it may use. `None` for all.
    pub databases: Option<Vec<Text>>,
    /// Whether row rules apply even if its user gets another role. Such credentials are handed to the public.
    pub is_restricted: bool,
}
