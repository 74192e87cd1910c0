//! The types of columns that users can specify.

use std::str::FromStr;

/// The type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// Text.
    String,
    /// A number, in the format of any country.
    Number,
    /// A boolean.
    Bool,
    /// A date with or without a time of day.
    Time,
    /// Any value as JSON.
    Json,
    /// Detected from all cells of the column.
    Auto,
}

/// A column and its type, as in `age:number`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypedColumn {
    /// Its name, or [`TypedColumn::OTHERS`].
    pub name: String,
    /// Its type.
    pub kind: ColumnType,
}

const NAMES: [(&str, ColumnType); 6] = [
    ("string", ColumnType::String),
    ("number", ColumnType::Number),
    ("bool", ColumnType::Bool),
    ("time", ColumnType::Time),
    ("json", ColumnType::Json),
    ("auto", ColumnType::Auto),
];

impl ColumnType {
    /// The name of the type.
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(_, kind)| *kind == self).map_or("", |(name, _)| name)
    }
}

impl TypedColumn {
    /// The name that represents all columns without a specified type.
    pub const OTHERS: &'static str = "*";
}

impl FromStr for TypedColumn {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let names = || NAMES.map(|(name, _)| name).join(", ");
        if text == ColumnType::Auto.name() {
            return Ok(Self { name: Self::OTHERS.to_owned(), kind: ColumnType::Auto });
        }
        let Some((name, kind)) = text.rsplit_once(':') else {
            return Err(format!("`{text}` should be FIELD:TYPE or `auto`; types are {}", names()));
        };
        let known = NAMES.iter().find(|(known, _)| *known == kind);
        let kind = known.ok_or_else(|| format!("`{kind}` is not a type; types are {}", names()))?.1;
        Ok(Self { name: name.to_owned(), kind })
    }
}

/// Columns and their types, separated by commas, as in `auto,zip:string`. Names may contain commas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypeList(pub Vec<TypedColumn>);

impl FromStr for TypeList {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut columns = Vec::new();
        let mut start = 0;
        for (comma, _) in text.match_indices(',') {
            // Only the end of an entry is examined, so that the time stays linear.
            let entry = &text[start..comma];
            let is_typed =
                |(name, _): &(&str, _)| entry.strip_suffix(name).is_some_and(|rest| rest.ends_with(':'));
            if entry == ColumnType::Auto.name() || NAMES.iter().any(is_typed) {
                columns.push(entry.parse()?);
                start = comma + 1;
            }
        }
        columns.push(text[start..].parse()?);
        Ok(Self(columns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_typed() {
        let column = TypedColumn { name: "a:b".to_owned(), kind: ColumnType::Time };
        assert_eq!("a:b:time".parse(), Ok(column));
        let others = TypedColumn { name: TypedColumn::OTHERS.to_owned(), kind: ColumnType::Auto };
        assert_eq!("auto".parse(), Ok(others.clone()));
        assert_eq!("*:auto".parse(), Ok(others));
        let error = "age:int".parse::<TypedColumn>().expect_err("no type");
        assert_eq!(error, "`int` is not a type; types are string, number, bool, time, json, auto");
        let list: TypeList = "auto,size, in cm:number,b:bool".parse().expect("a list");
        assert_eq!(list.0.iter().map(|typed| &*typed.name).collect::<Vec<_>>(), ["*", "size, in cm", "b"]);
        assert!("age".parse::<TypedColumn>().is_err());
    }
}
