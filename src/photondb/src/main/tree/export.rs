//! `photondb tree export`: writes a tree page by page.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use photondb_datum::Datum;
use photondb_tree::{LeafWriter, Path};

use super::namespace::Namespace;
use super::{TreeArguments, is_standard_stream, parse_path, warn};
use crate::command_error::CommandError;
use crate::output::{counted, number};
use crate::progress::Progress;
use crate::transfer::nameless_file::{NamelessFile, exists_already};

/// Arguments of `photondb tree export`.
#[derive(Debug, Args)]
pub struct ExportArguments {
    /// File for the JSON, which appears when it is complete; `-` is the standard output
    file: PathBuf,
    /// The part of the tree to export
    #[arg(long, default_value = "/", value_parser = parse_path)]
    path: Path,
    /// Also write the rules of the tree, to this file
    #[arg(long, value_name = "FILE")]
    rules: Option<PathBuf>,
    /// Write each value on a line of its own
    #[arg(long)]
    pretty: bool,
    /// Succeed although clients write meanwhile, so that the parts of the file show different moments
    #[arg(long)]
    allow_inconsistent: bool,
    /// Replace files that exist
    #[arg(long)]
    overwrite_file: bool,
}

pub(super) fn run(tree: &TreeArguments, arguments: &ExportArguments) -> Result<(), CommandError> {
    if arguments.rules.as_ref() == Some(&arguments.file) {
        return Err(CommandError::Usage("the data and the rules need different files".to_owned()));
    }
    let create = |file| Output::create(file, arguments.overwrite_file);
    let mut data_file = create(arguments.file.as_path())?;
    let mut rules_file = arguments.rules.as_deref().map(create).transpose()?;
    let namespace = tree.open()?;
    let progress = Progress::start(0, tree.quiet);
    let (values, is_consistent) = write_data(&namespace, arguments, &mut data_file, &progress)?;
    if let Some(file) = &mut rules_file {
        let dropped = || CommandError::Refused(format!("the tree {} was dropped", tree.namespace));
        file.write(namespace.rules()?.ok_or_else(dropped)?.as_bytes())?;
    }
    let seconds = progress.finish().1.as_secs_f64();
    let mut has_used_output = false;
    for output in [data_file].into_iter().chain(rules_file) {
        has_used_output |= output.file.is_none();
        output.file.map(|file| file.keep(arguments.overwrite_file)).transpose()?;
    }
    if !is_consistent {
        warn("clients wrote to the tree during the export, so its parts may show different moments");
    }
    if has_used_output {
        return Ok(());
    }
    let (count, file) = (counted(values, "value"), arguments.file.display());
    tree.report(
        &format!(
            "Exported {count} from {} of the tree {} to {file} in {seconds:.1} s",
            arguments.path, tree.namespace
        ),
        &[
            ("values", number(values)),
            ("consistent", is_consistent.into()),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

/// Returns the number of values, and whether all pages show the same moment.
fn write_data(
    namespace: &Namespace,
    arguments: &ExportArguments,
    output: &mut Output<'_>,
    progress: &Progress,
) -> Result<(u64, bool), CommandError> {
    let (mut writer, mut text) = (LeafWriter::new(arguments.pretty), Vec::new());
    let (mut values, mut is_consistent) = (0, true);
    let (mut after, mut sequence) = (None, None);
    loop {
        let page = namespace.leaves(&arguments.path, after.as_ref())?;
        is_consistent &= *sequence.get_or_insert_with(|| page.sequence.clone()) == page.sequence;
        if !is_consistent && !arguments.allow_inconsistent {
            let text =
                "clients wrote to the tree during the export, so its parts would show different moments";
            return Err(CommandError::Refused(text.to_owned()).unfinished(
                "`photondb dump -e tree` saves one moment; --allow-inconsistent exports anyway",
            ));
        }
        if page.has_more && page.leaves.is_empty() {
            let text = "the server has found only rows that are no values; `photondb tree check` counts them";
            return Err(CommandError::Refused(text.to_owned()));
        }
        progress.advance(page.leaves.len() as u64, 1);
        for (path, leaf) in page.leaves {
            values += u64::from(!path.is_priority());
            writer.push(&path, leaf, &mut text);
            after = Some(path);
        }
        if !page.has_more {
            writer.finish(&mut text);
            text.push(b'\n');
            return output.write(&text).map(|()| (values, is_consistent));
        }
        output.write(&text)?;
        text.clear();
    }
}

/// A file, or the standard output.
struct Output<'a> {
    name: &'a std::path::Path,
    file: Option<NamelessFile>,
}

impl<'a> Output<'a> {
    fn create(name: &'a std::path::Path, overwrites: bool) -> Result<Self, CommandError> {
        if is_standard_stream(name) {
            return Ok(Self { name, file: None });
        }
        match name.metadata() {
            Ok(existing) if !existing.is_file() => Err(CommandError::Usage(format!(
                "{} is not a regular file; `-` names the standard output",
                name.display()
            ))),
            Ok(_) if !overwrites => Err(exists_already(name)),
            _ => Ok(Self { name, file: Some(NamelessFile::create(name)?) }),
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), CommandError> {
        let Some(file) = &mut self.file else {
            let mut output = std::io::stdout().lock();
            return output.write_all(bytes).and_then(|()| output.flush()).map_err(CommandError::Output);
        };
        file.file().write_all(bytes).map_err(CommandError::file("write", self.name))
    }
}
