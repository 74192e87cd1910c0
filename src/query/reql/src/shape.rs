//! The shape of a query: its text with blanks instead of values.
//!
//! Applications send few different queries, and repeat them with other keys and documents. A plan
//! is valid for all queries with the same shape, so only their values have to be read.
//!
//! Only values that are not needed before a query runs are replaced by blanks. Names, options,
//! array indexes and the number of rows in `limit` are part of the shape.
//!
//! Drivers number the variables of each query anew. So these numbers are blanks, too, and the shape only says which are equal.

use std::ops::Range;

use photondb_datum::Datum;
use smallvec::SmallVec;

use crate::direct;
use crate::lexer::{Kind, Lexer};
use crate::literal::pack;
use crate::{Ast, Node, StartQuery, TermId, TermType};

/// The values for the blanks of a shape, in the order of the text.
pub type Bindings = SmallVec<[Datum; 4]>;

/// Maximum nesting of terms, because a query is examined recursively on the connection's stack.
const LEVELS_MAX: usize = 48;
/// Queries with more blanks have no shape, because they are unlikely to be repeated.
pub(crate) const BLANKS_MAX: usize = 64;
/// The same for queries with a longer text, in bytes.
pub(crate) const TEXT_BYTES_MAX: usize = 4 * 1024;

/// The beginning of the term `DATUM`, in which the server writes the arrays and objects of its own trees.
const DATA_START: &[u8] = b"[1,";

/// The type of a value, which is part of the shape: inserting one document and inserting many are
/// planned differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Scalar,
    Object,
    Array,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Blank {
    /// Length of the fixed text before it, in bytes.
    at: usize,
    content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    Value(Form),
    /// The number of a variable. They are counted in the order in which they first occur.
    Variable(usize),
}

/// The numbers of the variables in a text, as they are written.
type Variables<'a> = SmallVec<[&'a [u8]; 8]>;

/// The text of a query with blanks instead of values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The text without the values.
    fixed: Box<[u8]>,
    blanks: Box<[Blank]>,
}

impl Shape {
    /// The shape of a query with this text, and the nodes whose values are replaced by blanks.
    /// `None` if the query is unlikely to be repeated, or is written in an unusual way.
    pub fn of(text: &[u8], query: &StartQuery) -> Option<(Self, Vec<TermId>)> {
        Self::cut(text, query, Some(Variables::new())).or_else(|| Self::cut(text, query, None))
    }

    /// Without `variables`, their numbers are part of the shape.
    fn cut<'a>(
        text: &'a [u8],
        query: &'a StartQuery,
        variables: Option<Variables<'a>>,
    ) -> Option<(Self, Vec<TermId>)> {
        let mut cutter = Cutter {
            text,
            lexer: Lexer::new(text),
            ast: &query.ast,
            taken: 0,
            fixed: Vec::new(),
            blanks: Vec::new(),
            nodes: Vec::new(),
            variables,
            terms_with_variables: 0,
        };
        cutter.lexer.expect(b'[').ok()?;
        cutter.lexer.scalar().ok()?;
        cutter.lexer.expect(b',').ok()?;
        cutter.term(query.ast.root(), false, LEVELS_MAX)?;
        cutter.take_fixed(text.len())?;

        // Options are fixed text, and a number in them must keep its meaning.
        let all =
            query.ast.terms().filter(|(_, term)| matches!(term, TermType::Func | TermType::Var)).count();
        if cutter.variables.is_some() && cutter.terms_with_variables != all {
            return None;
        }
        let Cutter { fixed, blanks, nodes, .. } = cutter;
        Some((Self { fixed: fixed.into(), blanks: blanks.into() }, nodes))
    }

    /// The values of a query, if it has this shape. If times in them had to be rounded, the text follows as binary data.
    pub fn read(&self, text: &[u8]) -> Option<Bindings> {
        let (bindings, has_rounded) = photondb_datum::pseudo::noting_rounded_times(|| self.read_values(text));
        let mut bindings = bindings?;
        if has_rounded {
            bindings.push(Datum::Binary(text.to_vec().into()));
        }
        Some(bindings)
    }

    #[inline]
    fn read_values(&self, text: &[u8]) -> Option<Bindings> {
        let mut bindings = Bindings::new();
        let mut variables = Variables::new();
        let (mut rest, mut from) = (text, 0);
        for blank in &self.blanks {
            rest = rest.strip_prefix(&self.fixed[from..blank.at])?;
            from = blank.at;
            let bytes = match blank.content {
                Content::Value(form) => {
                    let (value, bytes) = value(rest, form)?;
                    bindings.push(value);
                    bytes
                }
                Content::Variable(expected) => {
                    let number = variable_number(rest)?;
                    (position_of(&mut variables, number) == expected).then_some(number.len())?
                }
            };
            rest = &rest[bytes..];
        }
        (rest == &self.fixed[from..]).then_some(bindings)
    }
}

/// The integer at the start of a text, if it is written in the only way that makes equal numbers equal texts.
fn variable_number(text: &[u8]) -> Option<&[u8]> {
    let sign = usize::from(text.starts_with(b"-"));
    let digits = text[sign..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (number, rest) = text.split_at(sign + digits);
    let is_canonical =
        (1..=f64::DIGITS as usize).contains(&digits) && (number[sign] != b'0' || number == b"0");
    (is_canonical && matches!(rest.first(), Some(b',' | b']'))).then_some(number)
}

/// The position of a variable among those so far, to which a new one is added.
fn position_of<'a>(variables: &mut Variables<'a>, number: &'a [u8]) -> usize {
    variables.iter().position(|known| *known == number).unwrap_or_else(|| {
        variables.push(number);
        variables.len() - 1
    })
}

/// The type of the value at the start of a text.
fn form(text: &[u8]) -> Option<Form> {
    match Lexer::new(text).kind().ok()? {
        Kind::Object => Some(Form::Object),
        Kind::Array => match text {
            [b'[', b'1', b',', b'{', ..] => Some(Form::Object),
            [b'[', b'1', b',', b'[', ..] | [b'[', b'2', b',', ..] => Some(Form::Array),
            _ => None,
        },
        _ => Some(Form::Scalar),
    }
}

/// Reads the value at the start of a text. Also returns its length.
fn value(text: &[u8], expected: Form) -> Option<(Datum, usize)> {
    if form(text)? != expected {
        return None;
    }
    if expected == Form::Scalar {
        let scalar = Lexer::new(text).scalar().ok()?;
        return Some((pack(scalar).ok()?, scalar.len()));
    }
    if let Some(data) = text.strip_prefix(DATA_START) {
        let (json, depth) = Lexer::new(data).value().ok()?;
        if depth > direct::DEPTH_MAX || data.get(json.len()) != Some(&b']') {
            return None;
        }
        return Some((pack(json).ok()?, DATA_START.len() + json.len() + 1));
    }
    let literal = direct::literal(std::str::from_utf8(text).ok()?)?;
    Some((literal.value, literal.bytes))
}

/// Whether an argument of a term is a value that is not needed before evaluation.
pub(crate) fn takes_value(term: TermType, position: usize) -> bool {
    match term {
        TermType::Get
        | TermType::GetAll
        | TermType::Between
        | TermType::Insert
        | TermType::Update
        | TermType::Replace
        | TermType::Default
        | TermType::Filter
        | TermType::During
        | TermType::Contains => position > 0,
        TermType::MakeArray
        | TermType::Eq
        | TermType::Ne
        | TermType::Lt
        | TermType::Le
        | TermType::Gt
        | TermType::Ge
        | TermType::Add
        | TermType::Sub
        | TermType::Mul
        | TermType::Div
        | TermType::Mod
        | TermType::Floor
        | TermType::Ceil
        | TermType::Round
        | TermType::And
        | TermType::Or
        | TermType::Not
        | TermType::Match
        | TermType::Split
        | TermType::Upcase
        | TermType::Downcase
        | TermType::Format
        | TermType::Json
        | TermType::ToJsonString
        | TermType::Uuid
        | TermType::Append
        | TermType::Prepend
        | TermType::Difference
        | TermType::SetInsert
        | TermType::SetUnion
        | TermType::SetIntersection
        | TermType::SetDifference
        | TermType::Iso8601
        | TermType::EpochTime
        | TermType::Point => true,
        _ => false,
    }
}

/// Reads the text of a query in parallel with its tree.
struct Cutter<'a> {
    text: &'a [u8],
    lexer: Lexer<'a>,
    ast: &'a Ast,
    /// Position up to which the text is in `fixed` or replaced by a blank.
    taken: usize,
    fixed: Vec<u8>,
    blanks: Vec<Blank>,
    nodes: Vec<TermId>,
    /// `None` if their numbers are not replaced by blanks.
    variables: Option<Variables<'a>>,
    terms_with_variables: usize,
}

impl Cutter<'_> {
    fn term(&mut self, id: TermId, is_value: bool, levels: usize) -> Option<()> {
        let levels = levels.checked_sub(1)?;
        match self.ast.node(id) {
            Node::Constant(_) if is_value => self.value(id),
            Node::Constant(_) => self.skip(),
            Node::Term { term: TermType::MakeObj, optargs, .. } if self.lexer.kind() == Ok(Kind::Object) => {
                self.lexer.expect(b'{').ok()?;
                let mut first = true;
                for (_, field) in optargs {
                    self.lexer.element(&mut first, b'}').ok()?.then_some(())?;
                    self.lexer.scalar().ok()?;
                    self.lexer.expect(b':').ok()?;
                    self.term(*field, true, levels)?;
                }
                self.lexer.expect(b'}').ok()
            }
            Node::Term { term, args, .. } => {
                self.terms_with_variables += usize::from(matches!(term, TermType::Func | TermType::Var));
                self.lexer.expect(b'[').ok()?;
                self.lexer.scalar().ok()?;
                if self.lexer.take(b',') {
                    self.lexer.expect(b'[').ok()?;
                    let mut first = true;
                    for (position, arg) in args.iter().enumerate() {
                        self.lexer.element(&mut first, b']').ok()?.then_some(())?;
                        match (term, position) {
                            (TermType::Func | TermType::Var, 0) if self.variables.is_none() => self.skip()?,
                            (TermType::Func, 0) => self.parameters()?,
                            (TermType::Var, 0) => self.variable()?,
                            // Lists of keys differ from query to query, as single keys do.
                            (TermType::GetAll, 1..) if self.ast.term_type(*arg) == TermType::Args => {
                                self.spread_keys(*arg, levels)?;
                            }
                            (TermType::Contains, 0) => self.term(*arg, true, levels)?,
                            _ => self.term(*arg, takes_value(*term, position), levels)?,
                        }
                    }
                    self.lexer.expect(b']').ok()?;
                    if self.lexer.take(b',') {
                        self.skip()?;
                    }
                }
                self.lexer.expect(b']').ok()
            }
        }
    }

    /// Reads `r.args(keys)`.
    fn spread_keys(&mut self, id: TermId, levels: usize) -> Option<()> {
        let [keys] = self.ast.args(id) else { return None };
        self.lexer.expect(b'[').ok()?;
        self.lexer.scalar().ok()?;
        b",[".iter().try_for_each(|byte| self.lexer.expect(*byte)).ok()?;
        self.term(*keys, true, levels)?;
        self.lexer.expect(b']').ok()?;
        if self.lexer.take(b',') {
            self.skip()?;
        }
        self.lexer.expect(b']').ok()
    }

    /// Replaces a value by a blank, unless it is written in an unusual way.
    fn value(&mut self, id: TermId) -> Option<()> {
        self.lexer.kind().ok()?;
        let start = self.lexer.position();
        let form = form(&self.text[start..]);
        self.skip()?;
        let Some(form) = form else { return Some(()) };
        let end = self.lexer.position();
        self.nodes.push(id);
        self.blank(start..end, Content::Value(form))?;
        (self.nodes.len() <= BLANKS_MAX).then_some(())
    }

    /// Replaces the parameters of a function by blanks.
    fn parameters(&mut self) -> Option<()> {
        b"[2,[".iter().try_for_each(|byte| self.lexer.expect(*byte)).ok()?;
        let mut first = true;
        while self.lexer.element(&mut first, b']').ok()? {
            self.variable()?;
        }
        self.lexer.expect(b']').ok()
    }

    fn variable(&mut self) -> Option<()> {
        self.lexer.kind().ok()?;
        let start = self.lexer.position();
        let number = variable_number(self.lexer.rest())?;
        let position = position_of(self.variables.as_mut()?, number);
        self.lexer.go_to(start + number.len());
        self.blank(start..start + number.len(), Content::Variable(position))
    }

    fn blank(&mut self, range: Range<usize>, content: Content) -> Option<()> {
        self.take_fixed(range.start)?;
        self.blanks.push(Blank { at: self.fixed.len(), content });
        self.taken = range.end;
        Some(())
    }

    /// Skips the next value.
    fn skip(&mut self) -> Option<()> {
        self.lexer.value().ok().map(|_| ())
    }

    /// Adds the text up to a position to the fixed part.
    fn take_fixed(&mut self, end: usize) -> Option<()> {
        let Range { start, end } = self.taken..end;
        self.fixed.extend_from_slice(&self.text[start..end]);
        self.taken = end;
        (self.fixed.len() <= TEXT_BYTES_MAX).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Query, decode_query};

    const TABLE: &str = r#"[15,["t"]]"#;

    fn start(text: &str) -> Box<StartQuery> {
        match decode_query(text.as_bytes()) {
            Ok(Query::Start(query)) => query,
            other => panic!("{text}: {other:?}"),
        }
    }

    /// The shape of a query, and its values as read by that shape. `T` stands for a table.
    fn shape(term: &str) -> (Shape, Vec<String>) {
        let text = format!("[1,{},{{}}]", term.replace('T', TABLE));
        let query = start(&text);
        let (shape, nodes) = Shape::of(text.as_bytes(), &query).unwrap_or_else(|| panic!("{text}"));
        let bindings = shape.read(text.as_bytes()).unwrap_or_else(|| panic!("{text}"));
        let values = nodes.iter().map(|node| query.ast.constant(*node).cloned().expect("a value"));
        assert_eq!(values.collect::<Bindings>(), bindings, "{text}");
        (shape, bindings.iter().map(|value| photondb_datum::json::to_string(value).expect("JSON")).collect())
    }

    #[test]
    fn queries_that_differ_in_values_have_the_same_shape() {
        let pairs = [
            (r#"[16,[T,"a"]]"#, r#"[16, [T,"aé\n"]]"#.replace(", ", ","), vec![r#""aé\n""#]),
            (r#"[16,[T,"a"]]"#, "[16,[T,-1.5e3]]".into(), vec!["-1500"]),
            ("[78,[T,[154,[[2,[1]]]]]]", "[78,[T,[154,[[2,[2,3]]]]]]".into(), vec!["[2,3]"]),
            ("[93,[[2,[1]],1]]", "[93,[[2,[2,3]],4]]".into(), vec!["[2,3]", "4"]),
            (
                r#"[53,[[16,[T,1]],{"a":1}],{"durability":"soft"}]"#,
                r#"[53,[[16,[T,2]],{"b":[2,[1]]}],{"durability":"soft"}]"#.into(),
                vec!["2", r#"{"b":[1]}"#],
            ),
            (
                r#"[53,[[16,[T,1]],[69,[[2,[1]],{"c":[24,[[92,[[31,[[10,[1]],"c"]],0]],1]],"d":1}]]]]"#,
                r#"[53,[[16,[T,2]],[69,[[2,[1]],{"c":[24,[[92,[[31,[[10,[1]],"c"]],7]],8]],"d":9}]]]]"#
                    .into(),
                vec!["2", "7", "8", "9"],
            ),
            (r#"[56,[T,{"a":1}]]"#, "[56,[T,{}]]".into(), vec!["{}"]),
            (r#"[56,[T,{"a":1}]]"#, r#"[56,[T,[1,{"a":[13,"]"]}]]]"#.into(), vec![r#"{"a":[13,"]"]}"#]),
            ("[16,[T,[2,[1]]]]", "[16,[T,[1,[10,[1]]]]]".into(), vec!["[10,[1]]"]),
            (r#"[39,[T,{"a":1}]]"#, r#"[39,[T,{"a":2}]]"#.into(), vec![r#"{"a":2}"#]),
            (
                "[37,[T,[69,[[2,[1,2]],[24,[[10,[2]],[10,[1]],5]]]]]]",
                "[37,[T,[69,[[2,[1000,-7]],[24,[[10,[-7]],[10,[1000]],6]]]]]]".into(),
                vec!["6"],
            ),
            ("[56,[T,[2,[{}]]]]", "[56,[T,[2,[{},{}]]]]".into(), vec!["[{},{}]"]),
            (r#"[56,[T,{"a":1,"b":[103,[]]}]]"#, r#"[56,[T,{"a":null,"b":[103,[]]}]]"#.into(), vec!["null"]),
            (
                r#"[78,[T,1,[2,[1,"x"]]],{"index":"i"}]"#,
                r#"[78,[T,true,[2,[]]],{"index":"i"}]"#.into(),
                vec!["true", "[]"],
            ),
            (
                r#"[97,[[31,[[16,[T,1]],"a"]],"x"]]"#,
                r#"[97,[[31,[[16,[T,2]],"a"]],"y.z"]]"#.into(),
                vec!["2", r#""y.z""#],
            ),
            (
                r#"[71,[[41,[[182,[T,5,[181,[]]],{"index":"i"}]],{"index":"i"}],10]]"#,
                r#"[71,[[41,[[182,[T,6,[181,[]]],{"index":"i"}]],{"index":"i"}],10]]"#.into(),
                vec!["6"],
            ),
        ];
        for (one, other, values) in pairs {
            let ((one_shape, _), (other_shape, other_values)) = (shape(one), shape(&other));
            assert_eq!(one_shape, other_shape, "{one} {other}");
            assert_eq!(other_values, values, "{other}");
        }
    }

    #[test]
    fn values_needed_for_planning_are_part_of_the_shape() {
        let pairs = [
            (r#"[16,[T,"a"]]"#, r#"[16,[[15,["u"]],"a"]]"#),
            (r#"[16,[T,"a"]]"#, r#"[16,[T,{"a":1}]]"#),
            (r#"[16,[T,"a"]]"#, r#"[16,[T,[2,[1]]]]"#),
            (r#"[78,[T,1],{"index":"i"}]"#, r#"[78,[T,1],{"index":"j"}]"#),
            (r#"[33,[T,[154,[[2,["a"]]]]]]"#, r#"[33,[T,[154,[[2,["b"]]]]]]"#),
            ("[71,[[78,[T,1]],10]]", "[71,[[78,[T,1]],1000000]]"),
            (r#"[56,[T,{"a":1}]]"#, r#"[56,[T,[2,[{"a":1}]]]]"#),
            (
                "[64,[[69,[[2,[1,2]],[25,[[10,[1]],[10,[2]]]]]],1,2]]",
                "[64,[[69,[[2,[1,2]],[25,[[10,[2]],[10,[1]]]]]],1,2]]",
            ),
            // The inner function hides the variable of the outer one.
            (
                "[38,[T,[69,[[2,[1]],[38,[T,[69,[[2,[2]],[10,[1]]]]]]]]]]",
                "[38,[T,[69,[[2,[1]],[38,[T,[69,[[2,[1]],[10,[1]]]]]]]]]]",
            ),
            (
                r#"[64,[[69,[[2,[1,2]],[39,[T,true],{"default":[10,[1]]}]]],1,2]]"#,
                r#"[64,[[69,[[2,[2,1]],[39,[T,true],{"default":[10,[1]]}]]],1,2]]"#,
            ),
            ("[64,[[69,[[2,[1]],[45,[[10,[1]],0]]]],1]]", "[64,[[69,[[2,[1]],[45,[[10,[1]],1]]]],1]]"),
            (r#"[31,[[16,[T,1]],"a"]]"#, r#"[31,[[16,[T,1]],"b"]]"#),
        ];
        for (one, other) in pairs {
            assert_ne!(shape(one).0, shape(other).0, "{one} {other}");
            let other_text = format!("[1,{},{{}}]", other.replace('T', TABLE));
            assert_eq!(shape(one).0.read(other_text.as_bytes()), None, "{one} {other}");
        }
    }

    #[test]
    fn only_values_replace_placeholders() {
        let (shape, _) = shape(r#"[56,[T,{"a":1}]]"#);
        for document in [
            "[13]",
            r#"{"a":[13]}"#,
            r#"{"a":1"#,
            r#"{"a":1,"a":2}"#,
            r#"{"$reql_type$":"TIME"}"#,
            r#"{"a":"\ud800"}"#,
            r#"{"a":1}x"#,
            "[1,[{}]]",
            r#"[1,{"a":1},{}]"#,
            r#"[1,{"a":1]]"#,
            r#"[1,{"a":1,"a":2}]"#,
            "1",
            "",
        ] {
            let text = format!("[1,[56,[{TABLE},{document}]],{{}}]");
            assert_eq!(shape.read(text.as_bytes()), None, "{document}");
        }
        assert_eq!(shape.read(b"[1,[56,[[15,[\"t\"]],{\"a\":\"\xff\"}]],{}]"), None);
        assert_eq!(shape.read(b"[1,[56,[[15,[\"t\"]],"), None);
        assert_eq!(shape.read(b""), None);
    }

    #[test]
    fn long_and_unusual_queries_have_no_shape() {
        let long = format!(r#"[1,[53,[[16,[{TABLE},1]],[69,[[2,[1]],"{}"]]]]]"#, "x".repeat(TEXT_BYTES_MAX));
        let deep = format!("[1,{}1{}]", "[183,[".repeat(60), "]]".repeat(60));
        let many = format!(r#"[1,[78,[{TABLE}{}]]]"#, ",1".repeat(BLANKS_MAX + 1));
        for text in [long, deep, many] {
            assert!(Shape::of(text.as_bytes(), &start(&text)).is_none(), "{text}");
        }
        // A scalar that is marked as data stays part of the shape, and the value beside it is replaced by a blank.
        let text = format!(r#"[1,[78,[{TABLE},[1,5],6]]]"#);
        let (shape, nodes) = Shape::of(text.as_bytes(), &start(&text)).expect("a shape");
        assert_eq!(
            (nodes.len(), shape.read(text.as_bytes())),
            (1, Some(Bindings::from_iter([Datum::from(6)])))
        );
    }
}
