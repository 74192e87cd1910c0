//! Choosing the type of each column, from options, the cells, and the table that receives them.

use std::collections::{HashMap, HashSet};

use super::collisions::{CollisionSearch, Verdict};
use super::column::{Column, Reading};
use super::declared::{DeclaredCells, kind_of};
use super::facts::ColumnFacts;
use super::inference::{Ambiguity, Conventions, short_year_note, time_notes};
use super::meaning::is_redundant;
use super::number::DecimalMark;
use super::precision::keep_values;
use super::records::Record;
use super::spelling::Spellings;
use super::survey::Table;
use crate::declared::DeclaredColumn;
use crate::destination::Destination;
use crate::error::FileError;
use crate::message::{Advice, Message, OptionName, SettingValue, excerpt, limited};
use crate::source::Source;
use crate::value::{ColumnType, TypedColumn};
use crate::{ExportedCells, ReadOptions};

/// Maximum number of names that an error lists.
const NAMES_SHOWN_MAX: usize = 30;

/// A column with the notes about it.
struct Choice {
    column: Column,
    notes: Vec<Message>,
}

/// Everything that decides about types, apart from the cells.
struct Chooser<'a> {
    options: &'a ReadOptions,
    table: &'a Table,
    /// How an export has written the cells, whether or not they were edited.
    cells: Option<&'a ExportedCells>,
    conventions: Conventions,
    given: HashMap<&'a str, ColumnType>,
    /// How columns are read according to the description of an export.
    exported: HashMap<&'a str, Reading>,
}

/// Determines the types of all columns, and the notes about them. `edited` is the format of an
/// exported file before it was edited.
pub fn columns(
    name: &str,
    source: &mut Source,
    table: &Table,
    facts: &[ColumnFacts],
    options: &ReadOptions,
    edited: Option<&ExportedCells>,
) -> Result<(Vec<Column>, Vec<Message>), FileError> {
    check_names(table, options)?;
    let chooser = Chooser::new(table, facts, options, edited);
    let choices = table.names.iter().zip(facts).enumerate().map(|(position, (column, facts))| {
        match table.declared[position].as_ref().filter(|declared| chooser.reads_as(declared, column, facts)) {
            Some(declared) => chooser.declared(declared, column, facts),
            None => chooser.choose(column, facts, table.marks_empty_texts && !table.unused[position]),
        }
    });
    let mut choices = choices
        .collect::<Result<Vec<Choice>, Ambiguity>>()
        .map_err(|Ambiguity { line, message }| FileError::advised(name, line, message))?;
    for (choice, facts) in choices.iter_mut().zip(facts).filter(|(choice, _)| !choice.column.is_given) {
        if let Some(note) = keep_values(name, &mut choice.column, facts, options)? {
            choice.notes = vec![note];
        }
    }
    let searched: Vec<Option<DecimalMark>> =
        choices.iter().zip(facts).map(|(choice, facts)| choice.searched(facts)).collect();
    if searched.iter().any(Option::is_some) {
        let verdicts = search_collisions(name, source, table, searched)?;
        choices.iter_mut().zip(verdicts).for_each(|(choice, verdict)| choice.apply(verdict));
    }
    if let Some(destination) = &options.destination {
        choices.iter_mut().zip(facts).for_each(|(choice, facts)| choice.compare(destination, facts));
    }
    let notes = limited(choices.iter_mut().flat_map(|choice| std::mem::take(&mut choice.notes)));
    Ok((choices.into_iter().map(|choice| choice.column).collect(), notes))
}

/// Fails if a type is given for a column that the table does not have.
fn check_names(table: &Table, options: &ReadOptions) -> Result<(), FileError> {
    if options.types.is_empty() {
        return Ok(());
    }
    let names: HashSet<&str> = table.names.iter().map(String::as_str).chain([TypedColumn::OTHERS]).collect();
    let Some(unknown) = options.types.iter().find(|typed| !names.contains(&*typed.name)) else {
        return Ok(());
    };
    let mut shown: Vec<String> = table.names.iter().take(NAMES_SHOWN_MAX).map(|name| excerpt(name)).collect();
    if table.names.len() > shown.len() {
        shown.push("\u{2026}".to_owned());
    }
    let text = format!("does not fit: the file has no column `{}`, but {}", unknown.name, shown.join(", "));
    Err(FileError::Option { option: OptionName::Types, message: Message::new(text) })
}

fn search_collisions(
    name: &str,
    source: &mut Source,
    table: &Table,
    searched: Vec<Option<DecimalMark>>,
) -> Result<Vec<Verdict>, FileError> {
    let mut search = CollisionSearch::new(searched);
    let mut record = Record::default();
    for pass in [CollisionSearch::remember, CollisionSearch::compare] {
        let mut records =
            table.records(source.open_uncounted().map_err(|error| FileError::reading(name, error))?);
        while table.read_values(&mut records, &mut record)? {
            pass(&mut search, &record);
        }
    }
    Ok(search.finish())
}

impl<'a> Chooser<'a> {
    fn new(
        table: &'a Table,
        facts: &[ColumnFacts],
        options: &'a ReadOptions,
        edited: Option<&'a ExportedCells>,
    ) -> Self {
        let mut conventions = Conventions {
            decimal: options.decimal,
            is_decimal_given: options.decimal.is_some(),
            dates: options.dates,
            separator: table.layout.separator,
            is_export: options.is_export,
        };
        // What a column of text contains says nothing about the numbers and dates of the others.
        let telling = facts.iter().zip(&table.declared).filter(|(_, declared)| {
            declared
                .as_ref()
                .is_none_or(|column| matches!(kind_of(column), ColumnType::Number | ColumnType::Time))
        });
        conventions.learn(&telling.map(|(facts, _)| facts).collect::<Vec<_>>());
        if options.exported.is_some() && !table.is_sheet {
            conventions.decimal.get_or_insert(DecimalMark::Point);
        }
        let cells = options.exported.as_ref().or(edited);
        let mut exported = HashMap::new();
        if let Some(cells) = cells {
            exported.extend(cells.json_columns.iter().map(|name| (name.as_str(), Reading::Json)));
            exported.extend(cells.mixed_columns.iter().map(|name| (name.as_str(), Reading::Literal)));
            exported.extend(cells.text_columns.iter().map(|name| (name.as_str(), Reading::Text)));
        }
        let given = options.types.iter().map(|typed| (typed.name.as_str(), typed.kind)).collect();
        Self { options, table, cells, conventions, given, exported }
    }

    /// Whether the cells are texts of the declared type. Otherwise, they are read as usual and then converted.
    fn reads_as(&self, declared: &DeclaredColumn, name: &str, facts: &ColumnFacts) -> bool {
        let is_given_otherwise = match self.given.get(name) {
            Some(ColumnType::Time) => facts.numbers.either > 0,
            Some(kind) => declared.has_json() && !matches!(kind, ColumnType::Json | ColumnType::Auto),
            None => false,
        };
        let is_written_otherwise = match self.cells {
            Some(cells) if self.table.is_sheet => cells.json_columns.iter().any(|column| column == name),
            Some(cells) => !cells.declared_columns.iter().any(|column| column == name),
            None => false,
        };
        !is_given_otherwise && !is_written_otherwise
    }

    fn declared(
        &self,
        declared: &DeclaredColumn,
        name: &str,
        facts: &ColumnFacts,
    ) -> Result<Choice, Ambiguity> {
        let reading = self.conventions.declared(name, kind_of(declared), facts)?;
        let mut notes = Vec::new();
        if let Reading::Time(order, _) = reading {
            notes.extend(short_year_note(name, facts, order));
        }
        let has_unit =
            matches!(reading, Reading::Number(_)) && facts.values > 0 && facts.with_unit == facts.values;
        let drops_unit = has_unit && (self.given.contains_key(name) || is_redundant(name, &facts.unit));
        notes.extend(
            drops_unit.then(|| Message::new(format!("`{name}` is imported without `{}`", facts.unit))),
        );
        let column = Column {
            name: name.into(),
            reading,
            is_given: true,
            has_nulls: self.options.is_export && self.cells.is_none(),
            unit: if drops_unit { facts.unit.clone() } else { String::new() },
            has_empty_texts: true,
            declared: Some(DeclaredCells {
                column: declared.clone(),
                keeps_blanks: !self.table.has_padded_names(),
                has_text_marks: self.cells.is_some_and(|cells| cells.has_text_marks),
            }),
        };
        Ok(Choice { column, notes })
    }

    fn choose(&self, name: &str, facts: &ColumnFacts, has_empty_texts: bool) -> Result<Choice, Ambiguity> {
        let given = self.given.get(name).or_else(|| self.given.get(TypedColumn::OTHERS)).copied();
        let kind = given.filter(|kind| *kind != ColumnType::Auto);
        let is_inferred = kind.is_none() && (self.given.is_empty() || given.is_some());
        let mut notes = Vec::new();
        let reading = match (kind, self.exported.get(name)) {
            (Some(kind), _) => self.conventions.given(name, kind, facts)?,
            (None, Some(reading)) => *reading,
            (None, None) if self.options.exported.is_some() => Reading::Literal,
            (None, None) if is_inferred && self.options.text_columns.contains(name) => {
                notes.push(Message::new(format!(
                    "`{name}` is text because its type differs between the files"
                )));
                Reading::Text
            }
            (None, None) if is_inferred => {
                let (reading, note) = self.conventions.infer(name, facts)?;
                notes.extend(note);
                notes.extend(missing_cells(name, facts).filter(|_| reading != Reading::Text));
                reading
            }
            (None, None) => {
                if facts.are_numbers() && facts.code.is_none() && facts.rounded.is_none() {
                    let text = format!(
                        "`{name}` contains numbers but is text, because only other columns have types"
                    );
                    let auto = SettingValue::Placeholder("auto,...");
                    notes.push(Message::new(text).with(Advice::new(
                        OptionName::Types,
                        auto,
                        "detect the rest",
                    )));
                }
                Reading::Text
            }
        };
        if let Reading::Time(order, _) = reading {
            notes.extend(time_notes(name, facts, order));
        }
        let column = Column {
            name: name.into(),
            reading,
            is_given: !is_inferred,
            has_nulls: self.options.is_export && is_inferred,
            unit: if facts.with_unit == facts.values { facts.unit.clone() } else { String::new() },
            has_empty_texts,
            declared: None,
        };
        Ok(Choice { column, notes })
    }
}

fn missing_cells(name: &str, facts: &ColumnFacts) -> Option<Message> {
    let sample = facts.missing_sample.as_ref()?;
    let text = format!(
        "`{name}` has {} cells such as `{}` that are imported as missing values, first on line {}",
        facts.missing, sample.text, sample.line
    );
    Some(Message::new(text).with(Advice::keep_text(name)))
}

impl Choice {
    /// The decimal mark of a detected column, if two of its cells may be the same number.
    fn searched(&self, facts: &ColumnFacts) -> Option<DecimalMark> {
        let Reading::Number(mark) = self.column.reading else { return None };
        let may_collide = facts.spellings(mark).is_some_and(Spellings::may_collide);
        (may_collide && !self.column.is_given).then_some(mark)
    }

    fn apply(&mut self, verdict: Verdict) {
        let name = self.column.name.as_str();
        match verdict {
            Verdict::Distinct => {}
            Verdict::Collision(first, second) => {
                let text = format!(
                    "`{name}` is text because `{}` on line {} and `{}` on line {} would be the same number",
                    first.text, first.line, second.text, second.line
                );
                let advice = Advice::column_type(name, ColumnType::Number, "import numbers");
                self.notes = vec![Message::new(text).with(advice)];
                self.column.reading = Reading::Text;
            }
            Verdict::Unknown => {
                let text = format!(
                    "`{name}` has numbers in several spellings, and too many to check that different cells stay different"
                );
                self.notes.push(Message::new(text).with(Advice::keep_text(name)));
            }
        }
    }

    /// Compares the column with the field of the same name. If the keys of a table are strings, those
    /// of the file become strings too. Otherwise, 1 and "1" would be different documents.
    fn compare(&mut self, destination: &Destination, facts: &ColumnFacts) {
        let name = self.column.name.as_str();
        let Some(note) = destination.mismatch(name, self.column.type_name()) else { return };
        if facts.values == 0 || self.column.reading == Reading::Literal || self.column.declared.is_some() {
            return;
        }
        let is_text_there = destination.only_type(name) == Some(ColumnType::String.name());
        if is_text_there && name == destination.primary_key() && !self.column.is_given {
            self.notes = vec![Message::new(format!("`{name}` is text, like the keys in the table"))];
            self.column.reading = Reading::Text;
        } else if is_text_there {
            self.notes.push(note.with(Advice::keep_text(name)));
        } else if facts.are_numbers()
            && facts.code.is_none()
            && facts.rounded.is_none()
            && destination.only_type(name) == Some(ColumnType::Number.name())
        {
            self.notes.push(note.with(Advice::column_type(name, ColumnType::Number, "import numbers")));
        } else {
            self.notes.push(note);
        }
    }
}
