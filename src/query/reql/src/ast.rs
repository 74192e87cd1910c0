//! The syntax tree: an arena of nodes with links to their parents.

use std::collections::HashSet;
use std::sync::Arc;

use photondb_base::limits::ARRAY_SIZE_DEFAULT_MAX;
use photondb_base::stack::descend;
use photondb_datum::{Datum, DatumError, DatumRef, Text, limits};
use smallvec::SmallVec;

use crate::{Backtrace, Determinism, Frame, ReqlError, TermType};

/// The id of a node in an [`Ast`]. The default is the first node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TermId(u32);

impl TermId {
    /// The id for a position in the arena. The caller must check that the tree has such a node.
    pub const fn from_index(index: u32) -> Self {
        Self(index)
    }

    /// Position in the arena.
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

/// Positional arguments.
pub type Args = SmallVec<[TermId; 4]>;
/// Optional arguments, in the order in which they were sent.
pub type Optargs = SmallVec<[(Text, TermId); 1]>;

/// A node: a literal, or a term with arguments.
#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    /// A literal. Arrays and objects that contain only literals are a single constant.
    Constant(Datum),
    /// A term.
    Term {
        /// The term.
        term: TermType,
        /// Its positional arguments.
        args: Args,
        /// Its optional arguments. For `MAKE_OBJ`, the fields.
        optargs: Optargs,
    },
}

/// The position of a node in its parent.
#[derive(Clone, Copy, Debug)]
struct Link {
    parent: TermId,
    place: Place,
}

#[derive(Clone, Copy, Debug)]
enum Place {
    Arg(u32),
    Optarg(u32),
}

/// A syntax tree. Children are added before their parents. Each node has at most one parent.
#[derive(Clone, Debug, Default)]
pub struct Ast {
    nodes: Vec<Node>,
    links: Vec<Option<Link>>,
    root: u32,
    /// Upper bound for the length of literal arrays.
    array_size_max: usize,
    source: Option<Arc<Source>>,
}

/// What an unusual tree was made from.
#[derive(Debug)]
enum Source {
    /// The wire form of a query whose times had to be rounded.
    Text(Box<[u8]>),
    /// Another tree, and for each node the one that it stands for there.
    Tree(Arc<Ast>, Vec<TermId>),
}

impl Ast {
    /// Memory of one node in bytes, without that of its literal.
    pub const NODE_BYTES: usize = size_of::<Node>() + size_of::<Option<Link>>() + size_of::<TermId>();

    /// An empty tree.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty tree with capacity for some nodes.
    pub fn with_capacity(nodes: usize) -> Self {
        Self { nodes: Vec::with_capacity(nodes), links: Vec::with_capacity(nodes), ..Self::default() }
    }

    /// Adds a literal.
    pub fn add_constant(&mut self, value: Datum) -> TermId {
        self.push(Node::Constant(value))
    }

    /// Adds a term. Its arguments must be in the tree already and have no parent yet.
    pub fn add_term(&mut self, term: TermType, args: Args, optargs: Optargs) -> TermId {
        let parent = TermId(u32::try_from(self.nodes.len()).unwrap_or(u32::MAX));
        for (position, child) in args.iter().enumerate() {
            self.link(*child, Link { parent, place: Place::Arg(position as u32) });
        }
        for (position, (_, child)) in optargs.iter().enumerate() {
            self.link(*child, Link { parent, place: Place::Optarg(position as u32) });
        }
        if args.len() > ARRAY_SIZE_DEFAULT_MAX {
            self.note_array_size(args.len());
        }
        self.push(Node::Term { term, args, optargs })
    }

    /// Sets the root. Until then, it is the first node.
    pub fn set_root(&mut self, root: TermId) {
        self.root = root.0;
    }

    /// The root. The tree must not be empty.
    pub fn root(&self) -> TermId {
        TermId(self.root)
    }

    /// Makes the backtraces of its nodes those of some nodes of the tree that a client has sent.
    pub fn set_origins(&mut self, original: Arc<Self>, origins: Vec<TermId>) {
        self.source = Some(Arc::new(Source::Tree(original, origins)));
    }

    /// The wire form of its query, if that has times with microseconds, which the tree lacks.
    pub fn text_with_microseconds(&self) -> Option<&[u8]> {
        match self.source.as_deref()? {
            Source::Text(text) => Some(text),
            Source::Tree(..) => None,
        }
    }

    pub(crate) fn set_text_with_microseconds(&mut self, text: &[u8]) {
        self.source = Some(Arc::new(Source::Text(text.into())));
    }

    /// Frees unused capacity. Worthwhile for a tree that is kept for long.
    pub fn shrink_to_fit(&mut self) {
        self.nodes.shrink_to_fit();
        self.links.shrink_to_fit();
    }

    /// Makes room for this total number of nodes.
    pub(crate) fn reserve(&mut self, nodes: usize) {
        let more = nodes.saturating_sub(self.len());
        self.nodes.reserve_exact(more);
        self.links.reserve_exact(more);
    }

    /// Whether the tree contains a term.
    pub fn has(&self, wanted: TermType) -> bool {
        self.nodes.iter().any(|node| matches!(node, Node::Term { term, .. } if *term == wanted))
    }

    /// The terms of all nodes except literals, with their ids.
    pub fn terms(&self) -> impl Iterator<Item = (TermId, TermType)> {
        (0..).zip(&self.nodes).filter_map(|(index, node)| match node {
            Node::Term { term, .. } => Some((TermId(index), *term)),
            Node::Constant(_) => None,
        })
    }

    /// Memory of the nodes and their literals, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let literal = |node: &Node| if let Node::Constant(value) = node { value.memory_bytes() } else { 0 };
        self.nodes.capacity() * Self::NODE_BYTES + self.nodes.iter().map(literal).sum::<usize>()
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether the tree has no nodes.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// A node. Panics if the id is out of range for this tree.
    pub fn node(&self, id: TermId) -> &Node {
        &self.nodes[id.index()]
    }

    /// The parent of a node. `None` for a root.
    pub fn parent(&self, id: TermId) -> Option<TermId> {
        self.links[id.index()].map(|link| link.parent)
    }

    /// The term of a node; `DATUM` for a literal.
    pub fn term_type(&self, id: TermId) -> TermType {
        match self.node(id) {
            Node::Constant(_) => TermType::Datum,
            Node::Term { term, .. } => *term,
        }
    }

    /// The positional arguments; none for a literal.
    pub fn args(&self, id: TermId) -> &[TermId] {
        match self.node(id) {
            Node::Constant(_) => &[],
            Node::Term { args, .. } => args,
        }
    }

    /// The optional arguments; none for a literal.
    pub fn optargs(&self, id: TermId) -> &[(Text, TermId)] {
        match self.node(id) {
            Node::Constant(_) => &[],
            Node::Term { optargs, .. } => optargs,
        }
    }

    /// An optional argument by name.
    pub fn optarg(&self, id: TermId, name: &str) -> Option<TermId> {
        self.optargs(id).iter().find(|(key, _)| key.as_str() == name).map(|(_, value)| *value)
    }

    /// The literal of a node.
    pub fn constant(&self, id: TermId) -> Option<&Datum> {
        match self.node(id) {
            Node::Constant(value) => Some(value),
            Node::Term { .. } => None,
        }
    }

    /// Removes the literal of a node and leaves null instead. Returns null for a term.
    pub fn take_constant(&mut self, id: TermId) -> Datum {
        self.replace_constant(id, Datum::Null)
    }

    /// Replaces the literal of a node, and returns the old one. Returns null for a term.
    pub(crate) fn replace_constant(&mut self, id: TermId, new: Datum) -> Datum {
        match &mut self.nodes[id.index()] {
            Node::Constant(value) => std::mem::replace(value, new),
            Node::Term { .. } => Datum::Null,
        }
    }

    /// What the result of an expression depends on besides its variables.
    pub fn determinism(&self, id: TermId) -> Determinism {
        let parts = self.args(id).iter().chain(self.optargs(id).iter().map(|(_, value)| value));
        descend(self.len(), || {
            parts.fold(self.own_determinism(id), |joined, part| joined.join(self.determinism(*part)))
        })
    }

    /// The determinism of the node itself, without its arguments.
    pub fn own_determinism(&self, id: TermId) -> Determinism {
        match self.node(id) {
            Node::Constant(_) => Determinism::ALWAYS,
            // The UUID of a string is its hash. Without an argument it is random.
            Node::Term { term: TermType::Uuid, args, .. }
                if args.len() == 1 && self.term_type(args[0]) != TermType::Args =>
            {
                Determinism::ALWAYS
            }
            Node::Term { term: TermType::Javascript, .. }
                if self.plugin_call(id).is_some() || self.builtin_call(id).is_some() =>
            {
                Determinism::ALWAYS
            }
            Node::Term { term, .. } => term.info().determinism,
        }
    }

    /// The path from the root to a node. Only computed for errors.
    pub fn backtrace(&self, id: TermId) -> Backtrace {
        if let Some(Source::Tree(original, origins)) = self.source.as_deref()
            && let Some(origin) = origins.get(id.index())
        {
            return original.backtrace(*origin);
        }
        let mut frames = Backtrace::new();
        let mut below = id;
        while let Some(link) = self.links[below.index()] {
            frames.push(match link.place {
                Place::Arg(position) => Frame::Position(position),
                Place::Optarg(position) => {
                    Frame::Optarg(self.optargs(link.parent)[position as usize].0.clone())
                }
            });
            below = link.parent;
        }
        frames.reverse();
        frames
    }

    /// Fails if a literal array is longer than `max`, the `array_limit` of the query. Examines the
    /// literals only if one of them may be that long.
    pub fn check_array_sizes(&self, max: usize) -> Result<(), ReqlError> {
        if self.array_size_max <= max {
            return Ok(());
        }
        for (position, node) in self.nodes.iter().enumerate() {
            let checked = match node {
                Node::Constant(value) if !self.names_parameters(position) => {
                    check_array_sizes(value.view(), max)
                }
                // Planning these takes much memory. Shorter ones are checked when they are evaluated.
                Node::Term { term: TermType::MakeArray, args, .. } if args.len() > ARRAY_SIZE_DEFAULT_MAX => {
                    let items = args.iter().filter(|arg| self.term_type(**arg) != TermType::Args);
                    limits::check_array_size(items.count(), max)
                }
                _ => Ok(()),
            };
            checked.map_err(|error| ReqlError::from(error).at(self.backtrace(TermId(position as u32))))?;
        }
        Ok(())
    }

    /// Whether a node is the array with the parameter numbers of a function.
    fn names_parameters(&self, position: usize) -> bool {
        self.links.get(position).copied().flatten().is_some_and(|link| {
            matches!(link.place, Place::Arg(0)) && self.term_type(link.parent) == TermType::Func
        })
    }

    /// Upper bound for the length of literal arrays.
    pub(crate) fn array_size_max(&self) -> usize {
        self.array_size_max
    }

    /// Records that there may be a literal array of this length.
    pub(crate) fn note_array_size(&mut self, size: usize) {
        self.array_size_max = self.array_size_max.max(size);
    }

    /// Copies a subtree into a new tree, for storage or for another server.
    pub fn extract(&self, id: TermId) -> Ast {
        let mut ast = Ast::new();
        let root = ast.copy_subtree(self, id);
        ast.set_root(root);
        ast
    }

    /// Copies a subtree of another tree into this one. The copy has no parent.
    pub fn copy_subtree(&mut self, source: &Ast, id: TermId) -> TermId {
        self.note_array_size(source.array_size_max);
        match source.node(id) {
            Node::Constant(value) => self.add_constant(value.clone()),
            Node::Term { term, args, optargs } => descend(source.len(), || {
                let args = args.iter().map(|arg| self.copy_subtree(source, *arg)).collect();
                let optargs = optargs
                    .iter()
                    .map(|(key, value)| (key.clone(), self.copy_subtree(source, *value)))
                    .collect();
                self.add_term(*term, args, optargs)
            }),
        }
    }

    /// Whether two subtrees, possibly of different trees, are equal.
    pub fn same(&self, id: TermId, other: &Ast, other_id: TermId) -> bool {
        match (self.node(id), other.node(other_id)) {
            (Node::Constant(left), Node::Constant(right)) => left == right,
            (
                Node::Term { term, args, optargs },
                Node::Term { term: other_term, args: other_args, optargs: other_optargs },
            ) => {
                let are_alike = term == other_term
                    && args.len() == other_args.len()
                    && optargs.len() == other_optargs.len();
                are_alike
                    && descend(self.len(), || {
                        args.iter().zip(other_args).all(|(left, right)| self.same(*left, other, *right))
                            && optargs
                                .iter()
                                .zip(other_optargs)
                                .all(|(left, right)| left.0 == right.0 && self.same(left.1, other, right.1))
                    })
            }
            _ => false,
        }
    }

    /// Removes all nodes except the first `nodes`. These must not refer to a removed node.
    pub(crate) fn truncate(&mut self, nodes: usize) {
        self.nodes.truncate(nodes);
        self.links.truncate(nodes);
    }

    /// Removes all nodes except the first `nodes`, and returns them.
    pub(crate) fn split_off(&mut self, nodes: usize) -> Vec<Node> {
        self.links.truncate(nodes);
        self.nodes.drain(nodes..).collect()
    }

    fn push(&mut self, node: Node) -> TermId {
        // A node takes more than one byte of the query, and queries are much shorter than 4 GiB.
        let id = u32::try_from(self.nodes.len()).expect("a tree has fewer than 2^32 nodes");
        self.nodes.push(node);
        self.links.push(None);
        TermId(id)
    }

    fn link(&mut self, child: TermId, link: Link) {
        let slot = &mut self.links[child.index()];
        debug_assert!(slot.is_none(), "a node has one parent");
        *slot = Some(link);
    }
}

/// The position of the first field whose name occurs earlier, too.
pub(crate) fn first_duplicate(fields: &[(Text, TermId)]) -> Option<usize> {
    /// Up to this number of fields, comparing all pairs is faster than hashing.
    const COMPARED_MAX: usize = 32;
    if fields.len() <= COMPARED_MAX {
        return (1..fields.len()).find(|at| fields[..*at].iter().any(|(name, _)| *name == fields[*at].0));
    }
    let mut names = HashSet::with_capacity(fields.len());
    fields.iter().position(|(name, _)| !names.insert(name))
}

fn check_array_sizes(value: DatumRef<'_>, max: usize) -> Result<(), DatumError> {
    match value {
        DatumRef::Array(array) => {
            limits::check_array_size(array.len(), max)?;
            descend(array.depth(), || array.iter().try_for_each(|item| check_array_sizes(item, max)))
        }
        DatumRef::Object(object) => {
            descend(object.depth(), || object.iter().try_for_each(|(_, field)| check_array_sizes(field, max)))
        }
        _ => Ok(()),
    }
}

impl PartialEq for Ast {
    fn eq(&self, other: &Self) -> bool {
        match (self.is_empty(), other.is_empty()) {
            (false, false) => self.same(self.root(), other, other.root()),
            (left, right) => left == right,
        }
    }
}
