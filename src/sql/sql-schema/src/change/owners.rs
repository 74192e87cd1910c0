//! Makes a user with the permission `create` the owner of its new tables, views, sequences and types.

use photondb_catalog::{Command, Permission, PermissionsEdit, Scope};

use super::Change;
use crate::draft::Draft;

impl Change<'_> {
    /// The grants for the new objects. They are stored together with these, so no crash leaves one without its owner.
    pub(super) fn first_owners(&self) -> Vec<Command> {
        // Each overload of a function names its own owner, and deleted rows have the permissions of their table.
        let gets_owner = |draft: &&Draft<'_>| {
            draft.old.is_none()
                && draft.notes.functions.is_empty()
                && !draft.holds_deleted_rows()
                && self.lookup().creates_as_owner(draft.database)
        };
        let grant = |draft: &Draft<'_>| Command::Grant {
            name: self.host.principal().user().clone(),
            scope: Scope::Table(draft.database, draft.id),
            edit: PermissionsEdit::default().with(Permission::Owner, Some(true)),
        };
        self.drafts.values().filter(gets_owner).map(grant).collect()
    }
}
