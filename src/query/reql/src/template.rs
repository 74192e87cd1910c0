//! The wire form of a query's text, with gaps for its arguments.
//!
//! The arguments of `id => r.table('t').get(id)` are inserted as literals, so the query is the one that a driver would
//! send. It uses indexes in the same way, and the server recognizes its cached plan without decoding it.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use photondb_base::{Random, SystemRandom};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};

use crate::text::TextQuery;
use crate::{Ast, Node, ReqlError, TermId, TermType, encode, encode_value};

type Result<T> = std::result::Result<T, ReqlError>;

/// Run options that drivers carry out, or that change the form of the response.
const DRIVER_OPTIONS: [&str; 6] =
    ["binary_format", "geometry_format", "group_format", "noreply", "profile", "time_format"];
/// Maximum number of templates that a thread keeps. When it is reached, they are all removed.
const CACHED_MAX: usize = 512;
/// Longer texts, in bytes, probably contain their data and are not repeated.
const CACHED_TEXT_BYTES_MAX: usize = 8 * 1024;

thread_local! {
    static CACHE: RefCell<HashMap<Box<str>, Rc<Template>>> = RefCell::default();
}

/// A parsed text.
pub struct Template {
    parameters: usize,
    /// The text before the first gap.
    head: String,
    /// The argument for each gap, and the text after it.
    gaps: Vec<(usize, String)>,
    /// The approximate length of these texts.
    bytes: usize,
}

impl Template {
    /// Parses a text, unless this thread has done so recently.
    pub fn cached(text: &str) -> Result<Rc<Self>> {
        if let Some(template) = CACHE.with_borrow(|cache| cache.get(text).cloned()) {
            return Ok(template);
        }
        let template = Rc::new(Self::parse(text)?);
        if text.len().max(template.bytes) <= CACHED_TEXT_BYTES_MAX {
            CACHE.with_borrow_mut(|cache| {
                if cache.len() == CACHED_MAX {
                    cache.clear();
                }
                cache.insert(text.into(), Rc::clone(&template));
            });
        }
        Ok(template)
    }

    fn parse(text: &str) -> Result<Self> {
        let ast = TextQuery::parse(text).map_err(|error| ReqlError::compile(error.render(text)))?.ast;
        let (parameters, body) = match (ast.term_type(ast.root()), ast.args(ast.root())) {
            (TermType::Func, [_, body]) => (ast.parameters(ast.root()).unwrap_or_default(), *body),
            _ => (Vec::new(), ast.root()),
        };
        // Parameters are encoded as strings that no query can contain, at which the result is cut.
        let mark = format!("{:032x}", SystemRandom::default().next_u128());
        let mut marked = Ast::with_capacity(ast.len());
        for id in (0..).map(TermId::from_index).take(ast.len()) {
            let variable = (ast.term_type(id) == TermType::Var).then(|| ast.variable(id)).flatten();
            match (
                variable.and_then(|used| parameters.iter().position(|name| *name == used)),
                ast.node(id).clone(),
            ) {
                (Some(position), _) => marked.add_constant(Datum::string(format!("{mark}{position}"))),
                (None, Node::Constant(value)) => marked.add_constant(value),
                (None, Node::Term { term, args, optargs }) => marked.add_term(term, args, optargs),
            };
        }
        let wire = format!("[1,{},", String::from_utf8_lossy(&encode(&marked, body)));
        let separator = format!("\"{mark}");
        let mut parts = wire.split(&separator);
        let head = parts.next().unwrap_or_default().to_owned();
        let gaps = parts.filter_map(|part| {
            let (position, rest) = part.split_once('"')?;
            Some((position.parse().ok()?, rest.to_owned()))
        });
        Ok(Self { parameters: parameters.len(), head, gaps: gaps.collect(), bytes: wire.len() })
    }

    /// Returns the query. `arguments` has a line of JSON for each parameter, and `options` is in the wire form.
    pub fn fill(&self, arguments: &str, options: &[u8]) -> Result<Vec<u8>> {
        let values: Vec<&str> = arguments.lines().collect();
        if values.len() != self.parameters {
            return Err(ReqlError::client(format!(
                "The query takes {} argument(s), but has received {}. Arguments need a function: `id => r.table('t').get(id)`.",
                self.parameters,
                values.len()
            )));
        }
        let mut wire = Vec::with_capacity(self.bytes + arguments.len() + options.len() + 1);
        wire.extend_from_slice(self.head.as_bytes());
        for (position, rest) in &self.gaps {
            write_literal(values[*position].as_bytes(), &mut wire);
            wire.extend_from_slice(rest.as_bytes());
        }
        wire.extend_from_slice(options);
        wire.push(b']');
        Ok(wire)
    }
}

/// Copies JSON, and turns each array into the term `MAKE_ARRAY`. So no value is read as another term.
fn write_literal(json: &[u8], wire: &mut Vec<u8>) {
    let mut copied = 0;
    let mut is_in_string = false;
    let mut bytes = json.iter().enumerate();
    while let Some((position, byte)) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => drop(bytes.next()),
            b'[' | b']' if !is_in_string => {
                wire.extend_from_slice(&json[copied..position]);
                wire.extend_from_slice(if *byte == b'[' { b"[2," } else { b"]" });
                copied = position;
            }
            _ => {}
        }
    }
    wire.extend_from_slice(&json[copied..]);
}

/// Converts an object of run options to its wire form. The value of `db` is a name.
pub fn encode_options(text: &str) -> Result<Vec<u8>> {
    let options = json::parse(text.as_bytes(), ParseLimits::default())?;
    let options =
        options.as_object().ok_or_else(|| ReqlError::client("Options must be an object.".to_owned()))?;
    let mut wire = vec![b'{'];
    for (name, value) in options.iter() {
        if DRIVER_OPTIONS.contains(&name.as_str()) {
            return Err(ReqlError::client(format!("The option `{name}` needs a driver's connection.")));
        }
        if wire.len() > 1 {
            wire.push(b',');
        }
        json::write_string(name.as_str(), &mut wire);
        wire.push(b':');
        if name.as_str() == "db" {
            wire.extend_from_slice(format!("[{},[", TermType::Db.id()).as_bytes());
            encode_value(&value, &mut wire);
            wire.extend_from_slice(b"]]");
        } else {
            encode_value(&value, &mut wire);
        }
    }
    wire.push(b'}');
    Ok(wire)
}
