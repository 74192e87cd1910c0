//! The rows with the settings and the templates, for a program that reads and writes them as an administrator.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::Object;
use crate::error::{Result, invalid};
use crate::language::Language;
use crate::mail::{LANGUAGES_MAX, MailKind, MailText};
use crate::settings::{ID, Settings, SettingsRow};
use crate::store::damaged;

/// The id of the row with the settings.
pub const SETTINGS_ID: &str = ID;

/// The id of the row with the templates of a kind of mail.
pub fn templates_id(kind: &str) -> String {
    format!("template:{kind}")
}

fn decode(row: Option<&Value>) -> Result<Settings> {
    let row = row.map(SettingsRow::deserialize).transpose().map_err(|_| damaged::<SettingsRow>())?;
    Ok(row.map(SettingsRow::into_settings).unwrap_or_default())
}

/// All settings that can be changed, with their values in a row or else their defaults.
pub fn settings_in(row: Option<&Value>) -> Result<Object> {
    let settings = decode(row)?;
    let values = [
        ("signup", json!(settings.signup)),
        ("guests", json!(settings.guests)),
        ("redirect_urls", json!(settings.redirect_urls)),
        ("public_url", json!(settings.public_url)),
        ("token_lifetime_sec", json!(settings.token_lifetime_sec)),
        ("verify_email", json!(settings.verify_email)),
        ("self_service", json!(settings.self_service)),
        ("allow_common_passwords", json!(settings.allow_common_passwords)),
        ("login_links", json!(settings.login_links)),
        ("invitations", json!(settings.invitations)),
        ("mail_languages", json!(settings.mail_languages)),
    ];
    Ok(values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
}

/// The row after some changes. Fails for a value that no server accepts.
pub fn settings_row(row: Option<&Value>, changes: &Object) -> Result<Value> {
    Ok(json!(SettingsRow::of(decode(row)?.with(changes)?)))
}

/// Checks the templates of a kind of mail, and returns them by the normal forms of their languages.
pub fn templates(kind: &str, languages: &Object) -> Result<Object> {
    let kind =
        MailKind::deserialize(json!(kind)).map_err(|error| invalid(format!("No such mail: {error}.")))?;
    if languages.len() > LANGUAGES_MAX {
        return Err(invalid(format!("A mail has templates in at most {LANGUAGES_MAX} languages.")));
    }
    let mut checked = std::collections::BTreeMap::new();
    for (language, template) in languages {
        let template =
            MailText::deserialize(template).map_err(|error| invalid(format!("No template: {error}.")))?;
        template.check(kind)?;
        checked.insert(Language::parse(language)?, template);
    }
    Ok(json!(checked).as_object().cloned().unwrap_or_default())
}
