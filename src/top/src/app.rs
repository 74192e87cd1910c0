//! The state of the view, and what keys do to it.

use ratatui::crossterm::event::KeyCode;

use crate::browser::{Position, Reply, Request, TableName};
use crate::listing::{Entry, Listing};
use crate::snapshot::Snapshot;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Tab {
    #[default]
    Overview,
    Servers,
    Issues,
    Running,
    Slow,
    Data,
}

/// In the order of their declaration, and of their keys.
pub(crate) const TABS: [(Tab, &str); 6] = [
    (Tab::Overview, "Overview"),
    (Tab::Servers, "Servers"),
    (Tab::Issues, "Issues"),
    (Tab::Running, "Running"),
    (Tab::Slow, "Slow"),
    (Tab::Data, "Data"),
];

#[derive(Default)]
pub(crate) enum Mode {
    #[default]
    List,
    Detail {
        text: String,
        first_line: usize,
    },
    /// The user types a key, or a part of a table's name.
    Search(String),
    /// The user is asked whether to end this job, however the list changes meanwhile.
    Confirm(Entry),
}

#[derive(Default)]
pub(crate) struct App {
    pub tab: Tab,
    pub mode: Mode,
    pub snapshot: Snapshot,
    /// Why the snapshot is outdated.
    pub outage: Option<String>,
    pub tables: Listing,
    pub page: Option<(TableName, Listing)>,
    /// Shown until the next key.
    pub message: Option<String>,
    /// The number of rows that fit on the screen.
    pub visible_rows: isize,
}

impl App {
    pub fn update(&mut self, mut snapshot: Snapshot) {
        snapshot.keep_selections(&self.snapshot);
        self.snapshot = snapshot;
        self.outage = None;
    }

    pub fn receive(&mut self, reply: Reply) {
        match reply {
            Reply::Tables(mut tables) => {
                tables.keep_selection(&self.tables);
                self.tables = tables;
            }
            Reply::Page(table, listing) => self.page = Some((table, listing)),
            Reply::Detail(text) => self.mode = Mode::Detail { text, first_line: 0 },
            Reply::Message(text) => self.message = Some(text),
        }
    }

    /// The list of the current tab. The overview has several.
    pub fn listing(&mut self) -> Option<&mut Listing> {
        Some(match self.tab {
            Tab::Overview => return None,
            Tab::Servers => &mut self.snapshot.servers,
            Tab::Issues => &mut self.snapshot.issues,
            Tab::Running => &mut self.snapshot.jobs,
            Tab::Slow => &mut self.snapshot.slow,
            Tab::Data => self.page.as_mut().map_or(&mut self.tables, |(_, page)| page),
        })
    }

    /// Handles a key, and returns what it needs from the server.
    pub fn press(&mut self, key: KeyCode) -> Option<Request> {
        self.message = None;
        match (std::mem::take(&mut self.mode), key) {
            (Mode::Confirm(job), KeyCode::Char('y')) => Some(Request::EndJob(job.id)),
            (Mode::Confirm(_), _) | (Mode::Search(_), KeyCode::Esc) => None,
            (Mode::Search(text), KeyCode::Enter) => self.search(&text),
            (Mode::Search(mut text), key) => {
                if key == KeyCode::Backspace {
                    text.pop();
                }
                text.extend(key.as_char());
                self.mode = Mode::Search(text);
                None
            }
            (_, KeyCode::Char(digit @ '1'..='6')) => self.open_tab(digit as usize - '1' as usize),
            (_, KeyCode::Tab) => self.open_tab(self.tab as usize + 1),
            (_, KeyCode::BackTab) => self.open_tab(self.tab as usize + TABS.len() - 1),
            (Mode::Detail { .. }, KeyCode::Esc | KeyCode::Left | KeyCode::Enter) => None,
            (Mode::Detail { text, first_line }, key) => {
                self.mode =
                    Mode::Detail { text, first_line: first_line.saturating_add_signed(self.step(key)) };
                None
            }
            (Mode::List, key) if self.tab == Tab::Data => self.browse(key),
            (Mode::List, key) => {
                self.select(key);
                None
            }
        }
    }

    fn open_tab(&mut self, position: usize) -> Option<Request> {
        self.tab = TABS[position % TABS.len()].0;
        (self.tab == Tab::Data && self.page.is_none()).then_some(Request::Tables)
    }

    /// By how many rows a key moves.
    fn step(&self, key: KeyCode) -> isize {
        match key {
            KeyCode::Up => -1,
            KeyCode::Down => 1,
            KeyCode::PageUp => -self.visible_rows,
            KeyCode::PageDown => self.visible_rows,
            KeyCode::Home => isize::MIN,
            KeyCode::End => isize::MAX,
            _ => 0,
        }
    }

    fn select(&mut self, key: KeyCode) {
        let step = self.step(key);
        let Some(listing) = self.listing() else { return };
        listing.move_by(step);
        let Some(entry) = listing.selection().cloned() else { return };
        match key {
            KeyCode::Enter => self.mode = Mode::Detail { text: entry.detail, first_line: 0 },
            KeyCode::Char('k') if self.tab == Tab::Running => self.mode = Mode::Confirm(entry),
            _ => {}
        }
    }

    fn browse(&mut self, key: KeyCode) -> Option<Request> {
        let step = self.step(key);
        match (key, &mut self.page) {
            (KeyCode::Char('/'), _) => {
                self.mode = Mode::Search(String::new());
                None
            }
            (KeyCode::Esc | KeyCode::Left, _) | (KeyCode::Char('r'), None) => {
                self.page = None;
                Some(Request::Tables)
            }
            (KeyCode::Enter, None) => {
                Some(Request::Page(TableName::of(&self.tables.selection()?.id), Position::First))
            }
            (_, None) => {
                self.tables.move_by(step);
                None
            }
            (KeyCode::Enter, Some((table, page))) => {
                Some(Request::Document(table.clone(), page.selection()?.id.clone()))
            }
            (key, Some((table, page))) => Some(Request::Page(table.clone(), move_in_page(page, key, step)?)),
        }
    }

    fn search(&mut self, text: &str) -> Option<Request> {
        if let Some((table, _)) = &self.page {
            return Some(Request::Page(table.clone(), Position::From(table.key(text))));
        }
        let has_text = |entry: &Entry| entry.cells.last().is_some_and(|name| name.contains(text));
        match self.tables.entries.iter().position(has_text) {
            Some(position) => self.tables.selected = position,
            None => self.message = Some("No table has such a name.".to_owned()),
        }
        None
    }
}

/// Moves the selection, or returns the page that a key leads to.
fn move_in_page(page: &mut Listing, key: KeyCode, step: isize) -> Option<Position> {
    let selected = page.selection().map(|entry| entry.id.clone());
    match key {
        KeyCode::Home => Some(Position::First),
        KeyCode::End => Some(Position::Last),
        KeyCode::Char('r') => Some(selected.map_or(Position::First, Position::From)),
        _ if step < 0 && page.selected == 0 => selected.map(Position::Before),
        _ if step > 0 && page.selected + 1 == page.entries.len() => selected.map(Position::After),
        _ => {
            page.move_by(step);
            None
        }
    }
}
