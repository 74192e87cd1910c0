//! An operation as one query. Its result is an array with an element for each root field, or a changefeed.

use std::cell::Cell;
use std::sync::Arc;

use apollo_compiler::ExecutableDocument;
use apollo_compiler::executable::OperationType;
use apollo_compiler::validation::Valid;
use photondb_catalog::graphql::RootField;
use photondb_reql::{READ_MODE, SERIALIZABLE, StartQuery, TermId, TermType as T, TreeBudget};

use crate::access::compound;
use crate::arguments::{Arguments, items};
use crate::batch;
use crate::error::{Error, Result};
use crate::introspection::Introspection;
use crate::limits::{BATCHED_ROWS_MAX, FIRST_DEFAULT};
use crate::live::LiveResult;
use crate::page::Page;
use crate::request::Request;
use crate::response::{Output, Responder, Selected};
use crate::row_limit::{self, Extent};
use crate::rows::Projection;
use crate::scalars::to_operand;
use crate::schema::Schema;
use crate::selection::{Contents, Merged, Planner, RootTerm};
use crate::service::Target;
use crate::source::Source;
use crate::tree::Tree;

/// A request that is ready to run.
#[non_exhaustive]
pub struct Operation {
    /// What it does.
    pub kind: OperationKind,
    /// The query, which must run as the principal for which it was prepared.
    pub query: StartQuery,
    /// Turns its result into the response.
    pub responder: Arc<Responder>,
}

/// What an operation does.
#[non_exhaustive]
pub enum OperationKind {
    /// It reads.
    Query,
    /// It writes, in one transaction.
    Mutation,
    /// Its query is a changefeed, whose rows become results here.
    Subscription(LiveResult),
}

impl Operation {
    pub(crate) fn new(
        target: Target<'_>,
        schema: &Arc<Schema>,
        document: &Arc<Valid<ExecutableDocument>>,
        request: &Request,
        budget: &dyn TreeBudget,
    ) -> Result<Self> {
        let name = request.operation_name.as_deref().filter(|name| !name.is_empty());
        let operation =
            document.operations.get(name).map_err(|error| Error::Invalid(error.message().to_string()))?;
        let planner = Planner {
            sources: &schema.sources,
            document,
            principal: target.principal,
            arguments: Arguments::new(&schema.types, operation, &request.variables, budget)?,
            tree: Tree::new(target.database),
            requested_rows: Cell::new(0),
            batched_rows: Cell::new(0),
        };
        let mut terms = Vec::new();
        let mut keys = Vec::new();
        let mut live = None;
        let fields = planner.object(&[&operation.selection_set], |merged| {
            let slot = terms.len();
            if let Some(function) = schema.functions.get(merged.field.name.as_str()) {
                let (term, output) = planner.call(function, &schema.visible, merged, slot)?;
                terms.push(term);
                keys.push(merged.field.response_key().clone());
                return Ok(output);
            }

            let Some(&(root, position)) = schema.roots.get(merged.field.name.as_str()) else {
                return Ok(Output::Introspection);
            };
            let source = &schema.sources[position];
            let part = |(term, fields)| (term, Output::Part(slot, fields));
            let (term, output) = match root {
                RootField::List if operation.is_query() => part(planner.list(source, merged)?),
                RootField::List | RootField::Changes => {
                    let plan = if root == RootField::List { Planner::live_list } else { Planner::changes };
                    let (term, fields, result) = plan(&planner, source, merged)?;
                    live = Some(result);
                    part((RootTerm { term, contents: Contents::NoRows }, fields))
                }
                RootField::ByKey => {
                    planner.by_key(source, merged).map(|(term, fields)| (term, Output::Row(slot, fields)))?
                }
                RootField::Count => {
                    let rows = planner.access(source, merged.field, false)?.unordered();
                    (
                        RootTerm { term: planner.tree.term(T::Count, [rows]), contents: Contents::NoRows },
                        Output::Number(slot),
                    )
                }
                RootField::Insert | RootField::Update | RootField::Delete => {
                    part(planner.mutation(root, source, merged)?)
                }
            };
            terms.push(term);
            keys.push(merged.field.response_key().clone());
            Ok(output)
        })?;
        let (kind, root) = match (operation.operation_type, live) {
            (OperationType::Query, _) => (OperationKind::Query, planner.array_of(&terms)),
            (OperationType::Mutation, _) => (OperationKind::Mutation, planner.array_of(&terms)),
            (_, Some(live)) if terms.len() == 1 => (OperationKind::Subscription(live), terms[0].term),
            _ => return Err(Error::invalid("A subscription must select exactly one field.")),
        };
        let mut query = planner.tree.finish(root)?;
        if operation.is_mutation() {
            query.set_option(READ_MODE, SERIALIZABLE.into());
        }
        let introspects = fields.iter().any(|field| matches!(field.output, Output::Introspection));
        let introspection =
            introspects.then(|| Introspection::new(schema, document, operation, &planner.arguments));
        let places = keys.into_iter().zip(terms.iter().map(|root| query.ast.backtrace(root.term))).collect();
        let batches = terms.into_iter().enumerate().filter_map(|(slot, root)| match root.contents {
            Contents::Batch(extent, joins) => Some((slot, extent, joins)),
            _ => None,
        });
        let batches = batches.collect();
        let responder =
            Arc::new(Responder { fields, places, batches, introspection, document: Arc::clone(document) });
        Ok(Self { kind, query, responder })
    }
}

impl<'a> Planner<'a> {
    fn array_of(&self, roots: &[RootTerm<'_>]) -> TermId {
        let values = roots.iter().map(|root| match &root.contents {
            Contents::Rows(extent, projection) => (root.term, Some((*extent, projection))),
            Contents::NoRows | Contents::Batch(..) => (root.term, None),
        });
        row_limit::array_of(&self.tree, values.collect())
    }

    /// Whether the relations of up to `length` documents can be a batch. If so, it counts towards the limit of batches.
    fn reserve_batch(&self, projection: &Projection<'_>, length: usize) -> bool {
        let Some(rows) = batch::rows_max(projection, length) else { return false };
        let total = self.batched_rows.get() + length + rows;
        if total > BATCHED_ROWS_MAX {
            return false;
        }
        self.batched_rows.set(total);
        true
    }

    fn list(&self, source: &'a Source, merged: &Merged<'a>) -> Result<(RootTerm<'a>, Vec<Selected>)> {
        let tree = &self.tree;
        let Page { order, cursor, requested, length, projection, fields } = self.page(source, merged)?;
        self.request_rows(requested.unwrap_or(1), &projection)?;

        let first = requested.unwrap_or(FIRST_DEFAULT);
        let rows = self.access(source, merged.field, false)?.ordered(&order, cursor.as_deref());
        let rows = tree.term(T::Limit, [rows, tree.number(length)]);
        let extent = Extent::List(first);
        if !projection.lookups.is_empty() && self.reserve_batch(&projection, length) {
            let (term, joins) = batch::fetch(tree, rows, projection, length);
            return Ok((RootTerm { term, contents: Contents::Batch(extent, joins) }, fields));
        }
        let term = projection.array(tree, rows, first);
        Ok((RootTerm { term, contents: Contents::Rows(extent, projection) }, fields))
    }

    fn by_key(&self, source: &'a Source, merged: &Merged<'a>) -> Result<(RootTerm<'a>, Vec<Selected>)> {
        let tree = &self.tree;
        let key = self.arguments.get(merged.field, "key")?;
        let key_fields = source.key_fields();
        let values = if key_fields.len() == 1 { vec![key] } else { items(&key) };
        if values.len() != key_fields.len() {
            let names: Vec<_> = key_fields.iter().map(|field| field.name.as_str()).collect();
            return Err(Error::Invalid(format!("`key` must be the list [{}].", names.join(", "))));
        }
        let parts = key_fields.iter().zip(&values).map(|(field, value)| to_operand(field, value));
        let key = compound(
            source.is_per_user().then(|| self.uid()).into_iter().chain(parts).collect::<Result<_>>()?,
        );
        let mut projection = Projection::new(source);
        let fields = self.row(merged, &mut projection)?;
        self.request_rows(1, &projection)?;

        let arguments = [tree.table(source), tree.value(key)];
        if projection.has_relations_in_lists() && self.reserve_batch(&projection, 1) {
            let (term, joins) = batch::fetch(tree, tree.term(T::GetAll, arguments), projection, 1);
            return Ok((RootTerm { term, contents: Contents::Batch(Extent::Row, joins) }, fields));
        }
        let document = tree.term(T::Get, arguments);
        let term = if projection.lookups.is_empty() { document } else { projection.optional(tree, document) };
        Ok((RootTerm { term, contents: Contents::Rows(Extent::Row, projection) }, fields))
    }
}
