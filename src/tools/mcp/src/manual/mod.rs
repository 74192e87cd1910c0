//! The manual, which the program contains so that it matches its version.

mod search;

pub(crate) use self::search::search;
use crate::{Failure, Output};

/// The name and the Markdown of each page.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));
/// Begins and ends a block of code.
const FENCE: &str = "```";

/// A heading with the lines up to the next one.
struct Section {
    /// The number of `#` before the heading.
    level: usize,
    heading: &'static str,
    /// They begin with that of the heading.
    lines: Vec<&'static str>,
}

impl Section {
    /// The part of a link after `#`.
    fn anchor(&self) -> String {
        anchor(self.heading)
    }
}

fn anchor(heading: &str) -> String {
    let is_kept = |character: &char| character.is_alphanumeric() || matches!(character, '-' | '_');
    heading.to_lowercase().replace(' ', "-").chars().filter(is_kept).collect()
}

fn sections(page: &'static str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut is_code = false;
    for line in page.lines() {
        is_code ^= line.trim_start().starts_with(FENCE);

        // In a block of code, `#` begins a comment.
        let rest = line.trim_start_matches('#');
        let level = line.len() - rest.len();
        if level > 0 && rest.starts_with(' ') && !is_code {
            sections.push(Section { level, heading: rest.trim(), lines: Vec::new() });
        }
        if let Some(section) = sections.last_mut() {
            section.lines.push(line);
        }
    }
    sections
}

fn title(page: &str) -> &str {
    page.lines().find_map(|line| line.strip_prefix("# ")).unwrap_or_default()
}

/// Writes a page, one of its sections, or else the list of pages.
pub(crate) fn read(link: Option<&str>, output: &mut Output) -> Result<(), Failure> {
    let Some(link) = link else {
        PAGES.iter().for_each(|(name, page)| output.push_line(&format!("{name}: {}", title(page))));
        return Ok(());
    };

    let (name, heading) = link.split_once('#').unwrap_or((link, ""));
    let missing = || format!("There is no page `{name}`. Without `page`, read_manual lists the pages.");
    let page = find_page(name).ok_or_else(|| Failure::Message(missing()))?;
    if heading.is_empty() {
        page.lines().for_each(|line| output.push_line(line));
        return Ok(());
    }

    let sections = sections(page);
    let wanted = anchor(heading);
    let mut rest = sections.iter().skip_while(|section| section.anchor() != wanted);
    let Some(first) = rest.next() else {
        let anchors: Vec<String> = sections.iter().map(Section::anchor).collect();
        return Err(Failure::Message(format!("`{name}` has only these sections: {}.", anchors.join(", "))));
    };

    let subsections = rest.take_while(|section| section.level > first.level);
    let lines = std::iter::once(first).chain(subsections).flat_map(|section| &section.lines);
    lines.for_each(|line| output.push_line(line));
    Ok(())
}

/// Also accepts the relative links that the pages have, such as `rules.md` and `../sql.md`.
fn find_page(link: &str) -> Option<&'static str> {
    let stem = link.trim_start_matches("../").trim_start_matches("docs/").trim_end_matches(".md");
    let candidates = [format!("{stem}.md"), format!("guide/{stem}.md")];
    let find = |wanted: &String| PAGES.iter().find(|(name, _)| name == wanted).map(|(_, page)| *page);
    candidates.iter().find_map(find)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_in_code_are_no_headings() {
        let found = sections("# A `b`, c\n```sh\n# comment\n```\n## Second\ntext");
        let found: Vec<_> = found.iter().map(|section| (section.anchor(), section.lines.len())).collect();
        assert_eq!(found, [("a-b-c".to_owned(), 4), ("second".to_owned(), 2)]);
    }
}
