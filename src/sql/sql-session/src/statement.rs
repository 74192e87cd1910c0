//! Parsed statements, and a cache of them by their text.

use std::ops::ControlFlow;
use std::sync::{Arc, LazyLock, OnceLock};

use bytes::Bytes;
use photondb_server::RecordedQuery;
use photondb_sql_plan::ast::{self, Visit, Visitor};
use photondb_sql_plan::template::{self, TemplateText};
use photondb_sql_plan::{Administration, Command, CopyOption, Syntax, table_name, with_double_quotes};
use photondb_sql_value::budget::{Reservation, hold, measure};
use photondb_sql_value::{Error, Result, Type, Value, parse_bool};
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer, Whitespace};

use crate::host::SYSTEM_NAMESPACE;

/// Longer texts are parsed and planned on a worker.
pub(crate) const INLINE_TEXT_BYTES_MAX: usize = 2048;
/// Longer statements and their plans are not cached, and jobs show only their size.
pub(crate) const CACHED_TEXT_BYTES_MAX: usize = 16 << 10;
/// Larger syntax trees and plans are not cached. They count towards the memory of queries for as long as they exist.
pub(crate) const CACHED_BYTES_MAX: usize = 4 << 20;
/// Estimated memory of the cached statements, and likewise of the cached plans of a database.
pub(crate) const CACHE_BYTES_MAX: u64 = 32 << 20;
/// Expected number of entries in these caches.
pub(crate) const CACHE_ENTRIES: usize = 1024;

static PARSED: LazyLock<Cache<String, Statement, TreeSize>> =
    LazyLock::new(|| Cache::with_weighter(CACHE_ENTRIES, CACHE_BYTES_MAX, TreeSize));

/// A parsed statement. Clones share it.
#[derive(Clone, Debug)]
pub struct Statement(Arc<Parsed>);

#[derive(Debug)]
struct Parsed {
    text: String,
    offset: usize,
    form: Form,
    effects: Effects,
    job: OnceLock<Bytes>,
    memory: TreeMemory,
}

/// The measured memory of a syntax tree.
#[derive(Clone, Debug, Default)]
struct TreeMemory {
    bytes: usize,
    /// Shared by the statements of one text.
    reservation: Option<Arc<Reservation>>,
}

#[derive(Debug)]
enum Form {
    Tree(Syntax),
    Template(Template),
}

/// The statement that has parameters in place of the literals of another one, with their types and values.
#[derive(Debug)]
pub(crate) struct Template {
    pub(crate) statement: Statement,
    pub(crate) types: Arc<[Type]>,
    pub(crate) values: Vec<Value>,
    /// The other statement with the literals in its tree, once that was needed.
    exact: OnceLock<Statement>,
}

impl Template {
    /// Whether it has values for many rows of an `INSERT`, which all use the same parameters.
    pub(crate) fn has_rows(&self) -> bool {
        self.values.len() > self.types.len()
    }
}

/// What a statement does to rows. It follows from the syntax, so a server without tables knows where to send it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Effects {
    /// `INSERT`, `UPDATE` or `DELETE`, or `SELECT` if it only writes within `WITH`.
    pub(crate) write: Option<&'static str>,
    /// Whether PostgreSQL would lock rows that exist.
    pub(crate) locks_rows: bool,
    /// Whether the client also learns the values of those rows.
    pub(crate) returns_locked_rows: bool,
    /// Whether it has `FOR UPDATE` or `FOR SHARE`.
    pub(crate) has_locking_clause: bool,
    /// Whether it calls a function for advisory locks, or `pg_notify`.
    pub(crate) calls_leader: bool,
    /// Whether it calls a function for advisory locks.
    pub(crate) takes_advisory_locks: bool,
    /// Whether it takes advisory locks that outlast their transaction.
    pub(crate) locks_for_session: bool,
    /// Whether it may leave the session without such locks.
    pub(crate) may_leave_no_locks: bool,
    /// Whether it calls `currval` or `lastval`.
    pub(crate) reads_sequences: bool,
    /// Whether it calls `nextval` or `setval`.
    pub(crate) changes_sequences: bool,
    /// Whether it has writes within `WITH`.
    pub(crate) has_steps: bool,
    /// Whether it calls a function of the temporary schema.
    pub(crate) calls_own_function: bool,
    /// Whether it may call a stored function. Only the host knows what that does.
    pub(crate) calls_routine: bool,
    /// Whether it reads `pg_cursors`.
    pub(crate) reads_cursors: bool,
    /// Whether it is an `UPDATE` of `system.users`.
    pub(crate) updates_users: bool,
}

impl Effects {
    fn add_call(&mut self, function: &ast::ObjectName) {
        let Ok(function) = table_name(function) else { return };
        self.reads_sequences |= matches!(function.name.as_str(), "currval" | "lastval");
        self.changes_sequences |= matches!(function.name.as_str(), "nextval" | "setval");
        let name = function.name.as_str();
        self.calls_own_function |= function.schema.as_deref() == Some(photondb_sql_schema::TEMPORARY_SCHEMA);
        self.calls_routine |= photondb_sql_plan::may_be_routine(&function);
        let tries_lock = name.starts_with("pg_try_advisory_lock");
        self.takes_advisory_locks |= name.starts_with("pg_advisory_") || name.starts_with("pg_try_advisory_");
        self.calls_leader |= self.takes_advisory_locks || name == "pg_notify";
        self.locks_for_session |= tries_lock || name.starts_with("pg_advisory_lock");
        self.may_leave_no_locks |= tries_lock || name.starts_with("pg_advisory_unlock");
    }

    /// Whether it needs a transaction at the leader even if it writes nothing.
    pub(crate) fn needs_transaction(self) -> bool {
        self.has_locking_clause || self.calls_leader || self.has_steps
    }
}

impl Visitor for Effects {
    type Break = ();

    fn pre_visit_expr(&mut self, expression: &ast::Expr) -> ControlFlow<()> {
        if let ast::Expr::Function(function) = expression {
            self.add_call(&function.name);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &ast::TableFactor) -> ControlFlow<()> {
        if let ast::TableFactor::Table { name, args: Some(_), .. } | ast::TableFactor::Function { name, .. } =
            factor
        {
            self.add_call(name);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, name: &ast::ObjectName) -> ControlFlow<()> {
        let last = name.0.last().and_then(ast::ObjectNamePart::as_ident);
        self.reads_cursors |= last.is_some_and(|last| last.value.eq_ignore_ascii_case("pg_cursors"));
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
        let writes = |query: &ast::Query| {
            matches!(*query.body, ast::SetExpr::Insert(_) | ast::SetExpr::Update(_) | ast::SetExpr::Delete(_))
        };
        if query.with.iter().flat_map(|with| &with.cte_tables).any(|table| writes(&table.query)) {
            self.has_steps = true;
            self.write = if writes(query) { self.write } else { Some("SELECT") };
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
        self.locks_rows |= !query.locks.is_empty();
        self.returns_locked_rows |= !query.locks.is_empty();
        self.has_locking_clause |= !query.locks.is_empty();
        ControlFlow::Continue(())
    }

    fn pre_visit_statement(&mut self, statement: &ast::Statement) -> ControlFlow<()> {
        let (command, locks_rows, returns) = match statement {
            ast::Statement::Insert(insert) => ("INSERT", insert.on.is_some(), insert.returning.is_some()),
            ast::Statement::Update(update) => ("UPDATE", true, update.returning.is_some()),
            ast::Statement::Delete(delete) => ("DELETE", true, delete.returning.is_some()),
            _ => return ControlFlow::Continue(()),
        };
        if let ast::Statement::Update(update) = statement
            && let ast::TableFactor::Table { name, .. } = &update.table.relation
        {
            self.updates_users = table_name(name)
                .is_ok_and(|name| name.schema.as_deref() == Some(SYSTEM_NAMESPACE) && name.name == "users");
        }
        self.write = Some(command);
        self.locks_rows |= locks_rows;
        self.returns_locked_rows |= locks_rows && returns;
        ControlFlow::Continue(())
    }
}

impl From<photondb_sql_plan::Statement> for Statement {
    fn from(statement: photondb_sql_plan::Statement) -> Self {
        Self::new(statement, TreeMemory::default())
    }
}

impl Statement {
    fn new(statement: photondb_sql_plan::Statement, memory: TreeMemory) -> Self {
        let mut effects = Effects::default();
        if let Syntax::Data(tree) = &statement.syntax {
            tree.visit(&mut effects).continue_value();
        }
        Self(Arc::new(Parsed {
            text: statement.text,
            offset: statement.offset,
            form: Form::Tree(statement.syntax),
            effects,
            job: OnceLock::new(),
            memory,
        }))
    }

    /// A statement within this one, for a session that keeps it.
    pub(crate) fn part(&self, inner: &photondb_sql_plan::Statement) -> Self {
        Self::new(inner.clone(), self.0.memory.clone())
    }

    /// Parses statements that are separated by semicolons.
    pub(crate) fn parse(text: &str) -> Result<Vec<Self>> {
        let own = text.trim_ascii().trim_end_matches(';');
        let template = if text.len() <= INLINE_TEXT_BYTES_MAX {
            Self::from_template(own, template::extract(own))
        } else {
            Self::from_rows(text, own)?
        };
        template.map_or_else(|| Self::parse_tree(text), |statement| Ok(vec![statement]))
    }

    /// A long `INSERT` of literals, whose syntax tree would cost more than storing its rows. `own` is its part of `text`.
    fn from_rows(text: &str, own: &str) -> Result<Option<Self>> {
        let Some(rows) = template::extract_rows(own) else { return Ok(None) };
        let bytes = rows.values.iter().map(Value::size_bytes).sum();
        let reservation = hold(bytes)?.map(Arc::new);
        let Some(mut statement) = Self::from_template(own, Some(rows)) else { return Ok(None) };
        if let Some(parsed) = Arc::get_mut(&mut statement.0) {
            parsed.offset = text.len() - text.trim_ascii_start().len();
            parsed.memory = TreeMemory { bytes, reservation };
        }
        Ok(Some(statement))
    }

    fn from_template(own: &str, template: Option<TemplateText>) -> Option<Self> {
        let TemplateText { text, types, values } = template?;
        let statement = Self::parse_tree(&text)
            .ok()?
            .pop()
            .filter(|statement| matches!(statement.syntax(), Syntax::Data(_)))?;
        let effects = statement.effects();
        let memory = statement.0.memory.clone();
        let form =
            Form::Template(Template { statement, types: types.into(), values, exact: OnceLock::new() });
        Some(Self(Arc::new(Parsed {
            text: own.to_owned(),
            offset: 0,
            form,
            effects,
            job: OnceLock::new(),
            memory,
        })))
    }

    /// This statement with the literals in its syntax tree.
    pub(crate) fn exact(&self) -> Result<Self> {
        let Some(template) = self.template() else { return Ok(self.clone()) };
        if let Some(known) = template.exact.get() {
            return Ok(known.clone());
        }

        let exact = Self::parse_tree(self.text())?
            .pop()
            .ok_or_else(|| Error::internal("a template has no statement"))?;
        // The cache of statements has the short ones, and counts their memory.
        Ok(if template.has_rows() { template.exact.get_or_init(|| exact).clone() } else { exact })
    }

    /// Parses statements, with the literals in the syntax trees.
    pub(crate) fn parse_tree(text: &str) -> Result<Vec<Self>> {
        if let Some(known) = Self::cached(text) {
            return Ok(vec![known]);
        }
        let (parsed, bytes) = measure(|| photondb_sql_plan::parse(text))?;
        let is_small = parsed.len() == 1 && text.len() <= CACHED_TEXT_BYTES_MAX && bytes <= CACHED_BYTES_MAX;
        let reservation = if is_small { None } else { hold(bytes)?.map(Arc::new) };
        let counted = |statement: photondb_sql_plan::Statement| {
            let share = bytes.saturating_mul(statement.text.len()) / text.len();
            Self::new(
                statement,
                TreeMemory { bytes: if is_small { bytes } else { share }, reservation: reservation.clone() },
            )
        };
        let statements: Vec<_> = parsed.into_iter().map(counted).collect();
        // Definitions are rarely repeated.
        if let [only] = statements.as_slice()
            && is_small
            && !matches!(only.syntax(), Syntax::Definition(_))
            && !has_secrets(only.syntax())
        {
            PARSED.insert(text.to_owned(), only.clone());
        }
        Ok(statements)
    }

    pub(crate) fn cached(text: &str) -> Option<Self> {
        (text.len() <= CACHED_TEXT_BYTES_MAX).then(|| PARSED.get(text)).flatten()
    }

    /// Its text, without the semicolon.
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// The number of characters that the client has sent before its text.
    pub(crate) fn offset(&self) -> usize {
        self.0.offset
    }

    /// Its structure. Literals may appear as parameters.
    pub fn syntax(&self) -> &Syntax {
        match &self.0.form {
            Form::Tree(syntax) => syntax,
            Form::Template(template) => template.statement.syntax(),
        }
    }

    /// Whether it is `COPY FROM` with `FREEZE`, which is for a table that the same transaction has created or truncated.
    pub(crate) fn is_frozen_copy(&self) -> bool {
        let freezes = |option: &CopyOption| {
            option.name == "freeze" && option.values.iter().all(|value| parse_bool(value) == Some(true))
        };
        matches!(self.syntax(), Syntax::Command(Command::CopyFrom(_, _, options)) if options.iter().any(freezes))
    }

    pub(crate) fn administration(&self) -> Option<&Administration> {
        if let Syntax::Command(Command::Administer(statement)) = self.syntax() {
            Some(statement)
        } else {
            None
        }
    }

    pub(crate) fn template(&self) -> Option<&Template> {
        if let Form::Template(template) = &self.0.form { Some(template) } else { None }
    }

    /// Whether a cache may keep it.
    pub(crate) fn is_cacheable(&self) -> bool {
        self.text().len() <= CACHED_TEXT_BYTES_MAX && self.0.memory.reservation.is_none()
    }

    pub(crate) fn effects(&self) -> Effects {
        self.0.effects
    }

    /// Estimated memory of its syntax tree, whose nodes are large.
    pub(crate) fn size_bytes(&self) -> usize {
        tree_bytes(self.text()).max(self.0.memory.bytes)
    }

    /// What it adds to the memory of its owner, in bytes. A larger tree has a reservation of its own.
    pub fn kept_bytes(&self) -> usize {
        self.text().len() + self.0.memory.bytes.min(CACHED_BYTES_MAX)
    }

    /// The form in which jobs and logs get it.
    pub(crate) fn job(&self) -> Bytes {
        let encode = || match outline(self.text()) {
            Some(outline) if has_secrets(self.syntax()) => {
                RecordedQuery::encode_statement(&outline, &outline)
            }
            Some(outline) => RecordedQuery::encode_statement(&outline, self.text()),
            None => {
                let words = format!("(a SQL statement of {} kB)", self.text().len() / 1000);
                RecordedQuery::encode_statement(&words, &words)
            }
        };
        self.0.job.get_or_init(encode).clone()
    }
}

/// Whether the text may contain a password or a credential.
fn has_secrets(syntax: &Syntax) -> bool {
    match syntax {
        Syntax::Command(Command::Administer(statement)) => statement.has_secrets(),
        Syntax::Command(Command::ExecuteAs(_, inner)) => has_secrets(&inner.syntax),
        _ => false,
    }
}

fn tree_bytes(text: &str) -> usize {
    (8 << 10) + text.len() * 48
}

/// The text without comments, and with `?` in place of every value.
pub(crate) fn outline(text: &str) -> Option<String> {
    if text.len() > CACHED_TEXT_BYTES_MAX {
        return None;
    }
    let text = &with_double_quotes(text);
    let mut outline = String::new();
    let mut is_secret = false;
    for token in Tokenizer::new(&PostgreSqlDialect {}, text).tokenize().ok()? {
        let written = token.to_string();
        match &token {
            Token::Whitespace(Whitespace::Space) if outline.ends_with(' ') => continue,
            Token::Whitespace(_) => {
                outline.push(' ');
                continue;
            }
            Token::Word(word) if is_secret && word.quote_style.is_some() => outline.push('?'),
            Token::Word(_) | Token::Placeholder(_) => outline.push_str(&written),
            _ if written.bytes().all(|byte| byte.is_ascii_punctuation() && !b"'\"$".contains(&byte)) => {
                outline.push_str(&written)
            }
            _ => outline.push('?'),
        }
        is_secret = written.eq_ignore_ascii_case("password");
    }
    Some(outline)
}

#[derive(Clone)]
struct TreeSize;

impl Weighter<String, Statement> for TreeSize {
    fn weight(&self, text: &String, statement: &Statement) -> u64 {
        (text.len() + statement.size_bytes()) as u64
    }
}
