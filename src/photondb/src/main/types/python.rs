//! Writes a `TypedDict` for the rows of each table, as the Python drivers return them.

use std::collections::BTreeSet;

use photondb_datum::Text;
use photondb_files::DeclaredColumn;
use photondb_table::ScalarType;

use super::Description;
use super::shape::{Shape, Simple, literal};

const IMPORTS: &str = "import datetime\nimport typing\n";
const ANY: &str = "typing.Any";
const ANY_OBJECT: &str = "dict[str, typing.Any]";

/// The words that cannot name a class or a member, and the names that the annotations use.
const RESERVED: &str = "False None True and as assert async await break class continue def del elif else except finally \
    for from global if import in is lambda nonlocal not or pass raise return try while with yield \
    bool bytes datetime dict float int list str typing";

/// A Python module while it is written. A class comes after those that it uses.
#[derive(Default)]
pub struct Module {
    classes: Vec<String>,
    names: BTreeSet<String>,
    file_class: Option<String>,
}

#[derive(Clone)]
struct Member {
    name: String,
    annotation: String,
    is_required: bool,
}

impl Module {
    /// Writes the module for some tables, each with the name by which clients know it.
    pub fn write(tables: &[(String, Description)]) -> String {
        let mut module = Self::default();

        // Tables get their names first, so that no nested class takes one of them.
        let classes: Vec<String> =
            tables.iter().map(|(name, _)| module.new_name(&class_name(name))).collect();
        for (class, (_, table)) in classes.iter().zip(tables) {
            module.add_table(class, table);
        }

        let body: String = module.classes.iter().flat_map(|class| ["\n\n", class]).collect();
        format!("{IMPORTS}{body}")
    }

    fn add_table(&mut self, class: &str, table: &Description) {
        let row = self.row_members(class, table);
        if row.is_empty() {
            self.classes.push(format!("{class}: typing.TypeAlias = {ANY_OBJECT}\n"));
            return;
        }
        let shown =
            |it: &Member| Member { is_required: it.is_required && !table.may_hide(&it.name), ..it.clone() };
        self.add_class(class, &row.iter().map(shown).collect::<Vec<_>>());

        // A new row can leave out what the server fills in.
        let mut new_row = row;
        new_row.retain(|member| !table.is_generated(&member.name));
        for member in &mut new_row {
            member.is_required &= !table.is_filled(&member.name);
        }
        let name = self.new_name(&format!("{class}Insert"));
        self.add_class(&name, &new_row);
    }

    /// The declared columns in their order, and the other fields of the sample.
    fn row_members(&mut self, class: &str, table: &Description) -> Vec<Member> {
        let Description { columns, sample, key, .. } = table;
        let mut members = Vec::new();
        if !columns.is_empty() && columns.get(key).is_none() && !sample.fields.contains_key(key) {
            let annotation = if columns.formed_key().is_some() { "list[typing.Any]" } else { "str" };
            members.push(Member { name: key.clone(), annotation: annotation.to_owned(), is_required: true });
        }

        for column in columns.iter() {
            let name = column.name.to_string();
            let annotation = self.column_type(class, column, table);
            members.push(Member { name, annotation, is_required: !column.is_nullable });
        }

        members.extend(self.sampled_members(class, sample, |name| columns.get(name).is_none()));
        members
    }

    fn column_type(&mut self, class: &str, column: &DeclaredColumn, table: &Description) -> String {
        let is_array = column.column_type.is_array;
        let sampled = table.sample.fields.get(column.name.as_str());
        let labels = table.labels(&column.name);

        let element = match sampled {
            _ if column.column_type.scalar == ScalarType::File => self.file_class(),
            Some(shape) if column.has_json() && !is_array => {
                self.shape_type(&format!("{class}{}", capitalized(&column.name)), shape)
            }
            _ => enumeration(&labels).unwrap_or_else(|| scalar_type(column.column_type.scalar).to_owned()),
        };

        let annotation = if is_array { format!("list[{}]", or_none(element)) } else { element };
        if column.is_nullable { or_none(annotation) } else { annotation }
    }

    /// The class of all files, which is written at its first use.
    fn file_class(&mut self) -> String {
        if let Some(name) = &self.file_class {
            return name.clone();
        }
        let member = |name: &str| {
            let annotation = if name == "size" { "int" } else { "str" };
            Member { name: name.to_owned(), annotation: annotation.to_owned(), is_required: true }
        };
        let name = self.new_name("StoredFile");
        self.add_class(&name, &["id", "name", "type", "size", "sha256"].map(member));
        self.file_class.insert(name).clone()
    }

    fn sampled_members(
        &mut self,
        class: &str,
        shape: &Shape,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Vec<Member> {
        let mut members = Vec::new();
        for (name, values) in shape.fields.iter().filter(|(name, _)| is_wanted(name)) {
            let annotation = self.shape_type(&format!("{class}{}", capitalized(name)), values);
            members.push(Member {
                name: name.clone(),
                annotation,
                is_required: values.values == shape.objects,
            });
        }
        members
    }

    /// The annotation for some values. Their objects get a class whose name begins with `class`.
    fn shape_type(&mut self, class: &str, shape: &Shape) -> String {
        if shape.is_unknown() {
            return ANY.to_owned();
        }

        let mut all: Vec<String> =
            shape.simple.iter().map(|&simple| simple_type(simple).to_owned()).collect();
        if let Some(elements) = &shape.elements {
            all.push(format!("list[{}]", self.shape_type(&format!("{class}Item"), elements)));
        }

        if !shape.fields.is_empty() {
            let name = self.new_name(class);
            let members = self.sampled_members(&name, shape, |_| true);
            self.add_class(&name, &members);
            all.push(name);
        } else if shape.objects > 0 && !shape.simple.contains(&Simple::Geometry) {
            all.push(ANY_OBJECT.to_owned());
        }

        let annotation = all.join(" | ");
        if shape.has_null { or_none(annotation) } else { annotation }
    }

    fn add_class(&mut self, name: &str, members: &[Member]) {
        let annotation = |member: &Member| match member.is_required {
            true => member.annotation.clone(),
            false => format!("typing.NotRequired[{}]", member.annotation),
        };

        // Only the call of `TypedDict` can have any key.
        let class = if members.iter().all(|member| is_plain_name(&member.name)) {
            let lines = members.iter().map(|member| format!("    {}: {}\n", member.name, annotation(member)));
            format!("class {name}(typing.TypedDict):\n{}", lines.collect::<String>())
        } else {
            let lines = members
                .iter()
                .map(|member| format!("    {}: {},\n", literal(&member.name), annotation(member)));
            format!("{name} = typing.TypedDict(\"{name}\", {{\n{}}})\n", lines.collect::<String>())
        };
        self.classes.push(class);
    }

    /// Reserves a name. One that is taken gets a number.
    fn new_name(&mut self, wanted: &str) -> String {
        let mut name = wanted.to_owned();
        let mut number = 1;
        while !is_plain_name(&name) || !self.names.insert(name.clone()) {
            number += 1;
            name = format!("{wanted}{number}");
        }
        name
    }
}

fn scalar_type(scalar: ScalarType) -> &'static str {
    match scalar {
        ScalarType::Json | ScalarType::Jsonb | ScalarType::File => ANY,
        ScalarType::Boolean => "bool",
        ScalarType::SmallInt | ScalarType::Integer => "int",
        ScalarType::BigInt => "int | str",
        ScalarType::Real | ScalarType::Double => "float",
        ScalarType::Numeric { precision, .. } if precision <= f64::DIGITS => "float",
        ScalarType::Bytea => "bytes",
        ScalarType::Date | ScalarType::Timestamp | ScalarType::TimestampTz => "datetime.datetime",
        ScalarType::Numeric { .. }
        | ScalarType::UnconstrainedNumeric
        | ScalarType::Text
        | ScalarType::VarChar(_)
        | ScalarType::Char(_)
        | ScalarType::Time
        | ScalarType::Interval
        | ScalarType::TsVector
        | ScalarType::TsQuery
        | ScalarType::RegConfig
        | ScalarType::Uuid => "str",
    }
}

fn simple_type(simple: Simple) -> &'static str {
    match simple {
        Simple::Time => "datetime.datetime",
        Simple::Binary => "bytes",
        Simple::Boolean => "bool",
        Simple::Number => "float",
        Simple::String => "str",
        Simple::Unknown => ANY,
        Simple::Geometry => ANY_OBJECT,
    }
}

/// The words of an enum of SQL as a type, if there are any.
fn enumeration(labels: &[Text]) -> Option<String> {
    let words: Vec<String> = labels.iter().map(|word| literal(word)).collect();
    (!words.is_empty()).then(|| format!("typing.Literal[{}]", words.join(", ")))
}

fn or_none(annotation: String) -> String {
    let allows_none = annotation == ANY || annotation.ends_with("| None");
    if allows_none { annotation } else { format!("{annotation} | None") }
}

/// `shop.order_items` gives `ShopOrderItems`.
fn class_name(table: &str) -> String {
    let name = capitalized(table);
    if name.starts_with(|first: char| first.is_ascii_alphabetic()) { name } else { format!("Table{name}") }
}

/// Joins the ASCII words of a name, each with a capital letter.
fn capitalized(name: &str) -> String {
    let mut joined = String::new();
    for word in name.split(|character: char| !character.is_ascii_alphanumeric()) {
        let mut characters = word.chars();
        joined.extend(characters.next().map(|first| first.to_ascii_uppercase()));
        joined.extend(characters);
    }
    joined
}

/// Whether a name can be written without quotes. Within a class, Python would change one that begins with `__`.
fn is_plain_name(name: &str) -> bool {
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let begins_well = name.starts_with(|first: char| !first.is_ascii_digit()) && !name.starts_with("__");
    is_word && begins_well && !RESERVED.split_whitespace().any(|word| word == name)
}

#[cfg(test)]
mod tests {
    use photondb_datum::json::{self, ParseLimits};
    use photondb_files::DeclaredColumns;

    use super::*;

    fn table(name: &str, info: &str, rows: &str) -> (String, Description) {
        let parse = |text: &str| json::parse(text.as_bytes(), ParseLimits::default()).expect("JSON");
        let info = parse(info);
        let mut sample = Shape::default();
        parse(rows).as_array().into_iter().flatten().for_each(|row| sample.add(&row));

        let columns = DeclaredColumns::from_info(&info);
        (
            name.to_owned(),
            Description { columns, key: "id".to_owned(), sample, owner: None, rules: None, info },
        )
    }

    #[test]
    fn declared_columns_keep_their_order_and_new_rows_may_lack_defaults() {
        let info = r#"{"primary_key": "id", "columns": [
            {"name": "id", "type": "integer", "nullable": false, "identity": true},
            {"name": "state", "type": "text", "nullable": false}, {"name": "days", "type": "date[]"}],
            "sql": {"columns": {"state": {"enumeration": {"labels": ["new", "a\"b"]}}}}}"#;
        let members = "    state: typing.Literal[\"new\", \"a\\\"b\"]\n    \
            days: typing.NotRequired[list[datetime.datetime | None] | None]\n";

        let module = Module::write(&[table("order_items", info, "[]")]);
        assert!(
            module.contains(&format!("class OrderItems(typing.TypedDict):\n    id: int\n{members}")),
            "{module}"
        );
        assert!(module.ends_with(&format!("    id: typing.NotRequired[int]\n{members}")), "{module}");
    }

    #[test]
    fn any_names_give_distinct_classes() {
        let rows = r#"[{"id": 1, "b": {"from": 1}}, {"id": 2}]"#;
        let tables =
            ["a", "a-b", "none", "1"].map(|name| table(name, "{}", if name == "a" { rows } else { "[]" }));

        let module = Module::write(&tables);
        for expected in [
            "AB2 = typing.TypedDict(\"AB2\", {\n    \"from\": float,\n})",
            "class A(typing.TypedDict):\n    b: typing.NotRequired[AB2]\n    id: float\n",
            "\nAB: typing.TypeAlias",
            "\nNone2: typing.TypeAlias",
            "\nTable1: typing.TypeAlias",
        ] {
            assert!(module.contains(expected), "{expected} in {module}");
        }
    }
}
