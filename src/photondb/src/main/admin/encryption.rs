//! `photondb encryption`, and the key file of all other commands.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Subcommand};
use photondb_mesh::{ClusterError, MemberFiles, is_copying, reseal_secrets, use_copy};
use photondb_seal::{KeyRing, SealedReader, is_sealed};
use photondb_storage::{
    Disk, DiskEngine, OpenOptions, RealDisk, SET_ASIDE_FOLDER, StorageError, check_encryption_keys,
};

use crate::command_error::{self, CommandError};
use crate::data_directory::{KEY_FILE, KeyFile, Keys};
use crate::output::{counted, write_all};

pub const EXAMPLES: &str = "\
Examples:
  photondb encryption new-key /etc/photondb/keys
  photondb serve --encryption-key-file /etc/photondb/keys
      Encrypt a new data directory. To rotate the key, repeat both commands.
  photondb encryption convert -d photondb_data --encryption-key-file /etc/photondb/keys
      Encrypt the directory of a stopped server.

Keep a copy of the key file apart from the data and its backups. Without it, they are lost.";

/// The commands that open directories or backups without `--data-dir`.
const USING_KEYS: [&str; 7] = ["serve", "check", "create", "cluster", "backup", "restore", "encryption"];
/// The folders in which a killed server leaves temporary copies of data.
const LEFTOVERS: [&str; 3] = ["query-spill", "cluster/copy", "backups/.restored"];

/// Arguments of `photondb encryption`.
#[derive(Debug, Args)]
pub struct EncryptionArguments {
    #[command(subcommand)]
    verb: EncryptionVerb,
    #[command(flatten)]
    keys: Keys,
}

#[derive(Debug, Subcommand)]
enum EncryptionVerb {
    /// Put a random key before the others in a key file, which is created if it does not exist
    NewKey {
        /// The key file
        file: PathBuf,
    },
    /// Rewrite the directory of a stopped server under a new data key. Repeat it if it was interrupted
    Convert {
        /// The data directory
        #[arg(short, long, value_name = "DIR", default_value = "photondb_data", env = "PHOTONDB_DIRECTORY")]
        directory: PathBuf,
        /// Remove the encryption instead
        #[arg(long)]
        decrypt: bool,
        /// Rewrite only what is still plain, or with --decrypt still encrypted, and accept a directory without data;
        /// for scripts that run before every start
        #[arg(long)]
        if_needed: bool,
    },
    /// Print an encrypted file of `BACKUP DATABASE` or `other-versions`, or the certificate of a member
    Decrypt {
        /// The file
        file: PathBuf,
    },
}

/// Reads the key file. Mere clients leave it alone, because their user may not be allowed to read it.
pub fn read_keys(matches: &ArgMatches) -> Result<(), CommandError> {
    let Some(file) = matches.get_one::<KeyFile>(KEY_FILE) else { return Ok(()) };
    if let Some((name, command)) = matches.subcommand() {
        if matches!(name, "dump" | "export")
            && matches.value_source(KEY_FILE) == Some(ValueSource::CommandLine)
        {
            eprintln!(
                "warning: dumps and exports are not encrypted; `photondb backup` writes encrypted files"
            );
        }
        let has_directory = matches!(command.try_get_one::<PathBuf>("data_dir"), Ok(Some(_)));
        if !(has_directory || USING_KEYS.contains(&name)) || command.subcommand_name() == Some("new-key") {
            return Ok(());
        }
    }
    file.read().map_err(refused)
}

/// Runs the command.
pub fn run(arguments: &EncryptionArguments) -> ExitCode {
    let missing =
        || CommandError::Usage("this needs an encryption key: set --encryption-key-file".to_owned());
    let keys = || arguments.keys.get().ok_or_else(missing);
    command_error::run(|| match &arguments.verb {
        EncryptionVerb::NewKey { file } => {
            let count = counted(KeyRing::add_key(file).map_err(refused)? as u64, "key");
            write_all(&format!(
                "{} has {count}. Keep a copy apart from the data, which is lost without it.\n",
                file.display()
            ))
        }
        EncryptionVerb::Convert { directory, decrypt, if_needed } => {
            let keys = keys()?;
            let target = if *decrypt { None } else { Some(keys) };
            if *if_needed {
                convert_if_needed(directory, keys, target)
            } else {
                convert_all(directory, keys, target)
            }
        }
        EncryptionVerb::Decrypt { file } => decrypt(file, keys()?),
    })
}

fn refused(error: impl ToString) -> CommandError {
    CommandError::Refused(error.to_string())
}

fn decrypt(path: &Path, keys: &KeyRing) -> Result<(), CommandError> {
    let failed = |error| CommandError::file("decrypt", path)(error);
    let mut file = BufReader::new(fs::File::open(path).map_err(failed)?);
    if !is_sealed(file.fill_buf().map_err(failed)?) {
        let text = "it is not encrypted as a whole. Directories have `convert --decrypt`, and backups `photondb restore`";
        return Err(failed(io::Error::other(text)));
    }
    let mut content = BufReader::new(SealedReader::new(&mut file, Some(keys)).map_err(failed)?);
    let mut output = io::stdout().lock();
    while !content.fill_buf().map_err(failed)?.is_empty() {
        output.write_all(content.buffer()).map_err(CommandError::Output)?;
        content.consume(content.buffer().len());
    }
    if !file.fill_buf().map_err(failed)?.is_empty() {
        return Err(failed(io::Error::other("there is data after its end")));
    }
    output.flush().map_err(CommandError::Output)
}

fn convert_all(directory: &Path, keys: &KeyRing, target: Option<&KeyRing>) -> Result<(), CommandError> {
    let name = directory.display();
    if is_copying(directory) || MemberFiles::needs_copy(directory) {
        return Err(refused(format!(
            "the server of {name} must first finish copying the data of its cluster"
        )));
    }
    if !directory.join("data").is_file() {
        return Err(refused(format!("{name} is not a data directory")));
    }
    convert(directory, keys, target, |_| Ok(true))
}

fn convert_if_needed(directory: &Path, keys: &KeyRing, target: Option<&KeyRing>) -> Result<(), CommandError> {
    for engine in engines(directory)? {
        if needs_conversion(&engine, keys, target)? {
            return convert(directory, keys, target, |engine| needs_conversion(engine, keys, target));
        }
    }

    // A conversion may have been interrupted after its last engine, and a joining member has secrets before it has data.
    if MemberFiles::folder(directory).is_dir() {
        let _lock = open_disk(directory, Some(keys))?;
        reseal_secrets(directory, Some(keys), target).map_err(refused)?;
    }
    write_all(&format!("{} has no data to convert\n", directory.display()))
}

fn needs_conversion(engine: &Path, keys: &KeyRing, target: Option<&KeyRing>) -> Result<bool, CommandError> {
    let Err(refusal) = check_encryption_keys(engine, Some(keys)) else { return Ok(target.is_none()) };

    // The data is plain, or belongs to other keys. Only plain data opens without any.
    let disk = open_disk(engine, None)?;
    let options = OpenOptions { background: false, log_keep_bytes: u64::MAX, ..OpenOptions::new(disk) };
    match DiskEngine::open(options) {
        Ok(plain) => {
            plain.close().map_err(conversion_failed(engine))?;
            Ok(target.is_some())
        }
        Err(StorageError::Io { source, .. }) if source.raw_os_error().is_none() => {
            Err(conversion_failed(engine)(refusal))
        }
        Err(error) => Err(conversion_failed(engine)(error)),
    }
}

/// Each engine and each secret is replaced atomically. A server refuses a mixture, and the next conversion accepts it.
fn convert(
    directory: &Path,
    keys: &KeyRing,
    target: Option<&KeyRing>,
    is_selected: impl Fn(&Path) -> Result<bool, CommandError>,
) -> Result<(), CommandError> {
    let name = directory.display();
    if is_copying(directory) {
        // A copy that has begun to replace the data is completed. Another one is dropped, and the server repeats it.
        drop(open_disk(directory, Some(keys))?);
        use_copy::<ClusterError>(directory, |_| Ok(false)).map_err(refused)?;
    }
    let converts_root = directory.join("data").is_file() && is_selected(directory)?;

    // Its lock keeps servers out until the end.
    let root = open_disk(directory, Some(keys))?;
    if converts_root {
        convert_engine(directory, &root, target)?;
    }
    for path in LEFTOVERS.map(|name| directory.join(name)).iter().filter(|path| path.exists()) {
        fs::remove_dir_all(path).map_err(CommandError::file("remove", path))?;
    }
    for engine in engines(directory)? {
        if engine != directory && is_selected(&engine)? {
            convert_engine(&engine, &open_disk(&engine, Some(keys))?, target)?;
        }
    }
    reseal_secrets(directory, Some(keys), target).map_err(refused)?;

    if target.is_none() {
        eprintln!("warning: earlier backups still need the key file");
        return write_all(&format!("Decrypted {name}\n"));
    }
    eprintln!(
        "warning: plain data can remain in earlier backups and dumps, in freed blocks of the disk, and in cold files until the running server has rewritten them"
    );
    let kept = ["backups", "other-versions", SET_ASIDE_FOLDER].map(|name| directory.join(name));
    let kept_of_groups = directory.join(photondb_member::GROUPS_FOLDER).join(SET_ASIDE_FOLDER);
    for path in kept.iter().chain([&kept_of_groups]).filter(|path| path.exists()) {
        eprintln!("warning: {} was not converted", path.display());
    }
    write_all(&format!("Encrypted {name}\n"))
}

/// The folders with a storage engine: the directory itself, and those of its cluster and its groups.
pub(super) fn engines(directory: &Path) -> Result<Vec<PathBuf>, CommandError> {
    let mut folders = vec![directory.to_owned()];
    let mut unvisited = vec![directory.join(photondb_member::GROUPS_FOLDER), MemberFiles::folder(directory)];
    while let Some(folder) = unvisited.pop() {
        // What was set aside may be damaged, and no server opens it.
        if !folder.is_dir() || folder.ends_with(SET_ASIDE_FOLDER) {
            continue;
        }
        for entry in fs::read_dir(&folder).map_err(CommandError::file("list", &folder))? {
            unvisited.push(entry.map_err(CommandError::file("list", &folder))?.path());
        }
        folders.push(folder);
    }

    folders.retain(|folder| folder.join("data").is_file());
    Ok(folders)
}

fn conversion_failed(directory: &Path) -> impl Fn(StorageError) -> CommandError {
    move |error| refused(format!("cannot convert {}: {error}", directory.display()))
}

/// Fails if a server has the directory open.
fn open_disk(directory: &Path, keys: Option<&KeyRing>) -> Result<Arc<dyn Disk>, CommandError> {
    Ok(Arc::new(RealDisk::open_existing(directory, keys).map_err(conversion_failed(directory))?))
}

fn convert_engine(
    directory: &Path,
    disk: &Arc<dyn Disk>,
    target: Option<&KeyRing>,
) -> Result<(), CommandError> {
    let data = directory.join("data");
    let old = fs::metadata(&data).map_err(CommandError::file("open", &data))?;
    photondb_storage::convert(disk, target).map_err(conversion_failed(directory))?;
    // The server's user must be able to use what an administrator has converted. Not all file systems have owners.
    drop(chown(&data, Some(old.uid()), Some(old.gid())));
    drop(fs::set_permissions(&data, old.permissions()));
    Ok(())
}
