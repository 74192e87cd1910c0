//! The file with the settings of accounts and the templates of mails.

use photondb_accounts::stored;
use photondb_datum::{Datum, Text};

use super::document::{Document, child};
use super::toml_text;
use crate::accounts::{Accounts, to_datum, to_json};
use crate::error::Mistake;
use crate::model::fields;

pub(super) const PATH: &str = "photondb_auth.toml";
const MAILS: &str = "mails";
/// The settings that depend on where a server runs. `pull` only writes those that the file already has.
const OF_DEPLOYMENT: [&str; 3] = ["public_url", "redirect_urls", "verify_email"];

pub(super) fn read(document: &Document) -> Result<Accounts, Mistake> {
    let defaults = stored::settings_in(None).unwrap_or_default();
    let keys: Vec<&str> = defaults.keys().map(String::as_str).chain([MAILS]).collect();
    document.check_keys("", &document.root, &keys)?;

    let mut accounts = Accounts { source: document.source.clone(), ..Accounts::default() };
    let invalid = |place: &str, error| document.source.mistake(place, format!("In `{place}`: {error}"));
    for (key, value) in
        fields(Some(document.root.clone())).into_iter().filter(|(key, _)| key.as_str() != MAILS)
    {
        let change = [(key.to_string(), to_json(&value))].into_iter().collect();
        let normal = stored::settings_row(None, &change).and_then(|row| stored::settings_in(Some(&row)));
        let mut normal = normal.map_err(|error| invalid(&key, error))?;
        accounts.settings.extend(normal.remove_entry(key.as_str()));
    }
    for (kind, languages) in document.fields(MAILS, document.root.get(MAILS))? {
        let place = child(MAILS, &kind);
        stored::templates(&kind, &Default::default()).map_err(|error| invalid(&place, error))?;
        let templates = accounts.mails.entry(kind.to_string()).or_default();
        for (language, template) in document.fields(&place, Some(languages))? {
            let one = [(language.to_string(), to_json(&template))].into_iter().collect();
            templates.extend(
                stored::templates(&kind, &one).map_err(|error| invalid(&child(&place, &language), error))?,
            );
        }
    }
    Ok(accounts)
}

/// Writes what differs from the defaults, and what an earlier file has. `None` if that is nothing, and there is no file.
pub(super) fn write(accounts: &Accounts, earlier: Option<&Accounts>) -> Option<String> {
    let defaults = stored::settings_in(None).unwrap_or_default();
    let file = if accounts.is_from_file() { Some(accounts) } else { earlier };
    let has_setting = |key: &str| file.is_some_and(|file| file.settings.contains_key(key));
    let has_mail = |kind: &str| file.is_some_and(|file| file.mails.contains_key(kind));

    let mut written: Vec<(Text, Datum)> = Vec::new();
    for (key, value) in &accounts.settings {
        if has_setting(key) || defaults.get(key) != Some(value) && !OF_DEPLOYMENT.contains(&key.as_str()) {
            written.push((key.as_str().into(), to_datum(value)));
        }
    }
    let mails = accounts.mails.iter().filter(|(kind, templates)| !templates.is_empty() || has_mail(kind));
    let mails: Vec<_> =
        mails.map(|(kind, templates)| (kind.as_str(), to_datum(&templates.clone().into()))).collect();
    if !mails.is_empty() {
        written.push((MAILS.into(), Datum::object(mails)));
    }
    (!written.is_empty() || file.is_some()).then(|| toml_text::document(&written))
}
