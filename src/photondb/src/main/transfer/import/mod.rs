//! `photondb import`: inserts the documents of files into tables.

mod arguments;
mod directory;
mod examination;
mod flags;
mod identities;
mod inputs;
mod preview;
mod redis;
mod rows;
mod sequences;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_files::{DeclaredColumns, Destination, ExportedCells, Format, ReadOptions, Source};
use photondb_reql::{Constraint, Reason};
use photondb_restore::{Identities, JsonTexts, RestoreOptions, RowOwners, Target, UserReferences};

use crate::command_error::{self, CommandError};
use crate::output::{counted, number};
use crate::progress::Progress;
use crate::session::{Session, SessionPool};
use crate::transfer::destination;
use crate::transfer::loader::{LoadOptions, Loader, NotInserted};
use rows::FileRows;
use sequences::SequenceDefaults;

pub use arguments::{EXAMPLES, ImportArguments};
pub use flags::flags;
pub use rows::source;

/// How to go on when a row cannot be read.
const GO_ON: &str = "everything above is imported; correct the line, then continue with --from-line LINE";
/// How to go on when a row cannot be written.
const GO_ON_BEHIND: &str = "everything above and a part of the rest is imported; correct the line, then continue with --from-line LINE --conflict keep";

/// How to go on when documents of a new table have the same key.
const GO_ON_WITH_KEYS: &str = "drop the table, then import the file with --pkey and a field whose values differ, or a new name such as `uid`: each document then gets a key of its own";

/// A file and its table.
struct Input {
    path: PathBuf,
    format: Format,
    target: Target,
    origin: Origin,
    /// The content, if it was opened to detect the format.
    source: Option<Source>,
}

/// The program that wrote a file.
enum Origin {
    /// An export, with the declared columns of its table, and the format of its cells if this program wrote it.
    Export {
        cells: Option<ExportedCells>,
        columns: Box<DeclaredColumns>,
    },
    Unknown,
}

/// A file with the options for reading it.
struct FileOptions<'a> {
    path: PathBuf,
    format: Format,
    origin: Origin,
    arguments: &'a ImportArguments,
    /// The columns that are text because of the other files of its table.
    text_columns: BTreeSet<String>,
}

impl FileOptions<'_> {
    fn open(
        &self,
        source: Source,
        mut destination: Destination,
        progress: &Progress,
    ) -> Result<FileRows, CommandError> {
        // mongoexport writes nothing for an empty collection. An empty pipe or export has rather failed.
        let may_be_empty = matches!(self.origin, Origin::Unknown)
            && self.arguments.directory.is_none()
            && self.path.is_file();
        if let Some(exported) = self.origin.columns().filter(|_| self.arguments.follows_descriptions()) {
            let mut columns = destination.columns().clone();
            columns.add_exported(exported);
            destination = destination.with_columns(columns);
        }
        let text_columns = self.text_columns.clone();
        let options = ReadOptions {
            destination: Some(destination),
            may_be_empty,
            text_columns,
            ..self.arguments.read_options(&self.origin)
        };
        FileRows::open(&self.path, source, self.format, &options, progress)
    }

    /// Returns the number of bytes to read in total. CSV files are read twice.
    fn bytes(&self) -> u64 {
        let times = if self.format == Format::Csv { 2 } else { 1 };
        std::fs::metadata(&self.path).map_or(0, |file| file.len() * times)
    }
}

/// Runs the command.
pub fn run(arguments: &ImportArguments) -> ExitCode {
    command_error::run(|| import(arguments))
}

/// A file on its way into the table at a position of the targets.
struct Job<'a> {
    file: FileOptions<'a>,
    target: usize,
    source: Option<Source>,
    rows: Option<FileRows>,
}

impl Job<'_> {
    fn open(
        &mut self,
        session: &mut Session,
        target: &Target,
        progress: &Progress,
    ) -> Result<FileRows, CommandError> {
        if let Some(rows) = self.rows.take() {
            return Ok(rows);
        }
        let source = self.source.take().map_or_else(|| rows::source(&self.file.path), Ok)?;
        let destination = stored_table(session, target).unwrap_or_else(|| {
            Destination::planned(&target.primary_key).with_columns(target.columns.clone())
        });
        self.file.open(source, destination, progress)
    }
}

/// Returns the files to import, and their tables without repetitions.
fn jobs(arguments: &ImportArguments) -> Result<(Vec<Job<'_>>, Vec<Target>), CommandError> {
    let inputs = match &arguments.directory {
        Some(directory) => directory::sources(directory, &arguments.db.choices(&arguments.import)?)?,
        None => inputs::named_files(arguments)?,
    };
    let mut jobs = Vec::new();
    let mut targets: Vec<Target> = Vec::new();
    for Input { path, format, target, origin, source } in inputs {
        if targets.last().is_none_or(|last| last.name != target.name) {
            targets.push(target);
        }
        jobs.push(Job {
            file: FileOptions { path, format, origin, arguments, text_columns: BTreeSet::new() },
            target: targets.len() - 1,
            source,
            rows: None,
        });
    }
    Ok((jobs, targets))
}

fn import(arguments: &ImportArguments) -> Result<(), CommandError> {
    if let Some(url) = &arguments.redis {
        return redis::import(arguments, url);
    }
    if arguments.dry_run {
        return arguments.file.iter().try_for_each(|file| preview::print(arguments, file));
    }
    let (mut jobs, mut targets) = jobs(arguments)?;
    let progress = Progress::start(jobs.iter().map(|job| job.file.bytes()).sum(), arguments.tool.quiet);
    let pool = Arc::new(arguments.tool.session.pool()?);
    let mut session = pool.open()?;
    photondb_restore::look(&mut session, &mut targets)?;
    if arguments.directory.is_none() && arguments.pkey.is_none() {
        // An existing table determines the primary key.
        adopt_primary_key(&mut session, &mut targets)?;
    }
    photondb_restore::check(&mut session, &targets, arguments.may_exist())?;
    if arguments.directory.is_some() {
        protect_owners(&mut session, arguments, &mut jobs, &targets, &progress)?;
    }
    examination::examine(&mut session, &mut jobs, &mut targets, &progress)?;
    let names: Vec<_> = targets.iter().map(|target| target.name.clone()).collect();
    let options = RestoreOptions {
        needs_all_tables: arguments.directory.is_none(),
        ..arguments.placement.options(arguments.no_secondary_indexes)
    };
    let restored =
        destination::restore(&mut session, &mut targets, &options, None, &progress, |session, tables| {
            for (position, job) in jobs.iter_mut().enumerate() {
                let Some(table) = tables.iter().find(|table| table.target.name == names[job.target]) else {
                    continue;
                };
                let rows = job.open(session, table.target, &progress)?;
                progress.set_message(table.target.name.to_string());
                load(session, &pool, table.target, &job.file, rows, &progress).inspect_err(|_| {
                    if arguments.file.len() > 1 {
                        let all = arguments.file.len();
                        progress.note(&format!("note: {position} of {all} files are imported completely"));
                    }
                })?;
            }
            Ok(Vec::new())
        });
    let indexes = restored?.into_result()?;
    let (rows, elapsed) = progress.finish();
    if arguments.tool.quiet {
        return Ok(());
    }
    let (tables, seconds) = (targets.len() as u64, elapsed.as_secs_f64());
    let sentence = format!(
        "Imported {} into {} with {} in {seconds:.1} s",
        counted(rows, "document"),
        counted(tables, "table"),
        counted(indexes, "index"),
    );
    arguments.tool.output.report(
        &sentence,
        &[
            ("documents", number(rows)),
            ("tables", number(tables)),
            ("indexes", number(indexes)),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

/// An export has no users, so nobody at the server is known to be one of its owners.
fn protect_owners(
    session: &mut Session,
    arguments: &ImportArguments,
    jobs: &mut [Job<'_>],
    targets: &[Target],
    progress: &Progress,
) -> Result<(), CommandError> {
    let mut owners =
        RowOwners::new(Identities::default(), Identities::read(session)?, arguments.namesakes.policy());
    for job in jobs {
        let target = &targets[job.target];
        let Some(references) = target.description.as_ref().map(UserReferences::of) else { continue };
        owners.add_table(&references);
        if references.needs_rows() {
            let mut rows = job.open(session, target, progress)?;
            while let Some(row) = rows.next_row()? {
                owners.add_row(&references, &row.document);
            }
        }
    }

    owners.protect(session)?.iter().for_each(|warning| progress.warn(&format!("warning: {warning}")));
    Ok(())
}

/// Says that the table has gained fewer documents than were imported.
fn note_conflicts(NotInserted { conflicts, skipped }: NotInserted, progress: &Progress) {
    if skipped > 0 {
        progress.note(&format!("note: a trigger of the table has skipped {}", counted(skipped, "document")));
    }
    if conflicts > 0 {
        progress.note(&format!(
            "note: {} had the key of an earlier line or of a stored document; use --conflict error to stop at the first",
            counted(conflicts, "document")
        ));
    }
}

/// Returns the format of a single file: that of the flag, of the file name, or detected from the
/// contents.
fn format_and_source(arguments: &ImportArguments, file: &Path) -> Result<(Format, Source), CommandError> {
    let mut source = rows::source(file)?;
    let format = match arguments.format.or_else(|| directory::format_of(file)) {
        Some(format) => format,
        None => Format::detect(&file.display().to_string(), &mut source, arguments.encoding)?,
    };
    arguments.check(format)?;
    Ok((format, source))
}

fn adopt_primary_key(session: &mut Session, targets: &mut [Target]) -> Result<(), CommandError> {
    for target in targets.iter_mut().filter(|target| target.existed) {
        let info = session.run(&target.term().info())?;
        if let Some(primary_key) = info.get("primary_key").as_ref().and_then(Datum::as_str) {
            target.primary_key = primary_key.to_owned();
        }
    }
    Ok(())
}

/// Returns the primary key of a table, its columns and the types of its fields. `None` if it does not exist yet.
fn stored_table(session: &mut Session, target: &Target) -> Option<Destination> {
    let info = session.run(&target.term().info()).ok()?;
    let columns = DeclaredColumns::from_info(&info);
    let mut destination = Destination::new(info.get("primary_key")?.as_str()?).with_columns(columns);
    let sample = target.term().limit(Destination::SAMPLE_DOCUMENTS).start();
    // A user may only be allowed to write. Other errors recur with the first insert.
    if let Ok(rows) = session.rows(&sample) {
        for row in rows.map_while(Result::ok) {
            if !destination.add(&row) {
                break;
            }
        }
    }
    Some(destination)
}

fn load(
    session: &mut Session,
    pool: &Arc<SessionPool>,
    target: &Target,
    file: &FileOptions<'_>,
    mut rows: FileRows,
    progress: &Progress,
) -> Result<(), CommandError> {
    let arguments = file.arguments;
    let options = LoadOptions {
        conflict: arguments.conflict(),
        hard_durability: arguments.hard_durability,
        // The write hook has already processed the documents of an export.
        ignore_write_hook: arguments.directory.is_some(),
        keeps_microseconds: false,
        inserts_unanswered_max: usize::from(arguments.clients),
    };
    let with_hint = |error: CommandError, hint| match arguments.directory {
        None => error.unfinished(hint),
        Some(_) => error,
    };
    let refused = |error: CommandError| {
        let is_duplicate = !target.existed && error.reason() == Reason::Violation(Constraint::PrimaryKey);
        with_hint(error, if is_duplicate { GO_ON_WITH_KEYS } else { GO_ON_BEHIND })
    };
    let early_notes = if rows.is_table() { rows.notes() } else { Vec::new() };
    if rows.is_table() {
        progress.note(&rows.summary());
        early_notes.iter().for_each(|note| progress.note(note));
    } else if arguments.file.len() > 1 {
        progress.note(&rows.summary());
    }

    // A user may only be allowed to write. Other errors recur with the first insert.
    let info = session.run(&target.term().info()).unwrap_or(Datum::Null);
    let mut defaults = SequenceDefaults::new(&info, pool);
    let mut given = identities::observed(&info);
    let mut loader = Loader::new(session, target.term(), format!("{}: line", file.path.display()), options)
        .allowing_later_parents(&info)
        .with_json_texts(target.description.as_ref().and_then(JsonTexts::saved));
    let mut bytes_before = rows.bytes_read();
    let loaded = loop {
        let row = match defaults.next_row(&mut rows) {
            Ok(Some(row)) => row,
            Ok(None) => {
                let conflicts = loader.finish_with_conflicts().map_err(refused);
                break conflicts.map(|conflicts| note_conflicts(conflicts, progress));
            }
            // Finish the inserts, so that all documents before the error are imported and its line
            // is where to continue.
            Err(error) => {
                let finished = loader.finish().inspect_err(|_| progress.warn(&format!("photondb: {error}")));
                break finished.map_err(refused).and(Err(with_hint(error, GO_ON)));
            }
        };
        given.add(&row.document);
        if let Err(error) = loader.push(row.document, row.line) {
            drop(loader);
            break Err(refused(error));
        }
        progress.advance(1, rows.bytes_read() - bytes_before);
        bytes_before = rows.bytes_read();
    };

    // Also after an error, because the documents before it stay.
    if let Err(error) = identities::continue_beyond(session, target, &given) {
        progress.warn(&format!(
            "warning: table {} may give the imported numbers to new documents: {error}",
            target.name
        ));
    }
    for note in rows.notes().iter().filter(|note| !early_notes.contains(note)) {
        progress.note(note);
    }
    loaded
}
