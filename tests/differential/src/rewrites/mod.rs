//! Naive queries on tables that are large enough to be planned. With and without each rewrite, they must return the same
//! rows in the same order, or fail with the same error.

pub mod early;
mod queries;
mod tables;

pub use queries::query;
pub use tables::{change, setup};

/// The names in the run option `without_rewrites`.
pub const REWRITES: [&str; 7] = ["indexes", "filters", "projections", "orders", "joins", "groups", "columns"];

/// Runs the query of a seed as it is written, with all rewrites, and with all but one. `run` gets the text of a query and
/// the value of `without_rewrites`. Returns whether the query succeeded, or a report.
pub fn judge(seed: u64, run: &mut dyn FnMut(&str, &str) -> Result<String, String>) -> Result<bool, String> {
    let query = query(seed);
    let expected = run(&query, "true");

    let omitted = format!("[2,[\"{}\"]]", REWRITES[seed as usize % REWRITES.len()]);
    for without in ["false", &omitted] {
        let found = run(&query, without);
        if found != expected {
            let [expected, found] = [&expected, &found].map(|answer| format!("{answer:?}"));
            let equal = expected.bytes().zip(found.bytes()).take_while(|(left, right)| left == right).count();
            let part = |text: &str| text.chars().skip(equal.saturating_sub(60)).take(240).collect::<String>();
            return Err(format!(
                "seed {seed}, without {without}: {query}\nexpected {}\nfound    {}",
                part(&expected),
                part(&found)
            ));
        }
    }
    Ok(expected.is_ok())
}
