//! `photondb files`: uploads and downloads the files in columns.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use bytes::Bytes;
use clap::{Args, Subcommand};
use photondb_client::Term;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Text};
use photondb_reql::TermType;
use photondb_server::files::{
    ColumnName, FileError, FileRequest, NewUpload, PART_BYTES, PROCEDURE, StoredFile, Upload, decode_reply,
};
use photondb_server::procedures::Call;
use photondb_server::protocol::ClientSession;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};
use tokio::runtime::{Builder, Runtime};

use crate::command_error::{self, CommandError};
use crate::output::{counted, number, write_all};
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::nameless_file::{NamelessFile, exists_already};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb files put photo.jpg --into shop.products.photo --key 42
      Upload a file, and store it in a column of the row with this primary key.
  photondb files put photo.jpg
      Upload a file, and print the object that a write of the same user can store within a day.
  photondb files get 0199c1f2-7a3e-7b10-8f42-5d6c0e9b1a77 -f photo.jpg
      Download a file by its id, and check its hash.";

/// Means the standard input or output.
const STANDARD: &str = "-";

/// Arguments of `photondb files`.
#[derive(Debug, Args)]
pub struct FilesArguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Upload a file
    Put(PutArguments),
    /// Download a file
    Get(GetArguments),
}

#[derive(Debug, Args)]
struct PutArguments {
    /// The file, or `-` for the standard input
    file: PathBuf,

    /// Its name in the database; that of the file by default
    #[arg(long)]
    name: Option<String>,

    /// Its media type; by default, it follows from the name
    #[arg(long = "type", value_name = "TYPE")]
    media_type: Option<String>,

    /// The column that gets it. A list of files gets it as its last element
    #[arg(long, value_name = "DB.TABLE.COLUMN", requires = "key", value_parser = column_name)]
    into: Option<[String; 3]>,

    /// The primary key of the row, as JSON or else as text
    #[arg(long, requires = "into", allow_hyphen_values = true)]
    key: Option<String>,

    #[command(flatten)]
    tool: ToolArguments,
}

#[derive(Debug, Args)]
struct GetArguments {
    /// The field `id` of the file
    id: String,

    /// File to write, or `-` for the standard output; its name in this folder by default
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,

    /// Overwrite the file if it exists
    #[arg(long)]
    overwrite_file: bool,

    #[command(flatten)]
    tool: ToolArguments,
}

fn column_name(text: &str) -> Result<[String; 3], &'static str> {
    text.splitn(3, '.')
        .map(str::to_owned)
        .collect::<Vec<_>>()
        .try_into()
        .map_err(|_| "expected DB.TABLE.COLUMN")
}

/// Runs the command.
pub fn run(arguments: &FilesArguments) -> ExitCode {
    command_error::run(|| match &arguments.action {
        Action::Put(arguments) => put(arguments),
        Action::Get(arguments) => get(arguments),
    })
}

fn put(arguments: &PutArguments) -> Result<(), CommandError> {
    let path = arguments.file.as_path();
    let (mut source, length): (Box<dyn Read>, _) = if path.as_os_str() == STANDARD {
        (Box::new(io::stdin().lock()), None)
    } else {
        let file = File::open(path).map_err(CommandError::file("open", path))?;
        let length = file.metadata().ok().filter(|it| it.is_file()).map(|it| it.len());
        (Box::new(file), length)
    };
    let own_name =
        path.file_name().filter(|name| *name != STANDARD).map(|name| name.to_string_lossy().into_owned());
    let name = arguments.name.clone().or(own_name);
    let name = name.ok_or_else(|| CommandError::Usage("the standard input needs --name".to_owned()))?;

    let mut server = Transfer::open(&arguments.tool)?;
    let column = arguments.into.clone().map(|[db, table, column]| ColumnName { db, table, column });
    let new = NewUpload { name, media_type: arguments.media_type.clone(), length, column };
    let upload: Upload = server.ask(&FileRequest::Begin(new), &[])?;

    let id = upload.id.clone();
    let progress = Progress::start(length.unwrap_or_default(), arguments.tool.quiet);
    let stored = server.send_all(upload, (&mut source, path), &progress).and_then(|file| {
        let value = value_of(&file);
        if let Some((column, key)) = arguments.into.as_ref().zip(arguments.key.as_deref()) {
            store(&mut server.session, column, key, &value)?;
        }
        Ok(value)
    });
    progress.finish();

    // If this fails too, the upload expires.
    let value = stored.inspect_err(|_| drop(server.ask::<()>(&FileRequest::Cancel { id }, &[])))?;
    write_all(&format!("{}\n", json::to_string(&value).unwrap_or_default()))
}

fn value_of(file: &StoredFile) -> Datum {
    Datum::object([
        ("id", Datum::from(file.id.as_str())),
        ("name", file.name.as_str().into()),
        ("type", file.media_type.as_str().into()),
        ("size", number(file.size)),
        ("sha256", file.sha256.as_str().into()),
    ])
}

fn store(
    session: &mut Session,
    [db, table, column]: &[String; 3],
    key: &str,
    file: &Datum,
) -> Result<(), CommandError> {
    let table = Term::db(db).table_of(table);
    let columns = photondb_restore::items(session.run(&table.info())?.get("columns"));
    let is_list = |it: &Datum| {
        it.get("name") == Some(column.as_str().into()) && it.get("type") == Some("file[]".into())
    };
    let change = Term::function(|row| {
        let files = row.field(column.as_str()).default(Term::array(&[]));
        let appended = Term::call(TermType::Append, &[files, file.into()], &[]);
        Term::object(&[(column.as_str(), if columns.iter().any(is_list) { appended } else { file.into() })])
    });

    // `42` may also be the text of a key.
    let parsed = json::parse(key.as_bytes(), ParseLimits::default()).ok();
    for key in parsed.into_iter().chain([key.into()]) {
        if session.write(&table.get(key).update(change.clone()))?.get("skipped") == Some(number(0)) {
            return Ok(());
        }
    }
    Err(CommandError::Refused(format!("the table has no row with the primary key {key}")))
}

fn get(arguments: &GetArguments) -> Result<(), CommandError> {
    let mut server = Transfer::open(&arguments.tool)?;
    let file: StoredFile = server
        .ask(&FileRequest::Open { id: arguments.id.clone(), thumbnail: None, with_start: false }, &[])?;
    let path = arguments.file.clone().unwrap_or_else(|| local_name(&file));
    if path.as_os_str() == STANDARD {
        return server.receive_all(
            &file,
            (&mut io::stdout().lock(), &path),
            &Progress::start(file.size, true),
        );
    }
    if !arguments.overwrite_file && path.exists() {
        return Err(exists_already(&path));
    }

    let mut copy = NamelessFile::create(&path)?;
    let progress = Progress::start(file.size, arguments.tool.quiet);
    server.receive_all(&file, (copy.file(), &path), &progress)?;
    let bytes = copy.keep(arguments.overwrite_file)?;
    progress.finish();
    if arguments.tool.quiet {
        return Ok(());
    }

    let shown = path.display().to_string();
    let sentence = format!("Saved {} to {}", counted(bytes, "byte"), printable(&shown));
    arguments.tool.output.report(&sentence, &[("file", shown.as_str().into()), ("bytes", number(bytes))])
}

/// The uploader has chosen the name, so it must neither leave this folder nor become a hidden file of settings.
fn local_name(file: &StoredFile) -> PathBuf {
    let name = file.name.rsplit(['/', '\\']).next().unwrap_or_default().trim_start_matches(['.', '-']);
    if name.is_empty() { &file.id } else { name }.into()
}

/// The steps of a transfer, at a server or in a data directory.
struct Transfer {
    /// It must end before the database does.
    embedded: Option<(ClientSession, Runtime)>,
    session: Session,
}

impl Transfer {
    fn open(tool: &ToolArguments) -> Result<Self, CommandError> {
        let session = tool.session.open()?;
        let mut embedded = None;
        if let Session::Embedded(database) = &session {
            let runtime = Builder::new_current_thread().enable_all().build().map_err(CommandError::Thread)?;
            embedded = runtime.block_on(async { database.admin_session() }).map(|admin| (admin, runtime));
        }
        Ok(Self { embedded, session })
    }

    fn send(&mut self, request: &FileRequest, bytes: &[u8]) -> Result<Bytes, CommandError> {
        if let Some((admin, runtime)) = &self.embedded {
            return runtime.block_on(request.send(admin, bytes)).map_err(refused);
        }
        // The port of drivers takes only this kind of call.
        let call = Call::writing(PROCEDURE, Text::from(PROCEDURE), request.encode(bytes));
        let query = call.encode().map_err(|error| CommandError::Refused(error.message))?;
        Ok(self.session.value(&query)?.as_binary().cloned().unwrap_or_default())
    }

    fn ask<T: DeserializeOwned>(&mut self, request: &FileRequest, bytes: &[u8]) -> Result<T, CommandError> {
        decode_reply(&self.send(request, bytes)?).map_err(refused)
    }

    fn send_all(
        &mut self,
        mut upload: Upload,
        (source, path): (&mut dyn Read, &Path),
        progress: &Progress,
    ) -> Result<StoredFile, CommandError> {
        let mut is_last = false;
        let mut part = Vec::new();
        while !is_last {
            part.clear();
            source
                .take(PART_BYTES as u64)
                .read_to_end(&mut part)
                .map_err(CommandError::file("read", path))?;
            is_last = part.len() < PART_BYTES;
            if upload.file.is_none() || !part.is_empty() {
                upload =
                    self.ask(&FileRequest::Append { id: upload.id, offset: upload.offset, is_last }, &part)?;
            }
            progress.advance(0, part.len() as u64);
        }
        upload
            .file
            .ok_or_else(|| CommandError::Refused(format!("{} has changed while it was read", path.display())))
    }

    fn receive_all(
        &mut self,
        file: &StoredFile,
        (copy, path): (&mut dyn Write, &Path),
        progress: &Progress,
    ) -> Result<(), CommandError> {
        let mut hash = Sha256::new();
        for part in 0..file.size.div_ceil(PART_BYTES as u64) {
            let bytes = self.send(&FileRequest::Read { id: file.id.clone(), part: part as i64 }, &[])?;
            if bytes.is_empty() {
                return Err(refused(FileError::NotFound));
            }
            hash.update(&bytes);
            copy.write_all(&bytes).map_err(CommandError::file("write", path))?;
            progress.advance(0, bytes.len() as u64);
        }
        if hex::encode(hash.finalize()) != file.sha256 {
            return Err(CommandError::Refused(
                "the bytes that have arrived do not have the file's hash".to_owned(),
            ));
        }
        copy.flush().map_err(CommandError::file("write", path))
    }
}

fn refused(error: FileError) -> CommandError {
    CommandError::Refused(error.to_string())
}
