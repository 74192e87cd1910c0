//! `photondb account settings`: who may sign up, and where browser logins may return to.

use clap::Args;
use clap::builder::BoolishValueParser;
use photondb_datum::Datum;
use ureq::http::Method;

use super::api::Api;
use super::{fields_of, object_of, texts};
use crate::command_error::CommandError;
use crate::output::OutputArguments;

const FIELDS: [&str; 5] = ["signup", "guests", "redirect_urls", "public_url", "token_lifetime_sec"];
/// These are printed only if they differ from their defaults.
const MAIL_FIELDS: [&str; 3] = ["login_links", "invitations", "mail_languages"];

/// The settings to change. The others keep their values.
#[derive(Debug, Args)]
pub struct Settings {
    /// Whether anyone can create an account with an e-mail address and a password
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new())]
    signup: Option<bool>,
    /// Whether anyone can create a guest account, which has no e-mail address and no password
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new())]
    guests: Option<bool>,
    /// Whether users can log in with a mailed link
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new())]
    login_links: Option<bool>,
    /// Whether users with a verified address can invite others
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new())]
    invitations: Option<bool>,
    /// The languages of mails, such as de,en; the first is the default
    #[arg(long, value_name = "TAGS", value_delimiter = ',')]
    mail_languages: Vec<String>,
    /// A page to which logins with a provider may return; may be repeated, and replaces the list
    #[arg(long, value_name = "URL")]
    redirect_url: Vec<String>,
    /// Remove all pages that --redirect-url has allowed
    #[arg(long, conflicts_with = "redirect_url")]
    no_redirect_urls: bool,
    /// The address at which browsers reach this server; an empty text removes it
    #[arg(long, value_name = "URL")]
    public_url: Option<String>,
    /// How long access tokens are valid
    #[arg(long, value_name = "SECONDS")]
    token_lifetime: Option<u32>,
}

impl Settings {
    /// Stores the changes, if there are any, and prints all settings.
    pub fn apply(&self, api: &Api, output: OutputArguments) -> Result<(), CommandError> {
        let no_urls = self.no_redirect_urls.then(|| Datum::array([]));
        let public_url = |url: &str| if url.is_empty() { Datum::Null } else { url.into() };
        let changes = object_of([
            ("signup", self.signup.map(Datum::Bool)),
            ("guests", self.guests.map(Datum::Bool)),
            ("login_links", self.login_links.map(Datum::Bool)),
            ("invitations", self.invitations.map(Datum::Bool)),
            ("mail_languages", texts(&self.mail_languages)),
            ("redirect_urls", texts(&self.redirect_url).or(no_urls)),
            ("public_url", self.public_url.as_deref().map(public_url)),
            ("token_lifetime_sec", self.token_lifetime.map(Datum::from)),
        ]);
        let settings = match changes == object_of([]) {
            true => api.call(Method::GET, "settings")?,
            false => api.send(Method::PATCH, "settings", &changes)?,
        };

        let mut fields = fields_of(&settings, &FIELDS);
        fields.extend(fields_of(&settings, &MAIL_FIELDS).into_iter().filter(|(_, value)| !value.is_null()));
        output.record(fields)
    }
}
