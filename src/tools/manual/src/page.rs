//! Pages and their sections.

/// Sorted by name.
static PAGES: &[Page] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));
/// How the names of the index and of the pages about the code begin.
const NOT_ABOUT_USE: [&str; 5] = ["ARCHITECTURE.md", "README.md", "decisions/", "dependencies.md", "format"];
/// Begins and ends a block of code.
pub(crate) const FENCE: &str = "```";

/// A file of the manual.
#[derive(Debug)]
#[non_exhaustive]
pub struct Page {
    /// Its path in `docs`, such as `guide/start.md`.
    pub name: &'static str,
    /// Its text.
    pub markdown: &'static str,
}

/// A heading with the lines up to the next one.
#[derive(Debug)]
#[non_exhaustive]
pub struct Section {
    /// The number of `#` before the heading.
    pub level: usize,
    /// The heading, as Markdown.
    pub heading: &'static str,
    /// The part of a link after `#`.
    pub anchor: String,
    /// They begin with that of the heading.
    pub lines: Vec<&'static str>,
}

/// All pages, sorted by name.
pub fn pages() -> &'static [Page] {
    PAGES
}

/// The page with exactly this name.
pub fn page(name: &str) -> Option<&'static Page> {
    PAGES.iter().find(|page| page.name == name)
}

/// The anchor that GitHub gives the first heading with this text.
pub fn anchor(heading: &str) -> String {
    let is_kept = |character: &char| character.is_alphanumeric() || matches!(character, '-' | '_');
    heading.to_lowercase().replace(' ', "-").chars().filter(is_kept).collect()
}

impl Page {
    /// Its first heading.
    pub fn title(&self) -> &'static str {
        self.markdown.lines().find_map(|line| line.strip_prefix("# ")).unwrap_or_default()
    }

    /// Whether it explains how to use the database, and not how that is built. Only such pages are searched.
    pub fn is_about_use(&self) -> bool {
        !NOT_ABOUT_USE.iter().any(|start| self.name.starts_with(start))
    }

    /// Its sections of all levels, in their order.
    pub fn sections(&self) -> Vec<Section> {
        let mut sections: Vec<Section> = Vec::new();
        let mut is_code = false;
        for line in self.markdown.lines() {
            is_code ^= line.trim_start().starts_with(FENCE);

            // In a block of code, `#` begins a comment.
            let rest = line.trim_start_matches('#');
            let level = line.len() - rest.len();
            if level > 0 && rest.starts_with(' ') && !is_code {
                let heading = rest.trim();
                let anchor = unused_anchor(heading, &sections);
                sections.push(Section { level, heading, anchor, lines: Vec::new() });
            }
            if let Some(section) = sections.last_mut() {
                section.lines.push(line);
            }
        }
        sections
    }
}

/// A heading that repeats gets a number, as on GitHub.
fn unused_anchor(heading: &str, earlier: &[Section]) -> String {
    let plain = anchor(heading);
    let mut candidate = plain.clone();
    let mut number = 0;
    while earlier.iter().any(|section| section.anchor == candidate) {
        number += 1;
        candidate = format!("{plain}-{number}");
    }
    candidate
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outline(markdown: &'static str) -> Vec<(String, usize)> {
        let sections = Page { name: "page.md", markdown }.sections();
        sections.into_iter().map(|section| (section.anchor, section.lines.len())).collect()
    }

    #[test]
    fn comments_in_code_are_no_headings() {
        let found = outline("# A `b`, c\n```sh\n# comment\n```\n## Second\ntext");
        assert_eq!(found, [("a-b-c".to_owned(), 4), ("second".to_owned(), 2)]);
    }

    #[test]
    fn repeated_headings_are_numbered() {
        let found = outline("# Limits\n## Limits\n## Limits");
        assert_eq!(found, [("limits".to_owned(), 1), ("limits-1".to_owned(), 1), ("limits-2".to_owned(), 1)]);
    }

    #[test]
    fn pages_of_all_folders_are_contained() {
        for (name, is_about_use) in
            [("sql.md", true), ("guide/start.md", true), ("decisions/README.md", false)]
        {
            assert_eq!(page(name).map(Page::is_about_use), Some(is_about_use), "{name}");
        }
    }
}
