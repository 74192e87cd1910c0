//! Writes the pages in Markdown.

use std::collections::BTreeMap;
use std::fmt::Write;

use photondb_reql::TermInfo;
use photondb_reql::text::method_name;

use crate::completion::Completion;
use crate::names::{anchor, camel_case, python_name};
use crate::sample::Sample;
use crate::source::{Block, Chapter, Example, OVERVIEW, OptionText, Reference, Section};
use crate::{Error, python};

const COMPLETION_PATH: &str = "static/src/explorer/reference.json";

impl Reference {
    /// Runs the examples, and returns the contents of all generated files by their paths in the workspace.
    /// The error lists every example that has failed.
    pub fn generate(&self) -> Result<BTreeMap<String, String>, Error> {
        let sample = Sample::open(&self.setup)?;
        let mut writer =
            Writer { reference: self, sample, completion: Completion::default(), failures: Vec::new() };
        let mut files = BTreeMap::new();
        for chapter in &self.chapters {
            let path = match chapter.name {
                OVERVIEW => "docs/reql.md".to_owned(),
                name => format!("docs/reql/{name}.md"),
            };
            files.insert(path, writer.page(chapter)?);
        }
        files.insert(COMPLETION_PATH.to_owned(), writer.completion.json());
        if writer.failures.is_empty() { Ok(files) } else { Err(writer.failures.join("\n").into()) }
    }
}

struct Writer<'a> {
    reference: &'a Reference,
    sample: Sample<'a>,
    completion: Completion,
    failures: Vec<String>,
}

impl Writer<'_> {
    fn page(&mut self, chapter: &Chapter) -> Result<String, Error> {
        let mut parts = Vec::new();
        for section in &chapter.sections {
            let level = if parts.is_empty() { "#" } else { "##" };
            parts.push(format!("{level} {}", section.heading));
            parts.extend(summary(&section.terms));

            self.sample.restore()?;
            let mut first_examples = None;
            for block in &section.blocks {
                parts.push(match block {
                    Block::Text(text) => text.clone(),
                    Block::Options(options) => table(options),
                    Block::Examples(examples) => {
                        let javascript = self.javascript(examples);
                        first_examples.get_or_insert_with(|| javascript.clone());
                        code(&javascript, &self.python(examples))
                    }
                    Block::Setup => setup(&self.reference.setup)?,
                    Block::Index => index(&self.reference.chapters)?,
                });
            }
            self.completion.add(section, &first_examples.unwrap_or_default());
        }
        Ok(parts.join("\n\n") + "\n")
    }

    /// The lines of some examples, each followed by its result.
    fn javascript(&mut self, examples: &[Example]) -> Vec<String> {
        let mut lines = Vec::new();
        for example in examples {
            lines.push(example.query.clone());
            match self.sample.comment(example) {
                Ok(comment) => lines.extend(comment.map(|comment| format!("// {comment}"))),
                Err(error) => self.failures.push(format!("{}: {error}", example.query)),
            }
        }
        lines
    }

    /// The same queries in Python: all of them, or none.
    fn python(&mut self, examples: &[Example]) -> Vec<String> {
        let mut lines = Vec::new();
        for example in examples.iter().filter(|example| example.has_drivers) {
            match example.python.clone().map_or_else(|| python::translate(&example.query), Ok) {
                Ok(line) => lines.push(line),
                Err(error) => self.failures.push(format!("{}: {error}", example.query)),
            }
        }
        if let Some(example) = examples.iter().find(|example| !example.has_drivers && !lines.is_empty()) {
            self.failures.push(format!("{}: needs a paragraph without examples for drivers", example.query));
        }
        lines
    }
}

/// The signatures and summaries of a section's terms.
fn summary(terms: &[&TermInfo]) -> Option<String> {
    match terms {
        [] => None,
        [info] => Some(format!("`{}`{}\n\n{}", info.signature, other_spelling(info), info.doc)),
        _ => {
            let lines: Vec<String> =
                terms.iter().map(|info| format!("* `{}`: {}", info.signature, info.doc)).collect();
            Some(lines.join("\n"))
        }
    }
}

/// The terms above this number are PhotonDB's own, and the official drivers lack them.
const LAST_ID_OF_DRIVERS: u16 = 1000;

fn other_spelling(info: &TermInfo) -> String {
    let name = python_name(info);
    let differs = method_name(info.term).is_some_and(|method| method != name);
    if differs && info.id <= LAST_ID_OF_DRIVERS { format!(" (in Python: `{name}`)") } else { String::new() }
}

fn table(options: &[OptionText]) -> String {
    let mut lines = vec!["| option | default | meaning |".to_owned(), "|---|---|---|".to_owned()];
    for OptionText { name, default, meaning } in options {
        lines.push(format!("| `{}` | {default} | {meaning} |", camel_case(name)));
    }
    lines.join("\n")
}

fn code(javascript: &[String], python: &[String]) -> String {
    let first = format!("```js\n{}\n```", javascript.join("\n"));
    if python.is_empty() { first } else { format!("{first}\n\n```python\n{}\n```", python.join("\n")) }
}

fn setup(queries: &[String]) -> Result<String, Error> {
    let python = queries.iter().map(|query| python::translate(query)).collect::<Result<Vec<_>, _>>()?;
    Ok(code(queries, &python))
}

/// For each family, a table of its terms.
fn index(chapters: &[Chapter]) -> Result<String, Error> {
    let has_terms = |section: &&Section| !section.terms.is_empty();
    let mut tables = Vec::new();
    for chapter in
        chapters.iter().filter(|chapter| chapter.sections.iter().any(|section| has_terms(&section)))
    {
        let mut table = format!("### {}\n\n| term | summary |\n|---|---|", chapter.title());
        for Section { heading, terms, .. } in chapter.sections.iter().filter(has_terms) {
            let summary = match terms[..] {
                [info] => info.doc.to_owned(),
                _ => terms.iter().map(|info| format!("`{}`", info.method)).collect::<Vec<_>>().join(", "),
            };
            write!(table, "\n| [{heading}](reql/{}.md#{}) | {summary} |", chapter.name, anchor(heading))?;
        }
        tables.push(table);
    }
    Ok(tables.join("\n\n"))
}
