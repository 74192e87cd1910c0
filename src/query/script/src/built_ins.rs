//! Wrappers for the built-in functions that QuickJS cannot interrupt.
#![allow(unsafe_code)]

use std::sync::LazyLock;

use rquickjs::atom::PredefinedAtom;
use rquickjs::{Array, Context, Ctx, Error, Function, Module, Result, Runtime, Value, WriteOptions};

use crate::memory::keep_alive;

/// The length up to which an array is left to QuickJS, which takes a fraction of a second for it. The memory of `r.js` holds no
/// longer array without holes.
const SHORT_LENGTH_MAX: usize = 1 << 22;

/// Compiled once, because parsing would slow down each new engine, and enlarge the memory that it restores.
static BYTECODE: LazyLock<Result<Vec<u8>>> = LazyLock::new(|| {
    Context::full(&Runtime::new()?)?.with(|ctx| {
        let options = WriteOptions { strip_source: true, ..WriteOptions::default() };
        Module::declare(ctx, "built-in", include_str!("built_ins.js"))?.write(options)
    })
});

/// Replaces the functions in a new context.
pub(crate) fn wrap(ctx: &Ctx<'_>) -> Result<()> {
    let bytecode = BYTECODE.as_ref().map_err(|_| Error::Unknown)?;
    // SAFETY: the same QuickJS has written the bytecode, which is never freed.
    let (module, _) = unsafe { Module::load(ctx.clone(), bytecode) }?.eval()?;
    let is_short_array = keep_alive(Function::new(ctx.clone(), is_short_array)?, "is_short_array")?;
    module.get::<_, Function<'_>>("default")?.call((is_short_array, SHORT_LENGTH_MAX))
}

/// Unlike `Array::len`, this does not panic for 2³¹ elements or more.
pub(crate) fn array_length(array: &Array<'_>) -> usize {
    array.as_object().get(PredefinedAtom::Length).unwrap_or(usize::MAX)
}

fn is_short_array(value: Value<'_>) -> bool {
    value.as_array().is_some_and(|array| array_length(array) <= SHORT_LENGTH_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_functions_return_the_same_as_the_originals() {
        let [original, wrapped] = [false, true].map(|is_wrapped| {
            let runtime = Runtime::new().expect("a runtime");
            Context::full(&runtime).expect("a context").with(|ctx| {
                if is_wrapped {
                    wrap(&ctx).expect("the wrappers load");
                }
                ctx.eval::<Vec<String>, _>(include_str!("../tests/data/calls.js")).expect("the calls run")
            })
        });
        assert!(original.len() > 1000);
        let differences = original.iter().zip(&wrapped).filter(|(original, wrapped)| original != wrapped);
        assert_eq!(differences.take(5).collect::<Vec<_>>(), []);
    }
}
