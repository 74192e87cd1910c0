//! The flags of `photondb index create` for text and vector indexes.

use clap::Args;
use photondb_client::Term;
use photondb_reql::TermType;

/// The flags of other kinds of indexes.
const OTHER_KINDS: [&str; 4] = ["function", "multi", "geo", "unique"];

/// Describes a text or a vector index.
#[derive(Debug, Args)]
pub struct SearchIndexArguments {
    /// Index the words of these fields for full-text search; without a value, of the field with the index's name
    #[arg(long, value_name = "FIELD", num_args = 0..=1, value_delimiter = ',', conflicts_with_all = OTHER_KINDS, conflicts_with = "vector")]
    text: Option<Vec<String>>,
    /// Language of the texts, such as english, so that a word also finds its other forms
    #[arg(long, requires = "text")]
    language: Option<String>,
    /// Index the vectors in this field for similarity search; without a value, in the field with the index's name
    #[arg(long, value_name = "FIELD", conflicts_with_all = OTHER_KINDS, requires = "dimensions")]
    vector: Option<Option<String>>,
    /// Length of the vectors
    #[arg(long, value_name = "NUM", requires = "vector")]
    dimensions: Option<u32>,
    /// Distance of the vectors; cosine by default
    #[arg(long, value_parser = ["cosine", "l2", "dot"], requires = "vector")]
    metric: Option<String>,
}

impl SearchIndexArguments {
    /// The function of the index with this name, if the flags describe one.
    pub fn function(&self, index: &str) -> Option<Term> {
        (self.text.is_some() || self.vector.is_some())
            .then(|| Term::function(|row| self.definition(&row, index)))
    }

    fn definition(&self, row: &Term, index: &str) -> Term {
        let field = |name: &str| Term::call(TermType::Bracket, &[row.clone(), name.into()], &[]);
        let text = self.text.as_deref().map(|names| match names {
            [] => field(index),
            [name] => field(name),
            _ => Term::array(&names.iter().map(|name| field(name)).collect::<Vec<_>>()),
        });
        let settings = [
            ("text", text),
            ("language", self.language.as_deref().map(Term::from)),
            ("vector", self.vector.as_ref().map(|name| field(name.as_deref().unwrap_or(index)))),
            ("dimensions", self.dimensions.map(Term::from)),
            ("metric", self.metric.as_deref().map(Term::from)),
        ];
        Term::object(
            &settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect::<Vec<_>>(),
        )
    }
}
