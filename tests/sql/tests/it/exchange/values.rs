//! Extreme and random values of every column type, as SQL writes them.

/// A column, with values that must be stored, and values that may be refused but not changed.
pub struct Column {
    pub name: &'static str,
    pub sql_type: &'static str,
    pub storable: Vec<String>,
    pub doubtful: Vec<String>,
}

/// The name, the type, the storable values and the doubtful ones. `|` separates values.
const COLUMNS: [[&str; 4]; 28] = [
    ["flag", "boolean", "t|f", ""],
    ["small", "smallint", "-32768|32767|0", "32768"],
    ["whole", "integer", "-2147483648|2147483647|20240101", "2147483648"],
    [
        "big",
        "bigint",
        "-9223372036854775808|9223372036854775807|9007199254740993|9007199254740992|396411888573976576|7",
        "",
    ],
    ["single", "real", "3.4028235e38|1e-45|0.1|16777216|-1.234|NaN|Infinity", ""],
    [
        "double",
        "double precision",
        "1.7976931348623157e308|5e-324|0.30000000000000004|1e22|-1.234|NaN|-Infinity",
        "",
    ],
    ["price", "numeric(15, 3)", "999999999999.999|-0.001|1.234|1", ""],
    [
        "wide",
        "numeric(38, 18)",
        "99999999999999999999.999999999999999999|-0.000000000000000001|1234567890.123456789|9.5",
        "",
    ],
    [
        "wider",
        "numeric(65, 30)",
        "-99999999999999999999999999999999999.999999999999999999999999999999|1e-30|0",
        "",
    ],
    ["widest", "numeric(200, 100)", "1e99|-1e-100|5", ""],
    ["plain", "numeric", "1e30|0.333333333333333333333333|-5|0|1.50|1.5|0.00|1.5000000000|100.0", "NaN"],
    [
        "words",
        "text",
        "|  padded |null|NULL|\\N|\\.|=1+1|'=1|-|007|12345|t|a,\"b\"\r\nc;d|# no comment|Total|n/a|_x000D_|\u{1}é😀",
        "",
    ],
    ["short", "varchar(3)", "abc|é😀 |1.0", "abcd"],
    ["fixed", "char(4)", "a|abcd", ""],
    ["bytes", "bytea", "\\x|\\x00ff5c2c22", ""],
    [
        "document",
        "jsonb",
        "{\"a\": [1.5, null, {\"$date\": 1}], \"b\": \"\\\"\"}|\"text\"|\"\"|7|true|[]|1e300",
        "null|9007199254740993",
    ],
    ["day", "date", "1990-05-01|1900-02-28|0001-01-01|9999-12-31|0044-03-15 BC|20000-01-01|infinity", ""],
    [
        "local",
        "timestamp",
        "2024-01-15 10:00:00.123456|1969-12-31 23:59:59.999999|9999-12-31 23:59:59.999999|0001-01-01 00:00:00|2024-02-29 00:00:00.5",
        "3000-01-01 00:00:00.000001",
    ],
    [
        "instant",
        "timestamptz",
        "2024-01-15 10:00:00.123456+05:30|2200-01-01 00:00:00.000001+00|9999-12-31 23:59:59.999999+00|1800-01-01 00:00:00.000001+00|1970-01-01 00:00:00+00|-infinity",
        "",
    ],
    ["clock", "time", "00:00:00|24:00:00|23:59:59.999999|08:30:00", ""],
    [
        "span",
        "interval",
        "0|-1 year -2 mons +3 days -04:05:06.000007|178000000 years|100000:00:00|-1 days",
        "",
    ],
    ["key", "uuid", "00000000-0000-0000-0000-000000000000|FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF", ""],
    ["texts", "text[]", "{}|{NULL}|{\"\",\"NULL\",\"a,\\\"b\\\\\",\" c\",1}", ""],
    ["bigs", "bigint[]", "{1,NULL,-9223372036854775808}", ""],
    ["decimals", "numeric(30, 10)[]", "{0.5,12345678901234567890.0123456789}", ""],
    ["instants", "timestamptz[]", "{\"2024-01-15 10:00:00.123456+00\",NULL,\"2024-01-15 00:00:00+00\"}", ""],
    ["blobs", "bytea[]", "{\"\\\\x00ff\",\"\\\\x\"}", ""],
    ["documents", "jsonb[]", "{\"{\\\"a\\\": 1}\",\"\\\"b\\\"\",NULL}", ""],
];

/// All columns, each with this many random values where its type has a generator.
pub fn columns(random: &mut fastrand::Rng, count: usize) -> Vec<Column> {
    let split =
        |list: &str| list.split('|').filter(|_| !list.is_empty()).map(str::to_owned).collect::<Vec<_>>();
    let columns = COLUMNS.iter().map(|[name, sql_type, storable, doubtful]| {
        let mut storable = split(storable);
        storable.extend((0..count).filter_map(|_| random_value(name, random)));
        Column { name, sql_type, storable, doubtful: split(doubtful) }
    });
    columns.collect()
}

fn random_value(column: &str, random: &mut fastrand::Rng) -> Option<String> {
    const CHARACTERS: [char; 14] = ['a', '0', '1', ' ', ',', ';', '"', '\'', '\\', '\n', '=', '#', '.', 'é'];
    let mut digits = |most: usize| (0..random.usize(1..=most)).map(|_| random.digit(10)).collect::<String>();
    Some(match column {
        "price" => format!("{}.{}", digits(12), digits(3)),
        "wide" => format!("-{}.{}", digits(20), digits(18)),
        "plain" => format!("{}.{}", digits(20), digits(20)),
        "big" => (random.i64(..) >> random.u32(..32)).to_string(),
        "single" => format!("{:e}", f32::from_bits(random.u32(..0x7f80_0000))),
        "double" => format!("{:e}", f64::from_bits(random.u64(..0x7ff0_0000_0000_0000))),
        "words" => (0..random.usize(1..8)).map(|_| CHARACTERS[random.usize(..CHARACTERS.len())]).collect(),
        "local" | "instant" => format!(
            "{}-{:02}-28 {:02}:59:{:02}.{:06}",
            random.u32(1750..2240),
            random.u32(1..=12),
            random.u32(..24),
            random.u32(..60),
            random.u32(..1_000_000)
        ),
        "span" => format!("{} mons {} days {} microseconds", random.i16(..), random.i16(..), random.i32(..)),
        _ => return None,
    })
}
