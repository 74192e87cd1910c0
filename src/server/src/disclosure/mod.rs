//! What the server's reports reveal, and to whom.
//!
//! The system tables report on the work of all users, so the permission to read them must not give access to other
//! tables or to passwords. Two rules ensure this:
//!
//! * Every recorded text of a query comes from [`RecordedQuery`], which never contains a password. The command
//!   line passes through [`without_secrets`].
//! * The rows of system tables contain no values from queries or documents. Fields with such values are attached with
//!   [`restrict`]. They stay attached while rows travel between servers, and [`disclose`] applies or removes them when
//!   a row is handed to a user.

mod arguments;
mod query;
mod statement;

use photondb_catalog::ADMIN;
use photondb_datum::{Datum, Text};

pub use arguments::without_secrets;
pub use query::RecordedQuery;

/// The field of a row that holds its restricted fields and their owner.
const RESTRICTED: &str = "$restricted";
const OWNER: &str = "owner";
const FIELDS: &str = "fields";

/// Attaches fields to a row that only `admin` and their owner may see. For these users, they replace the row's fields of
/// the same names.
pub(crate) fn restrict(row: Datum, owner: Option<&Text>, fields: Datum) -> Datum {
    let Datum::Object(row) = &row else { return row };
    let owner = owner.cloned().map_or(Datum::Null, Datum::String);
    let restricted = Datum::object([(FIELDS, fields), (OWNER, owner)]);
    Datum::Object(row.clone().with(Text::from_static(RESTRICTED), restricted))
}

/// Returns a row as a user may see it.
pub(crate) fn disclose(row: Datum, reader: &str) -> Datum {
    let (Datum::Object(object), Some(restricted)) = (&row, row.get(RESTRICTED)) else { return row };
    let public = object.clone().without(RESTRICTED);
    let is_owner = restricted.get(OWNER).is_some_and(|owner| owner.as_str() == Some(reader));
    match &restricted.get(FIELDS) {
        Some(Datum::Object(fields)) if is_owner || reader == ADMIN => {
            Datum::Object(public.merged_shallow(fields))
        }
        _ => Datum::Object(public),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(text: &str) -> Datum {
        Datum::object([("id", Datum::from(1)), ("text", Datum::from(text))])
    }

    #[test]
    fn restricted_fields_are_for_their_owner_and_admin() {
        let fields = || Datum::object([("text", Datum::from("secret"))]);
        let owned = restrict(row("?"), Some(&"ann".into()), fields());
        let unowned = restrict(row("?"), None, fields());
        for (reader, of_owned, of_unowned) in
            [("ann", "secret", "?"), ("bob", "?", "?"), ("", "?", "?"), (ADMIN, "secret", "secret")]
        {
            assert_eq!(disclose(owned.clone(), reader), row(of_owned), "{reader}");
            assert_eq!(disclose(unowned.clone(), reader), row(of_unowned), "{reader}");
        }
        assert_eq!(disclose(row("plain"), "bob"), row("plain"));
        assert_eq!(disclose(Datum::Null, "bob"), Datum::Null);
    }
}
