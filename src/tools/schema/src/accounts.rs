//! The settings of accounts and the templates of mails. They are rows of one table, which the server reads for each request.

use std::collections::BTreeMap;

use photondb_accounts::{AccountError, MailKind, Object, Table, stored};
use photondb_catalog::AUTH_DATABASE;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::TermType;
use photondb_restore::{Server, items, method, names};
use serde_json::{Value, json};

use crate::error::SchemaError;
use crate::files::Source;
use crate::files::toml_text::inline;
use crate::model::Schema;
use crate::plan::Step;

/// What a server has, or those parts that a file names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts {
    pub settings: Object,
    /// The templates by the kind of mail, and then by language.
    pub mails: BTreeMap<String, Object>,
    pub source: Source,
}

impl Schema {
    /// Adds a server's settings of accounts and templates of mails.
    pub fn with_accounts<S: Server>(self, server: &mut S) -> Result<Self, SchemaError<S::Error>> {
        let accounts = Accounts::of_rows(&rows(server)?.unwrap_or_default())?;
        Ok(Self { accounts: Some(accounts), ..self })
    }
}

impl Accounts {
    pub fn is_from_file(&self) -> bool {
        !self.source.file.is_empty()
    }

    fn of_rows<E>(rows: &[Value]) -> Result<Self, SchemaError<E>> {
        let settings = stored::settings_in(row(rows, stored::SETTINGS_ID)).map_err(indescribable)?;
        let mut mails = BTreeMap::new();
        for kind in MailKind::ALL.map(|kind| kind.to_string()) {
            let languages =
                row(rows, &stored::templates_id(&kind)).and_then(|row| row.get("languages")?.as_object());
            mails.insert(kind, languages.cloned().unwrap_or_default());
        }
        Ok(Self { settings, mails, source: Source::default() })
    }

    /// The steps that give a server what this file names. Settings come last, because they can let people in.
    pub fn steps<S: Server>(&self, server: &mut S) -> Result<Vec<Step>, SchemaError<S::Error>> {
        let rows = rows(server)?;
        let has_table = rows.is_some();
        let rows = rows.unwrap_or_default();
        let present = Self::of_rows(&rows)?;

        let mut steps = Vec::new();
        let mut add = |place: &str, action: String, query: Term, details: Vec<String>| {
            if !details.is_empty() {
                let place = Some(format!("{}:{}", self.source.file, self.source.line(place)));
                steps.push(Step { place, details, ..Step::new(&AUTH_DATABASE, action, query) });
            }
        };
        let store = |row: Value| {
            Term::call(TermType::Insert, &[table(), to_datum(&row).into()], &[("conflict", "replace".into())])
        };
        for (kind, templates) in &self.mails {
            let id = stored::templates_id(kind);
            let query = match templates.is_empty() {
                true => method(TermType::Delete, &table().get(id.as_str())),
                false => store(json!({ "id": id, "languages": templates })),
            };
            let details = differences(&present.mails.get(kind).cloned().unwrap_or_default(), templates);
            add(&format!("mails.{kind}"), format!("set the templates of the mail `{kind}`"), query, details);
        }

        let mut before = present.settings;
        before.retain(|key, _| self.settings.contains_key(key));
        let changed =
            stored::settings_row(row(&rows, stored::SETTINGS_ID), &self.settings).map_err(indescribable)?;
        add(
            "",
            "change the settings of accounts".to_owned(),
            store(changed),
            differences(&before, &self.settings),
        );

        if !has_table && !steps.is_empty() {
            steps.insert(0, creation());
        }
        Ok(steps)
    }
}

/// The server adds its other tables when it first needs them.
fn creation() -> Step {
    let unless = |list: Term, name: &str, creation: Term| {
        Term::call(TermType::Branch, &[list.contains(name), Term::object(&[]), creation], &[])
    };
    let database = Term::db(AUTH_DATABASE);
    let name = Table::Settings.name();
    let first = unless(
        Term::call(TermType::DbList, &[], &[]),
        AUTH_DATABASE,
        method(TermType::DbCreate, &AUTH_DATABASE.into()),
    );
    let mut step = Step::new(&AUTH_DATABASE, "create the table of settings", first);
    step.queries.push(unless(database.table_list(), name, database.table_create(name)));
    step
}

fn table() -> Term {
    Term::db(AUTH_DATABASE).table_of(Table::Settings.name())
}

/// The rows with settings and templates, but none with a signing key. `None` if the table is missing.
fn rows<S: Server>(server: &mut S) -> Result<Option<Vec<Value>>, SchemaError<S::Error>> {
    let mut lists = |list: Term, name: &str| {
        names(server, &list).map(|names| names.contains(name)).map_err(SchemaError::Server)
    };
    if !lists(Term::call(TermType::DbList, &[], &[]), AUTH_DATABASE)?
        || !lists(Term::db(AUTH_DATABASE).table_list(), Table::Settings.name())?
    {
        return Ok(None);
    }
    let ids = MailKind::ALL.map(|kind| Term::from(stored::templates_id(&kind.to_string())));
    let query =
        Term::call(TermType::GetAll, &[&[table(), stored::SETTINGS_ID.into()][..], &ids].concat(), &[]);
    let rows = server.run(&query.coerce_to("array")).map_err(SchemaError::Server)?;
    Ok(Some(items(Some(rows)).iter().map(to_json).collect()))
}

fn row<'a>(rows: &'a [Value], id: &str) -> Option<&'a Value> {
    rows.iter().find(|row| row["id"] == id)
}

fn differences(before: &Object, after: &Object) -> Vec<String> {
    let lines = |sign: char, own: &Object, other: &Object| -> Vec<String> {
        let changed = own.iter().filter(|(key, value)| other.get(*key) != Some(value));
        changed.map(|(key, value)| format!("{sign} {key} = {}", inline(&to_datum(value)))).collect()
    };
    [lines('-', before, after), lines('+', after, before)].concat()
}

fn indescribable<E>(error: AccountError) -> SchemaError<E> {
    SchemaError::Indescribable(format!("the settings of accounts: {error}"))
}

pub(crate) fn to_json(value: &Datum) -> Value {
    json::to_string(value).ok().and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
}

pub(crate) fn to_datum(value: &Value) -> Datum {
    json::parse(value.to_string().as_bytes(), ParseLimits::default()).unwrap_or(Datum::Null)
}
