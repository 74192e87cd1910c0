//! The owners of tables and databases, and the users that stored functions and triggers name.
//!
//! Nothing is stored for a user whom the server lacks, because whoever got that name later would inherit it.

use std::collections::BTreeMap;

use photondb_catalog::{APP, SYSTEM_DATABASE, users_of_functions, without_function_user};
use photondb_client::Term;
use photondb_datum::Datum;

use crate::denials::grant;
use crate::report::{Report, Severity};
use crate::restorer::{Destination, Restorer};
use crate::server::{Server, find, items, text};
use crate::target::{TableName, Target};

/// The field of a description with the owner of its table.
pub(crate) const TABLE_OWNER: &str = "table_owner";
/// The field of a description with the owner of its database.
pub(crate) const DATABASE_OWNER: &str = "database_owner";

/// The owners on a server, by the names of a database and perhaps of a table.
#[derive(Default)]
pub(crate) struct Owners(BTreeMap<(String, Option<String>), String>);

impl Owners {
    /// There are none if the user may not read them.
    pub(crate) fn read<S: Server>(server: &mut S) -> Result<Self, S::Error> {
        let owns = Term::function(|row| row.field("permissions").field("owner"));
        let rows = Term::db(SYSTEM_DATABASE).table_of("permissions").filter(owns).coerce_to("array");
        let entry = |row: &Datum| Some(((text(row, "database")?, text(row, "table")), text(row, "user")?));
        Ok(Self(items(find(server, &rows)?).iter().filter_map(entry).collect()))
    }

    pub(crate) fn of_table(&self, name: &TableName) -> Option<Datum> {
        self.0.get(&(name.database.clone(), Some(name.table.clone()))).map(|user| user.as_str().into())
    }

    pub(crate) fn of_database(&self, name: &str) -> Option<Datum> {
        self.0.get(&(name.to_owned(), None)).map(|user| user.as_str().into())
    }
}

/// Gives a table or a database to its saved owner, if it has one. `object` names it in the report.
pub(crate) fn set_owner<S: Server>(
    server: &mut S,
    scope: Term,
    owner: Option<Datum>,
    object: &str,
    report: &mut Report,
) -> Result<(), S::Error> {
    let Some(user) = owner.as_ref().and_then(Datum::as_str) else { return Ok(()) };
    if !grant(server, scope, user, &Datum::object([("owner", Datum::Bool(true))]))? {
        let text = format!("{object} belongs to `admin`, because the server lacks its owner `{user}`");
        report.add(Severity::Warning, text);
    }
    Ok(())
}

/// Whether a user has created one of the triggers in a setting `sql`.
pub fn is_trigger_author(notes: &Datum, user: &str) -> bool {
    items(notes.get("triggers")).iter().any(|trigger| text(trigger, "author").as_deref() == Some(user))
}

impl<D: Destination> Restorer<'_, D> {
    /// Gives a new table, and its database if that is new, to their saved owners.
    pub(crate) fn set_owners(&mut self, target: &Target) -> Result<(), D::Error> {
        let mut owner = target.saved(TABLE_OWNER);
        // A copy must not return what has been taken from the owner since.
        if let Some(original) = target.original().filter(|original| *original != target.name)
            && owner.is_some()
            && owner != self.denials.owners.of_table(&original)
            && original.exists(self.destination)?
        {
            owner = None;
        }
        let table = format!("table {}", target.name);
        set_owner(self.destination, target.term(), owner, &table, &mut self.report)?;

        let database = &target.name.database;
        let is_same_database = target.original().is_some_and(|original| original.database == *database);
        if is_same_database
            && self.new_databases.contains(database)
            && self.owned_databases.insert(database.clone())
        {
            let object = format!("database {database}");
            set_owner(
                self.destination,
                Term::db(database),
                target.saved(DATABASE_OWNER),
                &object,
                &mut self.report,
            )?;
        }
        Ok(())
    }

    /// Some declarations whose functions and triggers only name the users that the server has.
    pub(crate) fn without_missing_users(
        &mut self,
        target: &Target,
        settings: Datum,
    ) -> Result<Datum, D::Error> {
        let (Some(mut notes), Some(fields)) = (settings.get("sql"), settings.as_object()) else {
            return Ok(settings);
        };

        for user in users_of_functions(&notes).iter().filter(|user| user.as_str() != APP) {
            let row = Term::db(SYSTEM_DATABASE).table_of("users").get(user.as_str());
            if find(self.destination, &row)?.is_none() {
                let table = self.label(target);
                let text = if is_trigger_author(&notes, user) {
                    format!(
                        "the server lacks user `{user}`, who has created triggers of {table}; review them and create them \
                         again, or they block the erasure of accounts"
                    )
                } else {
                    format!(
                        "the server lacks user `{user}`, who therefore neither owns nor may call the functions of {table}"
                    )
                };
                notes = without_function_user(&notes, user);
                self.report.add(Severity::Warning, text);
            }
        }
        Ok(fields.clone().with("sql".into(), notes).into())
    }
}
