//! Creating databases, and copying those that no table describes.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::denials::{DENIALS, Denials, set_denial};
use crate::description::{DATABASE_KINDS, database_kinds};
use crate::owners::{DATABASE_OWNER, set_owner};
use crate::report::{Report, Severity};
use crate::server::{Cause, Server, configure, items, method, text};
use crate::target::names;

/// A database or a schema without tables.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EmptyDatabase {
    /// Its name.
    pub name: String,
    /// What it is to SQL, and its denials, in the same fields as in the description of a table.
    pub description: Datum,
}

impl EmptyDatabase {
    /// One that was saved.
    pub fn new(name: &str, description: Datum) -> Self {
        Self { name: name.to_owned(), description }
    }

    /// Asks a server about one.
    pub fn describe<S: Server>(server: &mut S, name: &str, denials: &Denials) -> Result<Self, S::Error> {
        let kinds = Datum::array(database_kinds(server, name)?);
        let owner = denials.owners.of_database(name).map(|owner| (DATABASE_OWNER, owner));
        let denials = Datum::array(denials.within(name, None));
        Ok(Self::new(
            name,
            Datum::object([(DATABASE_KINDS, kinds), (DENIALS, denials)].into_iter().chain(owner)),
        ))
    }

    /// The database that has this one as a schema of SQL.
    pub fn parent(&self) -> Option<String> {
        text(items(self.description.get(DATABASE_KINDS)).first()?, "db")
    }

    /// Creates those that are missing, and returns their names. Only fails if the restore cannot go on.
    pub(crate) fn restore_all<S: Server>(
        server: &mut S,
        databases: &[Self],
        report: &mut Report,
    ) -> Result<Vec<String>, S::Error> {
        // A schema would create its database without the denials.
        let mut databases: Vec<&Self> = databases.iter().collect();
        databases.sort_by_key(|database| database.parent().is_some());

        let mut created = Vec::new();
        for database in databases {
            match database.restore(server, report) {
                Ok(true) => created.push(database.name.clone()),
                Ok(false) => {}
                Err(error) if S::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => report.add(Severity::Failure, format!("database {}: {error}", database.name)),
            }
        }
        Ok(created)
    }

    /// Returns whether it was missing. An existing one keeps its settings.
    fn restore<S: Server>(&self, server: &mut S, report: &mut Report) -> Result<bool, S::Error> {
        let Self { name, description } = self;
        if !create_database(server, name)? {
            return Ok(false);
        }
        set_kinds(server, name, items(description.get(DATABASE_KINDS)), None)?;

        for denial in items(description.get(DENIALS)) {
            if let (Some(user), Some(permissions)) = (text(&denial, "user"), denial.get("permissions")) {
                set_denial(server, Term::db(name), &user, &permissions, report)?;
            }
        }
        set_owner(
            server,
            Term::db(name),
            description.get(DATABASE_OWNER),
            &format!("database {name}"),
            report,
        )?;
        Ok(true)
    }
}

/// Returns whether the database was missing.
pub(crate) fn create_database<S: Server>(server: &mut S, database: &str) -> Result<bool, S::Error> {
    let list = Term::call(TermType::DbList, &[], &[]);
    if names(server, &list)?.contains(database) {
        return Ok(false);
    }

    let error = match server.run(&method(TermType::DbCreate, &database.into())) {
        Err(error) if S::cause(&error) == Cause::Other => error,
        created => return created.map(|_| true),
    };

    // The server or another client may have created it in the meantime.
    if names(server, &list)?.contains(database) { Ok(false) } else { Err(error) }
}

/// Makes a new database what the saved one was to SQL. A schema may get another name.
pub(crate) fn set_kinds<S: Server>(
    server: &mut S,
    database: &str,
    kinds: Vec<Datum>,
    new_name: Option<String>,
) -> Result<(), S::Error> {
    let mut kinds = kinds.into_iter();
    let Some(Datum::Object(mut kind)) = kinds.next() else { return Ok(()) };
    let set = |server: &mut S, database: &str, kind| {
        configure(server, &Term::db(database), &Datum::object([("sql", kind)]))
    };

    if let Some(parent) = kind.get("db").as_ref().and_then(Datum::as_str) {
        if create_database(server, parent)?
            && let Some(kind) = kinds.next()
        {
            set(server, parent, kind)?;
        }
        if let Some(name) = new_name {
            kind = kind.with("name".into(), name.into());
        }
    }
    set(server, database, Datum::Object(kind))
}
