//! The option `sync` of `open`.

use std::path::PathBuf;

use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::template::Template;
use photondb_reql::{Query, decode_query};
use photondb_sync::Shape;
use photondb_tree::Path;
use url::Url;

use crate::error::{Error, Result};

const TABLE_OPTIONS: [&str; 5] = ["urls", "token", "ca", "follow", "writable"];
const TREE_OPTIONS: [&str; 4] = ["tree_url", "token", "ca", "paths"];

#[derive(Clone, PartialEq)]
pub(crate) struct SyncOptions {
    /// The WebSockets of the servers. There is at least one.
    pub(super) urls: Vec<Url>,
    pub(super) token: Option<String>,
    /// A file with the certificates to trust, instead of the system's.
    pub(super) ca: Option<PathBuf>,
    pub(super) followed: Followed,
}

#[derive(Clone, PartialEq)]
pub(super) enum Followed {
    /// Without shapes, those of the last run stay.
    Tables {
        shapes: Option<Vec<Shape>>,
        is_writable: bool,
    },
    Tree {
        namespace: String,
        paths: Vec<Path>,
    },
}

impl SyncOptions {
    /// Reads it from all options of `open`. `None` if it is missing.
    pub(crate) fn read(json: &str) -> Result<Option<Self>> {
        let all =
            if json.is_empty() { Datum::Null } else { json::parse(json.as_bytes(), ParseLimits::default())? };
        let Some(sync) = given(&all, "sync") else { return Ok(None) };
        let is_tree = given(&sync, "tree_url").is_some();
        let (kind, known) =
            if is_tree { ("a tree", &TREE_OPTIONS[..]) } else { ("tables", &TABLE_OPTIONS[..]) };
        let mut names = sync.as_object().ok_or_else(|| must_be("sync", "an object"))?.keys();
        if let Some(name) = names.find(|name| !known.contains(&name.as_str()) && given(&sync, name).is_some())
        {
            return Err(Error::Invalid(format!("A replica of {kind} has no option `{name}`.")));
        }
        let urls = list(&sync, known[0], |text| socket_url(text, is_tree))?.filter(|urls| !urls.is_empty());
        let urls = urls.ok_or_else(|| must_be(known[0], "the URL of a server, or a list of them"))?;
        let followed = if is_tree {
            let namespace =
                urls[0].query_pairs().find(|(name, _)| name == "ns").map(|(_, name)| name.into_owned());
            let paths =
                list(&sync, "paths", |text| Ok(Path::parse(text)?))?.unwrap_or_else(|| vec![Path::root()]);
            Followed::Tree { namespace: namespace.unwrap_or_else(|| "default".to_owned()), paths }
        } else {
            let is_writable = given(&sync, "writable").map_or(Some(false), |flag| flag.as_bool());
            let shapes = list(&sync, "follow", |text| parse_shape(text, ""))?;
            Followed::Tables {
                shapes,
                is_writable: is_writable.ok_or_else(|| must_be("writable", "a boolean"))?,
            }
        };
        let token =
            given(&sync, "token").map(|token| check_token(token.as_str().unwrap_or_default())).transpose()?;
        let ca = given(&sync, "ca")
            .map(|path| path.as_str().map(PathBuf::from).ok_or_else(|| must_be("ca", "a path")));
        Ok(Some(Self { urls, token, ca: ca.transpose()?, followed }))
    }
}

/// Reads a shape as `run` reads a query.
pub(super) fn parse_shape(text: &str, arguments: &str) -> Result<Shape> {
    let Query::Start(query) =
        decode_query(&Template::cached(text)?.fill(arguments, b"{}").map_err(Error::invalid)?)?
    else {
        return Err(must_be("follow", "a list of queries"));
    };
    Shape::of(&query.ast).map_err(|error| Error::Invalid(error.message))
}

/// A token that was read from a file may end in a line break.
pub(super) fn check_token(token: &str) -> Result<String> {
    let token = token.trim();
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(must_be("token", "an API key or an access token"));
    }
    Ok(token.to_owned())
}

fn socket_url(text: &str, is_tree: bool) -> Result<Url> {
    // The text is not quoted, because it may contain a password.
    let invalid = || {
        Error::Invalid(
            "The URL of a server is like `http://host:8080`, without a user or password.".to_owned(),
        )
    };
    let (scheme, rest) = text.split_once("://").ok_or_else(invalid)?;
    let scheme = match scheme.trim().to_ascii_lowercase().as_str() {
        "http" | "ws" | "tcp" => "ws",
        "https" | "wss" => "wss",
        _ => return Err(invalid()),
    };
    let url = Url::parse(&format!("{scheme}://{rest}")).ok();
    let mut url =
        url.filter(|url| url.username().is_empty() && url.password().is_none()).ok_or_else(invalid)?;
    url.set_path(&format!(
        "{}/{}",
        url.path().trim_end_matches('/'),
        if is_tree { ".ws" } else { "api/sync" }
    ));
    if is_tree {
        url.query_pairs_mut().append_pair("v", "5");
    }
    Ok(url)
}

fn given(options: &Datum, name: &str) -> Option<Datum> {
    options.get(name).filter(|value| !value.is_null())
}

/// An option with one string or several.
fn list<T>(options: &Datum, name: &str, read: impl Fn(&str) -> Result<T>) -> Result<Option<Vec<T>>> {
    let Some(value) = given(options, name) else { return Ok(None) };
    let items = value.as_array().map_or_else(|| vec![value.clone()], |items| items.to_vec());
    items
        .iter()
        .map(|item| read(item.as_str().ok_or_else(|| must_be(name, "a list of strings"))?).map(Some))
        .collect()
}

fn must_be(name: &str, what: &str) -> Error {
    Error::Invalid(format!("`{name}` must be {what}."))
}
