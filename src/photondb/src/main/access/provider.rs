//! `photondb provider`: manages the identity providers with which users log in.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use photondb_datum::Datum;
use ureq::http::Method;

use super::api::{ApiArguments, escaped};
use super::{fields_of, object_of, text, texts};
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::OutputFormat;
use crate::password;

pub const EXAMPLES: &str = "\
Examples:
  photondb provider set google --kind google --audience ID --client-id ID --client-secret-file secret.txt
      Let users log in with Google. Their uids begin with `google:`.
  photondb provider set staff --kind oidc --issuer https://login.example.com --audience shop --claim groups
      Accept the tokens of an OpenID Connect server, and let rules see the claim `groups`.
  photondb provider set github --kind github --client-id ID --ask-client-secret
  photondb provider list -o json
  photondb provider remove staff

`set` replaces all settings of a provider, but keeps the secrets that it is not given. They are never printed.";

/// The columns of tables and CSV. JSON has all settings.
const COLUMNS: [&str; 6] = ["name", "kind", "issuer", "audience", "client_id", "user"];

/// Arguments of `photondb provider`.
#[derive(Debug, Args)]
pub struct ProviderArguments {
    #[command(subcommand)]
    verb: ProviderVerb,
    #[command(flatten)]
    api: ApiArguments,
}

#[derive(Debug, Subcommand)]
enum ProviderVerb {
    /// Add a provider, or replace its settings
    #[command(after_help = EXAMPLES)]
    Set(Box<Provider>),
    /// Print all providers, without their secrets
    List,
    /// Remove a provider
    Remove {
        /// Its name
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Args)]
struct Provider {
    /// The name by which applications choose the provider
    name: String,
    /// Its kind; `oidc` is any OpenID Connect server
    #[arg(long, value_parser = ["oidc", "google", "azure", "keycloak", "auth0", "github"])]
    kind: String,
    /// The claim `iss` of its tokens, below which it publishes its configuration
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// The claim `aud` that its tokens must have, often the client id; required except for GitHub, and may be repeated
    #[arg(long, value_name = "TEXT")]
    audience: Vec<String>,
    /// Where it publishes its public keys, instead of discovery
    #[arg(long, value_name = "URL")]
    jwks_url: Option<String>,
    /// File with the shared secret of HS256 tokens on its first line; `-` is the standard input
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Ask for the shared secret of HS256 tokens on the terminal
    #[arg(long, conflicts_with = "secret_file")]
    ask_secret: bool,
    /// The id of the application at the provider, for logins in a browser
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// File with the secret of that application on its first line; `-` is the standard input
    #[arg(long, value_name = "FILE")]
    client_secret_file: Option<PathBuf>,
    /// Ask for the secret of the application on the terminal
    #[arg(long, conflicts_with = "client_secret_file")]
    ask_client_secret: bool,
    /// An Azure tenant whose users may log in; may be repeated
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    tenant: Vec<String>,
    /// The beginning of its users' uids; by default its name and a colon
    #[arg(long, value_name = "TEXT")]
    uid_prefix: Option<String>,
    /// A claim of its tokens that rules see in `auth`; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    claim: Vec<String>,
    /// A scope that logins in a browser ask for, instead of `email` and `profile`; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    scope: Vec<String>,
    /// How it sends the browser back
    #[arg(long, value_name = "MODE", value_parser = ["query", "form_post"])]
    response_mode: Option<String>,
    /// The user of the database whose permissions its users have; `app` by default
    #[arg(long, value_name = "USER")]
    acts_as: Option<String>,
    /// Its login page, instead of the discovered one or that of github.com
    #[arg(long, value_name = "URL")]
    authorize_url: Option<String>,
    /// The address at which it exchanges codes for tokens, instead of the discovered one or that of github.com
    #[arg(long, value_name = "URL")]
    token_url: Option<String>,
    /// The API of a GitHub Enterprise Server
    #[arg(long, value_name = "URL")]
    api_url: Option<String>,
}

impl Provider {
    fn body(&self) -> Result<Datum, CommandError> {
        let client_secret =
            secret("Client secret", self.client_secret_file.as_deref(), self.ask_client_secret)?;
        let audience =
            if self.audience.len() > 1 { texts(&self.audience) } else { text(self.audience.first()) };
        Ok(object_of([
            ("kind", text(Some(&self.kind))),
            ("issuer", text(self.issuer.as_ref())),
            ("audience", audience),
            ("jwks_url", text(self.jwks_url.as_ref())),
            ("secret", secret("Secret", self.secret_file.as_deref(), self.ask_secret)?),
            ("client_id", text(self.client_id.as_ref())),
            ("client_secret", client_secret),
            ("tenants", texts(&self.tenant)),
            ("uid_prefix", text(self.uid_prefix.as_ref())),
            ("claims", texts(&self.claim)),
            ("scopes", texts(&self.scope)),
            ("response_mode", text(self.response_mode.as_ref())),
            ("user", text(self.acts_as.as_ref())),
            ("authorize_url", text(self.authorize_url.as_ref())),
            ("token_url", text(self.token_url.as_ref())),
            ("api_url", text(self.api_url.as_ref())),
        ]))
    }
}

/// Reads a secret from a file or from the terminal, if the command line names one of them.
fn secret(name: &str, file: Option<&Path>, ask: bool) -> Result<Option<Datum>, CommandError> {
    let secret = match file {
        Some(path) => password::from_file(path)?,
        None if ask => password::ask(&format!("{name}: "))?,
        None => return Ok(None),
    };
    match secret.is_empty() {
        true => Err(CommandError::Refused(format!("the {} is empty", name.to_lowercase()))),
        false => Ok(Some(secret.into())),
    }
}

/// Runs the command.
pub fn run(arguments: &ProviderArguments) -> ExitCode {
    command_error::run(|| {
        let (api, output) = (arguments.api.open()?, arguments.api.output);
        let path = |name: &str| format!("providers/{}", escaped(name));
        match &arguments.verb {
            ProviderVerb::Set(provider) => {
                let name = provider.name.as_str();
                api.send(Method::PUT, &path(name), &provider.body()?)?;
                output.report(&format!("Stored provider {name}"), &[("stored", name.into())])
            }
            ProviderVerb::List => {
                let providers = api.items("providers")?;
                let summary = |provider: &Datum| Datum::object(fields_of(provider, &COLUMNS));
                match output.format() {
                    OutputFormat::Json | OutputFormat::Ndjson => output.list(&[], providers),
                    OutputFormat::Table | OutputFormat::Csv => {
                        output.list(&COLUMNS, providers.iter().map(summary))
                    }
                }
            }
            ProviderVerb::Remove { name, confirmation } => {
                confirmation.ask(&format!("remove provider {name}"))?;
                api.call(Method::DELETE, &path(name))?;
                output.report(&format!("Removed provider {name}"), &[("removed", name.as_str().into())])
            }
        }
    })
}
