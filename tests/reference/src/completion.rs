//! Writes the texts for the explorer's completion as JSON.

use photondb_reql::TermType;
use serde_json::{Value, json};

use crate::names::camel_case;
use crate::source::Section;

/// The members of an object that has the explanation of each term under its method name.
#[derive(Default)]
pub(crate) struct Completion {
    members: Vec<String>,
}

impl Completion {
    /// Adds the terms of a section. `example` has the lines of its first examples, with their results.
    pub fn add(&mut self, section: &Section, example: &[String]) {
        let options: Vec<Value> = section
            .options()
            .map(|option| json!([camel_case(&option.name), option.default, option.meaning]))
            .collect();
        let text: Vec<&str> = section.texts().collect();
        // In alphabetical order, so that the result is the same whether or not `serde_json` sorts fields.
        let explanation = json!({ "example": example.join("\n"), "options": options, "text": text });

        // An object literal shares its method name with `r.object`, and is never proposed.
        for info in section.terms.iter().filter(|info| info.term != TermType::MakeObj) {
            self.members.push(format!("\"{}\": {explanation}", info.method));
        }
    }

    /// The object, with a line for each term.
    pub fn json(&self) -> String {
        format!("{{\n{}\n}}\n", self.members.join(",\n"))
    }
}
