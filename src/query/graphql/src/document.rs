//! Parsing a document, and measuring it before it is validated.

use std::collections::HashMap;

use apollo_compiler::ast::{Definition, Document, Selection};
use apollo_compiler::parser::Parser;
use apollo_compiler::validation::Valid;
use apollo_compiler::{ExecutableDocument, Name, Schema};

use crate::error::{Error, Result};
use crate::limits::{DEPTH_MAX, DOCUMENT_BYTES_MAX, FIELDS_MAX, NESTING_MAX, SELECTIONS_MAX, TOKENS_MAX};

/// Returns a valid document with the number of its tokens.
pub(crate) fn parse(schema: &Valid<Schema>, text: &str) -> Result<(Valid<ExecutableDocument>, usize)> {
    check(text.len(), DOCUMENT_BYTES_MAX, "bytes; pass large values as variables")?;
    let mut parser = Parser::new().token_limit(TOKENS_MAX).recursion_limit(NESTING_MAX);
    let parsed = parser.parse_ast(text, "request");
    check(parser.recursion_reached(), NESTING_MAX, "levels of depth")?;
    check(parser.tokens_reached(), TOKENS_MAX, "tokens")?;
    let document = parsed.map_err(|invalid| invalid.errors)?;
    measure(&document)?;
    // In two steps, an unknown field does not also count as an empty selection.
    let document = document.to_executable(schema).map_err(|invalid| invalid.errors)?;
    Ok((document.validate(schema).map_err(|invalid| invalid.errors)?, parser.tokens_reached()))
}

fn check(count: usize, max: usize, what: &str) -> Result<()> {
    if count > max {
        Err(Error::TooLarge(format!("The document exceeds the limit of {max} {what}.")))
    } else {
        Ok(())
    }
}

fn measure(document: &Document) -> Result<()> {
    let mut expansion = Expansion::default();
    for definition in &document.definitions {
        if let Definition::FragmentDefinition(fragment) = definition {
            expansion.fragments.entry(&fragment.name).or_insert(&fragment.selection_set);
        }
    }
    for definition in &document.definitions {
        if let Definition::OperationDefinition(operation) = definition {
            expansion.fields = 0;
            expansion.visit(&operation.selection_set, Some(1), 0)?;
        }
    }
    Ok(())
}

/// Counts selections as if each fragment were written out, until a limit is reached.
#[derive(Default)]
struct Expansion<'a> {
    /// Those that are not being expanded. Validation reports cycles and unknown names.
    fragments: HashMap<&'a Name, &'a [Selection]>,
    fields: usize,
    selections: usize,
}

impl<'a> Expansion<'a> {
    /// `depth` is `None` within introspection.
    fn visit(&mut self, selections: &'a [Selection], depth: Option<usize>, nesting: usize) -> Result<()> {
        check(nesting, NESTING_MAX, "levels of depth, with its fragments")?;
        for selection in selections {
            self.selections += 1;
            check(self.selections, SELECTIONS_MAX, "fields and fragments, when these are expanded")?;
            match selection {
                Selection::Field(field) => {
                    self.fields += 1;
                    check(
                        self.fields,
                        FIELDS_MAX,
                        "fields in an operation, when its fragments are expanded",
                    )?;
                    check(depth.unwrap_or(0), DEPTH_MAX, "levels of depth")?;
                    let inner = depth.filter(|_| !field.name.starts_with("__")).map(|depth| depth + 1);
                    self.visit(&field.selection_set, inner, nesting + 1)?;
                }
                Selection::InlineFragment(fragment) => {
                    self.visit(&fragment.selection_set, depth, nesting + 1)?
                }
                Selection::FragmentSpread(spread) => {
                    if let Some(inner) = self.fragments.remove(&spread.fragment_name) {
                        self.visit(inner, depth, nesting + 1)?;
                        self.fragments.insert(&spread.fragment_name, inner);
                    }
                }
            }
        }
        Ok(())
    }
}
