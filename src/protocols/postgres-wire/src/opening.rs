//! The first message of a connection, which has no letter for its type.

use photondb_sql_value::{Error, Result, SqlState};

use crate::request::{protocol_violation, take_string};

/// Maximum size of the first message in bytes.
pub const OPENING_BYTES_MAX: usize = 10_000;

/// What a new connection is for.
#[derive(Debug, PartialEq, Eq)]
pub enum Opening {
    /// Asks for TLS. Another opening follows.
    Tls,
    /// Asks for the encryption of GSSAPI. Another opening follows.
    Gss,
    /// Cancels the statement of another connection.
    Cancel {
        /// The number of that connection.
        process_id: i32,
        /// The key that it was given.
        secret: i32,
    },
    /// Starts a session.
    Startup(Startup),
}

/// The request for a session.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Startup {
    /// The number after `3.` in the version that the client prefers.
    pub minor_version: u16,
    /// Who logs in.
    pub user: String,
    /// The database, if the client names one.
    pub database: Option<String>,
    /// Names and values, in the order in which they apply.
    pub settings: Vec<(String, String)>,
    /// The extensions of the protocol that the client asks for.
    pub extensions: Vec<String>,
}

impl Opening {
    /// Decodes the bytes after the length.
    pub fn decode(body: &[u8]) -> Result<Self> {
        let (&[a, b, c, d], rest) = body.split_first_chunk().ok_or_else(malformed)?;
        match (u16::from_be_bytes([a, b]), u16::from_be_bytes([c, d]), rest.as_chunks()) {
            (1234, 5678, (&[process_id, secret], [])) => Ok(Self::Cancel {
                process_id: i32::from_be_bytes(process_id),
                secret: i32::from_be_bytes(secret),
            }),
            (1234, 5679, ([], [])) => Ok(Self::Tls),
            (1234, 5680, ([], [])) => Ok(Self::Gss),
            (1234, ..) => Err(malformed()),
            (3, minor, _) => Startup::decode(minor, rest).map(Self::Startup),
            (major, minor, _) => Err(Error::unsupported(format_args!("protocol {major}.{minor}"))),
        }
    }
}

fn malformed() -> Error {
    protocol_violation("invalid startup packet")
}

impl Startup {
    fn decode(minor_version: u16, mut bytes: &[u8]) -> Result<Self> {
        let mut startup = Self { minor_version, ..Self::default() };
        let mut options = "";
        while bytes != [0] {
            let name = take_string(&mut bytes)?;
            let value = take_string(&mut bytes)?;
            match name {
                "" => return Err(malformed()),
                "user" => value.clone_into(&mut startup.user),
                "database" => startup.database = (!value.is_empty()).then(|| value.to_owned()),
                "options" => options = value,
                "replication" if matches!(value, "false" | "off" | "no" | "0") => {}
                "replication" => return Err(Error::unsupported("replication")),
                _ if name.starts_with("_pq_.") => startup.extensions.push(name.to_owned()),
                _ => startup.settings.push((name.to_owned(), value.to_owned())),
            }
        }
        if startup.user.is_empty() {
            let message = "the startup packet names no user";
            return Err(Error::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message));
        }
        startup.settings.splice(..0, parse_options(options)?);
        Ok(startup)
    }
}

/// Reads `-c name=value` and `--name=value`, as in `PGOPTIONS`. A backslash escapes a space or itself.
fn parse_options(text: &str) -> Result<Vec<(String, String)>> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            _ if character.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(word);
    let mut words = words.iter().map(String::as_str).filter(|word| !word.is_empty());
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let assignment =
            if word == "-c" { words.next() } else { word.strip_prefix("-c").or(word.strip_prefix("--")) };
        let Some((name, value)) = assignment.and_then(|assignment| assignment.split_once('=')) else {
            let error = Error::new(SqlState::SYNTAX_ERROR, format!("invalid startup option \"{word}\""));
            return Err(error.with_hint("Write each setting as -c name=value."));
        };
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(settings)
}
