//! Everything that the writes of a table must observe, and its stored form.

use photondb_base::TableId;
use photondb_datum::{Datum, Object, Text};

use super::parse::{self, DeclarationError, DeclaringTable, ReferencedTable};
use super::{Declarations, ForeignKey, TableName};
use crate::error::RowError;

/// The declarations that concern the writes of a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DeclarationLayout {
    /// The declarations that all documents meet.
    pub current: Declarations,
    /// Those that replace them if the existing documents turn out to meet them. Meanwhile, writes must meet both.
    pub proposed: Option<Declarations>,
    /// The foreign keys that refer to the table, including its own and proposed ones.
    pub referrers: Vec<Referrer>,
    /// How often columns were added, removed or renamed in the documents themselves.
    pub revision: u64,
    /// Fields that belong to an unfinished change of columns. They will be removed, unless that change declares them.
    pub leftovers: Vec<Text>,
    /// The last names that columns have lost by a renaming or a removal. Old clients still write to them.
    pub former_columns: Vec<Text>,
}

impl DeclarationLayout {
    /// Fails if a row gives a value to a column that no longer exists, where no reader would look for it.
    pub(crate) fn check_former_columns(&self, old: &Datum, row: &Object) -> Result<(), RowError> {
        let is_declared =
            |name: &Text| self.proposed.iter().chain([&self.current]).any(|it| it.column(name).is_some());
        let is_lost = |name: &&Text| {
            row.get(name).is_some_and(|value| !value.is_null() && Some(value) != old.get(name))
                && !is_declared(name)
        };
        match self.former_columns.iter().find(is_lost) {
            Some(name) => Err(RowError::new(format!("The field `{name}` has been renamed or removed."))),
            None => Ok(()),
        }
    }
}

/// A foreign key, as the table that it refers to knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Referrer {
    /// The table that declares it.
    pub table: TableId,
    /// The name of that table. Only used in messages.
    pub table_name: Text,
    /// The key.
    pub key: ForeignKey,
}

impl DeclarationLayout {
    /// The current declarations, and then the proposed ones.
    pub fn in_force(&self) -> impl Iterator<Item = &Declarations> {
        std::iter::once(&self.current).chain(&self.proposed)
    }

    /// The foreign keys that writes must observe. One that is current and proposed occurs twice.
    pub fn foreign_keys(&self) -> impl Iterator<Item = &ForeignKey> {
        self.in_force().flat_map(|declarations| &declarations.foreign_keys)
    }

    /// The names of the current and the proposed columns of files, each once.
    pub fn file_columns(&self) -> Vec<Text> {
        let columns = self.in_force().flat_map(Declarations::file_columns);
        let mut names: Vec<_> = columns.map(|column| column.name.clone()).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Whether its writes need SQL, for triggers or for constraints.
    pub fn runs_sql(&self) -> bool {
        self.in_force().any(Declarations::runs_sql)
    }

    /// Whether it can refuse or change a write.
    pub fn concerns_writes(&self) -> bool {
        !self.referrers.is_empty()
            || self.runs_sql()
            || self
                .in_force()
                .any(|known| known.table_type.is_some() || !known.beyond(&Declarations::NONE).is_empty())
    }

    /// The stored form, in which ids stand for the names of tables.
    pub fn encode(&self) -> Datum {
        let declarations = |declarations: &Declarations| Datum::object(declarations.describe(&id_as_name));
        let referrer = |referrer: &Referrer| {
            Datum::object([
                ("table", Datum::string(referrer.table.to_string())),
                ("table_name", Datum::String(referrer.table_name.clone())),
                ("key", referrer.key.describe(id_as_name(referrer.key.table))),
            ])
        };
        let mut fields = vec![
            ("current", declarations(&self.current)),
            ("proposed", self.proposed.as_ref().map_or(Datum::Null, declarations)),
            ("referrers", Datum::array(self.referrers.iter().map(referrer))),
        ];
        if self.revision > 0 || !self.leftovers.is_empty() {
            fields.push(("revision", Datum::Number(self.revision as f64)));
            fields.push(("leftovers", Datum::array(self.leftovers.iter().cloned().map(Datum::String))));
        }
        if !self.former_columns.is_empty() {
            fields.push((
                "former_columns",
                Datum::array(self.former_columns.iter().cloned().map(Datum::String)),
            ));
        }
        Datum::object(fields)
    }

    /// Reads the result of [`DeclarationLayout::encode`].
    pub fn decode(record: &Datum) -> Option<Self> {
        // They were checked against their table when they were set.
        let table = DeclaringTable { id: TableId(0), primary_key: Text::empty(), find: &name_as_id };
        let declarations = |settings: Datum| Declarations::read(&settings, &table).ok();
        let referrer = |record: Datum| {
            Some(Referrer {
                table: TableId::parse(record.get("table")?.as_str()?)?,
                table_name: record.get("table_name")?.as_text()?.clone(),
                key: parse::foreign_key(String::new(), &record.get("key")?, &table, &[]).ok()?,
            })
        };
        let names = |field| match record.get(field) {
            Some(names) => names.as_array()?.iter().map(|name| name.as_text().cloned()).collect(),
            None => Some(Vec::new()),
        };
        Some(Self {
            current: declarations(record.get("current")?)?,
            proposed: match record.get("proposed")? {
                Datum::Null => None,
                proposed => Some(declarations(proposed)?),
            },
            referrers: record.get("referrers")?.as_array()?.iter().map(referrer).collect::<Option<_>>()?,
            revision: record.get("revision").map_or(Some(0.0), |revision| revision.as_number())? as u64,
            leftovers: names("leftovers")?,
            former_columns: names("former_columns")?,
        })
    }
}

impl Declarations {
    /// Checks declarations that were not [parsed](Self::parse) by the same rules.
    pub fn checked(&self, id: TableId, primary_key: &Text) -> Result<Self, DeclarationError> {
        let table = DeclaringTable { id, primary_key: primary_key.clone(), find: &name_as_id };
        Self::parse(&Datum::object(self.describe(&id_as_name)), &table)
    }
}

fn name_as_id(name: &TableName) -> Result<ReferencedTable, String> {
    let id = TableId::parse(&name.table).ok_or_else(String::new)?;
    Ok(ReferencedTable { id, primary_columns: Vec::new() })
}

fn id_as_name(table: TableId) -> TableName {
    TableName { database: None, table: table.to_string().into() }
}
