//! Serves one client over the standard input and output.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::thread;

use rmcp::ServiceExt;
use rmcp::service::ServerInitializeError;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::runtime::{Builder, Handle};

use crate::server::Server;
use crate::{Database, Options};

const BUFFER_BYTES: usize = 64 << 10;

/// Why serving has ended before the client was done.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// A thread cannot be started.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] io::Error),
    /// The client does not follow the protocol.
    #[error("the session with the assistant has failed: {0}")]
    Session(String),
}

/// Answers the requests on the standard input until it ends.
pub fn serve(database: impl Database, options: Options) -> Result<(), ServeError> {
    let runtime = Builder::new_current_thread().enable_time().build()?;
    let (input, input_source) = tokio::io::duplex(BUFFER_BYTES);
    let (output, output_sink) = tokio::io::duplex(BUFFER_BYTES);

    // A read of the standard input cannot be interrupted, so nothing waits for its thread.
    let handle = runtime.handle().clone();
    thread::Builder::new().spawn(move || copy_input(&handle, input_source))?;
    let handle = runtime.handle().clone();
    let writer = thread::Builder::new().spawn(move || copy_output(&handle, output_sink))?;

    let server = Server::new(Arc::new(database), options);
    let outcome = runtime.block_on(async {
        match server.serve((input, output)).await {
            Ok(running) => running.waiting().await.map(drop).map_err(|error| error.to_string()),
            Err(ServerInitializeError::ConnectionClosed(_)) => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    });

    // This ends all tasks, and so closes the output. The last answers may still be on their way through it.
    drop(runtime);
    drop(writer.join());
    outcome.map_err(ServeError::Session)
}

fn copy_input(runtime: &Handle, mut source: DuplexStream) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match io::stdin().read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(length) => runtime.block_on(source.write_all(&buffer[..length]))?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

fn copy_output(runtime: &Handle, mut sink: DuplexStream) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut out = io::stdout();
    loop {
        let length = runtime.block_on(sink.read(&mut buffer))?;
        if length == 0 {
            return Ok(());
        }
        out.write_all(&buffer[..length])?;
        out.flush()?;
    }
}
