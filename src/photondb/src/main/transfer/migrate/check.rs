//! `migrate --check`: what will differ, what cannot be moved, and how much space the copy needs.

use photondb_catalog::{ADMIN, APP, AUTH_DATABASE};
use photondb_datum::Datum;
use photondb_exec::compatibility::check_patterns;
use photondb_reql::Ast;
use photondb_reql::index_function::{IndexFunction, decode_write_hook};
use photondb_restore::{Denials, TableName, UserReferences};

use super::catalog::{Catalog, Table, items};
use super::endpoint::{Endpoint, Servers, if_visible, unless_fatal};
use super::schema::Schema;
use super::status::warn;
use super::trial::{Finding, Role, Trial};
use super::users::Accounts;
use super::{MigrateArguments, portability, refusal};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::{counted, number};
use crate::printable::printable;
use crate::session::Session;
use crate::transfer::dump::Chosen;
use crate::transfer::flaws::Flaws;

/// Number of documents from which the size of a table is estimated, and on which its functions are tried.
const SAMPLE_DOCUMENTS: u32 = 1_000;
/// Maximum size of those that are kept for the functions.
const SAMPLE_BYTES_MAX: u64 = 16 << 20;
/// What an entry of a tree takes besides its primary key, including a short indexed value.
const ENTRY_BYTES: u64 = 24;
/// Room for the log, for partly filled nodes and for replaced documents.
const SPACE_FACTOR: u64 = 2;

#[derive(Default)]
struct Findings {
    /// What cannot be moved.
    obstacles: Vec<String>,
    /// What will differ.
    notes: Vec<String>,
}

pub(super) fn run(arguments: &MigrateArguments) -> Result<(), CommandError> {
    let mut source = Endpoint::source(arguments)?;
    let mut findings = Findings::default();
    let mut rethinkdb = None;

    let catalog = match Endpoint::destination(arguments) {
        Ok(destination) => {
            let mut servers = Servers::new(source, destination)?;
            let schema = Schema::read(arguments, &mut servers)?;
            findings.examine_destination(arguments, &mut servers, &schema.source)?;
            findings.examine_existing_tables(arguments, &mut servers, &schema)?;
            source = servers.source;
            rethinkdb = Some(servers.destination).filter(Endpoint::is_rethinkdb);
            schema.source
        }
        // The check may decide which machine to get.
        Err(CommandError::Connect { host, port, source: cause }) if cause.is_refused() => {
            findings
                .notes
                .push(format!("no server runs at {host}:{port}, so this check assumes an empty PhotonDB"));
            let choices = arguments.choices()?;
            Chosen::find(&mut source.session, &choices, "--import", &Denials::default())?;
            Catalog::read(&mut source.session, &choices)?
        }
        Err(error) => return Err(error),
    };

    findings.obstacles.extend(catalog.gaps());
    findings.examine_users(arguments, &mut source.session)?;
    let mut sizes = Vec::new();
    for (name, table) in catalog.tables.iter().filter(|(_, table)| table.stores_documents()) {
        findings.examine_table(arguments, name, table);
        let Some(sample) = findings.sample(&mut source, name, table)? else { continue };
        findings
            .obstacles
            .extend(sample.flaws.omissions().iter().map(|text| format!("table {name}: {text}")));
        findings.notes.extend(sample.flaws.replacements().iter().map(|text| format!("table {name}: {text}")));

        let mut functions = functions(arguments, name, table);
        functions.retain(|function| findings.has_valid_patterns(function));
        findings.try_functions(&functions, sample.trial(&mut source, rethinkdb.as_mut(), table))?;
        sizes.push(Size::estimate(name, table, &sample));
    }

    let printed = if arguments.tool.quiet { Ok(()) } else { print(arguments, &sizes, &findings) };
    findings.verdict().and(printed)
}

/// The part of the check that precedes every copy.
pub(super) fn before_copy(
    arguments: &MigrateArguments,
    servers: &mut Servers,
    source: &Catalog,
) -> Result<(), CommandError> {
    let mut findings = Findings::default();
    findings.examine_destination(arguments, servers, source)?;

    // A function can take what RethinkDB lacks from the documents.
    if servers.destination.is_rethinkdb() {
        for (name, table) in &source.tables {
            let functions = functions(arguments, name, table);
            if !functions.is_empty()
                && let Some(sample) = findings.sample(&mut servers.source, name, table)?
            {
                let trial = sample.trial(&mut servers.source, Some(&mut servers.destination), table);
                findings.try_functions(&functions, trial)?;
            }
        }
    }
    findings.notes.iter().for_each(|note| warn(note));
    findings.verdict()
}

impl Findings {
    fn verdict(&self) -> Result<(), CommandError> {
        if self.obstacles.is_empty() {
            return Ok(());
        }
        Err(refusal("these prevent the move", &self.obstacles)
            .unfinished("nothing was written; change them, or choose other tables with --import"))
    }

    fn examine_destination(
        &mut self,
        arguments: &MigrateArguments,
        servers: &mut Servers,
        source: &Catalog,
    ) -> Result<(), CommandError> {
        let wanted = if_visible(Accounts::read(&mut servers.source.session))?;
        let present = if_visible(Accounts::read(&mut servers.destination.session))?;
        if let (Some(wanted), Some(present)) = (&wanted, &present) {
            if wanted.has_password(ADMIN) && !present.has_password(ADMIN) {
                self.notes
                    .push("`admin` has a password at the source, but none at the destination".to_owned());
            }
            let has_owners = |table: &Table| UserReferences::of(&table.description).may_name_anyone();
            if !arguments.users
                && wanted.users.keys().any(|user| ![ADMIN, APP].contains(&user.as_str()))
                && let Some((name, _)) = source.tables.iter().find(|(_, table)| has_owners(table))
            {
                self.obstacles.push(format!(
                    "without --users, the rows of table {name} would go to whoever gets the names of their owners"
                ));
            }
            if arguments.follow && !arguments.users && wanted.users.len() > 1 {
                self.notes.push("users and permissions are only followed with --users".to_owned());
            }
        }

        // A resumed copy may create no table, and must not be stopped by a server that is down.
        if arguments.check
            && let Some(replicas) = arguments.placement.replicas
            && let Some(count) = servers.destination.identity.server_count()
            && replicas as usize > count
        {
            let connected = counted(count as u64, "connected server");
            self.obstacles.push(format!("--replicas is {replicas}, but the destination has {connected}"));
        }

        if servers.destination.is_rethinkdb() {
            self.obstacles.extend(portability::obstacles(source, arguments.no_secondary_indexes));
            if arguments.users
                && let Some(wanted) = wanted
            {
                self.obstacles.extend(wanted.obstacles(source).into_values());
            }
            self.notes.extend(portability::losses(source));
            if source.all_databases.contains(AUTH_DATABASE) {
                self.notes.push(
                    "API keys, accounts and sessions are not copied, because RethinkDB has none".to_owned(),
                );
            }
        }
        Ok(())
    }

    fn examine_existing_tables(
        &mut self,
        arguments: &MigrateArguments,
        servers: &mut Servers,
        schema: &Schema<'_>,
    ) -> Result<(), CommandError> {
        if let Err(error) = schema.check_existing_tables(servers) {
            self.obstacles.push(unless_fatal(error)?);
        }
        if arguments.delete {
            self.notes.extend(
                schema
                    .pairs()
                    .map(|pair| format!("table {} exists, and loses whatever the source lacks", pair.name)),
            );
        }
        self.notes.extend(
            schema
                .orphans()
                .map(|name| format!("table {name} is only at the destination, and --delete drops it")),
        );
        Ok(())
    }

    fn examine_users(
        &mut self,
        arguments: &MigrateArguments,
        source: &mut Session,
    ) -> Result<(), CommandError> {
        let Some(accounts) = if_visible(Accounts::read(source))? else {
            let list = if arguments.users { &mut self.obstacles } else { &mut self.notes };
            list.push("the user of --from-user may not read users and permissions".to_owned());
            return Ok(());
        };
        for user in accounts.users.keys() {
            if user != ADMIN && !arguments.users {
                self.notes.push(format!("user `{user}` and its permissions are only copied with --users"));
            } else if accounts.has_password(user) {
                self.notes
                    .push(format!("the password of user `{user}` cannot be read; set it at the destination"));
            }
        }
        Ok(())
    }

    /// `None` if the table cannot be read.
    fn sample(
        &mut self,
        source: &mut Endpoint,
        name: &TableName,
        table: &Table,
    ) -> Result<Option<Sample>, CommandError> {
        match Sample::read(source, name, table) {
            Ok(sample) => Ok(Some(sample)),
            Err(error) => {
                self.obstacles.push(format!("table {name}: {}", unless_fatal(error)?));
                Ok(None)
            }
        }
    }

    fn has_valid_patterns(&mut self, function: &Function) -> bool {
        let Err(error) = check_patterns(&function.ast) else { return true };
        self.obstacles.push(format!("{} has an invalid pattern: {}", function.subject, error.message));
        false
    }

    fn try_functions(&mut self, functions: &[Function], mut trial: Trial<'_>) -> Result<(), CommandError> {
        for Function { subject, ast, role } in functions {
            match trial.run(ast, *role)? {
                Some(Finding::Obstacle(predicate)) => self.obstacles.push(format!("{subject} {predicate}")),
                Some(Finding::Note(predicate)) => self.notes.push(format!("{subject} {predicate}")),
                None => {}
            }
        }
        Ok(())
    }

    fn examine_table(&mut self, arguments: &MigrateArguments, name: &TableName, table: &Table) {
        let shards = items(&table.config(&["shards"]));
        let replicas =
            shards.iter().map(|shard| items(&field(shard, &["replicas"])).len()).max().unwrap_or(1);
        if (shards.len() > 1 || replicas > 1) && table.config(&["partition"]).is_null() {
            self.notes.push(format!(
                "table {name} has {} with {}; its copy is placed by --shards and --replicas",
                counted(shards.len() as u64, "shard"),
                counted(replicas as u64, "replica"),
            ));
        }

        let hook = table.description.write_hook.as_ref().and_then(Datum::as_binary);
        if let Some(Err(error)) = hook.map(|hook| decode_write_hook(hook)) {
            self.obstacles.push(format!("the write hook of table {name}: {error}"));
        }
        if arguments.no_secondary_indexes {
            return;
        }

        for (index, status) in table.indexes() {
            if let Some(Err(error)) =
                field(&status, &["function"]).as_binary().map(|blob| IndexFunction::decode(blob))
            {
                self.obstacles.push(format!("index `{index}` of table {name}: {error}"));
            } else if field(&status, &["outdated"]).is_truthy() {
                self.notes.push(format!(
                    "index `{index}` of table {name} is outdated; its copy follows the rules of 2.4"
                ));
            }
        }
    }
}

/// The function of an index or a write hook.
struct Function {
    /// What sentences call it.
    subject: String,
    ast: Ast,
    role: Role,
}

/// The functions of a table that are moved, and that do more than return fields.
fn functions(arguments: &MigrateArguments, name: &TableName, table: &Table) -> Vec<Function> {
    let mut functions = Vec::new();
    let hook = table.description.write_hook.as_ref().and_then(Datum::as_binary);
    if let Some(Ok(ast)) = hook.map(|hook| decode_write_hook(hook)) {
        functions.push(Function {
            subject: format!("the write hook of table {name}"),
            ast,
            role: Role::WriteHook,
        });
    }
    if arguments.no_secondary_indexes {
        return functions;
    }

    for (index, status) in table.indexes() {
        if let Some(Ok(stored)) =
            field(&status, &["function"]).as_binary().map(|blob| IndexFunction::decode(blob))
            && stored.fields().is_none()
        {
            let subject = format!("index `{index}` of table {name}");
            functions.push(Function { subject, ast: stored.function, role: Role::Index });
        }
    }
    functions
}

/// The first documents of a table.
#[derive(Default)]
struct Sample {
    /// As many of them as fit into [`SAMPLE_BYTES_MAX`].
    documents: Vec<Datum>,
    count: u64,
    /// What they take with their entries in indexes.
    bytes: u64,
    flaws: Flaws,
}

impl Sample {
    fn read(source: &mut Endpoint, name: &TableName, table: &Table) -> Result<Self, CommandError> {
        let indexes = table.description.indexes.len() as u64;
        let primary_key = &table.description.primary_key;
        let mut sample = Self::default();
        for row in source.session.documents(&name.term().limit(SAMPLE_DOCUMENTS).start())? {
            sample.count += 1;
            let Some(document) = sample.flaws.document(row, primary_key)? else { continue };
            if sample.bytes < SAMPLE_BYTES_MAX {
                sample.documents.push(document.clone());
            }

            let key_bytes = field(&document, &[primary_key]).packed_bytes() as u64;
            sample.bytes += document.packed_bytes() as u64 + (1 + indexes) * (key_bytes + ENTRY_BYTES);
        }
        Ok(sample)
    }

    fn trial<'a>(
        &'a self,
        source: &'a mut Endpoint,
        rethinkdb: Option<&'a mut Endpoint>,
        table: &'a Table,
    ) -> Trial<'a> {
        Trial { source, rethinkdb, documents: &self.documents, primary_key: &table.description.primary_key }
    }
}

/// The estimates for one table.
struct Size {
    table: String,
    documents: u64,
    indexes: u64,
    bytes: u64,
}

impl Size {
    fn estimate(name: &TableName, table: &Table, sample: &Sample) -> Self {
        let mut documents = sample.count;
        if sample.count == u64::from(SAMPLE_DOCUMENTS) {
            documents = table.description.documents_estimate().unwrap_or_default().max(sample.count);
        }
        let bytes = (sample.bytes / sample.count.max(1) * SPACE_FACTOR).saturating_mul(documents);
        Self { table: name.to_string(), documents, indexes: table.description.indexes.len() as u64, bytes }
    }
}

fn print(arguments: &MigrateArguments, sizes: &[Size], findings: &Findings) -> Result<(), CommandError> {
    let megabytes = |bytes: u64| bytes.div_ceil(1_000_000);
    let total = sizes.iter().map(|size| size.bytes).sum();

    let mut lines = Vec::new();
    let mut tables = Vec::new();
    for Size { table, documents, indexes, bytes } in sizes {
        lines.push(format!(
            "{table}: about {}, {}, {} MB",
            counted(*documents, "document"),
            counted(*indexes, "index"),
            megabytes(*bytes)
        ));
        tables.push(Datum::object([
            ("table", table.as_str().into()),
            ("documents", number(*documents)),
            ("indexes", number(*indexes)),
            ("bytes", number(*bytes)),
        ]));
    }
    lines.push(format!("The copy needs about {} MB of disk space on each server.", megabytes(total)));
    lines.extend(findings.notes.iter().map(|note| format!("note: {note}")));
    if findings.obstacles.is_empty() {
        lines.push("Nothing was found that prevents the move.".to_owned());
    }

    arguments.tool.output.report(
        &printable(&lines.join("\n")),
        &[
            ("tables", Datum::array(tables)),
            ("bytes", number(total)),
            ("notes", Datum::array(findings.notes.iter().map(Datum::string))),
            ("obstacles", Datum::array(findings.obstacles.iter().map(Datum::string))),
        ],
    )
}
