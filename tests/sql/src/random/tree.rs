//! The text of a query as a tree that knows how it can be made simpler.

use std::fmt;

use super::tables::Type;

/// Text, followed by that of its children.
#[derive(Clone, Default)]
pub(super) struct Node {
    text: String,
    children: Vec<Node>,
    /// An expression can be replaced by an operand of the same type.
    value_type: Option<Type>,
    replacement: Option<String>,
}

/// Concatenates strings and nodes.
macro_rules! sql {
    ($($part:expr),* $(,)?) => { Node::list([$(Node::from($part)),*], "") };
}
pub(super) use sql;

impl<T: Into<String>> From<T> for Node {
    fn from(text: T) -> Self {
        Self { text: text.into(), ..Self::default() }
    }
}

impl Node {
    pub(super) fn list(items: impl IntoIterator<Item = Self>, separator: &str) -> Self {
        Self {
            children: items.into_iter().flat_map(|item| [separator.into(), item]).skip(1).collect(),
            ..Self::default()
        }
    }

    /// Marks a part that can be left out.
    pub(super) fn optional(self) -> Self {
        Self { replacement: Some(String::new()), ..self }
    }

    /// Marks an expression, which can be replaced by a constant.
    pub(super) fn typed(self, value_type: Type) -> Self {
        Self { value_type: Some(value_type), replacement: Some(value_type.literals()[0].to_owned()), ..self }
    }

    /// Copies in which the node with this index in preorder is simpler, or `None` if there is no such node.
    pub(super) fn simplifications(&mut self, index: usize) -> Option<Vec<Self>> {
        let node = self.find(&mut { index })?;
        let operands = node
            .children
            .iter()
            .filter(|child| child.value_type.is_some() && child.value_type == node.value_type);
        let substitutes: Vec<_> = node.replacement.iter().map(Self::from).chain(operands.cloned()).collect();
        let copies = substitutes.into_iter().map(|substitute| {
            let mut copy = self.clone();
            *copy.find(&mut { index })? = substitute;
            Some(copy)
        });
        copies.collect()
    }

    fn find(&mut self, to_skip: &mut usize) -> Option<&mut Self> {
        let Some(fewer) = to_skip.checked_sub(1) else { return Some(self) };
        *to_skip = fewer;
        self.children.iter_mut().find_map(|child| child.find(to_skip))
    }
}

impl fmt::Display for Node {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)?;
        self.children.iter().try_for_each(|child| child.fmt(formatter))
    }
}
