//! Compares the texts with the table of terms.

use photondb_reql::text::method_name;
use photondb_reql::{GLOBAL_OPTARGS, TERMS, TermInfo};

use crate::names::{self, public};
use crate::source::{RUN, Reference, Section};

impl Reference {
    /// Describes each term or option that lacks an explanation, and each explanation of an option that does not exist.
    pub fn gaps(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        for info in TERMS {
            let chapter = names::chapter_of(info.family);
            let explains = |section: &&Section| section.terms.iter().any(|other| other.term == info.term);
            match self.sections_of(chapter).find(explains) {
                Some(section) => gaps.extend(gaps_of_term(info, section)),
                None => gaps.push(format!("`{}` is missing in {chapter}.txt", names::name(info))),
            }
        }

        // A term's option is explained with its term.
        let is_of_term = |option: &str| TERMS.iter().any(|info| info.optargs.contains(&option));
        let required: Vec<&str> = public(GLOBAL_OPTARGS).filter(|option| !is_of_term(option)).collect();
        let explained: Vec<&str> =
            self.sections_of(RUN).flat_map(Section::options).map(|option| option.name.as_str()).collect();
        gaps.extend(gaps_of_options(RUN, &required, GLOBAL_OPTARGS, &explained));
        gaps
    }

    fn sections_of(&self, name: &'static str) -> impl Iterator<Item = &Section> {
        self.chapters.iter().filter(move |chapter| chapter.name == name).flat_map(|chapter| &chapter.sections)
    }
}

fn gaps_of_term(info: &TermInfo, section: &Section) -> Vec<String> {
    let name = names::name(info);
    let required: Vec<&str> = public(info.optargs).collect();
    let explained: Vec<&str> = section.options().map(|option| option.name.as_str()).collect();
    let mut gaps = gaps_of_options(name, &required, &required, &explained);
    if section.texts().next().is_none() {
        gaps.push(format!("`{name}` has no explanation"));
    }
    if method_name(info.term).is_some() && section.examples().next().is_none() {
        gaps.push(format!("`{name}` has no example"));
    }
    gaps
}

fn gaps_of_options(owner: &str, required: &[&str], allowed: &[&str], explained: &[&str]) -> Vec<String> {
    let missing = required.iter().filter(|option| !explained.contains(option));
    let unknown = explained.iter().filter(|option| !allowed.contains(option));
    let missing = missing.map(|option| format!("the option `{option}` of `{owner}` has no explanation"));
    missing.chain(unknown.map(|option| format!("`{owner}` has no option `{option}`"))).collect()
}
