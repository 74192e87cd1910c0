//! GraphQL. The input is a document, the JSON of a request, or that of the setting `graphql`.

use std::sync::{Arc, LazyLock};

use photondb_base::{ManualClock, SeededRandom};
use photondb_catalog::graphql::GraphqlSettings;
use photondb_catalog::{Catalog, CatalogOptions, Principal, State, TableOptions};
use photondb_datum::Datum;
use photondb_exec::StoredFunctions;
use photondb_graphql::{Error, Operation, Request, Service, Target, parse_json};
use photondb_reql::{ReqlError, TreeBudget, decode_query, encode_start};
use photondb_storage::MemoryEngine;
use photondb_table::{LocalShards, LocalShardsOptions};

const SETTING: &[u8] = br#"{"relations": {"next": {"field": "j", "table": "t"}},
    "fields": {"id": "Int", "s": "[String]", "b": "BigInt", "d": "Decimal", "at": "DateTime", "x": "Base64", "j": "JSON"}}"#;

static SERVICE: LazyLock<Service> = LazyLock::new(Service::default);
static STATE: LazyLock<Arc<State>> = LazyLock::new(|| {
    state_with(GraphqlSettings::parse(&parse_json(SETTING).expect("JSON")).expect("a setting"))
        .expect("a table")
});

struct Unlimited;

impl TreeBudget for Unlimited {
    fn take(&self, _bytes: usize) -> Result<(), ReqlError> {
        Ok(())
    }
}

pub(crate) fn check(bytes: &[u8]) {
    let input = parse_json(bytes).unwrap_or_else(|_| request_of(&String::from_utf8_lossy(bytes)));
    if let Ok(Some(settings)) = GraphqlSettings::parse(&input) {
        assert_eq!(
            GraphqlSettings::parse(&settings.describe()).expect("it is read again").as_ref(),
            Some(&settings)
        );
        if let Some(state) = state_with(Some(settings)) {
            prepare(&state, &request_of("{ __typename }")).expect("an accepted setting has a valid schema");
        }
    }
    match prepare(&STATE, &input) {
        Ok(operation) => {
            decode_query(&encode_start(&operation.query)).expect("another server can read the query");
            if let Ok(json) = operation.responder.respond(&Datum::array([Datum::array([])]), &Unlimited) {
                serde_json::from_slice::<&serde_json::value::RawValue>(&json).expect("the response is JSON");
            }
        }
        Err(error) => assert!(!matches!(error, Error::Query(_)), "an invalid query was built: {error}"),
    }
}

fn request_of(document: &str) -> Datum {
    Datum::object([("query", document.into())])
}

fn prepare(state: &Arc<State>, request: &Datum) -> Result<Operation, Error> {
    SERVICE.prepare(
        Target::new(state, &Principal::embedded_admin(), "test"),
        &Request::read(request)?,
        &Unlimited,
    )
}

/// A catalog with the table `t`. `None` if names clash.
fn state_with(graphql: Option<GraphqlSettings>) -> Option<Arc<State>> {
    let engine = Arc::new(MemoryEngine::new());
    let clock = Arc::new(ManualClock::default());
    let functions = Arc::new(StoredFunctions::new(clock.clone()));
    let shards = Arc::new(LocalShards::new(engine.clone(), functions, clock, LocalShardsOptions::default()));
    let catalog = Catalog::open(engine, shards, Arc::new(SeededRandom::new(1)), CatalogOptions::default())
        .expect("a catalog");
    let created =
        catalog.edit().create_table("test", "t", TableOptions { graphql, ..TableOptions::default() });
    created.is_ok().then(|| catalog.state())
}

#[cfg(test)]
mod tests {
    use photondb_base::Random;

    use super::*;

    #[test]
    fn spliced_inputs_keep_the_properties() {
        let corpus = std::fs::read_dir(crate::Target::named("graphql").expect("the target").corpus())
            .expect("a corpus");
        let mut inputs: Vec<_> =
            corpus.map(|file| std::fs::read(file.expect("a file").path()).expect("bytes")).collect();
        inputs.sort();
        let random = SeededRandom::new(1);
        let below = |bound: usize| random.next_u64() as usize % bound;
        for _ in 0..3000 {
            let mut words: Vec<_> = inputs[below(inputs.len())].split(|byte| *byte == b' ').collect();
            let position = below(words.len());
            words[position] = words[below(words.len())];
            check(&words.join(&b' '));
        }
    }
}
