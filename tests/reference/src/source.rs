//! Reads the files with the explanations and the examples.

use std::collections::BTreeMap;
use std::path::Path;

use photondb_reql::{TERMS, TermInfo};

use crate::{Error, names};

/// The chapter that becomes `docs/reql.md`.
pub(crate) const OVERVIEW: &str = "overview";
/// The chapter about the options of a whole query.
pub(crate) const RUN: &str = "run";

/// The explanations and examples of all terms.
#[derive(Debug)]
#[non_exhaustive]
pub struct Reference {
    /// The overview, the options of `run`, and the families.
    pub(crate) chapters: Vec<Chapter>,
    /// The queries that create the tables of the examples.
    pub(crate) setup: Vec<String>,
}

/// A file of texts, which becomes a page.
#[derive(Debug)]
pub(crate) struct Chapter {
    pub name: &'static str,
    /// The first one has the title and the introduction.
    pub sections: Vec<Section>,
}

/// A heading with what follows it.
#[derive(Debug)]
pub(crate) struct Section {
    pub heading: String,
    /// The terms that it explains, if any.
    pub terms: Vec<&'static TermInfo>,
    pub blocks: Vec<Block>,
}

#[derive(Debug)]
pub(crate) enum Block {
    /// A paragraph, list or table in Markdown.
    Text(String),
    Options(Vec<OptionText>),
    Examples(Vec<Example>),
    /// The place for the queries that create the tables.
    Setup,
    /// The place for the index of all terms.
    Index,
}

#[derive(Clone, Debug)]
pub(crate) struct OptionText {
    /// In the server's spelling.
    pub name: String,
    pub default: String,
    pub meaning: String,
}

#[derive(Debug)]
pub(crate) struct Example {
    pub query: String,
    pub outcome: Outcome,
    /// False if the official drivers cannot send it.
    pub has_drivers: bool,
    /// The Python form, if it cannot be derived.
    pub python: Option<String>,
}

/// What is shown below an example.
#[derive(Debug)]
pub(crate) enum Outcome {
    Result,
    Error,
    /// A description, because the result varies or does not end. Only drivers run the query.
    Described(String),
    /// Nothing, because the query needs another program.
    NotRun,
}

/// Options that several terms have, by the key that the chapters use for them.
type SharedOptions = BTreeMap<String, OptionText>;

impl Reference {
    /// Reads the files of a folder.
    pub fn load(folder: &Path) -> Result<Self, Error> {
        Self::read(|name| std::fs::read_to_string(folder.join(name)))
    }

    /// Reads the files that `file` returns by their names.
    pub fn read(file: impl Fn(&str) -> std::io::Result<String>) -> Result<Self, Error> {
        let text = |stem: &str| file(&format!("{stem}.txt")).map_err(|error| format!("{stem}.txt: {error}"));
        let shared = shared_options(&text("options")?)?;
        let setup = text("setup")?.lines().map(str::to_owned).collect();

        let mut stems = vec![OVERVIEW, RUN];
        stems.extend(TERMS.iter().map(|info| names::chapter_of(info.family)));
        stems.dedup();
        let mut chapters = Vec::new();
        for name in stems {
            let sections = sections(&text(name)?, &shared).map_err(|error| format!("{name}.txt: {error}"))?;
            chapters.push(Chapter { name, sections });
        }
        Ok(Self { chapters, setup })
    }
}

impl Chapter {
    pub fn title(&self) -> &str {
        self.sections.first().map_or("", |section| &section.heading)
    }
}

impl Section {
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.blocks.iter().filter_map(|block| match block {
            Block::Text(text) => Some(text.as_str()),
            _ => None,
        })
    }

    pub fn options(&self) -> impl Iterator<Item = &OptionText> {
        self.blocks.iter().flat_map(|block| match block {
            Block::Options(options) => options.as_slice(),
            _ => &[],
        })
    }

    pub fn examples(&self) -> impl Iterator<Item = &Example> {
        self.blocks.iter().flat_map(|block| match block {
            Block::Examples(examples) => examples.as_slice(),
            _ => &[],
        })
    }
}

fn shared_options(text: &str) -> Result<SharedOptions, String> {
    let lines = text.lines().filter(|line| !line.is_empty());
    lines.map(|line| explained_option(line).map(|option| (key_of(line).to_owned(), option))).collect()
}

/// The first column of an option's line: its name, perhaps followed by a colon and a variant.
fn key_of(line: &str) -> &str {
    line.split(" | ").next().unwrap_or_default()
}

fn explained_option(line: &str) -> Result<OptionText, String> {
    match line.split(" | ").map(str::trim).collect::<Vec<_>>()[..] {
        [key, default, meaning] if !default.is_empty() && !meaning.is_empty() => Ok(OptionText {
            name: key.split(':').next().unwrap_or_default().to_owned(),
            default: default.to_owned(),
            meaning: meaning.to_owned(),
        }),
        _ => Err(format!("the option `{}` needs a default and a meaning", key_of(line))),
    }
}

fn sections(text: &str, shared: &SharedOptions) -> Result<Vec<Section>, String> {
    let mut sections: Vec<Section> = Vec::new();
    for paragraph in text.split("\n\n").map(str::trim).filter(|paragraph| !paragraph.is_empty()) {
        if let Some(heading) = paragraph.strip_prefix("# ") {
            sections.push(Section { heading: heading.to_owned(), terms: Vec::new(), blocks: Vec::new() });
        } else if let Some(line) = paragraph.strip_prefix("= ") {
            sections.push(section_of_terms(line)?);
        } else {
            sections.last_mut().ok_or("the title is missing")?.blocks.push(block(paragraph, shared)?);
        }
    }
    Ok(sections)
}

fn section_of_terms(line: &str) -> Result<Section, String> {
    let (list, heading) = match line.split_once(" | ") {
        Some((list, heading)) => (list, heading.to_owned()),
        None => (line, format!("`{line}`")),
    };
    let term = |name: &str| names::term(name).ok_or_else(|| format!("there is no term `{name}`"));
    let terms = list.split(' ').map(term).collect::<Result<_, _>>()?;
    Ok(Section { heading, terms, blocks: Vec::new() })
}

fn block(paragraph: &str, shared: &SharedOptions) -> Result<Block, String> {
    let option = |line: &str| {
        let line = line.trim_start_matches("@ ");
        shared.get(line).cloned().map_or_else(|| explained_option(line), Ok)
    };
    Ok(match paragraph.split(' ').next().unwrap_or_default() {
        "{setup}" => Block::Setup,
        "{index}" => Block::Index,
        "@" => Block::Options(paragraph.lines().map(option).collect::<Result<_, _>>()?),
        ">" | "!" | "?" | "$" => Block::Examples(examples(paragraph)?),
        _ => Block::Text(paragraph.to_owned()),
    })
}

fn examples(paragraph: &str) -> Result<Vec<Example>, String> {
    let mut examples: Vec<Example> = Vec::new();
    for line in paragraph.lines() {
        let (marker, rest) = line.split_once(' ').unwrap_or((line, ""));
        let outcome = match (marker, examples.last_mut()) {
            (">" | "$", _) => Outcome::Result,
            ("!", _) => Outcome::Error,
            ("?", _) => Outcome::NotRun,
            ("//", Some(example)) => {
                example.outcome = Outcome::Described(rest.to_owned());
                continue;
            }
            ("py", Some(example)) => {
                example.python = Some(rest.to_owned());
                continue;
            }
            _ => return Err(format!("`{line}` is not an example")),
        };
        examples.push(Example { query: rest.to_owned(), outcome, has_drivers: marker != "$", python: None });
    }
    Ok(examples)
}
