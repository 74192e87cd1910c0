//! A query of a client of another protocol than the driver protocol.

use bytes::Bytes;
use photondb_base::limits::ARRAY_SIZE_DEFAULT_MAX;
use photondb_datum::Datum;
use photondb_reql::text::TextLimits;
use photondb_reql::{
    Ast, GlobalOptions, Query, ReqlError, StartQuery, TermType, TreeBudget, decode_query_within,
    decode_term_within, encode_start,
};
use photondb_span::{SpanContext, TRACEPARENT, parent_in_option};

use crate::limits::OPTIONS_MAX;

/// A query to run.
#[derive(Clone, Debug)]
pub struct ClientQuery {
    pub(super) query: Box<StartQuery>,
    pub(super) wire: Bytes,
    /// The span that the client has named.
    pub(super) parent: Option<SpanContext>,
}

impl ClientQuery {
    /// Decodes a query in its wire form, `[1, term, options]`.
    pub fn decode(wire: Bytes) -> Result<Self, ReqlError> {
        Self::decode_within(wire, None)
    }

    /// Like [`ClientQuery::decode`]. The memory of a large tree is taken from a budget.
    pub fn decode_within(wire: Bytes, budget: Option<&dyn TreeBudget>) -> Result<Self, ReqlError> {
        match decode_query_within(&wire, budget)? {
            Query::Start(query) => Ok(Self { query, wire, parent: None }),
            _ => Err(ReqlError::client("Expected a query of the type START.")),
        }
    }

    /// The limits for reading a text that will run with these options, which are given as JSON.
    pub fn text_limits<'a, 'b>(
        options: impl IntoIterator<Item = (&'a str, &'a str)>,
        budget: &'b dyn TreeBudget,
    ) -> TextLimits<'b> {
        let array_size_max = match options.into_iter().filter(|(name, _)| *name == "array_limit").last() {
            None => ARRAY_SIZE_DEFAULT_MAX,
            // The evaluator handles other values, and lower limits, which save little memory.
            Some((_, json)) => json.trim().parse().unwrap_or(usize::MAX).max(ARRAY_SIZE_DEFAULT_MAX),
        };
        TextLimits { array_size_max, budget: Some(budget) }
    }

    /// A syntax tree with the options of `run`, which are given as JSON. The value of `db` is a name.
    /// With `explain`, the result is the query plan.
    pub fn with_options<'a>(
        mut ast: Ast,
        options: impl IntoIterator<Item = (&'a str, &'a str)>,
        explain: bool,
        budget: Option<&dyn TreeBudget>,
    ) -> Result<Self, ReqlError> {
        let mut optargs = GlobalOptions::new();
        let mut parent = None;
        for (name, json) in options {
            if name == TRACEPARENT {
                parent = parent_in_option(json);
                continue;
            }
            if optargs.len() == OPTIONS_MAX {
                return Err(ReqlError::compile(format!("A query has more than {OPTIONS_MAX} options.")));
            }
            let value = decode_term_within(json.as_bytes(), budget)?;
            let mut id = ast.copy_subtree(&value, value.root());
            if name == "db" && matches!(ast.constant(id), Some(Datum::String(_))) {
                id = ast.add_term(TermType::Db, [id].into_iter().collect(), Default::default());
            }
            optargs.push((name.into(), id));
        }
        Ok(Self::of_tree(StartQuery::of_tree(ast, optargs, explain)?).with_parent(parent))
    }

    /// A query that was read as a syntax tree.
    pub fn of_tree(query: StartQuery) -> Self {
        let wire = Bytes::from(encode_start(&query));
        Self { query: Box::new(query), wire, parent: None }
    }

    /// The same query with a literal as the value of an option.
    #[must_use]
    pub fn with_option(mut self, name: &'static str, value: Datum) -> Self {
        self.query.set_option(name, value);
        Self::of_tree(*self.query).with_parent(self.parent)
    }

    /// The same query as a part of the client's trace.
    #[must_use]
    pub fn with_parent(self, parent: Option<SpanContext>) -> Self {
        Self { parent, ..self }
    }

    /// The query in its wire form.
    pub fn wire(&self) -> &Bytes {
        &self.wire
    }

    /// The decoded query.
    pub fn query(&self) -> &StartQuery {
        &self.query
    }

    /// The wire form for another server. Only drivers may do without a reply, so the option `noreply` is removed.
    pub(super) fn into_wire_with_reply(mut self) -> Bytes {
        if self.query.optarg("noreply").is_none() {
            return self.wire;
        }
        self.query.optargs.retain(|(name, _)| name.as_str() != "noreply");
        encode_start(&self.query).into()
    }
}
