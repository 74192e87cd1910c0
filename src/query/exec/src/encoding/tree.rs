//! The nodes of syntax trees. Children are stored before their parents.

use std::collections::HashMap;

use photondb_base::limits::QUERY_NESTING_DEPTH_MAX;
use photondb_base::stack::descend;
use photondb_datum::{Datum, Text};
use photondb_reql::{Args, Ast, Node, Optargs, TermId, TermType, binds_row};
use photondb_table::{ByteFormError, ByteReader, ByteWriter};

use super::Decoded;

/// Maximum number of nodes in a program.
const NODES_MAX: usize = 1 << 18;
/// Number of nodes for which memory is reserved before they are read.
const NODES_CAPACITY_MAX: usize = 1024;

const CONSTANT: u8 = 0;
const TERM: u8 = 1;

/// Collects nodes of the tree of a query.
#[derive(Default)]
pub(super) struct TreeWriter {
    out: ByteWriter,
    count: usize,
    /// The nodes that stand for the positions of terms.
    sites: HashMap<TermId, u64>,
}

/// The nodes that were collected, as a tree.
pub(super) struct Tree {
    pub(super) ast: Ast,
    /// For each node, its position in the query.
    pub(super) origins: Vec<u32>,
}

impl TreeWriter {
    pub(super) fn finish(self, out: &mut ByteWriter) {
        out.number(self.count as u64);
        out.raw(&self.out.into_bytes());
    }

    /// The node that stands for the position of a term. The term itself is not part of it.
    pub(super) fn site(&mut self, id: TermId) -> Option<u64> {
        if let Some(node) = self.sites.get(&id) {
            return Some(*node);
        }
        let node = self.constant(id, &Datum::Null)?;
        self.sites.insert(id, node);
        Some(node)
    }

    /// Adds a subtree. `values` contains the values of its placeholders.
    pub(super) fn add(&mut self, ast: &Ast, id: TermId, values: &HashMap<TermId, Datum>) -> Option<u64> {
        match ast.node(id) {
            Node::Constant(datum) => self.constant(id, values.get(&id).unwrap_or(datum)),
            // The function to which it refers may not be part of the subtree.
            Node::Term { term: TermType::ImplicitVar, .. } => {
                let name = self.constant(id, &Datum::Number(row_variable(ast, id)? as f64))?;
                self.term(id, TermType::Var, &[name], &[])
            }
            Node::Term { term, args, optargs } => descend(ast.len(), || {
                let args: Vec<u64> =
                    args.iter().map(|arg| self.add(ast, *arg, values)).collect::<Option<_>>()?;
                let option =
                    |(name, value): &(Text, TermId)| Some((name.clone(), self.add(ast, *value, values)?));
                let optargs: Vec<(Text, u64)> = optargs.iter().map(option).collect::<Option<_>>()?;
                self.term(id, *term, &args, &optargs)
            }),
        }
    }

    /// Adds a literal.
    pub(super) fn constant(&mut self, id: TermId, datum: &Datum) -> Option<u64> {
        let node = self.begin(id, CONSTANT)?;
        self.out.datum(datum);
        Some(node)
    }

    fn term(&mut self, id: TermId, term: TermType, args: &[u64], optargs: &[(Text, u64)]) -> Option<u64> {
        let node = self.begin(id, TERM)?;
        self.out.number(u64::from(term.id()));
        self.out.number(args.len() as u64);
        args.iter().for_each(|arg| self.out.number(*arg));
        self.out.number(optargs.len() as u64);
        for (name, value) in optargs {
            self.out.bytes(name.as_bytes());
            self.out.number(*value);
        }
        Some(node)
    }

    fn begin(&mut self, id: TermId, kind: u8) -> Option<u64> {
        let node = self.count as u64;
        self.count += 1;
        self.out.number(id.index() as u64);
        self.out.byte(kind);
        (self.count <= NODES_MAX).then_some(node)
    }
}

/// The variable to which `r.row` refers.
pub(super) fn row_variable(ast: &Ast, id: TermId) -> Option<i64> {
    let mut at = id;
    loop {
        at = ast.parent(at)?;
        if let Some(parameters) = ast.parameters(at)
            && binds_row(&parameters)
        {
            return parameters.first().map(|variable| variable.0);
        }
    }
}

impl Tree {
    pub(super) fn read(input: &mut ByteReader<'_>) -> Decoded<Self> {
        let count = input.count()?;
        if count > NODES_MAX {
            return Err(ByteFormError::Malformed("a program has too many terms"));
        }
        let ast = Ast::with_capacity(count.min(NODES_CAPACITY_MAX));
        let mut reader = TreeReader { tree: Self { ast, origins: Vec::new() }, places: Vec::new() };
        for _ in 0..count {
            reader.node(input)?;
        }
        Ok(reader.tree)
    }
}

struct TreeReader {
    tree: Tree,
    /// For each node, its depth and whether it has a parent.
    places: Vec<(usize, bool)>,
}

impl TreeReader {
    fn node(&mut self, input: &mut ByteReader<'_>) -> Decoded<()> {
        let origin = input.number()?;
        let origin = u32::try_from(origin).map_err(|_| ByteFormError::Malformed("a term has no position"))?;
        let depth = match input.byte()? {
            CONSTANT => {
                self.tree.ast.add_constant(input.datum()?);
                0
            }
            TERM => {
                let term = TermType::from_id(input.number()?);
                let term = term.ok_or(ByteFormError::Malformed("an unknown term"))?;
                let mut depth = 0;
                let args: Args = input.list(|input| self.child(input, &mut depth))?.into();
                let option = |input: &mut ByteReader<'_>| Ok((input.text()?, self.child(input, &mut depth)?));
                let optargs: Optargs = input.list(option)?.into();
                self.tree.ast.add_term(term, args, optargs);
                depth
            }
            _ => return Err(ByteFormError::Malformed("an unknown kind of term")),
        };
        if depth > QUERY_NESTING_DEPTH_MAX {
            return Err(ByteFormError::Malformed("a program is nested too deeply"));
        }
        self.tree.origins.push(origin);
        self.places.push((depth, false));
        Ok(())
    }

    /// Reads the position of a node that has no parent yet.
    fn child(&mut self, input: &mut ByteReader<'_>, depth: &mut usize) -> Decoded<TermId> {
        let index = u32::try_from(input.number()?).unwrap_or(u32::MAX);
        match self.places.get_mut(index as usize) {
            Some((below, has_parent)) if !*has_parent => {
                *has_parent = true;
                *depth = (*depth).max(*below + 1);
                Ok(TermId::from_index(index))
            }
            _ => Err(ByteFormError::Malformed("a term has a wrong argument")),
        }
    }
}
