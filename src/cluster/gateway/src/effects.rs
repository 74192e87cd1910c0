//! Which queries can be repeated after their outcome was lost.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use photondb_reql::{Query, decode_query, may_write};
use photondb_router::Effects;
use photondb_wire::BinaryMark;

use crate::class::is_part_of_transaction;

/// Determines the effects of a request that is not about an earlier query.
pub(crate) fn effects(request: &[u8]) -> Effects {
    if let Some(mark) = BinaryMark::of(request) {
        return if mark == BinaryMark::WritingCall { Effects::Some } else { Effects::None };
    }
    match decode_query(request) {
        Ok(Query::Start(query)) if is_part_of_transaction(&query) => Effects::OnHandle,
        Ok(Query::Start(query)) if may_write(&query) => Effects::Some,
        Ok(Query::Call { writes: true }) => Effects::Some,
        Ok(Query::Backup(_) | Query::Compact) => Effects::Local,
        // Also malformed queries, for which the next leader sends the same error.
        _ => Effects::None,
    }
}

/// Whether a query can run again on another server, after its outcome was lost.
pub fn can_retry(request: &[u8]) -> bool {
    effects(request) == Effects::None
}

/// Whether a query has the option `noreply`, so that it gets no answer.
pub(crate) fn is_noreply(request: &[u8]) -> bool {
    // Decoding is only necessary for queries that contain the word.
    static WORD: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new("noreply"));
    WORD.find(request).is_some()
        && matches!(decode_query(request), Ok(Query::Start(query)) if query.flag("noreply", false))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request_of::{request_of, term_of};

    #[test]
    fn only_reads_are_repeated() {
        for (query, expected) in [
            ("r.table('t')", Effects::None),
            ("r.table('t').changes()", Effects::None),
            ("r.table('t').indexWait()", Effects::None),
            ("r.table('t').insert({a: 1})", Effects::Some),
            ("r.expr([1, 2]).forEach(n => r.table('t').insert({a: n}))", Effects::Some),
            ("r.http('http://localhost:1/')", Effects::Some),
        ] {
            assert_eq!(effects(request_of(query, "{}").as_bytes()), expected, "{query}");
        }
        let plan_of_a_write = format!("[100,{}]", term_of("r.table('t').insert({a: 1})"));
        for (request, expected) in [
            (plan_of_a_write.as_str(), Effects::None),
            ("[5]", Effects::None),
            (r#"[1,1,{"read_mode":{"transaction":"a"}}]"#, Effects::OnHandle),
            ("[101]", Effects::Local),
            (r#"[103,["p","q",null]]"#, Effects::Some),
            (r#"[104,["p",null,null]]"#, Effects::None),
            ("\x01", Effects::None),
            ("\x02", Effects::Some),
            ("[1,", Effects::None),
        ] {
            assert_eq!(effects(request.as_bytes()), expected, "{request}");
        }
    }

    #[test]
    fn queries_without_an_answer() {
        let write = |options: &str| request_of("r.table('t').insert({a: 'noreply'})", options);
        assert!(is_noreply(write(r#"{"noreply":true}"#).as_bytes()));
        assert!(is_noreply(write(r#"{"db":[14,["x"]], "noreply" : true}"#).as_bytes()));
        assert!(!is_noreply(write(r#"{"noreply":false}"#).as_bytes()));
        assert!(!is_noreply(write("{}").as_bytes()));
    }
}
