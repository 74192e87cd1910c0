//! References to plugins in a syntax tree. Drivers cannot send new terms, so a call is `r.js('plugin:slug.make')`.

use photondb_datum::{Datum, Text};

use crate::{Ast, TermId, TermType};

/// Begins a string that names a function or an analyzer of a plugin.
const PREFIX: &str = "plugin:";
/// The option of a text index that names its analyzer.
const ANALYZER: &str = "analyzer";

/// Whether the argument of `r.js` names a function of a plugin, instead of being a script.
pub fn is_plugin_reference(text: &str) -> bool {
    text.starts_with(PREFIX)
}

impl Ast {
    /// The reference, if a node is `r.js` with a literal that names a function of a plugin.
    pub fn plugin_call(&self, id: TermId) -> Option<&Text> {
        match (self.term_type(id), self.args(id)) {
            (TermType::Javascript, [source]) => self.plugin_reference(*source),
            _ => None,
        }
    }

    /// The references of all calls, and that of the analyzer if this is the function of an index. Each comes with its node.
    pub fn plugin_references(&self) -> impl Iterator<Item = (TermId, &Text)> {
        let calls = self.terms().filter(|(_, term)| *term == TermType::Javascript);
        let literals = calls.filter_map(|(id, _)| self.args(id).first().copied()).chain(self.analyzer());
        literals.filter_map(|id| Some((id, self.plugin_reference(id)?)))
    }

    /// Replaces each of the [references](Self::plugin_references). After an error, the tree is unchanged.
    pub fn map_plugin_references<E>(
        &mut self,
        mut map: impl FnMut(&Text) -> Result<Text, E>,
    ) -> Result<(), E> {
        let mapped = self.plugin_references().map(|(id, reference)| Ok((id, map(reference)?)));
        for (id, reference) in mapped.collect::<Result<Vec<_>, E>>()? {
            self.replace_constant(id, Datum::String(reference));
        }
        Ok(())
    }

    fn plugin_reference(&self, id: TermId) -> Option<&Text> {
        self.constant(id)?.as_text().filter(|text| is_plugin_reference(text))
    }

    /// The field `analyzer` of the object literal that a function of one document returns.
    fn analyzer(&self) -> Option<TermId> {
        self.parameters(self.root()).filter(|parameters| parameters.len() == 1)?;
        let body = *self.args(self.root()).get(1)?;
        let is_analyzer = |pair: &&[TermId]| self.constant(pair[0]).and_then(Datum::as_str) == Some(ANALYZER);
        match self.term_type(body) {
            TermType::MakeObj => self.optarg(body, ANALYZER),
            TermType::Object => self.args(body).chunks(2).find(is_analyzer)?.get(1).copied(),
            _ => None,
        }
    }
}
