//! Reads statements from a file or from another program.

use std::io::{self, BufRead, BufReader};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use photondb_files::{Encoding, TextReader};
use rustix::fs::{FileType, fstat};

use super::statements::Statements;
use crate::command_error::CommandError;

/// Time after which a complete query runs although the next line might continue it. A program may
/// be waiting for its result.
const SILENCE_MAX: Duration = Duration::from_millis(300);
/// Maximum number of reads that wait to be processed.
const READS_AHEAD_MAX: usize = 4;

type Lines = io::Result<Vec<String>>;

/// The statements of the standard input.
pub struct Script {
    reads: Receiver<Lines>,
    lines: std::vec::IntoIter<String>,
    statements: Statements,
    is_file: bool,
}

impl Script {
    /// Starts reading the standard input.
    pub fn open() -> Result<Self, CommandError> {
        let (sender, reads) = sync_channel(READS_AHEAD_MAX);
        let read = move || {
            if let Err(error) = send_lines(&sender) {
                // The shell may have ended.
                sender.send(Err(error)).ok();
            }
        };
        std::thread::Builder::new().spawn(read).map_err(CommandError::Thread)?;
        let is_file =
            fstat(io::stdin()).is_ok_and(|status| FileType::from_raw_mode(status.st_mode).is_file());
        Ok(Self { reads, lines: Vec::new().into_iter(), statements: Statements::default(), is_file })
    }

    /// Returns the next statement; `None` at the end of the input.
    pub fn next_statement(&mut self) -> Result<Option<String>, CommandError> {
        loop {
            if let Some(statement) = self.lines.find_map(|line| self.statements.push(&line)) {
                return Ok(Some(statement));
            }
            if !self.statements.may_continue()
                && let Some(statement) = self.statements.take()
            {
                return Ok(Some(statement));
            }
            let read = match self.statements.may_continue() && !self.statements.is_open() && !self.is_file {
                true => self.reads.recv_timeout(SILENCE_MAX),
                false => self.reads.recv().map_err(RecvTimeoutError::from),
            };
            match read {
                Ok(lines) => self.lines = lines.map_err(CommandError::Input)?.into_iter(),
                Err(_) => return Ok(self.statements.take()),
            }
        }
    }
}

/// Sends the lines of the standard input. Those that arrive together are sent together.
fn send_lines(sender: &SyncSender<Lines>) -> io::Result<()> {
    let mut input = io::stdin().lock();
    let encoding = Encoding::choose(input.fill_buf()?, None).map_err(io::Error::other)?;
    let mut input = BufReader::new(TextReader::new(input, encoding));
    let mut lines = Vec::new();
    while let Some(line) = (&mut input).lines().next() {
        lines.push(line?);
        if !input.buffer().contains(&b'\n') && sender.send(Ok(std::mem::take(&mut lines))).is_err() {
            break;
        }
    }
    Ok(())
}
