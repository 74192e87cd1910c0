//! What this build lacks.

use photondb_base::Cancel;
use photondb_exec::{
    FetchError, FetchRequest, FetchResponse, FetchSession, Fetcher, Script, ScriptLimits, Scripts,
};
use photondb_reql::{Ast, ReqlError, TermType};

pub(crate) fn unavailable(what: &str, needed: &str) -> ReqlError {
    ReqlError::op_failed(format!("{what} is not available in WebAssembly: it needs {needed}."))
}

fn no_scripts() -> ReqlError {
    unavailable("`r.js`", "the server's runtimes for JavaScript and plugins")
}

/// Refuses a query before it has any effect, and so that `default` cannot hide the reason.
pub(crate) fn check_terms(ast: &Ast) -> Result<(), ReqlError> {
    if ast.terms().any(|(id, term)| term == TermType::Javascript && ast.builtin_call(id).is_none()) {
        return Err(no_scripts());
    }
    if ast.has(TermType::Http) {
        return Err(unavailable("`r.http`", "a network"));
    }
    Ok(())
}

/// The services behind those terms.
pub(crate) struct Unavailable;

impl Scripts for Unavailable {
    fn evaluate(&self, _source: &str, _limits: ScriptLimits) -> Result<Script, ReqlError> {
        Err(no_scripts())
    }
}

impl Fetcher for Unavailable {
    fn open(&self, _cancel: Cancel) -> Box<dyn FetchSession> {
        Box::new(Self)
    }
}

impl FetchSession for Unavailable {
    fn fetch(&mut self, _request: &FetchRequest) -> Result<FetchResponse, FetchError> {
        Err(FetchError::Connect)
    }
}
