//! The flags that open ports for the clients of other databases.

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;

use clap::Args;
use clap::builder::FalseyValueParser;
use photondb::{ProtocolPort, ServerOptions};

use crate::secret::SecretError;
use crate::serve::{Notices, ServeError, moved, sql};

const SECRET_KEY: &str = "--fluxion-secret-key";

/// Arguments of servers and proxies.
#[derive(Debug, Args)]
pub struct ProtocolArguments {
    /// Port for SQL and the clients of PostgreSQL, with the certificate of the driver port if there is one; 0 selects a
    /// free one; closed by default
    #[arg(long, value_name = "PORT", env = "PHOTONDB_POSTGRES_PORT")]
    postgres_port: Option<u16>,

    /// Port for the clients of Redis, with the certificate of the driver port if there is one; 0 selects a free one;
    /// closed by default
    #[arg(long, value_name = "PORT", env = "PHOTONDB_RESP_PORT")]
    resp_port: Option<u16>,

    /// Port for the clients of FluxionDB, with the certificate of the driver port if there is one; 0 selects a free one;
    /// closed by default
    #[arg(long, value_name = "PORT", env = "PHOTONDB_FLUXION_PORT")]
    fluxion_port: Option<u16>,

    /// The master key of --fluxion-port, which has all rights in the database `fluxion`
    #[arg(long, value_name = "KEY", env = "PHOTONDB_FLUXION_SECRET_KEY", hide_env_values = true)]
    fluxion_secret_key: Option<String>,

    /// File with the master key of --fluxion-port
    #[arg(long, value_name = "FILE", env = "PHOTONDB_FLUXION_SECRET_KEY_FILE")]
    fluxion_secret_key_file: Option<PathBuf>,

    /// Port for the clients of Firebase's Realtime Database, with the certificate of the HTTP port if there is one; 0
    /// selects a free one; closed by default
    #[arg(long, value_name = "PORT", env = "PHOTONDB_TREE_PORT")]
    tree_port: Option<u16>,

    /// For development: trees appear at first use with open rules, and tokens need no signature; only on loopback addresses
    #[arg(long, env = "PHOTONDB_TREE_EMULATOR", value_parser = FalseyValueParser::new())]
    tree_emulator: bool,
}

impl ProtocolArguments {
    /// The ports to open.
    pub fn ports(&self, server: &ServerOptions, offset: u16) -> Result<Vec<ProtocolPort>, ServeError> {
        self.check_distinct(server, offset)?;
        let mut ports = Vec::new();
        if let Some(port) = self.postgres_port {
            ports.push(sql::port(moved(port, offset)?)?);
        }
        if let Some(port) = self.resp_port {
            ports.push(ProtocolPort::resp(moved(port, offset)?));
        }
        if let Some(port) = self.fluxion_port {
            ports.push(ProtocolPort::fluxion(moved(port, offset)?, self.master_key()?));
        }
        let ports = ports.into_iter().map(|port| port.with_tls(server.driver_tls.clone()));
        Ok(ports.chain(self.tree(server, offset)?).collect())
    }

    /// Refuses two protocols on one TCP port.
    fn check_distinct(&self, server: &ServerOptions, offset: u16) -> Result<(), ServeError> {
        let with_offset = |port: Option<u16>| port.map(|port| moved(port, offset)).transpose();
        let mut flags = HashMap::new();
        for (flag, port) in [
            ("--driver-port", Some(server.driver_port)),
            ("--http-port", server.http_port),
            ("--postgres-port", with_offset(self.postgres_port)?),
            ("--resp-port", with_offset(self.resp_port)?),
            ("--fluxion-port", with_offset(self.fluxion_port)?),
            ("--tree-port", with_offset(self.tree_port)?),
        ] {
            if let Some(port @ 1..) = port
                && let Some(first) = flags.insert(port, flag)
            {
                return Err(ServeError::SamePort { first, second: flag, port });
            }
        }
        Ok(())
    }

    fn tree(&self, server: &ServerOptions, offset: u16) -> Result<Option<ProtocolPort>, ServeError> {
        let public = server.addresses.iter().find(|address| !address.is_loopback());
        let port = match (self.tree_port, self.tree_emulator, public) {
            (None, false, _) => return Ok(None),
            (None, true, _) => return Err(ServeError::EmulatorWithoutPort),
            (Some(_), true, Some(address)) => return Err(ServeError::PublicEmulator(*address)),
            (Some(port), true, None) => ProtocolPort::tree_emulator(moved(port, offset)?, &server.http),
            (Some(port), false, _) => ProtocolPort::tree(moved(port, offset)?),
        };
        Ok(Some(port.with_tls(server.http_tls.clone())))
    }

    fn master_key(&self) -> Result<String, ServeError> {
        let key = match (&self.fluxion_secret_key, &self.fluxion_secret_key_file) {
            (Some(_), Some(_)) => return Err(SecretError::Both { flag: SECRET_KEY }.into()),
            (key, None) => key.clone().unwrap_or_default(),
            (None, Some(path)) => {
                let unreadable = |source| SecretError::Unreadable {
                    flag: format!("{SECRET_KEY}-file"),
                    path: path.clone(),
                    source,
                };
                let text = std::fs::read(path).and_then(|bytes| {
                    photondb_files::decode(&bytes, None).map(String::from).map_err(io::Error::other)
                });
                text.map_err(unreadable)?.trim().to_owned()
            }
        };
        if key.is_empty() { Err(ServeError::FluxionWithoutKey) } else { Ok(key) }
    }
}

/// Prints the ports that are open.
pub fn announce(ports: &[ProtocolPort], notices: &Notices) -> io::Result<()> {
    let mut open = ports.iter().filter_map(|port| Some((port.clients(), port.opened()?)));
    open.try_for_each(|(clients, port)| {
        notices.print(&format!("Listening for {clients} clients on port {port}"))
    })
}
