//! Builds queries from terms.

use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, GlobalOptions, ReqlError, StartQuery, TermId, TermType};
use photondb_server::protocol::ClientQuery;

use crate::stack::with_room;

/// A query under construction.
pub(super) struct QueryBuilder(Ast);

impl QueryBuilder {
    pub(super) fn new() -> Self {
        Self(Ast::new())
    }

    /// Adds a value.
    pub(super) fn value(&mut self, value: impl Into<Datum>) -> TermId {
        self.0.add_constant(value.into())
    }

    /// Adds a term without options.
    pub(super) fn term(&mut self, term: TermType, arguments: &[TermId]) -> TermId {
        self.term_with(term, arguments, &[])
    }

    /// Adds a term with options.
    pub(super) fn term_with(
        &mut self,
        term: TermType,
        arguments: &[TermId],
        options: &[(&'static str, TermId)],
    ) -> TermId {
        let options = options.iter().map(|(name, value)| (Text::from_static(name), *value));
        self.0.add_term(term, arguments.iter().copied().collect(), options.collect())
    }

    /// Adds `r.db(name)`.
    pub(super) fn database(&mut self, name: &str) -> TermId {
        let name = self.value(name);
        self.term(TermType::Db, &[name])
    }

    /// Adds `r.db(database).table(name)`.
    pub(super) fn table(&mut self, database: &str, name: &str) -> TermId {
        let database = self.database(database);
        let name = self.value(name);
        self.term(TermType::Table, &[database, name])
    }

    /// Returns the finished query, whose last term is `root`.
    pub(super) fn finish(self, root: TermId) -> Result<ClientQuery, ReqlError> {
        let mut ast = self.0;
        ast.set_root(root);
        with_room(|| StartQuery::of_tree(ast, GlobalOptions::new(), false).map(ClientQuery::of_tree))
    }
}
