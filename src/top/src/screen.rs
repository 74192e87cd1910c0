//! Draws the view. All text from a server is escaped here.

use ratatui::buffer::Buffer;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Style, Stylize};
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::{Row, StatefulWidget, Table, TableState, Tabs, Widget};

use crate::app::{App, Mode, TABS, Tab};
use crate::listing::{Column, Listing};
use crate::snapshot::Snapshot;
use crate::text::{escape, wrap};

/// A list's title and the headings of its columns.
const HEADER_LINES: usize = 2;
const FOOTER_LINES_MAX: usize = 3;

pub(crate) fn draw(app: &mut App, is_waiting: bool, buffer: &mut Buffer) {
    let mut footer_lines = wrap(&footer_text(app, is_waiting), buffer.area.width.into());
    footer_lines.truncate(FOOTER_LINES_MAX);
    let line = Constraint::Length(1);
    let heights = [line, line, Constraint::Fill(1), Constraint::Length(footer_lines.len() as u16)];
    let [header, tabs, body, footer] = Layout::vertical(heights).areas(buffer.area);
    match &app.outage {
        Some(reason) => {
            Line::from(escape(&format!("OUTDATED  {reason}"))).red().bold().render(header, buffer)
        }
        None => summary(&app.snapshot).render(header, buffer),
    }
    let titles = TABS.iter().zip(1..).map(|((_, title), key)| format!("{key} {title}"));
    Tabs::new(titles).select(app.tab as usize).divider("").render(tabs, buffer);
    Text::from_iter(footer_lines).reversed().render(footer, buffer);
    app.visible_rows = visible_rows(body) as isize;
    if let Mode::Detail { text, first_line } = &mut app.mode {
        let lines = wrap(text, body.width.into());
        *first_line = lines.len().saturating_sub(body.height.into()).min(*first_line);
        Text::from_iter(lines.into_iter().skip(*first_line)).render(body, buffer);
    } else if let Some(listing) = app.listing() {
        draw_listing(listing, Some(listing.selected), body, buffer);
    } else {
        draw_overview(&app.snapshot, body, buffer);
    }
}

/// The overview with all of its rows, without colours.
pub(crate) fn plain_overview(snapshot: &Snapshot, width: u16) -> String {
    let lines: usize = snapshot.listings().iter().map(|listing| full_height(listing, width)).sum();
    let mut buffer = Buffer::empty(Rect::new(0, 0, width, lines.try_into().unwrap_or(u16::MAX)));
    draw_overview(snapshot, buffer.area, &mut buffer);
    let mut text = format!("{}\n", summary(snapshot));
    for cells in buffer.content.chunks(width.into()) {
        let mut line = String::new();
        let mut column = 0;
        while let Some(cell) = cells.get(column) {
            line.push_str(cell.symbol());
            column += Span::raw(cell.symbol()).width().max(1);
        }
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

fn summary(snapshot: &Snapshot) -> Line<'static> {
    Line::from(format!("PhotonDB {}", escape(&snapshot.summary))).bold()
}

fn footer_text(app: &App, is_waiting: bool) -> String {
    let keys = match (&app.mode, &app.message) {
        _ if is_waiting => "Waiting for the server  Esc stop waiting",
        (Mode::Search(text), _) => return format!("Go to: {text}_"),
        (Mode::Confirm(job), _) => return format!("End it? (y/n)  {}", job.cells.join("  ")),
        (_, Some(message)) => return message.clone(),
        (Mode::Detail { .. }, None) => "Up/Down scroll  Esc back",
        (Mode::List, None) => match app.tab {
            Tab::Overview => "1-6 or Tab switch the view",
            Tab::Running => "Up/Down select  Enter details  k end the query",
            Tab::Data if app.page.is_some() => {
                "Up/Down/Home/End move  Enter open  / go to key  r reload  Esc back"
            }
            Tab::Data => "Up/Down select  Enter open  / find  r reload",
            Tab::Servers | Tab::Issues | Tab::Slow => "Up/Down select  Enter details",
        },
    };
    format!("{keys}  q quit")
}

fn full_height(listing: &Listing, width: u16) -> usize {
    match &listing.error {
        Some(error) => 1 + wrap(error, width.into()).len(),
        None => HEADER_LINES + listing.entries.len(),
    }
}

fn visible_rows(area: Rect) -> usize {
    usize::from(area.height).saturating_sub(HEADER_LINES).max(1)
}

/// Draws all lists. If they do not fit, the longest are cut.
fn draw_overview(snapshot: &Snapshot, mut area: Rect, buffer: &mut Buffer) {
    let listings = snapshot.listings();
    let mut heights: Vec<usize> = listings.iter().map(|listing| full_height(listing, area.width)).collect();
    for _ in area.height.into()..heights.iter().sum::<usize>() {
        if let Some(longest) = heights.iter_mut().max() {
            *longest -= 1;
        }
    }
    for (listing, height) in listings.into_iter().zip(heights) {
        draw_listing(listing, None, Rect { height: height as u16, ..area }, buffer);
        area.y += height as u16;
    }
}

fn draw_listing(listing: &Listing, selected: Option<usize>, area: Rect, buffer: &mut Buffer) {
    // A list has no title until it has been read.
    if area.is_empty() || listing.title.is_empty() {
        return;
    }
    let count = visible_rows(area);
    let mut title = escape(&listing.title);
    if selected.is_none() && listing.entries.len() > count {
        title.push_str(&format!(" ({count} of {})", listing.entries.len()));
    }
    Line::from(title).cyan().bold().render(Rect { height: 1, ..area }, buffer);
    let body = Rect { y: area.y + 1, height: area.height - 1, ..area };
    if listing.entries.is_empty() {
        Text::from_iter(wrap(listing.error.as_deref().unwrap_or("  none"), area.width.into()))
            .render(body, buffer);
        return;
    }
    let first = selected.map_or(0, |selected| selected / count * count);
    // The last screen of a list is full, too.
    let first = first.min(listing.entries.len().saturating_sub(count));
    let mut state = TableState::new().with_selected(selected.map(|selected| selected - first));
    StatefulWidget::render(table(listing, first, count, area.width), body, buffer, &mut state);
}

fn table(listing: &Listing, first: usize, count: usize, width: u16) -> Table<'static> {
    let mut widths = vec![0; listing.columns.len()];
    let mut row = |cells: Vec<String>| {
        let lines = cells.into_iter().zip(listing.columns).zip(&mut widths).map(|((text, column), width)| {
            let line = Line::from(text);
            *width = line.width().max(*width);
            if matches!(column, Column::Number(_)) { line.right_aligned() } else { line }
        });
        Row::new(lines)
    };
    let headings =
        listing.columns.iter().map(|(Column::Text(name) | Column::Number(name))| (*name).to_owned());
    let header = row(headings.collect()).dim();
    let mut rows = Vec::new();
    for entry in listing.entries.iter().skip(first).take(count) {
        let row = row(entry.cells.iter().map(|cell| escape(cell)).collect());
        rows.push(if entry.is_alarming { row.red() } else { row });
    }
    let width_max = usize::from(width / if widths.len() > 2 { 4 } else { 2 });
    let mut widths: Vec<_> =
        widths.into_iter().map(|width| Constraint::Length(width.min(width_max) as u16)).collect();
    if let (Some(Column::Text(_)), Some(last)) = (listing.columns.last(), widths.last_mut()) {
        *last = Constraint::Fill(1);
    }
    Table::new(rows, widths)
        .header(header)
        .column_spacing(2)
        .highlight_symbol("> ")
        .highlight_spacing(ratatui::widgets::HighlightSpacing::Always)
        .row_highlight_style(Style::new().reversed())
}

#[cfg(test)]
mod tests {
    use photondb_datum::Datum;
    use ratatui::crossterm::event::KeyCode;

    use super::*;
    use crate::listing::Entry;

    #[test]
    fn every_mode_fits_every_size_without_control_characters() {
        let hostile = "\u{1b}[2J\u{9b}\r\n\t日本 ".repeat(9);
        let listing = || {
            let entry =
                Entry { detail: hostile.clone(), ..Entry::new(Datum::Null, vec![hostile.clone(); 2]) };
            Listing::new(&hostile, &[Column::Number("A"), Column::Text("B")], Ok(vec![entry; 30]))
        };
        let issues = Listing::new("Issues", &[], Err(hostile.clone()));
        let snapshot = Snapshot { servers: listing(), jobs: listing(), issues, ..Snapshot::default() };
        let mut app = App { snapshot, outage: Some(hostile.clone()), ..App::default() };
        let [overview, running, end] = ['1', '4', 'k'].map(KeyCode::Char);
        for key in [overview, running, KeyCode::End, KeyCode::Enter, KeyCode::End, KeyCode::Esc, end] {
            app.press(key);
            for width in [0, 1, 2, 7, 80] {
                for height in [0, 1, 3, 4, 5, 6, 24] {
                    let mut buffer = Buffer::empty(Rect::new(0, 0, width, height));
                    draw(&mut app, false, &mut buffer);
                    let text: String = buffer.content.iter().map(|cell| cell.symbol()).collect();
                    assert!(!text.contains(char::is_control));
                    assert!((width, height) != (80, 24) || text.contains(r"\u{1b}[2J"));
                }
            }
        }
    }
}
