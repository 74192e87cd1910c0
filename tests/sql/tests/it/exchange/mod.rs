//! Declared columns mean the same in SQL, ReQL, HTTP and all file formats.

mod constraints;
mod files;
mod round_trips;
mod values;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use photondb_sql::PhotonDb;
use photondb_test_support::{ServerOptions, server_binary};
use postgres::{Client, SimpleQueryMessage};
use tempfile::TempDir;

type Rows = Vec<Vec<Option<String>>>;

/// A server with a client of SQL, and a folder for files.
struct Exchange {
    database: PhotonDb,
    client: Client,
    folder: TempDir,
}

impl Exchange {
    fn start() -> Self {
        let database = PhotonDb::start_with(ServerOptions { http: true, ..ServerOptions::default() });
        Self { client: database.connect(), database, folder: TempDir::new().expect("a folder") }
    }

    fn sql(&mut self, statements: &str) -> Rows {
        rows(&mut self.client, statements)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        std::fs::write(self.path(name), bytes).expect(name);
    }

    fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.path(name)).expect(name)
    }

    /// Runs a command. Returns all that it has printed, as an error if it has failed.
    fn command(&self, words: &str) -> Result<String, String> {
        let address = format!("127.0.0.1:{}", self.database.server.port());
        let mut command = Command::new(server_binary());
        command.args(words.split(' ')).args(["--connect", &address]).current_dir(self.folder.path());
        let output = command.output().expect("the program starts");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn run(&self, words: &str) -> String {
        self.command(words).unwrap_or_else(|text| panic!("{words}: {text}"))
    }

    /// Sends a request for `/api/tables/PATH`, and returns the body of a successful response.
    fn http(&self, method: &str, path: &str, header: &str, body: &[u8]) -> String {
        let port = self.database.server.http_port().expect("HTTP is on");
        let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("it connects");
        let head = format!(
            "{method} /api/tables/{path} HTTP/1.0\r\nHost: localhost\r\n{header}\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        stream.write_all(&[head.as_bytes(), body].concat()).expect("it is sent");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        let (head, body) = response.split_once("\r\n\r\n").expect("a head");
        assert!(head[9..].starts_with("20") && !body.contains("first_error"), "{path}: {response}");
        body.to_owned()
    }
}

fn rows(client: &mut Client, statements: &str) -> Rows {
    let messages = client.simple_query(statements).unwrap_or_else(|error| panic!("{statements}: {error:?}"));
    let rows = messages.iter().filter_map(|message| match message {
        SimpleQueryMessage::Row(row) => {
            Some((0..row.len()).map(|at| row.get(at).map(str::to_owned)).collect())
        }
        _ => None,
    });
    rows.collect()
}

fn copy_out(client: &mut Client, query: &str) -> Vec<u8> {
    let mut csv = Vec::new();
    let statement = format!("COPY ({query}) TO STDOUT (FORMAT csv, HEADER)");
    client.copy_out(&statement).expect(query).read_to_end(&mut csv).expect(query);
    csv
}

fn copy_in(client: &mut Client, table: &str, csv: &[u8]) -> Result<u64, postgres::Error> {
    let mut writer = client.copy_in(&format!("COPY {table} FROM STDIN (FORMAT csv, HEADER)"))?;
    writer.write_all(csv).expect("it is sent");
    writer.finish()
}
