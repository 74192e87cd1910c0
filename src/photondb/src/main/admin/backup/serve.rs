//! `photondb backup serve`: offers backups to a restore on another machine.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use photondb_http::BackupFileServer;
use photondb_tls::TlsFiles;
use tokio::net::TcpListener;
use tokio::runtime::Builder;

use crate::admin::backup_store::{StoreArguments, is_url};
use crate::command_error::CommandError;
use crate::output::write_all;
use crate::session::SessionArguments;

/// Arguments of `photondb backup serve`.
#[derive(Debug, Args)]
pub struct ServeBackupsArguments {
    /// The directory or object store with the backups
    directory: PathBuf,

    /// Address to listen on; the port 0 selects a free one
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8090")]
    listen: SocketAddr,

    /// Serve HTTPS with the certificate in this PEM file
    #[arg(long, value_name = "FILE", requires = "http_tls_key")]
    http_tls_cert: Option<PathBuf>,

    /// Private key of that certificate
    #[arg(long, value_name = "FILE", requires = "http_tls_cert")]
    http_tls_key: Option<PathBuf>,

    #[command(flatten)]
    store: StoreArguments,
}

/// Serves until the process is stopped.
pub fn run(arguments: &ServeBackupsArguments, session: &SessionArguments) -> Result<(), CommandError> {
    let credential = session.credential()?;
    if credential.lacks_password() {
        let text = "backups contain all data, so choose a password for them with --password-file";
        return Err(CommandError::Usage(text.to_owned()));
    }

    let source = &arguments.directory;
    if !is_url(source) {
        // The store would create a directory whose name is mistyped.
        fs::read_dir(source).map_err(CommandError::file("list", source))?;
    }
    let store = arguments.store.open(source, session.keys.get())?;
    store.names().map_err(CommandError::file("list", source))?;

    let tls = arguments.http_tls_cert.clone().zip(arguments.http_tls_key.clone());
    let tls = tls.map(|(certificate, key)| TlsFiles { certificate, key, client_authorities: None });
    let scheme = if tls.is_some() { "https" } else { "http" };
    let server = BackupFileServer::new(store, credential.for_http(), tls)
        .map_err(|error| CommandError::Refused(error.to_string()))?;

    let failed =
        |error: io::Error| CommandError::Refused(format!("cannot listen on {}: {error}", arguments.listen));
    let runtime = Builder::new_current_thread().enable_all().build().map_err(CommandError::Thread)?;
    let listener = runtime.block_on(TcpListener::bind(arguments.listen)).map_err(failed)?;
    write_all(&format!("Serving the backups at {scheme}://{}\n", listener.local_addr().map_err(failed)?))?;
    runtime.block_on(server.run(listener)).map_err(failed)
}
