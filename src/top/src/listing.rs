//! A list with columns and a selected row.

use photondb_datum::Datum;

/// The heading of a column, and its kind.
#[derive(Clone, Copy)]
pub(crate) enum Column {
    Text(&'static str),
    Number(&'static str),
}

#[derive(Clone)]
pub(crate) struct Entry {
    /// Identifies it while the list changes.
    pub id: Datum,
    pub cells: Vec<String>,
    /// What Enter shows.
    pub detail: String,
    pub is_alarming: bool,
}

impl Entry {
    pub fn new(id: Datum, cells: Vec<String>) -> Self {
        Self { id, cells, detail: String::new(), is_alarming: false }
    }
}

#[derive(Default)]
pub(crate) struct Listing {
    pub title: String,
    pub columns: &'static [Column],
    pub entries: Vec<Entry>,
    /// Why there are no entries.
    pub error: Option<String>,
    pub selected: usize,
}

impl Listing {
    pub fn new(title: &str, columns: &'static [Column], entries: Result<Vec<Entry>, String>) -> Self {
        let error = entries.as_ref().err().cloned();
        Self { title: title.to_owned(), columns, entries: entries.unwrap_or_default(), error, selected: 0 }
    }

    pub fn selection(&self) -> Option<&Entry> {
        self.entries.get(self.selected)
    }

    pub fn move_by(&mut self, rows: isize) {
        self.selected = self.selected.saturating_add_signed(rows).min(self.entries.len().saturating_sub(1));
    }

    /// Selects the same entry as an earlier version of the list, or else the same row.
    pub fn keep_selection(&mut self, earlier: &Self) {
        let same = earlier.selection().and_then(|old| self.entries.iter().position(|new| new.id == old.id));
        self.selected = same.unwrap_or(earlier.selected);
        self.move_by(0);
    }
}
