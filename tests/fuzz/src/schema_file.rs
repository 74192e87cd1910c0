//! The files of a schema: what is read is written in a form that means the same, and can be planned.

use photondb_schema::{Files, Plan, Schema, text_of_file};

pub(crate) fn check(bytes: &[u8]) {
    for path in ["shop.toml", "shop/orders.toml", "other/total.sql", "photondb_auth.toml"] {
        let Ok(text) = text_of_file(path, bytes) else { return };
        let lines = text.matches(['\n', '\r']).count() + 1;
        let files = Files::from([(path.to_owned(), text), ("other/people.toml".to_owned(), String::new())]);
        let schema = match Schema::read(&files) {
            Ok(schema) => schema,
            Err(mistake) => {
                assert!((1..=lines).contains(&mistake.line), "{mistake}");
                continue;
            }
        };

        let written = schema.write();
        let again = Schema::read(&written).unwrap_or_else(|mistake| panic!("{mistake} in {written:?}"));
        assert_eq!(again.write(), written);

        // Both fail for a grant, because files have no users.
        drop(Plan::new(&Schema::default(), &schema));
        if let Ok(plan) = Plan::new(&schema, &again) {
            assert!(plan.losses().is_empty(), "{:?}", plan.losses());
        }
    }
}
