//! The directories of cold files, from the templates of storages.

use photondb_storage::stub::hash_of;

use super::{ColdError, StorageDefinition};

const SHARED_TEMPLATE: &str = "${namespace}/${table_name}";
const USER_TEMPLATE: &str = "${namespace}/${table_name}/${user_id}";
/// Longer names are shortened, so that all three fit into one name of a directory.
const NAME_BYTES_MAX: usize = 80;
const HASH_DIGITS: usize = 32;

/// Divides a path before its first part with a placeholder.
pub(super) fn split(path: &str) -> (&str, Option<&str>) {
    let Some((before, _)) = path.split_once('{') else { return (path, None) };
    let (base, template) = path.split_at(before.rfind('/').map_or(0, |slash| slash + 1));
    (base, Some(template))
}

/// A name as one part of a path. Different names stay different: other bytes than letters, digits, `-` and `_` become `!`
/// and two hexadecimal digits.
pub fn escape_name(name: &str) -> String {
    let mut escaped = String::from(if name.is_empty() { "!" } else { "" });
    for byte in name.bytes() {
        if byte.is_ascii_alphanumeric() || b"-_".contains(&byte) {
            escaped.push(byte.into());
        } else {
            escaped += &format!("!{byte:02x}");
        }
    }
    if escaped.len() > NAME_BYTES_MAX {
        escaped.truncate(NAME_BYTES_MAX - HASH_DIGITS - 1);
        escaped += &format!(".{:0HASH_DIGITS$x}", hash_of(name.as_bytes()));
    }
    escaped
}

impl StorageDefinition {
    /// The directory below the base for the files of a table, or of one user in it. It is empty or ends with `/`. Each user
    /// gets a directory, even if the template does not name one.
    pub fn directory(&self, database: &str, table: &str, user: Option<&str>) -> Result<String, ColdError> {
        let (own, usual) = match user {
            Some(_) => (&self.user_template, USER_TEMPLATE),
            None => (&self.shared_template, SHARED_TEMPLATE),
        };
        let template = own.as_deref().or(split(&self.path).1).unwrap_or(usual);
        let mut path = template
            .replace("${", "{")
            .replace("{tableName}", "{table_name}")
            .replace("{userId}", "{user_id}");
        if user.is_some() && !path.contains("{user_id}") {
            path += "/{user_id}";
        }
        let path = path
            .replace("{namespace}", &escape_name(database))
            .replace("{table_name}", &escape_name(table))
            // No user's escaped name is `!shared`.
            .replace("{user_id}", &user.map_or_else(|| "!shared".to_owned(), escape_name));
        let parts = || path.split('/').filter(|part| !part.is_empty());
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.=!".contains(&byte);
        if parts().any(|part| part.starts_with('.') || !part.bytes().all(is_plain)) {
            return Err(ColdError(format!(
                "The template `{template}` may only contain ${{namespace}}, ${{table_name}}, ${{user_id}}, letters, digits \
                 and `/-_.=`, and no directory may begin with `.`."
            )));
        }
        Ok(parts().flat_map(|part| [part, "/"]).collect())
    }
}
