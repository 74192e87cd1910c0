//! `photondb account`: manages the accounts of an application's users.

use std::process::ExitCode;

use clap::{ArgGroup, Args, Subcommand};
use photondb_datum::Datum;
use ureq::http::Method;

use super::account_import::Import;
use super::account_mail::{Invitation, TestMail};
use super::api::{Api, ApiArguments, escaped};
use super::auth::parse_object;
use super::settings::Settings;
use super::{fields_of, object_of, text};
use crate::admin::status::field;
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::{OutputArguments, plain_text};
use crate::password::PasswordSource;

pub const EXAMPLES: &str = "\
Examples:
  photondb account create ann@example.com --claims '{\"tenant\": 7}'
      Create an account, and enter its password on the terminal.
  photondb account list --search ann
  photondb account update ann@example.com --claims '{\"tenant\": 8}'
  photondb account reset-code ann@example.com
      Print a code with which the account's owner can set a new password.
  photondb account delete ann@example.com
      Block its logins. It can be restored for 30 days, and is then erased with the rows that it owns.
  photondb account invite bob@example.com --redirect-url https://app.example.com/
  photondb account import users.json --hash-config hash_config.txt
      Import what `firebase auth:export users.json` has written.
  photondb account settings --signup yes --redirect-url https://app.example.com/

Accounts belong to the users of an application, and row rules apply to them. `photondb user` manages the
users of the database.";

const COLUMNS: [&str; 7] = ["uid", "email", "provider", "claims", "user", "created_at", "deleted_at"];

/// Arguments of `photondb account`.
#[derive(Debug, Args)]
pub struct AccountArguments {
    #[command(subcommand)]
    verb: AccountVerb,
    #[command(flatten)]
    api: ApiArguments,
}

#[derive(Debug, Subcommand)]
enum AccountVerb {
    /// Create an account with a password
    #[command(after_help = EXAMPLES)]
    Create {
        /// Its e-mail address
        email: String,
        #[command(flatten)]
        details: Details,
        #[command(flatten)]
        source: PasswordSource,
    },
    /// Mail an invitation, with which its recipient creates an account
    Invite(Invitation),
    /// Import accounts with their uids and password hashes from a JSON file
    Import(Import),
    /// Print the accounts
    List {
        /// Only those whose uid or e-mail address matches this text
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
    },
    /// Print an account
    Show(Account),
    /// Change the e-mail address, the claims or the user of an account
    #[command(group = ArgGroup::new("change").args(["email", "claims", "acts_as"]).multiple(true).required(true))]
    Update {
        #[command(flatten)]
        account: Account,
        /// A new e-mail address
        #[arg(long)]
        email: Option<String>,
        #[command(flatten)]
        details: Details,
    },
    /// Change the password of an account
    #[command(visible_alias = "password")]
    Passwd {
        #[command(flatten)]
        account: Account,
        #[command(flatten)]
        source: PasswordSource,
    },
    /// Block an account; after 30 days it is erased with the rows that it owns
    Delete {
        #[command(flatten)]
        account: Account,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Restore a deleted account
    Restore(Account),
    /// Print a code with which the owner of an account can set a new password
    ResetCode(Account),
    /// End all sessions of an account, and close their connections
    Logout(Account),
    /// Remove the second factor of an account whose owner has lost it
    RemoveSecondFactor(Account),
    /// Print or change the settings for sign-up and logins
    Settings(Settings),
    /// Let the running server send a mail, and fail unless its mail server accepts it
    TestMail(TestMail),
    /// Sign access tokens with a new key from now on
    RotateSigningKey,
}

#[derive(Debug, Args)]
struct Account {
    /// The uid or the e-mail address of the account
    account: String,
}

#[derive(Debug, Args)]
struct Details {
    /// All its claims as a JSON object; rules see them in `auth`
    #[arg(long, value_name = "JSON", value_parser = parse_object)]
    claims: Option<Datum>,
    /// The user of the database whose permissions it has; `app` for a new account
    #[arg(long, value_name = "USER")]
    acts_as: Option<String>,
}

impl Details {
    /// The body of a request with these and other fields.
    fn with(&self, email: Option<&String>, password: Option<String>) -> Datum {
        object_of([
            ("email", text(email)),
            ("password", password.map(Datum::string)),
            ("claims", self.claims.clone()),
            ("user", text(self.acts_as.as_ref())),
        ])
    }
}

impl Account {
    /// Finds the uid. Those of providers may contain `@`, too, but after a colon.
    fn uid(&self, api: &Api) -> Result<String, CommandError> {
        let name = &self.account;
        if !name.contains('@') || name.contains(':') {
            return Ok(name.clone());
        }
        let has_address = |account: &Datum| {
            field(account, &["email"])
                .as_str()
                .is_some_and(|email| email.to_lowercase() == name.to_lowercase())
        };
        let found = search(api, Some(name))?.into_iter().filter(has_address);
        let uids: Vec<String> =
            found.filter_map(|account| Some(account.get("uid")?.as_str()?.to_owned())).collect();
        match uids.as_slice() {
            [uid] => Ok(uid.clone()),
            [] => Err(CommandError::Refused(format!("no account has the address {name}"))),
            _ => Err(CommandError::Refused(format!(
                "several accounts have the address {name}; name one of their uids: {}",
                uids.join(", ")
            ))),
        }
    }

    /// Sends a request to the account's route, or to one below it, and reports `Verb account NAME`.
    fn change(
        &self,
        (api, output): (&Api, OutputArguments),
        (sentence, verb): (&str, &str),
        request: impl FnOnce(&str) -> Result<Datum, CommandError>,
    ) -> Result<(), CommandError> {
        let uid = self.uid(api)?;
        request(&path_of(&uid))?;
        let name = plain_text(&self.account.as_str().into());
        output.report(&format!("{sentence} account {name}"), &[(verb, uid.into())])
    }
}

fn path_of(uid: &str) -> String {
    format!("accounts/{}", escaped(uid))
}

fn search(api: &Api, text: Option<&String>) -> Result<Vec<Datum>, CommandError> {
    match text {
        Some(text) => api.items(&format!("accounts?search={}", escaped(text))),
        None => api.items("accounts"),
    }
}

/// Runs the command.
pub fn run(arguments: &AccountArguments) -> ExitCode {
    command_error::run(|| work(&arguments.verb, &arguments.api.open()?, arguments.api.output))
}

fn work(verb: &AccountVerb, api: &Api, output: OutputArguments) -> Result<(), CommandError> {
    let patch = |path: &str, body: Datum| api.send(Method::PATCH, path, &body);
    match verb {
        AccountVerb::Create { email, details, source } => {
            let password = source.read(&format!("account {email}"))?;
            let created = api.send(Method::POST, "accounts", &details.with(Some(email), Some(password)))?;
            let text_of = |name| plain_text(&field(&created, &[name]));
            let sentence = format!("Created account {} with the uid {}", text_of("email"), text_of("uid"));
            output.report(&sentence, &fields_of(&created, &COLUMNS))
        }
        AccountVerb::List { search: text } => output.list(&COLUMNS, search(api, text.as_ref())?),
        AccountVerb::Show(account) => {
            output.record(fields_of(&api.call(Method::GET, &path_of(&account.uid(api)?))?, &COLUMNS))
        }
        AccountVerb::Update { account, email, details } => {
            let body = details.with(email.as_ref(), None);
            account.change((api, output), ("Changed", "changed"), |path| patch(path, body))
        }
        AccountVerb::Passwd { account, source } => {
            account.change((api, output), ("Changed the password of", "changed"), |path| {
                let password = source.read(&format!("account {}", account.account))?;
                patch(path, Datum::object([("password", password.into())]))
            })
        }
        AccountVerb::Delete { account, confirmation } => {
            account.change((api, output), ("Deleted", "deleted"), |path| {
                confirmation.ask(&format!("delete account {}", account.account))?;
                api.call(Method::DELETE, path)
            })
        }
        AccountVerb::Restore(account) => account.change((api, output), ("Restored", "restored"), |path| {
            api.call(Method::POST, &format!("{path}/restore"))
        }),
        AccountVerb::Logout(account) => {
            account.change((api, output), ("Ended the sessions of", "logged_out"), |path| {
                api.call(Method::DELETE, &format!("{path}/sessions"))
            })
        }
        AccountVerb::RemoveSecondFactor(account) => {
            account.change((api, output), ("Removed the second factor of", "changed"), |path| {
                api.call(Method::DELETE, &format!("{path}/second-factor"))
            })
        }
        AccountVerb::ResetCode(account) => {
            let issued = api.call(Method::POST, &format!("{}/reset-code", path_of(&account.uid(api)?)))?;
            let text_of = |name| plain_text(&field(&issued, &[name]));
            eprintln!("The code can be used once, until {}.", text_of("expires_at"));
            output.report(&text_of("code"), &fields_of(&issued, &["code", "expires_at"]))
        }
        AccountVerb::Invite(invitation) => invitation.send(api, output),
        AccountVerb::Import(import) => import.run(api, output),
        AccountVerb::TestMail(mail) => mail.send(api, output),
        AccountVerb::Settings(settings) => settings.apply(api, output),
        AccountVerb::RotateSigningKey => {
            api.call(Method::POST, "signing-keys")?;
            output.report("Access tokens are now signed with a new key", &[("rotated", true.into())])
        }
    }
}
