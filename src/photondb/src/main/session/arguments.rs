//! The options that select the database of a command and its user.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use photondb::Database;
use photondb_client::{ClientCertificate, Connection, Options};

use super::{Credential, Session};
use crate::command_error::CommandError;
use crate::data_directory::{self, Keys};

const HOST: &str = "localhost";
const DRIVER_PORT: u16 = 28015;

/// Selects the database and the user. The options are also accepted after subcommands, as in `db
/// list -c HOST`.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Where the database is")]
pub struct SessionArguments {
    #[command(flatten)]
    server: ServerAddress,

    /// Connect with TLS and trust the certificates in this PEM file: those of authorities, or the
    /// server's own
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TRUSTED_CERT", global = true)]
    pub tls_cert: Option<PathBuf>,

    /// Client certificate, for a server that requires one (with its option --tls-ca)
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TLS_CLIENT_CERT", global = true)]
    tls_client_cert: Option<PathBuf>,

    /// Private key of the client certificate, without a password
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TLS_CLIENT_KEY", global = true)]
    tls_client_key: Option<PathBuf>,

    /// User name
    #[arg(short, long, value_name = "NAME", default_value = "admin", env = "PHOTONDB_USER", global = true)]
    pub user: String,

    /// Ask for the user's password on the terminal; it is empty without this and --password-file
    #[arg(short, long, global = true, conflicts_with = "password_file")]
    pub password: bool,

    /// File with the user's password on its first line; `-` is the standard input
    #[arg(long, value_name = "FILE", env = "PHOTONDB_PASSWORD_FILE", global = true)]
    pub password_file: Option<PathBuf>,

    /// Log in with the API key or access token on the first line of this file, instead of a user and
    /// a password; `-` is the standard input
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TOKEN_FILE", global = true)]
    #[arg(conflicts_with_all = ["user", "password", "password_file", "data_dir"])]
    token_file: Option<PathBuf>,

    /// Open this data directory in this process instead of connecting to a server; no other process
    /// may have it open
    #[arg(long, value_name = "DIR", env = "PHOTONDB_DATA_DIR", global = true)]
    pub data_dir: Option<PathBuf>,

    #[command(flatten)]
    pub keys: Keys,
}

impl SessionArguments {
    /// The arguments for opening a directory as `admin`, with the same keys.
    pub fn for_directory(&self, directory: &Path) -> Self {
        Self {
            user: "admin".to_owned(),
            password: false,
            password_file: None,
            token_file: None,
            data_dir: Some(directory.to_owned()),
            ..self.clone()
        }
    }

    /// Connects to a server, or opens a data directory.
    pub fn open(&self) -> Result<Session, CommandError> {
        match &self.data_dir {
            None => Ok(Session::Remote(Box::new(self.connect()?))),
            Some(_) => Ok(self.pool()?.open()?),
        }
    }

    /// Returns a pool that can open any number of sessions. The user is asked for the password only
    /// once.
    pub fn pool(&self) -> Result<SessionPool, CommandError> {
        match &self.data_dir {
            None => Ok(SessionPool::Remote(Box::new(self.login(&self.credential()?)?))),
            Some(directory) => {
                let fail = |source| CommandError::Open { directory: directory.clone(), source };
                if !directory.is_dir() {
                    let text = format!("{} is not a data directory", directory.display());
                    return Err(CommandError::Refused(text));
                }
                let options = data_directory::options(directory, self.keys.get());
                let database = Database::open(&options).map_err(fail)?;
                // Writes of ReQL need it, too, for the triggers of their tables.
                crate::serve::sql::register(&database);
                Ok(SessionPool::Embedded(Arc::new(database)))
            }
        }
    }

    /// Connects to the server.
    pub fn connect(&self) -> Result<Connection, CommandError> {
        self.connect_with(&self.credential()?)
    }

    /// Connects with a credential that has been read already.
    pub fn connect_with(&self, credential: &Credential) -> Result<Connection, CommandError> {
        self.login(credential)?.connect()
    }

    /// Connects, and also returns the options with which to connect again.
    pub fn connect_with_options(&self) -> Result<(Connection, Options), CommandError> {
        let login = self.login(&self.credential()?)?;
        Ok((login.connect()?, login.options))
    }

    /// Whether the password, the key or the token comes from the standard input.
    pub fn reads_standard_input(&self) -> bool {
        let mut files = self.password_file.iter().chain(&self.token_file);
        files.any(|path| path.as_os_str() == crate::password::FROM_INPUT)
    }

    /// The address of the server's driver port.
    pub fn address(&self) -> &Address {
        &self.server.0
    }

    fn login(&self, credential: &Credential) -> Result<Login, CommandError> {
        let Address { host, port } = self.server.0.clone();
        let client_certificate = self.client_certificate()?;
        let (user, password) = credential.for_driver();
        let options = Options::new(host, port).with_user(user, password);
        Ok(Login {
            options: Options { trusted_certificates: self.tls_cert.clone(), client_certificate, ..options },
            lacks_password: credential.lacks_password(),
        })
    }

    /// Reads the client certificate. Checked here because the rules of the command line do not
    /// apply to values of the configuration file.
    pub(super) fn client_certificate(&self) -> Result<Option<ClientCertificate>, CommandError> {
        match (&self.tls_client_cert, &self.tls_client_key, &self.tls_cert) {
            (None, None, _) => Ok(None),
            (Some(certificate), Some(key), Some(_)) => {
                Ok(Some(ClientCertificate { certificate: certificate.clone(), key: key.clone() }))
            }
            _ => Err(CommandError::Usage(
                "a client certificate needs --tls-client-cert and --tls-client-key, together with --tls-cert"
                    .to_owned(),
            )),
        }
    }

    /// Reads the key, the token or the password from its file, or the password from the terminal.
    pub fn credential(&self) -> Result<Credential, CommandError> {
        if let Some(path) = &self.token_file {
            return Credential::from_token_file(path);
        }
        let password = match &self.password_file {
            Some(path) => crate::password::from_file(path)?,
            None if self.password => crate::password::ask(&format!("Password of user \"{}\": ", self.user))?,
            None => String::new(),
        };
        Ok(Credential::Password { user: self.user.clone(), password })
    }
}

/// Opens sessions with the same database.
pub enum SessionPool {
    /// Each session has its own connection.
    Remote(Box<Login>),
    /// All sessions share the database that this process has opened.
    Embedded(Arc<Database>),
}

impl SessionPool {
    /// The pool for a second server, which other flags describe.
    pub fn remote(options: Options) -> Self {
        Self::Remote(Box::new(Login { lacks_password: options.password.is_empty(), options }))
    }

    /// Opens another session.
    pub fn open(&self) -> Result<Session, CommandError> {
        match self {
            Self::Remote(login) => Ok(Session::Remote(Box::new(login.connect()?))),
            Self::Embedded(database) => Ok(Session::Embedded(Arc::clone(database))),
        }
    }
}

/// All that is needed to connect to a server.
pub struct Login {
    options: Options,
    /// Whether a user logs in without a password. A token has none either, but takes the place of the user's name,
    /// and must not appear in an error.
    lacks_password: bool,
}

impl Login {
    fn connect(&self) -> Result<Connection, CommandError> {
        Connection::open(&self.options).map_err(|source| {
            let (host, port) = (self.options.host.clone(), self.options.port);
            match source.is_wrong_password() && self.lacks_password {
                true => CommandError::NoPassword { host, port, user: self.options.user.clone() },
                false => CommandError::Connect { host, port, source },
            }
        })
    }
}

/// The address of the server, combined from flags, environment variables and the configuration
/// file.
#[derive(Clone, Debug)]
struct ServerAddress(Address);

#[derive(Debug, Args)]
struct AddressFlags {
    /// Address and driver port of the server [default: localhost:28015]
    #[arg(short, long, value_name = "HOST:PORT", env = "PHOTONDB_CONNECT", global = true)]
    connect: Option<Address>,

    /// Only the host; overridden by --connect, but not by its environment variable or the
    /// configuration file
    #[arg(long, value_name = "HOST", env = "RETHINKDB_HOSTNAME", global = true)]
    host_name: Option<String>,

    /// The driver port of the server, for use with --host-name
    #[arg(long = "driver-port", value_name = "PORT", env = "RETHINKDB_DRIVER_PORT", global = true)]
    remote_port: Option<u16>,
}

impl FromArgMatches for ServerAddress {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let flags = AddressFlags::from_arg_matches(matches)?;
        // `--host-name` and `--driver-port` override `--connect` only if their source has a higher
        // priority: a flag precedes an environment variable, which precedes the configuration file.
        let whole = matches.value_source("connect");
        let overrides = |part: &str| flags.connect.is_none() || matches.value_source(part) > whole;
        let base =
            flags.connect.clone().unwrap_or_else(|| Address { host: HOST.to_owned(), port: DRIVER_PORT });
        let host = flags.host_name.clone().filter(|_| overrides("host_name")).unwrap_or(base.host);
        let port = flags.remote_port.filter(|_| overrides("remote_port")).unwrap_or(base.port);
        Ok(Self(Address { host, port }))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ServerAddress {
    fn augment_args(command: Command) -> Command {
        AddressFlags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        AddressFlags::augment_args_for_update(command)
    }
}

/// A host with a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// A host name or an IP address.
    pub host: String,
    /// The driver port.
    pub port: u16,
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.contains("://") {
            return Err(format!(
                "this needs the host and the driver port instead of a URL, such as {HOST}:{DRIVER_PORT}"
            ));
        }
        let (host, port) = match text.rsplit_once(':') {
            // An IPv6 address contains colons itself, so it needs brackets if a port follows.
            Some((host, _)) if host.contains(':') && !host.ends_with(']') => (text, None),
            Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
            _ => (text, None),
        };
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let port = port.map_or(Ok(DRIVER_PORT), str::parse);
        match port {
            Ok(port) if !host.is_empty() => Ok(Self { host: host.to_owned(), port }),
            _ => Err(format!("`{text}` is not HOST:PORT, such as {HOST}:{DRIVER_PORT}")),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses() {
        for (text, host, port) in [
            ("db.example:1234", "db.example", 1234),
            ("db.example", "db.example", DRIVER_PORT),
            ("::1", "::1", DRIVER_PORT),
            ("[::1]", "::1", DRIVER_PORT),
            ("[::1]:9", "::1", 9),
        ] {
            let address = Address { host: host.to_owned(), port };
            assert_eq!(text.parse(), Ok(address.clone()), "{text}");
            assert_eq!(address.to_string().parse(), Ok(address), "{text}");
        }
        for text in ["", ":1", "here:", "here:port", "here:70000", "http://here:8080"] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
