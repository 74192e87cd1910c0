//! Files as people write them, and their mistakes.

use photondb_schema::{Schema, text_of_file};

use crate::support::{files, schema};

const TABLE: &str = "shop/t.toml";
const PLAIN: &str = r#"
columns = [
  { name = "größe", type = "integer" },
]

[[checks]]
name = "positive"
function = '''
row => row("größe")
  .gt(0)'''
"#;

#[test]
fn files_as_editors_save_them_mean_the_same() {
    let utf16 =
        |bytes: fn(u16) -> [u8; 2]| format!("\u{feff}{PLAIN}").encode_utf16().flat_map(bytes).collect();
    let variants: [Vec<u8>; 7] = [
        PLAIN.replace('\n', "\r\n").into(),
        PLAIN.replace('\n', "\r").into(),
        format!("\u{feff}{PLAIN}").into(),
        format!("# A comment\n{}", PLAIN.replace("},", "}, # why").trim_end()).into(),
        PLAIN.replace("integer", "INT").replace(" = ", "\t=\t").into(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ];
    let expected = schema(&files(&[(TABLE, PLAIN)])).write();
    assert_eq!(expected[TABLE], PLAIN.trim_start());
    for bytes in variants {
        let text = text_of_file(TABLE, &bytes).expect("decodes");
        let folder =
            files(&[(TABLE, &text), ("shop/.#t.toml", "lock"), ("shop/t.toml~", "old"), ("README.md", "[")]);
        assert_eq!(schema(&folder).write(), expected, "{text:?}");
    }
    assert_eq!(text_of_file(TABLE, b"# a\n# gr\xf6sse").expect_err("is Latin-1").line, 2);
}

#[test]
fn mistakes_have_their_file_and_line() {
    for (text, line, expected) in [
        ("\ncolumns = [\n\n", 2, "This is not TOML"),
        ("durability = 'soft'\n<<<<<<< HEAD\n", 2, "This is not TOML"),
        ("\n\ncolums = []", 3, "Unexpected key `colums`"),
        ("columns = [\n{ name = 'a', type = 'int' },\n{ name = 'b', type = 'txet' },\n]", 3, "txet"),
        ("[[columns]]\nname = 'a'\ntype = 'int'\nnulable = false", 4, "Unexpected key `nulable`"),
        ("[[columns]]\nname = 'a'\ntype = 'bigint'\ndefault = 9007199254740993", 4, "as a string"),
        ("[[checks]]\nname = 'a'\nfunction = '''\nrow => row('a')\n  .grater(1)'''", 5, "no term `grater`"),
        ("\n[[foreign_keys]]\ncolumns = ['a']\ntable = 'gone'", 4, "`shop.gone` has no file"),
        ("[indexes.a]\n\nuniqe = true", 3, "Unexpected key `uniqe`"),
        ("[indexes.a]\nfunction = '(a, b) => a'", 2, "Expected a function"),
        ("[indexes.a]\nfunction = 'd => r.js(\"plugin:slug.make\").do(f => d)'", 2, "a version"),
        ("[indexes]\na = {}\nb = { renamed_from = 'a' }", 3, "uses the name `a`"),
        ("[rules]\nowner = 'a'\nraed = true", 3, "Unexpected key `raed`"),
        ("[rules]\nowner = 'a'\nread = [\n{ where = 'a =>' }]", 4, "rules.read[0].where"),
        ("[ttl]\nfield = 'a'\nsecs = 1", 3, "secs"),
        ("[change_log]\n\nkeep = 1", 3, "Unexpected key `keep`"),
        ("[graphql]\n\nnmae = 'a'", 3, "nmae"),
        ("[[views]]\ninto = 'a b'\nquery = \"r.table('t')\"", 2, "invalid"),
        ("[grants]\nann = { read = true }\nbob = { raed = false }", 3, "Unexpected key `raed`"),
        ("[[sql.triggers]]\nname = 'a'\ntiming = 'BEFORE'", 3, "one of before, after"),
        ("\ndurability = 'firm'", 2, "\"hard\" or \"soft\""),
        ("\nrenamed_from = 'other'", 2, "shop/other.toml uses the name `other`"),
        ("\nname = 'other'", 2, "shop/other.toml describes `other`"),
    ] {
        let folder = files(&[("shop/other.toml", ""), (TABLE, &text.replace('\n', "\r\n"))]);
        let mistake = Schema::read(&folder).expect_err(text);
        assert!(mistake.message.contains(expected), "{mistake}");
        assert_eq!((mistake.file.as_str(), mistake.line), (TABLE, line), "{mistake}");
    }
}

#[test]
fn misplaced_files_are_refused() {
    for (path, text, expected) in [
        ("Cargo.toml", "[package]", "Unexpected key `package`"),
        ("schema/shop/t.toml", "", "Expected DATABASE.toml or DATABASE/TABLE.toml"),
        ("shop/t copy.toml", "", "Table name `t copy` invalid"),
        ("photondb_auth/keys.toml", "", "The server itself defines"),
    ] {
        let mistake = Schema::read(&files(&[(path, text)])).expect_err(path);
        assert!(mistake.file == path && mistake.message.contains(expected), "{mistake}");
    }
}
