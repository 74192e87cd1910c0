//! The texts of queries that the server records.

use photondb_catalog::{AUTH_DATABASE, SYSTEM_DATABASE};
use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, Effect, StartQuery, TermId, TermType, print_outline, print_term};

/// Parts of the usual names for passwords.
const PASSWORD_WORDS: [&[u8]; 4] = [b"passw", b"passphrase", b"pwd", AUTH_DATABASE.as_bytes()];
/// The options of `r.http` that can carry credentials.
const HTTP_CREDENTIAL_OPTIONS: [&str; 4] = ["auth", "data", "header", "params"];

/// A query as text, without passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordedQuery {
    /// The text with `?` in place of every value. Anyone may see it.
    pub outline: String,
    /// The text with its values, for the query's user and `admin`. `None` if one of them may be a password.
    pub with_values: Option<String>,
    /// The default database, if the query sets one.
    pub database: Option<Text>,
}

impl RecordedQuery {
    /// Prints a query that was decoded from `wire`. Texts are cut after `length_max` characters.
    pub fn new(query: &StartQuery, wire: &[u8], length_max: usize) -> Self {
        let (ast, root) = (&query.ast, query.ast.root());
        let database = query.optarg("db").and_then(|id| database_name(ast, id)).map(Text::from);
        let has_secret = mentions_password(wire) || may_set_password(query) || sends_credentials(ast);
        Self {
            outline: shortened(print_outline(ast, root), length_max),
            with_values: (!has_secret).then(|| shortened(print_term(ast, root), length_max)),
            database,
        }
    }

    /// A request that is described by a few words instead of its text.
    pub(crate) fn described(words: impl Into<String>) -> Self {
        let outline = words.into();
        Self { with_values: Some(outline.clone()), outline, database: None }
    }

    /// A query that is too large to be decoded again.
    pub(crate) fn large(wire: &[u8]) -> Self {
        Self::described(format!("(a query of {} kB)", wire.len() / 1000))
    }

    /// The most complete text.
    pub fn text(&self) -> &str {
        self.with_values.as_ref().unwrap_or(&self.outline)
    }
}

pub(super) fn shortened(mut text: String, length_max: usize) -> String {
    if let Some((end, _)) = text.char_indices().nth(length_max) {
        text.truncate(end);
        text.push_str("...");
    }
    text
}

/// Applications keep the passwords of their own users in fields with such names, too.
pub(super) fn mentions_password(wire: &[u8]) -> bool {
    PASSWORD_WORDS.iter().any(|word| wire.windows(word.len()).any(|part| part.eq_ignore_ascii_case(word)))
}

/// Whether the query writes, and uses a table that may be `rethinkdb.users`, `storages` or `destinations`. A password can reach them
/// through any term, so all values of such a query are suspect.
fn may_set_password(query: &StartQuery) -> bool {
    let ast = &query.ast;
    let may_be = |name: Option<&str>, wanted: &str| name.is_none_or(|name| name == wanted);
    let may_be_users = |table: TermId| {
        let (database, name) = match *ast.args(table) {
            [name] if ast.term_type(name) != TermType::Args => (query.optarg("db"), name),
            [database, name] => (Some(database), name),
            _ => return true,
        };
        ["users", "storages", "destinations"]
            .iter()
            .any(|wanted| may_be(ast.constant(name).and_then(Datum::as_str), wanted))
            && database.is_some_and(|database| may_be(database_name(ast, database), SYSTEM_DATABASE))
    };
    ast.terms().any(|(_, term)| term.info().effect == Effect::Write)
        && ast.terms().any(|(id, term)| term == TermType::Table && may_be_users(id))
}

/// Whether the query has an `r.http` with more than a plain, constant address.
fn sends_credentials(ast: &Ast) -> bool {
    ast.terms().filter(|(_, term)| *term == TermType::Http).any(|(id, _)| {
        let address = ast.args(id).first().and_then(|address| ast.constant(*address)?.as_str());
        address.is_none_or(|address| address.contains(['@', '?']))
            || HTTP_CREDENTIAL_OPTIONS.iter().any(|option| ast.optarg(id, option).is_some())
    })
}

/// The name in `r.db("name")`, or the name itself. `None` if it is computed.
fn database_name(ast: &Ast, id: TermId) -> Option<&str> {
    let name = if ast.term_type(id) == TermType::Db { *ast.args(id).first()? } else { id };
    ast.constant(name)?.as_str()
}

#[cfg(test)]
mod tests {
    use photondb_reql::text::TextQuery;
    use photondb_reql::{Query, decode_query, encode_query};

    use super::*;

    fn record(text: &str, database: Option<&str>) -> RecordedQuery {
        let parsed = TextQuery::parse(text).expect(text);
        let mut wire = encode_query(&parsed.ast, parsed.ast.root(), &[]);
        if let Some(database) = database {
            let term = photondb_reql::encode(&parsed.ast, parsed.ast.root());
            wire = [b"[1,", &term[..], format!(r#",{{"db":[14,["{database}"]]}}]"#).as_bytes()].concat();
        }
        let Ok(Query::Start(query)) = decode_query(&wire) else { panic!("{text}") };
        RecordedQuery::new(&query, &wire, 1000)
    }

    #[test]
    fn passwords_are_not_recorded() {
        let users = "r.db('rethinkdb').table('users')";
        let field = "r.expr('pas').add('sword')";
        for (text, database) in [
            (format!("{users}.insert({{id: 'a', password: 'hunter2'}})"), None),
            (format!("{users}.get('a').update(r.object({field}, 'hunter2'))"), None),
            (format!("r.expr(['hunter2']).forEach(p => {users}.update(r.object({field}, p)))"), None),
            (format!("r.table('users').update(r.object({field}, 'hunter2'))"), Some("rethinkdb")),
            (
                format!("r.db('rethinkdb').table(r.add('us', 'ers')).update(r.object({field}, 'hunter2'))"),
                None,
            ),
            (
                format!("r.db(r.add('rethink', 'db')).table('users').update(r.object({field}, 'hunter2'))"),
                None,
            ),
            (format!("r.table(r.args([r.add('us', 'ers')])).update(r.object({field}, 'hunter2'))"), None),
            ("r.table('accounts').filter(a => a('newPassword').eq('hunter2'))".to_owned(), None),
            ("r.table('providers').insert({secret: 'hunter2'})".to_owned(), Some("photondb_auth")),
            ("r.table('storages').insert({credentials: {key: 'hunter2'}})".to_owned(), Some("rethinkdb")),
            ("r.table('accounts').insert({pwd: 'hunter2'})".to_owned(), None),
            ("r.http('http://ann:hunter2@localhost/')".to_owned(), None),
            ("r.http('http://localhost/?key=hunter2')".to_owned(), None),
            ("r.http('http://localhost/', {auth: {user: 'ann', pass: 'hunter2'}})".to_owned(), None),
            ("r.http('http://localhost/', {header: ['Authorization: hunter2']})".to_owned(), None),
        ] {
            let recorded = record(&text, database);
            assert!(!format!("{recorded:?}").contains("hunter2"), "{text}: {recorded:?}");
        }
    }

    #[test]
    fn other_values_are_kept_apart_from_the_outline() {
        for (text, outline) in [
            ("r.table('users').insert({name: 'Ann'})", r#"r.table("users").insert(?)"#),
            (
                "r.db('shop').table('users').get('Ann').delete()",
                r#"r.db("shop").table("users").get(?).delete()"#,
            ),
            ("r.db('rethinkdb').table('users').get('Ann')", r#"r.db("rethinkdb").table("users").get(?)"#),
            ("r.table('t').getAll('Ann', {index: 'name'})", r#"r.table("t").getAll(?, {"index": "name"})"#),
            ("r.table('t').update({Ann: r.now()})", r#"r.table("t").update({?: r.now()})"#),
            ("r.table('t').get(1)('Ann')", r#"r.table("t").get(?)(?)"#),
            ("r.http('http://localhost/Ann')", "r.http(?)"),
            ("r.expr(['Ann']).count()", "r.expr(?).count()"),
        ] {
            let recorded = record(text, Some("test"));
            assert_eq!(recorded.outline, outline);
            assert!(recorded.text().contains("Ann"), "{recorded:?}");
        }
    }
}
