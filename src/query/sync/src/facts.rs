//! What a replica knows about a table, so that its queries and writes mean the same as on the server.

use std::collections::BTreeMap;

use photondb_base::IndexKind;
use photondb_catalog::{Index, IndexOptions, RuleField, Table};
use photondb_datum::{Datum, Object, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{Ast, TermId, TermType, decode_term, encode, print_index_create};
use photondb_table::{Column, ColumnDefault, ColumnType, Declarations, MergeRules};

use crate::message::{known_items, text};

/// What a replica has to know about a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableFacts {
    /// The name of its primary key.
    pub primary_key: Text,
    /// How writes are merged.
    pub merge: MergeRules,
    /// Whether an insert has to bring its key, because the table takes no UUID.
    pub needs_key: bool,
    /// Its columns with their constant defaults. All are nullable, because a rule or a hook may fill them in.
    pub columns: Vec<Column>,
    /// What a replica shows in a new row until the server has filled in these fields.
    pub estimates: BTreeMap<Text, Estimate>,
    /// The columns from which a replica can form the primary key.
    pub key_columns: Vec<Text>,
    /// Its secondary indexes.
    pub indexes: Vec<IndexFacts>,
}

/// What the server will probably store in a field that a new row lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Estimate {
    /// The current time.
    Now,
    /// The current day in UTC.
    Today,
    /// This `uid`.
    User(Text),
}

/// A secondary index of the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexFacts {
    /// Its name.
    pub name: Text,
    /// It is never unique: only the server has all rows.
    pub kind: IndexKind,
    /// Its function in the drivers' JSON.
    pub function: Text,
}

/// To whom a table is described.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// A user who may read the functions of its indexes.
    Privileged,
    /// A user who may not, and so gets no function that could contain a secret.
    Restricted,
}

impl TableFacts {
    /// Those of a table with nothing but a primary key.
    pub fn plain(primary_key: &str) -> Self {
        Self { primary_key: primary_key.into(), ..Self::default() }
    }

    /// Describes a table of the server to the user with this `uid`.
    pub fn of(table: &Table, audience: Audience, uid: Option<&Text>) -> Self {
        let declarations = table.declarations();
        let is_constant = |default: &ColumnDefault| matches!(default, ColumnDefault::Value(_));
        let column = |column: &Column| Column {
            default: column.default.clone().filter(is_constant),
            // Replicas of the last release do not know the type `file`, and only the server can check its values.
            ..Column::new(column.name.clone(), column.column_type.without_files())
        };

        // Only the server fills in an owner or a computed default.
        let owner = table.rules.as_ref().and_then(|stored| stored.rules.owner.as_ref()).map(RuleField::text);
        let is_given =
            |column: &Column| Some(&column.name) != owner && column.default.as_ref().is_none_or(is_constant);
        let can_form_key =
            declarations.key_columns.iter().all(|name| declarations.column(name).is_some_and(is_given));

        let defaults = declarations
            .columns
            .iter()
            .filter_map(|column| Some((column.name.clone(), Estimate::of(column.default.as_ref()?, uid)?)));
        let owned = owner.filter(|name| audience == Audience::Restricted && !name.contains(['.', '[']));
        let owned = owned.cloned().zip(uid.cloned().map(Estimate::User));
        let is_key = |name: &Text| *name == table.primary_key || declarations.key_columns.contains(name);

        Self {
            estimates: defaults.chain(owned).filter(|(name, _)| !is_key(name)).collect(),
            primary_key: table.primary_key.clone(),
            merge: table.sync.merge.clone(),
            needs_key: !declarations.key_holds_uuids(&table.primary_key),
            columns: declarations.columns.iter().map(column).collect(),
            key_columns: if can_form_key { declarations.key_columns.clone() } else { Vec::new() },
            indexes: table.confirmed_indexes().filter_map(|index| IndexFacts::of(index, audience)).collect(),
        }
    }

    /// The declarations of the local table.
    pub(crate) fn declarations(&self) -> Declarations {
        let column = |column: &Column| {
            let is_key = column.name == self.primary_key || self.key_columns.contains(&column.name);
            Column { is_nullable: !is_key, ..column.clone() }
        };
        let mut columns: Vec<_> = self.columns.iter().map(column).collect();
        for column in &mut columns {
            column.default =
                self.estimates.get(&column.name).map(Estimate::to_default).or(column.default.take());
        }
        Declarations { columns, key_columns: self.key_columns.clone(), ..Declarations::default() }
    }

    /// The description that clients get.
    pub fn describe(&self) -> Datum {
        let estimates = self.estimates.iter().map(|(name, estimate)| (name.clone(), estimate.describe()));
        let estimates = (!self.estimates.is_empty()).then(|| ("estimates", Datum::object(estimates)));
        let fields = [
            ("primary_key", Datum::String(self.primary_key.clone())),
            ("merge", self.merge.describe()),
            ("columns", Datum::array(self.columns.iter().map(describe_column))),
            ("key_columns", Datum::array(self.key_columns.iter().cloned().map(Datum::String))),
            ("indexes", Datum::array(self.indexes.iter().map(IndexFacts::describe))),
        ];
        Datum::object(
            fields
                .into_iter()
                .chain(self.needs_key.then_some(("needs_key", Datum::Bool(true))))
                .chain(estimates),
        )
    }

    pub(crate) fn read(record: &Datum) -> Option<Self> {
        let estimates = record.get("estimates");
        let estimates = estimates.iter().filter_map(Datum::as_object).flat_map(Object::iter);
        Some(Self {
            estimates: estimates.filter_map(|(name, it)| Some((name, Estimate::read(&it)?))).collect(),
            primary_key: text(record, "primary_key")?,
            merge: MergeRules::parse(&record.get("merge")?).ok()?,
            needs_key: record.get("needs_key") == Some(Datum::Bool(true)),
            columns: known_items(record, "columns", read_column),
            key_columns: known_items(record, "key_columns", |name| name.as_str().map(Text::from)),
            indexes: known_items(record, "indexes", IndexFacts::read),
        })
    }
}

impl Estimate {
    const NOW: &str = "() => r.now()";
    const TODAY: &str = "() => r.now().date()";

    fn of(default: &ColumnDefault, uid: Option<&Text>) -> Option<Self> {
        match default {
            ColumnDefault::Caller => uid.cloned().map(Self::User),
            ColumnDefault::Function(text) if *text == *Self::NOW => Some(Self::Now),
            ColumnDefault::Function(text) if *text == *Self::TODAY => Some(Self::Today),
            _ => None,
        }
    }

    fn to_default(&self) -> ColumnDefault {
        match self {
            Self::Now => ColumnDefault::Function(Self::NOW.into()),
            Self::Today => ColumnDefault::Function(Self::TODAY.into()),
            Self::User(uid) => ColumnDefault::Value(Datum::String(uid.clone())),
        }
    }

    fn describe(&self) -> Datum {
        match self {
            Self::Now => "now".into(),
            Self::Today => "today".into(),
            Self::User(uid) => Datum::object([("uid", Datum::String(uid.clone()))]),
        }
    }

    fn read(record: &Datum) -> Option<Self> {
        match record.as_str() {
            Some("now") => Some(Self::Now),
            Some("today") => Some(Self::Today),
            _ => text(record, "uid").map(Self::User),
        }
    }
}

fn describe_column(column: &Column) -> Datum {
    let mut fields =
        vec![("name", Datum::String(column.name.clone())), ("type", column.column_type.to_string().into())];
    if let Some(ColumnDefault::Value(value)) = &column.default {
        fields.push(("default", column.column_type.stored_form(value).unwrap_or_else(|_| value.clone())));
    }
    Datum::object(fields)
}

fn read_column(record: &Datum) -> Option<Column> {
    Some(Column {
        default: record.get("default").map(ColumnDefault::Value),
        ..Column::new(text(record, "name")?, ColumnType::parse(&text(record, "type")?).ok()?)
    })
}

impl IndexFacts {
    fn of(index: &Index, audience: Audience) -> Option<Self> {
        let ast = IndexFunction::decode(&index.function).ok()?.function;
        if audience == Audience::Restricted && may_have_secret(&ast) {
            return None;
        }

        let kind = match &index.kind {
            IndexKind::Ordered { multi, .. } => IndexKind::Ordered { multi: *multi, unique: false },
            other => other.clone(),
        };
        let function = String::from_utf8(encode(&ast, ast.root())).ok()?.into();
        Some(Self { name: index.name.clone(), kind, function })
    }

    /// The local index, unless this version cannot read the function.
    pub(crate) fn options(&self) -> Option<IndexOptions> {
        let function =
            IndexFunction { function: decode_term(self.function.as_bytes()).ok()?, kind: self.kind.clone() };
        Some(IndexOptions {
            name: self.name.clone(),
            kind: self.kind.clone(),
            function: function.encode().ok()?.into(),
            query: format!("{}{}", Index::COPY_MARK, print_index_create(&self.name, &function)).into(),
        })
    }

    fn describe(&self) -> Datum {
        let kind: &str = match &self.kind {
            IndexKind::Ordered { .. } => "ordered",
            IndexKind::Geo { .. } => "geo",
            IndexKind::Named(name) => name,
        };
        Datum::object([
            ("name", Datum::String(self.name.clone())),
            ("kind", Datum::from(kind)),
            ("multi", Datum::Bool(self.kind.flags().multi)),
            ("function", Datum::String(self.function.clone())),
        ])
    }

    fn read(record: &Datum) -> Option<Self> {
        let multi = record.get("multi")?.as_bool()?;
        let kind = match text(record, "kind")?.as_str() {
            "ordered" => IndexKind::Ordered { multi, unique: false },
            "geo" => IndexKind::Geo { multi },
            name => IndexKind::Named(name.into()),
        };
        Some(Self { name: text(record, "name")?, kind, function: text(record, "function")? })
    }
}

/// Whether a function has an argument such as a salt: a constant that is no name, number or single character.
fn may_have_secret(ast: &Ast) -> bool {
    let is_opaque = |id: &TermId| match ast.constant(*id) {
        None | Some(Datum::Null | Datum::Bool(_) | Datum::Number(_)) => false,
        Some(Datum::String(text)) => text.len() > 1,
        Some(Datum::Array(elements)) => elements.iter().any(|element| element.as_number().is_none()),
        Some(_) => true,
    };

    // An object as the result names a kind of index, and its constants are options.
    let body = ast.args(ast.root()).last().copied();
    ast.terms().any(|(id, term)| match term {
        TermType::MakeObj | TermType::Object if Some(id) == body => false,
        TermType::Bracket | TermType::GetField | TermType::HasFields | TermType::CoerceTo => {
            ast.args(id).first().is_some_and(is_opaque)
        }
        _ => ast.args(id).iter().chain(ast.optargs(id).iter().map(|(_, option)| option)).any(is_opaque),
    })
}
