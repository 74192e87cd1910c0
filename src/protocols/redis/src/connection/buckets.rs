//! `SELECT`, emptying buckets, and EnvelopeDB's `USE`, `LIST BUCKETS`, `FLUSH` and `MERGE`.

use std::time::Instant;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_server::procedures::Call;

use super::Connection;
use crate::commands::selection;
use crate::keyspace::DEFAULT_BUCKET;
use crate::procedure::format::{Operation, Reader, write_command, write_string};
use crate::reply::Reply;
use crate::{RESP, queries};

impl Connection {
    pub(super) fn select(&mut self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        self.bucket = selection::bucket(arguments)?;
        Ok(Reply::ok())
    }

    pub(super) async fn list_buckets(&mut self) -> Result<Reply, Reply> {
        let names = self.ask(Operation::Buckets).await?;
        let mut names: Vec<&[u8]> =
            names.split(|byte| *byte == b' ').filter(|name| !name.is_empty()).collect();
        if let Err(position) = names.binary_search(&DEFAULT_BUCKET.as_bytes()) {
            names.insert(position, DEFAULT_BUCKET.as_bytes());
        }
        Ok(Reply::Status(names.join(&b' ').into()))
    }

    /// Runs `FLUSHDB` or `FLUSHALL` in steps, so that a bucket of any size can be emptied, and appends the reply.
    pub(super) async fn flush_in_steps(&mut self, arguments: &[Bytes]) {
        let (began, start) = (Instant::now(), self.transport.output.len());
        match self.run_flush_steps(arguments).await {
            Ok(reply) => self.transport.output.extend_from_slice(&reply),
            Err(error) => self.write(&error),
        }
        self.count(self.transport.output[start..].starts_with(b"-"), began.elapsed());
    }

    async fn run_flush_steps(&mut self, arguments: &[Bytes]) -> Result<Bytes, Reply> {
        let mut position = Bytes::new();
        loop {
            let mut request = Operation::FlushStep.begin(&self.bucket, position.len());
            write_string(&position, &mut request);
            write_command(self.version, arguments, &mut request);
            let mut step = Reader(self.call(Call::writing(RESP, self.bucket.clone(), request.into())).await?);
            if step.byte()? == 0 {
                return Ok(step.0);
            }
            position = step.0;
        }
    }

    /// Waits until earlier writes are durable. All tables share the log, so it is enough to sync one.
    pub(super) async fn sync(&mut self) -> Result<Reply, Reply> {
        let names = self.ask(Operation::Buckets).await?;
        let exists = |bucket: &&Text| names.split(|byte| *byte == b' ').any(|name| name == bucket.as_bytes());
        let query = self.written_bucket.iter().chain([&self.bucket]).find(exists).map(queries::sync);
        if let Some(query) = query {
            let session = self.login.session()?;
            session.run(query?).await?;
        }
        Ok(Reply::ok())
    }
}
