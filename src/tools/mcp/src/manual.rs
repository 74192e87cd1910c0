//! The answers of the tools that read and search the manual.

use photondb_manual::{Page, anchor, page, pages};

use crate::{Failure, Output};

const RESULTS_MAX: usize = 6;

/// Writes the best passages, each below its link.
pub(crate) fn search(query: &str, output: &mut Output) {
    let found = photondb_manual::search(query);
    if found.is_empty() {
        output.remark("The manual has none of these words. Without `page`, read_manual lists its pages.");
    }
    for passage in found.iter().take(RESULTS_MAX) {
        output.push_line(&format!("## {}\n\n{}\n", passage.link, passage.text));
    }
}

/// Writes a page, one of its sections, or else the list of pages.
pub(crate) fn read(link: Option<&str>, output: &mut Output) -> Result<(), Failure> {
    let Some(link) = link else {
        for page in pages().iter().filter(|page| page.is_about_use()) {
            output.push_line(&format!("{}: {}", page.name, page.title()));
        }
        return Ok(());
    };

    let (name, heading) = link.split_once('#').unwrap_or((link, ""));
    let missing = || format!("There is no page `{name}`. Without `page`, read_manual lists the pages.");
    let page = find_page(name).ok_or_else(|| Failure::Message(missing()))?;
    if heading.is_empty() {
        page.markdown.lines().for_each(|line| output.push_line(line));
        return Ok(());
    }

    let sections = page.sections();
    let wanted = anchor(heading);
    let mut rest = sections.iter().skip_while(|section| section.anchor != wanted);
    let Some(first) = rest.next() else {
        let anchors: Vec<&str> = sections.iter().map(|section| section.anchor.as_str()).collect();
        return Err(Failure::Message(format!("`{name}` has only these sections: {}.", anchors.join(", "))));
    };

    let subsections = rest.take_while(|section| section.level > first.level);
    let lines = std::iter::once(first).chain(subsections).flat_map(|section| &section.lines);
    lines.for_each(|line| output.push_line(line));
    Ok(())
}

/// Also accepts the relative links that the pages have, such as `rules.md` and `../sql.md`.
fn find_page(link: &str) -> Option<&'static Page> {
    let stem = link.trim_start_matches("../").trim_start_matches("docs/").trim_end_matches(".md");
    ["", "guide/", "reql/", "reference/"].iter().find_map(|folder| page(&format!("{folder}{stem}.md")))
}
