//! Recognises the writes that a follower passes on to partitions by itself.

use photondb_reql::{Ast, Effect, StartQuery, TermId, TermType};

use crate::class::all_terms;

/// Whether any server may write a table. Without a database, whether that is so in any.
pub type AcceptsWrites<'a> = &'a (dyn Fn(Option<&str>, &str) -> bool + Sync);

/// Whether one of the first two strings of a request is the name of such a table. Other writes are not decoded.
pub(crate) fn names_table(request: &[u8], accepts: AcceptsWrites<'_>) -> bool {
    let mut strings = request.split(|byte| *byte == b'"').skip(1).step_by(2).take(2);
    strings.any(|name| std::str::from_utf8(name).is_ok_and(|name| accepts(None, name)))
}

/// Whether a query is one write to such a table that names its rows by their keys, and reads no other.
pub(crate) fn is_write_by_keys(query: &StartQuery, accepts: AcceptsWrites<'_>) -> bool {
    let ast = &query.ast;
    let Some(table) = written_table(ast) else { return false };
    let text = |node: &TermId| ast.constant(*node)?.as_str();
    let database =
        match if let [database, _] = ast.args(table) { Some(*database) } else { query.optarg("db") } {
            Some(database) => {
                ast.args(database).first().and_then(text).filter(|_| ast.term_type(database) == TermType::Db)
            }
            None => Some("test"),
        };
    let is_local = |node| {
        node == ast.root()
            || node == table
            || ast.term_type(node).info().effect == Effect::Read
                && !matches!(ast.term_type(node), TermType::Table | TermType::Changes | TermType::Ask)
    };
    database.is_some()
        && ast.args(table).last().and_then(text).is_some_and(|name| accepts(database, name))
        && query.transaction_mode().is_none()
        && !query.flag("noreply", false)
        && all_terms(query, is_local)
}

fn written_table(ast: &Ast) -> Option<TermId> {
    let target = *ast.args(ast.root()).first()?;
    let table = match (ast.term_type(ast.root()), ast.term_type(target)) {
        (TermType::Insert, _) => target,
        (TermType::Update | TermType::Replace | TermType::Delete, TermType::Get) => {
            *ast.args(target).first()?
        }
        _ => return None,
    };
    (ast.term_type(table) == TermType::Table).then_some(table)
}

#[cfg(test)]
mod tests {
    use photondb_router::Class;

    use crate::QueryClass;
    use crate::request_of::request_of;

    #[test]
    fn only_single_writes_by_key_stay_at_a_follower() {
        let accepts = |database: Option<&str>, table: &str| {
            table == "ticks" && database.is_none_or(|name| name == "test")
        };
        let stays = |text: &str, options: &str| {
            QueryClass::new(request_of(text, options).as_bytes())
                .with_partitions(Some(&accepts))
                .is_write_to_partitions()
        };
        assert!(stays("r.table('ticks').insert([{id: 1, at: r.now()}])", "{}"));
        assert!(stays("r.db('test').table('ticks').get(1).update(row => ({n: row('n').add(1)}))", "{}"));
        for other in [
            "r.table('other').insert({ticks: 1})",
            "r.db('shop').table('ticks').insert({})",
            "r.table('ticks').delete()",
            "r.table('ticks').insert(r.table('other'))",
            "r.table('ticks').indexCreate('at')",
        ] {
            assert!(!stays(other, "{}"), "{other}");
        }
        for options in [r#"{"noreply":true}"#, r#"{"db":[14,["shop"]]}"#, r#"{"read_mode":"serializable"}"#] {
            assert!(!stays("r.table('ticks').insert({})", options), "{options}");
        }
    }
}
