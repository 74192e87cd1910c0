//! A query of a client of another protocol than the driver protocol.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::limits::ARRAY_SIZE_DEFAULT_MAX;
use photondb_datum::Datum;
use photondb_reql::text::TextLimits;
use photondb_reql::{
    Ast, Bindings, GlobalOptions, Query, ReqlError, StartQuery, TermType, TreeBudget, decode_query_within,
    decode_term_within, encode_start, may_write,
};
use photondb_span::{SpanContext, TRACEPARENT, parent_in_option};

use crate::known_queries::{self, KnownQuery};
use crate::limits::OPTIONS_MAX;

/// A query to run.
#[derive(Clone)]
pub struct ClientQuery {
    pub(super) form: QueryForm,
    pub(super) wire: Bytes,
    /// The span that the client has named.
    pub(super) parent: Option<SpanContext>,
}

/// What has been read of the wire form.
#[derive(Clone)]
pub(super) enum QueryForm {
    Tree(Box<StartQuery>),
    /// Only the values, because a cached plan has the rest.
    Known(Arc<KnownQuery>, Bindings),
}

impl fmt::Debug for ClientQuery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("ClientQuery").field(&self.wire).finish()
    }
}

impl ClientQuery {
    /// Reads a query in its wire form, `[1, term, options]`. If its plan is cached, only its values are decoded.
    pub fn decode(wire: Bytes) -> Result<Self, ReqlError> {
        Self::decode_within(wire, None)
    }

    /// Like [`ClientQuery::decode`]. The memory of a large tree is taken from a budget.
    pub fn decode_within(wire: Bytes, budget: Option<&dyn TreeBudget>) -> Result<Self, ReqlError> {
        let form = match known_queries::recognize(&wire) {
            Some((known, bindings)) => QueryForm::Known(known, bindings),
            None => QueryForm::Tree(decode_start(&wire, budget)?),
        };
        Ok(Self { form, wire, parent: None })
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
        Self { form: QueryForm::Tree(Box::new(query)), wire, parent: None }
    }

    /// The same query with a literal as the value of an option.
    pub fn with_option(self, name: &'static str, value: Datum) -> Result<Self, ReqlError> {
        let parent = self.parent;
        let mut query = self.into_tree()?;
        query.set_option(name, value);
        Ok(Self::of_tree(*query).with_parent(parent))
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

    /// Whether it has the term `changes`.
    pub fn has_changes(&self) -> bool {
        // The plans of changefeeds are not cached.
        matches!(&self.form, QueryForm::Tree(query) if query.ast.has(TermType::Changes))
    }

    /// Its syntax tree, which is decoded now if that was not necessary before.
    pub fn tree(&self) -> Result<Cow<'_, StartQuery>, ReqlError> {
        Ok(match &self.form {
            QueryForm::Tree(query) => Cow::Borrowed(query.as_ref()),
            QueryForm::Known(..) => Cow::Owned(*decode_start(&self.wire, None)?),
        })
    }

    pub(crate) fn into_tree(self) -> Result<Box<StartQuery>, ReqlError> {
        match self.form {
            QueryForm::Tree(query) => Ok(query),
            QueryForm::Known(..) => decode_start(&self.wire, None),
        }
    }

    /// The wire form for another server, and whether it may write. Only drivers may do without a reply, so the option
    /// `noreply` is removed.
    pub(super) fn into_forwarded(self) -> Result<(Bytes, bool), ReqlError> {
        let mut wire = self.wire.clone();
        let mut query = self.into_tree()?;
        if query.optarg("noreply").is_some() {
            query.optargs.retain(|(name, _)| name.as_str() != "noreply");
            wire = encode_start(&query).into();
        }
        Ok((wire, may_write(&query)))
    }
}

fn decode_start(wire: &[u8], budget: Option<&dyn TreeBudget>) -> Result<Box<StartQuery>, ReqlError> {
    match decode_query_within(wire, budget)? {
        Query::Start(query) => Ok(query),
        _ => Err(ReqlError::client("Expected a query of the type START.")),
    }
}
