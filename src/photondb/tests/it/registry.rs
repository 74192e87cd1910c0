//! Directories whose indexes and hooks use the functions of a registry. The guide to extensions has an example of each trait.

use std::path::Path;

use photondb::extension::index::{IndexMethod, IndexValue, RowError};
use photondb::extension::protocol::ProtocolListener;
use photondb::extension::{Analyzer, Function, PluginError, Protocol, Word};
use photondb::{Database, DatabaseOptions, Datum, Place, Registry};
use photondb_table::index_limit_factor;

const REFERENCE: &str = "plugin:own@1.0.0.same";
const CALL: &str = "row('id').do(r.js('plugin:own.same'))";

/// Returns its argument, if it has so many times the usual limits.
struct Same {
    cost: u32,
}

impl Function for Same {
    fn call(&self, arguments: &[Datum]) -> Result<Datum, PluginError> {
        if index_limit_factor() < self.cost {
            Err(PluginError::Limit("too much".to_owned()))
        } else {
            Ok(arguments[0].clone())
        }
    }
}

/// Opens a directory, and compares the results or errors of some queries with parts of their texts.
#[track_caller]
fn session(directory: &Path, function: Option<Same>, steps: &[(&str, &str)]) {
    let registry =
        function.map(|function| Registry::default().with_function(REFERENCE, function).expect("a reference"));
    let options =
        DatabaseOptions { place: Place::Directory(directory.to_owned()), ..DatabaseOptions::in_memory() };
    let database = Database::open_with_registry(&options, registry.unwrap_or_default()).expect("opens");
    if database.is_new() {
        database.run("[r.tableCreate('t'), r.table('t').insert({id: 1})]").expect("a table");
    }
    for (step, expected) in steps {
        let result = database.run(&format!("r.table('t').{step}"));
        let text = result.map_or_else(|error| error.to_string(), |rows| Datum::array(rows).print());
        assert!(text.contains(expected), "{step}: {text}");
    }
    database.close().expect("closes");
}

fn directory_with(step: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    session(folder.path(), Some(Same { cost: 1 }), &[(step, "created"), ("indexWait()", "[")]);
    folder
}

#[test]
fn an_index_is_built_again_when_its_function_returns() {
    let folder = directory_with(&format!("indexCreate('i', row => {CALL})"));
    let read = "getAll(2, {index: 'i'})";
    session(
        folder.path(),
        None,
        &[("insert({id: 2})", "\"inserted\":\t1"), (read, "`own@1.0.0` is not installed")],
    );
    session(folder.path(), Some(Same { cost: 1 }), &[("indexWait()('ready')", "true"), (read, "\"id\":\t2")]);
}

#[test]
fn a_unique_index_and_a_hook_refuse_writes_without_their_function() {
    let index = format!("indexCreate('i', row => {CALL}, {{unique: true}})");
    for step in [index, format!("setWriteHook((context, old, row) => row.merge({{a: {CALL}}}))")] {
        let folder = directory_with(&step);
        session(folder.path(), None, &[("insert({id: 2})('first_error')", "`own@1.0.0` is not installed")]);
        session(folder.path(), Some(Same { cost: 1 }), &[("insert({id: 2})", "\"inserted\":\t1")]);
    }
}

#[test]
fn stored_documents_can_be_deleted_when_a_function_has_become_more_costly() {
    let folder = directory_with(&format!("indexCreate('i', row => {CALL})"));
    let steps = [
        ("insert({id: 2})('first_error')", "too much"),
        ("get(1).delete()", "\"deleted\":\t1"),
        ("between(0, 9, {index: 'i'}).count().eq(0)", "true"),
    ];
    session(folder.path(), Some(Same { cost: 10 }), &steps);
}

#[test]
fn references_have_a_version_and_are_unique() {
    let registry = Registry::default().with_function(REFERENCE, Same { cost: 1 }).expect("a reference");
    for wrong in [REFERENCE, "plugin:own.other", "own@1.0.0.other"] {
        assert!(registry.clone().with_function(wrong, Same { cost: 1 }).is_err(), "{wrong}");
    }
}

#[test]
fn no_plugin_can_take_over_the_index_of_a_function() {
    let folder = directory_with(&format!("indexCreate('i', row => {CALL})"));
    let install = |version| {
        format!(
            "count().do(_ => r.db('rethinkdb').table('plugins').insert({{name: 'own', version: '{version}', abi: 1, \
             code: 'function same(n) {{ return -n }}', functions: {{same: {{parameters: ['number'], result: 'number'}}}}}}))"
        )
    };
    session(
        folder.path(),
        None,
        &[(&install("1.0.0"), "from the registry"), (&install("1.0.1"), "\"inserted\":\t1")],
    );
}

/// Returns whether a build in the background has called it.
struct InBackground;

impl Function for InBackground {
    fn call(&self, _: &[Datum]) -> Result<Datum, PluginError> {
        Ok(Datum::from(if std::thread::current().name() == Some("index-build") { "later" } else { "inline" }))
    }
}

#[test]
fn the_catalog_does_not_wait_for_the_function_of_an_index() -> Result<(), PluginError> {
    let registry = Registry::default().with_function(REFERENCE, InBackground)?;
    let database = Database::open_with_registry(&DatabaseOptions::in_memory(), registry).expect("opens");
    database.run("[r.tableCreate('t'), r.table('t').insert({id: 1})]").expect("a table");
    let run = |step: &str| database.run(&format!("r.table('t').{step}")).expect(step);
    for value in [CALL.to_owned(), format!("{{text: {CALL}}}"), format!("{{text: [{CALL}]}}")] {
        run(&format!("indexCreate('i', row => ({value}))"));
        run("indexWait()");
        assert_eq!(run("getAll('later', {index: 'i'}).count()"), [Datum::from(1)], "{value}");
        run("indexDrop('i')");
    }
    Ok(())
}

/// An extension of each kind that does nothing right.
struct Faulty;

impl Function for Faulty {
    fn call(&self, arguments: &[Datum]) -> Result<Datum, PluginError> {
        Ok(match arguments[0].as_str() {
            Some("number") => Datum::array([Datum::object([("n", Datum::Number(f64::NAN))])]),
            Some("time") => Datum::object([("$reql_type$", Datum::from("TIME"))]),
            _ => panic!("a faulty function"),
        })
    }
}

impl Analyzer for Faulty {
    fn words(&self, _: &str) -> Result<Vec<Word>, PluginError> {
        panic!("a faulty analyzer")
    }
}

impl IndexMethod for Faulty {
    fn entries(&self, _: Datum, _: &mut Vec<IndexValue>) -> Result<(), RowError> {
        Err(RowError::new("a faulty index"))
    }
}

impl Protocol for Faulty {
    async fn serve(&self, _: ProtocolListener) {}
}

#[test]
fn invalid_results_and_panics_are_errors() -> Result<(), PluginError> {
    let registry = Registry::default()
        .with_function("plugin:own@1.0.0.f", Faulty)?
        .with_analyzer("plugin:own@1.0.0.a", Faulty)?;
    let database = Database::open_with_registry(&DatabaseOptions::in_memory(), registry).expect("opens");
    for (export, argument, expected) in
        [("f", "number", "invalid"), ("f", "time", "invalid"), ("f", "", "panicked"), ("a", "", "panicked")]
    {
        let query = format!("r.expr('{argument}').do(r.js('plugin:own.{export}'))");
        let error = database.run(&query).expect_err(&query).to_string();
        assert!(error.contains(expected), "{error}");
    }
    Ok(())
}

#[test]
fn names_of_kinds_and_protocols_are_unique() -> Result<(), PluginError> {
    let registry =
        Registry::default().with_index_method("own", |_| Ok(Faulty))?.with_protocol("own", 0, Faulty)?;
    for (kind, protocol) in [("own", "own"), ("text", "http")] {
        assert!(registry.clone().with_index_method(kind, |_| Ok(Faulty)).is_err(), "{kind}");
        assert!(registry.clone().with_protocol(protocol, 0, Faulty).is_err(), "{protocol}");
    }
    Ok(())
}
