//! Large queries, as text and in the wire format. Many of these would take hours in quadratic time.

use std::cell::Cell;

use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_reql::text::{TextLimits, TextQuery};
use photondb_reql::{Ast, ErrorKind, ReqlError, TreeBudget, decode_query, decode_term, decode_term_within};

use super::refusal;

/// Grants memory up to a limit.
struct Budget {
    taken: Cell<usize>,
    bytes_max: usize,
}

impl Budget {
    fn new(bytes_max: usize) -> Self {
        Self { taken: Cell::new(0), bytes_max }
    }
}

impl TreeBudget for Budget {
    fn take(&self, bytes: usize) -> Result<(), ReqlError> {
        self.taken.set(self.taken.get() + bytes);
        if self.taken.get() > self.bytes_max { Err(ReqlError::resource_limit("No memory.")) } else { Ok(()) }
    }
}

fn list(count: usize, element: impl Fn(usize) -> String) -> String {
    (0..count).rev().map(element).collect::<Vec<_>>().join(",")
}

fn parse(text: &str) -> Ast {
    TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text))).ast
}

#[test]
fn large_literals_take_a_small_multiple_of_their_text() {
    let nested = (0..4).fold("0".to_owned(), |inner, _| format!("[{}]", list(16, |_| inner.clone())));
    for text in [
        format!("[{}]", list(50_000, |_| "0".into())),
        format!("[{}]", list(50_000, |_| "[]".into())),
        format!("[{}]", list(20_000, |n| format!(r#"{{"a":{n},"b":[""]}}"#))),
        format!("{{{}}}", list(50_000, |n| format!(r#""{n}":0"#))),
        format!("{{{}}}", list(50_000, |n| format!(r#""{n}":"{}""#, "x".repeat(60)))),
        nested,
    ] {
        let ast = parse(&text);
        assert!(ast == decode_term(format!("[1,{text}]").as_bytes()).expect("JSON"), "{}", &text[..40]);
        let bytes = ast.constant(ast.root()).expect("a literal").memory_bytes();
        assert!(bytes <= 4 * text.len(), "{bytes} bytes for {}", &text[..40]);
    }
}

#[test]
fn packed_literals_can_be_followed_by_terms_and_be_options() {
    let (items, fields) = (list(1000, |n| n.to_string()), list(1000, |n| format!(r#""{n:03}":0"#)));
    let same =
        |text: String, wire: String| assert!(parse(&text) == decode_term(wire.as_bytes()).expect("a term"));
    same(format!("[{items},r.now(),1]"), format!("[2,[{items},[103],1]]"));
    let sorted = list(1000, |n| format!(r#""{:03}":0"#, 999 - n));
    same(format!("{{{fields},z:r.now()}}"), format!(r#"{{{sorted},"z":[103]}}"#));
    assert!(
        refusal(&format!("r.table('t').getAll(1, {{{fields}}})")).0.starts_with("`getAll` has no option")
    );
    for rest in ["'500':1", "'500':1,z:r.now()", "z:r.now(),'500':1"] {
        assert_eq!(refusal(&format!("{{{fields},{rest}}}")).0, "The field `500` is duplicated.");
    }
}

#[test]
fn the_array_limit_is_checked_while_a_text_is_read() {
    let limits = TextLimits { array_size_max: 1000, budget: None };
    assert!(TextQuery::parse_within(&format!("[{}]", "0,".repeat(1000)), limits).is_ok());
    let error =
        TextQuery::parse_within(&format!("[{} 0 @", "0,".repeat(2000)), limits).expect_err("too long");
    assert_eq!((error.kind, error.span.end), (Some(ErrorKind::ResourceLimit), 2002));
    assert!(error.message.starts_with("Array over size limit `1000`"), "{error}");
}

#[test]
fn the_memory_of_a_tree_is_requested_before_it_is_built() {
    let zeros = list(100_000, |_| "0".into());
    let fields = list(100_000, |n| format!(r#""{n}":0"#));
    for (text, wire) in [
        (format!("r.add({zeros})"), format!("[24,[{zeros}]]")),
        (format!("[{zeros},r.now()]"), format!("[2,[{zeros},[103]]]")),
        (format!("{{at:r.now(),{fields}}}"), format!(r#"{{"at":[103],{fields}}}"#)),
        (format!("r.add(0,{zeros})"), format!("[24,[[1,0],{zeros}]]")),
    ] {
        let as_text = |budget: &Budget| {
            let limits = TextLimits { budget: Some(budget), ..TextLimits::default() };
            TextQuery::parse_within(&text, limits).map(|query| query.ast).map_err(|error| error.message)
        };
        let as_wire = |budget: &Budget| {
            decode_term_within(wire.as_bytes(), Some(budget)).map_err(|error| error.message)
        };
        for read in [&as_text as &dyn Fn(&Budget) -> Result<Ast, String>, &as_wire] {
            let enough = Budget::new(usize::MAX);
            let bytes = read(&enough).expect("a query").len() * Ast::NODE_BYTES;
            assert!(enough.taken.get().abs_diff(bytes) < bytes / 100, "{}", &text[..20]);
            assert_eq!(read(&Budget::new(bytes / 2)).err().as_deref(), Some("No memory."));
        }
    }
}

#[test]
#[ignore = "long run"]
fn too_many_terms_are_refused_before_they_are_built() {
    let budget = Budget::new(0);
    let zeros = "0,".repeat(4_000_001);
    let limits = TextLimits { budget: Some(&budget), ..TextLimits::default() };
    let text = TextQuery::parse_within(&format!("r.add({zeros}0)"), limits).err().map(|error| error.message);
    let wire = decode_term_within(format!("[24,[{zeros}0]]").as_bytes(), Some(&budget)).err();
    for message in [text, wire.map(|error| error.message)] {
        assert_eq!(message.as_deref(), Some("Query too large: it has more than 4000000 terms."));
    }
}

#[test]
fn long_lists_of_names_are_read() {
    let names = list(60_000, |n| format!("p{n}"));
    assert_eq!(parse(&format!("({names}) => [{names}]")).len(), 2 * 60_000 + 3);
    let many = list(70_000, |n| format!("p{n}"));
    for text in [format!("({many}) => 1"), format!("function ({many}) {{ return 1 }}")] {
        assert!(refusal(&text).0.contains("more than 65536 parameters"));
    }
    let options = format!("[1,1,{{{}}}]", list(200_000, |n| format!(r#""o{n}":1"#)));
    let error = decode_query(options.as_bytes()).expect_err("unknown options");
    assert_eq!(error.message, "Unrecognized global optional argument `o199999`.");
}

#[test]
fn variables_cannot_multiply_a_query() {
    for first in ["1", "r.now()"] {
        let text = format!("let a = {first}; {} a", "let a = [a, a];".repeat(60));
        assert!(refusal(&text).0.starts_with("Each use of a variable copies its text"));
    }
    for wrapped in ["[a]", "{a}"] {
        let text = format!("let a = 1; {} a", format!("let a = {wrapped};").repeat(502));
        assert_eq!(refusal(&text).0, "The query is nested more than 500 deep.", "{wrapped}");
    }
}

/// The limits that `docs/compatibility.md` states.
#[test]
fn each_form_has_its_limit_of_nesting() {
    let check = || {
        let chain = |depth: usize| format!("true{}", ".not()".repeat(depth - 1));
        let arrays = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        for text in [chain, arrays] {
            assert!(TextQuery::parse(&text(500)).is_ok());
            assert_eq!(refusal(&text(501)).0, "The query is nested more than 500 deep.");
        }
        let terms = |depth: usize| format!("{}true{}", "[23,[".repeat(depth), "]]".repeat(depth));
        let value = |depth: usize| format!("[1,{}]", arrays(depth));
        for (wire, depth_max) in [(&terms as &dyn Fn(usize) -> String, 21_000), (&value, 20_000)] {
            assert!(decode_term(wire(depth_max).as_bytes()).is_ok());
            let error = decode_term(wire(depth_max + 1).as_bytes()).expect_err("too deep");
            assert!(error.message.contains(&depth_max.to_string()), "{}", error.message);
        }
    };
    let thread = std::thread::Builder::new().stack_size(THREAD_STACK_BYTES);
    thread.spawn(check).expect("a thread").join().expect("no panic");
}
