//! `photondb encryption`, and the key file of all other commands.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Subcommand};
use photondb_mesh::{MemberFiles, is_copying, reseal_secrets};
use photondb_seal::{KeyRing, SealedReader, is_sealed};
use photondb_storage::{Disk, RealDisk, StorageError};

use crate::command_error::{self, CommandError};
use crate::output::{counted, write_all};

pub const EXAMPLES: &str = "\
Examples:
  photondb encryption new-key /etc/photondb/keys
  photondb serve --encryption-key-file /etc/photondb/keys
      Encrypt a new data directory. To rotate the key, repeat both commands.
  photondb encryption convert -d photondb_data --encryption-key-file /etc/photondb/keys
      Encrypt the directory of a stopped server.

Keep a copy of the key file apart from the data and its backups. Without it, they are lost.";

const KEY_FILE: &str = "encryption_key_file";
/// The commands that open directories or backups without `--data-dir`.
const USING_KEYS: [&str; 7] = ["serve", "check", "create", "cluster", "backup", "restore", "encryption"];
/// The folders in which a killed server leaves temporary copies of data.
const LEFTOVERS: [&str; 3] = ["query-spill", "cluster/copy", "backups/.restored"];

/// Arguments of `photondb encryption`.
#[derive(Debug, Args)]
pub struct EncryptionArguments {
    #[command(subcommand)]
    verb: EncryptionVerb,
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
    },
    /// Print an encrypted file of `BACKUP DATABASE` or `other-versions`, or the certificate of a member
    Decrypt {
        /// The file
        file: PathBuf,
    },
}

/// Gives the process its keys. Mere clients leave the file alone, because their user may not be allowed to read it.
pub fn install_keys(matches: &ArgMatches) -> Result<(), CommandError> {
    let Some(path) = matches.get_one::<PathBuf>(KEY_FILE) else { return Ok(()) };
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
    KeyRing::read(path).map(KeyRing::install).map_err(refused)
}

/// Runs the command.
pub fn run(arguments: &EncryptionArguments) -> ExitCode {
    let missing =
        || CommandError::Usage("this needs an encryption key: set --encryption-key-file".to_owned());
    let keys = || KeyRing::of_process().ok_or_else(missing);
    command_error::run(|| match &arguments.verb {
        EncryptionVerb::NewKey { file } => {
            let count = counted(KeyRing::add_key(file).map_err(refused)? as u64, "key");
            write_all(&format!(
                "{} has {count}. Keep a copy apart from the data, which is lost without it.\n",
                file.display()
            ))
        }
        EncryptionVerb::Convert { directory, decrypt } => {
            convert(directory, Some(keys()?).filter(|_| !decrypt))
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

/// Each engine and each secret is replaced atomically. A server refuses a mixture, and the next conversion accepts it.
fn convert(directory: &Path, target: Option<&KeyRing>) -> Result<(), CommandError> {
    let name = directory.display();
    if is_copying(directory) || MemberFiles::needs_copy(directory) {
        return Err(refused(format!(
            "the server of {name} must first finish copying the data of its cluster"
        )));
    }
    if !directory.join("data").is_file() {
        return Err(refused(format!("{name} is not a data directory")));
    }
    // Its lock keeps servers out until the end.
    let _disk = convert_engine(directory, target)?;
    for path in LEFTOVERS.map(|name| directory.join(name)).iter().filter(|path| path.exists()) {
        fs::remove_dir_all(path).map_err(CommandError::file("remove", path))?;
    }
    convert_engines_below(&MemberFiles::folder(directory), target)?;
    convert_engines_below(&directory.join(photondb_member::GROUPS_FOLDER), target)?;
    reseal_secrets(directory, target).map_err(refused)?;
    if target.is_none() {
        eprintln!("warning: earlier backups still need the key file");
        return write_all(&format!("Decrypted {name}\n"));
    }
    eprintln!(
        "warning: plain data can remain in earlier backups and dumps, in freed blocks of the disk, and in cold files until `STORAGE COMPACT ALL` has rewritten them"
    );
    for path in
        ["backups", "other-versions"].map(|name| directory.join(name)).iter().filter(|path| path.exists())
    {
        eprintln!("warning: {} was not converted", path.display());
    }
    write_all(&format!("Encrypted {name}\n"))
}

fn convert_engines_below(folder: &Path, target: Option<&KeyRing>) -> Result<(), CommandError> {
    if !folder.is_dir() {
        return Ok(());
    }
    if folder.join("data").is_file() {
        convert_engine(folder, target)?;
    }
    for entry in fs::read_dir(folder).map_err(CommandError::file("list", folder))? {
        convert_engines_below(&entry.map_err(CommandError::file("list", folder))?.path(), target)?;
    }
    Ok(())
}

fn convert_engine(directory: &Path, target: Option<&KeyRing>) -> Result<Arc<dyn Disk>, CommandError> {
    let failed = |error: StorageError| refused(format!("cannot convert {}: {error}", directory.display()));
    let data = directory.join("data");
    let old = fs::metadata(&data).map_err(CommandError::file("open", &data))?;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open_existing(directory).map_err(failed)?);
    photondb_storage::convert(&disk, target).map_err(failed)?;
    // The server's user must be able to use what an administrator has converted. Not all file systems have owners.
    drop(chown(&data, Some(old.uid()), Some(old.gid())));
    drop(fs::set_permissions(&data, old.permissions()));
    Ok(disk)
}
