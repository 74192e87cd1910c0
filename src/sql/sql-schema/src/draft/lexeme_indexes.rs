//! Indexes on `tsvector`. ReQL reads the stored vectors and computes the texts, and the index finds their lexemes.
//!
//! Such an index only finds candidates. So weights do not matter to it, and a partial one may list all rows.

use photondb_sql_plan::{Expr, ExprKind};
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::Draft;
use super::computed::calls_routine;
use crate::compile::Compiler;
use crate::notes::{IndexMethod, IndexNote};

/// The kind of these indexes in ReQL.
pub(super) const LEXEMES: &str = "lexemes";

impl Draft<'_> {
    /// Decides whether an index with a method of PostgreSQL lists lexemes. If so, returns the body of its function.
    pub(super) fn lexeme_value(
        &self,
        name: &str,
        note: &mut IndexNote,
        parts: &[Expr],
    ) -> Result<Option<String>> {
        let is_inverted = matches!(note.access_method.as_deref(), Some("gin" | "gist"));
        if !is_inverted || !matches!(note.method, IndexMethod::Empty | IndexMethod::Lexemes) {
            return Ok(None);
        }

        note.method = IndexMethod::Empty;
        let mut compiler = Compiler::new(self.host, "an index", &self.table.columns);
        let mut sources = Vec::new();
        let mut vectors = parts.iter().filter(|part| part.ty.is(Kind::Tsvector));
        let reason = match vectors.try_for_each(|vector| add_sources(vector, &mut compiler, &mut sources)) {
            Err(error) if error.state() == SqlState::FEATURE_NOT_SUPPORTED => error.to_string(),
            Err(error) => return Err(error),
            Ok(()) if compiler.can_fail => "its expression can fail".to_owned(),
            Ok(()) if sources.is_empty() => "its access method is missing".to_owned(),
            Ok(()) => {
                note.method = IndexMethod::Lexemes;
                return Ok(Some(format!("({{{LEXEMES}: [{}]}})", sources.join(", "))));
            }
        };
        // Without its entries, queries are slower, and give the same results.
        self.host.notice(format!("index \"{name}\" has no entries and speeds nothing up, because {reason}"));
        Ok(None)
    }
}

/// Appends terms that have at least the lexemes of a vector.
fn add_sources(vector: &Expr, compiler: &mut Compiler<'_>, sources: &mut Vec<String>) -> Result<()> {
    let inputs: Vec<&Expr> = match &vector.kind {
        _ if calls_routine(vector) => return Err(Error::unsupported("a stored function in an index")),
        ExprKind::Literal(Value::Null) => Vec::new(),
        ExprKind::Column(_) | ExprKind::Literal(_) => {
            sources.push(compiler.term(vector)?.text);
            Vec::new()
        }
        ExprKind::Call(function, arguments) => match (function.name, &arguments[..]) {
            ("to_tsvector", [configuration, text]) if text.ty.kind.is_string() => {
                sources.push(format!(
                    "[{}, {}]",
                    compiler.term(configuration)?.text,
                    compiler.term(text)?.text
                ));
                Vec::new()
            }
            ("||" | "tsvector_concat", _) => arguments.iter().collect(),
            ("setweight" | "strip" | "ts_delete" | "ts_filter", [input, ..]) => vec![input],
            _ => return Err(compiler.refusal(format!("this call of {}", function.name))),
        },
        ExprKind::Coalesce(alternatives) => alternatives.iter().collect(),
        _ => return Err(compiler.refusal("this form of expression")),
    };
    inputs.into_iter().try_for_each(|input| add_sources(input, compiler, sources))
}
