//! `photondb user`: manages users, their roles and their permissions.

use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::admin::status::field;
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::{OutputArguments, OutputFormat, plain_text};
use crate::password::PasswordSource;
use crate::session::{Session, SessionArguments};
use crate::suggestion::with_suggestion;
use crate::transfer::table_choice::{DatabaseOption, TableChoice};

pub const EXAMPLES: &str = "\
Examples:
  photondb user create ann
      Create a user, and enter the password on the terminal.
  photondb user create backend --new-password-file backend.txt --role service
  photondb user passwd ann --new-password-stdin < password.txt
  photondb user grant ann read,write --on shop
  photondb user grant ann read=no --on shop.salaries
      Permissions of a table override those of its database, which override global ones.
  photondb user role ann dba
  photondb user delete ann
      Block the user's logins. `user restore` undoes this for 30 days, unlike `user drop`.
  photondb user list";

const SYSTEM_DATABASE: &str = "rethinkdb";
const DELETED_AT: &str = "deleted_at";

/// Arguments of `photondb user`.
#[derive(Debug, Args)]
pub struct UserArguments {
    #[command(subcommand)]
    verb: UserVerb,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum UserVerb {
    /// Create a user
    #[command(after_help = EXAMPLES)]
    Create {
        /// The name
        name: String,
        #[command(flatten)]
        password: NewPassword,
        /// The role; without one, the user has only the granted permissions
        #[arg(long)]
        role: Option<Role>,
    },
    /// Set or remove a user's role
    Role {
        /// The name
        name: String,
        /// The role
        role: Role,
    },
    /// Block a user's logins; after 30 days the user is erased with the rows that they own
    Delete {
        /// The name
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Restore a deleted user
    Restore {
        /// The name
        name: String,
    },
    /// Drop a user with all permissions, at once and permanently
    Drop {
        /// The name
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Print all users with their roles and permissions, and whether they have a password
    List,
    /// Change a user's password
    #[command(visible_alias = "password")]
    Passwd {
        /// The name; the current user by default
        name: Option<String>,
        #[command(flatten)]
        password: NewPassword,
    },
    /// Grant or revoke permissions
    #[command(after_help = EXAMPLES)]
    Grant {
        /// The name
        name: String,
        /// Permissions: `read` grants one, `read=no` denies it, `read=unset` inherits it from the
        /// database or the global permissions
        #[arg(required = true, value_name = "RIGHT", value_delimiter = ',')]
        rights: Vec<Right>,
        /// Permissions for this database or table; global ones by default
        #[arg(long, value_name = "DB|DB.TABLE")]
        on: Option<TableChoice>,
        #[command(flatten)]
        db: DatabaseOption,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Role {
    /// Restricted: sees only the rows that the rules of a table allow
    User,
    /// Reads and writes all ordinary tables, and can run queries as any user
    Service,
    /// Also configures tables and manages users
    Dba,
    /// May do all that `admin` may
    System,
    /// No role: only the granted permissions
    None,
}

impl Role {
    /// The value of the field `role`.
    fn value(self) -> Datum {
        let name = self.to_possible_value().filter(|_| self != Self::None);
        name.map_or(Datum::Null, |name| name.get_name().into())
    }
}

/// The password of a user.
#[derive(Debug, Args)]
struct NewPassword {
    #[command(flatten)]
    source: PasswordSource,
    /// The new password itself; others may see it in the list of processes
    #[arg(long, value_name = "PASSWORD", conflicts_with_all = ["new_password_file", "new_password_stdin"])]
    new_password: Option<String>,
    /// No password: anyone can log in with the user name only
    #[arg(long, conflicts_with_all = ["new_password_file", "new_password_stdin", "new_password"])]
    no_password: bool,
}

impl NewPassword {
    fn read(&self, name: &str) -> Result<Datum, CommandError> {
        let password = match self {
            Self { no_password: true, .. } => return Ok(Datum::Bool(false)),
            Self { new_password: Some(password), .. } => password.clone(),
            Self { source, .. } => source.read(&format!("user \"{name}\""))?,
        };
        if password.is_empty() {
            let text = "the password is empty; use --no-password to create a user without a password";
            return Err(CommandError::Refused(text.to_owned()));
        }
        Ok(Datum::string(password))
    }
}

/// A permission, and whether it is granted; `None` inherits it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Right {
    kind: RightKind,
    is_given: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum RightKind {
    Read,
    Write,
    Delete,
    Connect,
    Config,
    Truncate,
    Create,
    Usage,
    Owner,
}

impl std::str::FromStr for Right {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (kind, given) = text.split_once('=').unwrap_or((text, "yes"));
        let is_given = match given {
            "yes" | "true" => Some(true),
            "no" | "false" => Some(false),
            "unset" | "null" => None,
            _ => return Err(format!("`{text}` should end with =yes, =no or =unset")),
        };
        let kind = RightKind::from_str(kind, true).map_err(|_| {
            format!(
                "`{kind}` is not a permission; permissions are read, write, delete, connect and config, and for SQL \
                 truncate, create, usage and owner"
            )
        })?;
        Ok(Self { kind, is_given })
    }
}

impl Right {
    fn field(self) -> (&'static str, Term) {
        let name = match self.kind {
            RightKind::Read => "read",
            RightKind::Write => "write",
            RightKind::Delete => "delete",
            RightKind::Connect => "connect",
            RightKind::Config => "config",
            RightKind::Truncate => "truncate",
            RightKind::Create => "create",
            RightKind::Usage => "usage",
            RightKind::Owner => "owner",
        };
        (name, self.is_given.map_or(Datum::Null, Datum::Bool).into())
    }
}

/// Runs the command.
pub fn run(arguments: &UserArguments) -> ExitCode {
    command_error::run(|| {
        let output = arguments.output;
        let mut session = arguments.session.open()?;
        match &arguments.verb {
            UserVerb::Create { name, password, role } => {
                let mut row = vec![("id", name.as_str().into()), ("password", password.read(name)?)];
                row.extend(role.filter(|role| *role != Role::None).map(|role| ("role", role.value())));
                session.write(&users().insert(Datum::object(row)))?;
                output.report(&format!("Created user {name}"), &[("created", name.as_str().into())])
            }
            UserVerb::Role { name, role } => {
                change(&mut session, name, "role", role.value().into())?;
                let sentence = match role.value() {
                    Datum::Null => format!("User {name} has no role"),
                    role => format!("User {name} has the role {}", plain_text(&role)),
                };
                output.report(&sentence, &[("user", name.as_str().into()), ("role", role.value())])
            }
            UserVerb::Delete { name, confirmation } => {
                confirmation.ask(&format!("delete user {name}"))?;
                change(&mut session, name, DELETED_AT, Term::call(TermType::Now, &[], &[]))?;
                let sentence = format!("Deleted user {name}, who can be restored for 30 days");
                output.report(&sentence, &[("deleted", name.as_str().into())])
            }
            UserVerb::Restore { name } => {
                change(&mut session, name, DELETED_AT, Datum::Null.into())?;
                output.report(&format!("Restored user {name}"), &[("restored", name.as_str().into())])
            }
            UserVerb::Drop { name, confirmation } => {
                confirmation.ask(&format!("drop user {name}"))?;
                session.write(&users().get(name.as_str()).delete())?;
                output.report(&format!("Dropped user {name}"), &[("dropped", name.as_str().into())])
            }
            UserVerb::List => print_users(&mut session, output),
            UserVerb::Passwd { name, password } => {
                let name = name.as_ref().unwrap_or(&arguments.session.user);
                change(&mut session, name, "password", password.read(name)?.into())?;
                let sentence = format!("Changed the password of user {name}");
                output.report(&sentence, &[("changed", name.as_str().into())])
            }
            UserVerb::Grant { name, rights, on, db } => {
                grant(&mut session, name, rights, db.choices(on.as_slice())?.first(), output)
            }
        }
    })
}

fn users() -> Term {
    Term::db(SYSTEM_DATABASE).table_of("users")
}

/// Sets a field of a user.
fn change(session: &mut Session, name: &str, field: &str, value: Term) -> Result<(), CommandError> {
    session.write(&users().get(name).update(Term::object(&[(field, value)]))).map(drop)
}

fn grant(
    session: &mut Session,
    name: &str,
    rights: &[Right],
    on: Option<&TableChoice>,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let fields: Vec<(&str, Term)> = rights.iter().map(|right| right.field()).collect();
    let mut arguments: Vec<Term> = on.map(TableChoice::term).into_iter().collect();
    arguments.extend([name.into(), Term::object(&fields)]);
    let granted = session.run(&Term::call(TermType::Grant, &arguments, &[]));
    let summary = granted.map_err(|error| with_suggestion(session, error))?;
    let place = on.map_or_else(|| "everything".to_owned(), ToString::to_string);
    let change = summary.get("permissions_changes").and_then(|changes| changes.as_array()?.get(0));
    let now = change.and_then(|change| change.get("new_val")).unwrap_or(Datum::Null);
    let sentence = format!("Permissions of user {name} on {place}: {}", plain_text(&now));
    output.report(&sentence, &[("user", name.into()), ("on", place.into()), ("rights", now)])
}

/// Permissions in a few words: `shop: read, write, no config`.
fn readable(place: &str, rights: &Datum) -> String {
    let fields = rights.as_object().into_iter().flat_map(|rights| rights.iter());
    let words = fields.map(|(name, given)| match given {
        Datum::Bool(false) => format!("no {name}"),
        _ => name.to_string(),
    });
    format!("{}: {}", if place == "*" { "everything" } else { place }, words.collect::<Vec<_>>().join(", "))
}

fn print_users(session: &mut Session, output: OutputArguments) -> Result<(), CommandError> {
    let rows = session.run(&users())?;
    let permissions = session.run(&Term::db(SYSTEM_DATABASE).table_of("permissions"))?;
    let permissions: Vec<Datum> = permissions.as_array().into_iter().flatten().collect();
    let is_table = output.format() == OutputFormat::Table;
    let users: Vec<Datum> = rows.as_array().into_iter().flatten().collect();
    let is_used = |column: &&str| users.iter().any(|user| !field(user, &[column]).is_null());
    let optional: Vec<&str> = ["role", DELETED_AT].into_iter().filter(is_used).collect();
    let rows = users.iter().map(|user| {
        let name = user.get("id").unwrap_or(Datum::Null);
        let rights = permissions.iter().filter(|row| row.get("user").as_ref() == Some(&name)).map(|row| {
            let part = |field: &str| row.get(field).map(|part| plain_text(&part));
            let place = match (part("database"), part("table")) {
                (Some(database), Some(table)) => format!("{database}.{table}"),
                (Some(database), None) => database,
                _ => "*".to_owned(),
            };
            (place, row.get("permissions").unwrap_or(Datum::Null))
        });
        let rights = match is_table {
            true => Datum::string(
                rights.map(|(place, rights)| readable(&place, &rights)).collect::<Vec<_>>().join("; "),
            ),
            false => Datum::object(rights),
        };
        let password = user.get("password").unwrap_or(Datum::Null);
        let fields = [("user", name), ("password", password), ("rights", rights)];
        Datum::object(
            fields.into_iter().chain(optional.iter().map(|column| (*column, field(user, &[column])))),
        )
    });
    output.list(&[&["user", "password", "rights"], optional.as_slice()].concat(), rows)
}
