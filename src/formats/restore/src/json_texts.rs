//! The texts of `json` and `jsonb` columns. JSON has no place for them, so a saved document has them in one more field.
//! That also has the spellings of plain decimals that were written with trailing zeros.

use photondb_archive::TableDescription;
use photondb_client::Term;
use photondb_datum::{Datum, Object, Text, packed};
use photondb_reql::TermType;
use photondb_table::{keeping_digits, written_digits};

use crate::server::{items, text};

/// The field of a description with the name of that field.
const JSON_TEXTS: &str = "json_texts";

/// How the documents of a table carry their texts.
#[derive(Clone, Debug)]
pub struct JsonTexts {
    /// Has an object with the results of the built-in functions `jsonText` and `writtenDigits`, by their columns.
    field: Text,
    columns: Vec<String>,
    /// The columns of plain `numeric`. Only known for a table that is being saved.
    decimals: Vec<String>,
}

impl JsonTexts {
    /// For a table that is being saved. `None` if it has no such columns.
    pub fn for_table(table: &TableDescription) -> Option<Self> {
        // A restored table has another id, so the name is in no document yet.
        let field = format!("$json_texts_{}", table.field("id")?.as_str()?);
        let columns = json_columns(table);
        let decimals = columns_of_types(table, &["numeric", "numeric[]"]);
        (!decimals.is_empty() || !columns.is_empty()).then(|| Self {
            field: field.as_str().into(),
            columns,
            decimals,
        })
    }

    /// Whether a table has a `json` column. A server that cannot return texts has kept no zeros of decimals.
    pub fn are_essential(table: &TableDescription) -> bool {
        items(table.field("columns"))
            .iter()
            .any(|column| matches!(text(column, "type").as_deref(), Some("json" | "json[]")))
    }

    /// A query that fails on such a server.
    pub fn probe() -> Term {
        builtin("jsonText", &[0.into()])
    }

    /// For a saved table. `None` if its documents have no texts.
    pub fn saved(table: &TableDescription) -> Option<Self> {
        let field = table.field(JSON_TEXTS)?.as_text()?.clone();
        Some(Self { field, columns: json_columns(table), decimals: Vec::new() })
    }

    /// The description to save with such documents.
    pub fn announce(&self, table: TableDescription) -> TableDescription {
        table.with(JSON_TEXTS, Datum::String(self.field.clone()))
    }

    /// Makes a query return its documents with their texts.
    pub fn select(&self, documents: &Term) -> Term {
        documents.map(Term::function(|row| {
            let read = |column: &str| builtin("jsonText", &[row.field(column).default(Datum::Null)]);
            let texts: Vec<_> = self.columns.iter().map(|column| (column.as_str(), read(column))).collect();
            let mut texts = Term::object(&texts);
            if !self.decimals.is_empty() {
                texts = texts.merge(builtin("writtenDigits", std::slice::from_ref(&row)));
            }
            row.merge(Term::object(&[(self.field.as_str(), texts)]))
        }))
    }

    /// Makes a query return its documents with the spellings of their decimals in the place of the stored forms.
    pub fn select_digits(documents: &Term) -> Term {
        documents.map(Term::function(|row| row.merge(builtin("writtenDigits", std::slice::from_ref(&row)))))
    }

    /// A document of [`select`](Self::select) without its texts.
    pub fn values(&self, document: &Datum) -> Datum {
        document
            .as_object()
            .map_or_else(|| document.clone(), |fields| fields.clone().without(&self.field).into())
    }

    /// The same without only those of some columns.
    pub fn without_columns(&self, document: Datum, columns: &[Text]) -> Datum {
        let Datum::Object(fields) = document else { return document };
        let (false, Some(Datum::Object(texts))) = (columns.is_empty(), fields.get(&self.field)) else {
            return fields.into();
        };
        let texts = columns.iter().fold(texts, |texts, column| texts.without(column));
        fields.with(self.field.clone(), texts.into()).into()
    }

    /// A document of [`select`](Self::select) for replacing another one, whose zeros a stored form would inherit.
    pub fn for_replacing(&self, document: Datum) -> Datum {
        let Datum::Object(mut fields) = document else { return document };
        let texts = fields.get(&self.field).unwrap_or(Datum::Null);
        for column in self.decimals.iter().filter(|column| texts.get(column).is_none()) {
            if let Some(stored) = fields.get(column) {
                fields = fields.with(column.as_str().into(), unpadded(stored));
            }
        }
        fields.into()
    }

    /// Does the same as [`select`](Self::select) to a stored document.
    pub fn detach(&self, document: Datum) -> Datum {
        let digits = written_digits(document.view());
        let Datum::Object(fields) = document else { return document };
        let texts = self
            .columns
            .iter()
            .filter_map(|column| Some((Text::from(column.as_str()), texts_of(&fields.get(column)?))));
        let texts =
            Datum::object(texts.chain(digits.iter().filter_map(Datum::as_object).flat_map(Object::iter)));
        fields.with(self.field.clone(), texts).into()
    }

    /// The spellings of decimals among the texts of a saved document.
    fn digits(&self, texts: &Datum) -> Option<Datum> {
        let is_json = |name: &Text| self.columns.iter().any(|column| column == name.as_str());
        let digits: Vec<_> = texts.as_object()?.iter().filter(|(name, _)| !is_json(name)).collect();
        (!digits.is_empty()).then(|| Datum::object(digits))
    }

    /// The stored form of a saved document, for a writer within the server.
    pub fn attach(&self, document: Datum) -> Datum {
        let Datum::Object(fields) = document else { return document };
        let texts = fields.get(&self.field).unwrap_or(Datum::Null);

        let mut fields = fields.without(&self.field);
        for column in &self.columns {
            if let (Some(value), Some(texts)) = (fields.get(column), texts.get(column)) {
                fields = fields.with(column.as_str().into(), with_texts(value, &texts));
            }
        }
        match self.digits(&texts) {
            Some(digits) => keeping_digits(fields.into(), &digits),
            None => fields.into(),
        }
    }

    /// A term that computes the same. `literal` makes the term for a value.
    pub fn term(&self, document: &Datum, literal: impl Fn(&Datum) -> Term) -> Term {
        let Some(fields) = document.as_object() else { return literal(document) };
        let texts = fields.get(&self.field).unwrap_or(Datum::Null);
        let fields: Vec<_> = fields.iter().filter(|(name, _)| *name != self.field).collect();

        let term = |name: &str, value| match texts.get(name).filter(|texts| !texts.is_null()) {
            Some(texts) => builtin("withJsonText", &[literal(value), literal(&texts)]),
            None => literal(value),
        };
        let row = Term::object(
            &fields.iter().map(|(name, value)| (name.as_str(), term(name, value))).collect::<Vec<_>>(),
        );
        match self.digits(&texts) {
            Some(digits) => builtin("withWrittenDigits", &[row, literal(&digits)]),
            None => row,
        }
    }
}

fn json_columns(table: &TableDescription) -> Vec<String> {
    columns_of_types(table, &["json", "json[]", "jsonb", "jsonb[]"])
}

fn columns_of_types(table: &TableDescription, types: &[&str]) -> Vec<String> {
    let is_wanted = |column: &&Datum| text(column, "type").is_some_and(|name| types.contains(&name.as_str()));
    items(table.field("columns")).iter().filter(is_wanted).filter_map(|column| text(column, "name")).collect()
}

/// A stored decimal, or an array of them, without the zeros that fill its fraction.
fn unpadded(stored: Datum) -> Datum {
    match &stored {
        Datum::Array(elements) => Datum::array(elements.iter().map(unpadded)),
        Datum::String(text) if text.contains('.') => text.trim_end_matches('0').trim_end_matches('.').into(),
        _ => stored,
    }
}

fn builtin(name: &str, arguments: &[Term]) -> Term {
    let function = Term::call(TermType::Javascript, &[format!("builtin:{name}").into()], &[]);
    Term::call(TermType::Funcall, &[&[function][..], arguments].concat(), &[])
}

/// The text of a value, or those of its elements.
fn texts_of(value: &Datum) -> Datum {
    let own = |value: &Datum| str::from_utf8(packed::annotation(value.view())?).ok().map(Datum::string);
    if let Some(text) = own(value) {
        return text;
    }
    let texts: Vec<_> = value.as_array().into_iter().flatten().map(|element| own(&element)).collect();
    if texts.iter().all(Option::is_none) {
        return Datum::Null;
    }
    Datum::array(texts.into_iter().map(|text| text.unwrap_or(Datum::Null)))
}

fn with_texts(value: Datum, texts: &Datum) -> Datum {
    match (&value, texts) {
        (Datum::Array(elements), Datum::Array(texts)) if elements.len() == texts.len() => {
            Datum::array(elements.iter().zip(texts.iter()).map(|(element, text)| with_texts(element, &text)))
        }
        (_, Datum::String(text)) => packed::annotated(value, text.as_bytes()),
        _ => value,
    }
}
