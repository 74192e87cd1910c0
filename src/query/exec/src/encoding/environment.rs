//! The parts of a query's environment that its functions can use everywhere.

use std::sync::Arc;

use photondb_table::ByteForm;

use super::{Decoded, Decoder, Encoder};
use crate::environment::{Environment, EvaluationOptions};
use crate::frame::Frame;

/// The option with the default database, which drivers always send. Functions that use a database cannot be
/// encoded.
const DATABASE: &str = "db";

impl Encoder<'_> {
    pub(super) fn environment(&mut self) -> Option<()> {
        let env = self.env;
        self.site(env.ast.root())?;
        self.number(env.options.array_size_max as u64);
        self.flag(env.options.has_array_limit);
        env.now_seconds().write(&mut self.out)?;
        self.flag(env.can_spill());
        let globals: Vec<_> =
            env.options.globals.iter().filter(|(name, _)| name.as_str() != DATABASE).collect();
        self.list(&globals, |out, (name, expression)| {
            out.bytes(name.as_bytes());
            out.expression(expression, &|slot| Frame::EMPTY.read(slot, false))
        })
    }
}

impl Decoder<'_> {
    pub(super) fn environment(&mut self) -> Decoded<Arc<Environment>> {
        let root = self.site()?;
        // Nothing else refers to the tree yet.
        if let Some(tree) = Arc::get_mut(&mut self.tree) {
            tree.set_root(root);
        }
        let (array_size_max, has_array_limit) = (self.size()?, self.flag()?);
        let now_seconds = f64::read(&mut self.input)?;
        let can_spill = self.flag()?;
        let globals = self.list(|input| Ok((input.text()?, input.expression()?.expression)))?;
        let options = EvaluationOptions {
            array_size_max,
            has_array_limit,
            globals: globals.into(),
            ..Default::default()
        };
        Ok(Arc::new(Environment::elsewhere(Arc::clone(&self.tree), options, now_seconds, can_spill)))
    }
}
