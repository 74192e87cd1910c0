//! The order of matches, and the options of a search.

use photondb_base::{Cancel, Random, SeededRandom};
use photondb_datum::{Datum, json};
use photondb_table::TableError;

use crate::support::{Table, language, parse};

fn table(options: &str, texts: &[&str]) -> Table {
    Table::new(&parse(options), texts.iter().map(|text| Datum::string(*text)))
}

fn sorted(mut ids: Vec<usize>) -> Vec<usize> {
    ids.sort_unstable();
    ids
}

#[test]
fn shorter_results_are_the_beginning_of_longer_ones() {
    let random = SeededRandom::new(photondb_sample::seed());
    // Words with low numbers are frequent, and many are a typo away from each other.
    let word = || {
        let number = random.next_u64() % (1 + random.next_u64() % (1 + random.next_u64() % 64));
        format!(
            "wo{}",
            [number / 16, number / 4 % 4, number % 4]
                .map(|digit| char::from(b'a' + digit as u8))
                .iter()
                .collect::<String>()
        )
    };
    let text =
        |words_max: u64| (0..=random.next_u64() % words_max).map(|_| word()).collect::<Vec<_>>().join(" ");
    let table = Table::new(&language(""), (0..300).map(|_| Datum::string(text(8))));
    for round in 0..60 {
        let flags = [("typos", round % 3 == 1), ("prefix", round % 4 == 1)]
            .map(|(name, flag)| (name, Datum::Bool(flag)));
        let query = Datum::object(flags.into_iter().chain([("text", Datum::string(text(4)))]));
        let all = table.try_best(&query, 1000).expect("a query");
        assert!(all.is_sorted_by(|left, right| left.score >= right.score));
        for count in [1, 3, 20] {
            assert_eq!(
                table.try_best(&query, count).expect("a query"),
                all[..count.min(all.len())],
                "{query:?}"
            );
        }
    }
}

#[test]
fn sentences_without_spaces_need_only_some_words() {
    let table = table(
        "{}",
        &[
            "软件包的安装方法",
            "今天天气很好",
            "图书馆九点开门",
            "猫睡了",
            "วิธีติดตั้งโปรแกรม",
            "도서관은 아홉시에",
        ],
    );
    let cases =
        [("如何安装软件包", 0), ("图书馆几点开门", 2), ("猫在哪里", 3), ("ติดตั้งอย่างไร", 4), ("도서관이", 5)];
    for (search, id) in cases {
        assert_eq!(table.best(&format!("\"{search}\"")), [id], "{search}");
    }
    assert_eq!(table.best(r#""「如何安装软件包」""#), [0; 0]);
}

#[test]
fn fields_have_weights() {
    let texts = [["rust", "a b"], ["a", "rust rust"], ["big rust", "c"], ["c", "big rust"]];
    let table = Table::new(
        &parse(r#"{"weights": [5]}"#),
        texts.map(|fields| Datum::array(fields.map(Datum::string))),
    );
    assert_eq!(table.best(r#""rust""#), [0, 2, 1, 3]);
    assert_eq!(table.best(r#"{"text": "rust", "weights": [1, 1]}"#), [1, 0, 2, 3]);
    assert_eq!(table.best(r#"{"text": "ru*", "weights": [0.1]}"#), [1, 3, 0, 2]);
    assert_eq!(table.best(r#""\"big rust\"""#), [2, 3]);
    assert_eq!(table.best(r#"{"text": "\"big rust\"", "weights": [1, 2]}"#), [3, 2]);
}

#[test]
fn exact_matches_precede_those_with_typos() {
    let long = format!("form {}", "filler ".repeat(200));
    let texts = [
        "from from from",
        &long,
        "firm design",
        "form design and more words",
        "forum",
        "fair",
        "1234",
        "restaurants",
    ];
    let table = table(r#"{"language": "english"}"#, &texts);
    let best = |text: &str| table.best(&format!(r#"{{"text": "{text}", "typos": true}}"#));
    assert_eq!(best("form"), [3, 1, 0, 4, 2]);
    assert_eq!(best("form design")[..2], [3, 2]);
    for typed in ["restuarants", "estaurants", "xrestaurant", "restarant", "resturaunts", "rastaurantz"] {
        assert_eq!(best(typed), [7], "{typed}");
    }
    for typed in ["far", "1235", "\\\"fairr\\\"", "rasturantz"] {
        assert_eq!(best(typed), [0; 0], "{typed}");
    }
    assert_eq!(best("design -firn"), [2, 3]);
    assert_eq!(table.best(r#""restuarants""#), [0; 0]);
}

#[test]
fn all_words_with_one_typo_are_found() {
    let (random, letters) = (SeededRandom::new(photondb_sample::seed()), ['a', 'b', 'z', 'я', 'ש']);
    let word = |length: u64| -> Vec<char> {
        (0..length).map(|_| letters[(random.next_u64() % 5) as usize]).collect()
    };
    let words: Vec<Vec<char>> = (0..1500).map(|_| word(3 + random.next_u64() % 3)).collect();
    let table = Table::new(&language(""), words.iter().map(|word| Datum::string(String::from_iter(word))));
    for typed in (0..40).map(|round| word(4 + round % 2)) {
        let is_near = |id: &usize| {
            let same = words[*id].iter().zip(&typed).take_while(|(left, right)| left == right).count();
            let (left, right) = (&words[*id][same..], &typed[same..]);
            let is_swap = matches!((left, right), ([a, b, left @ ..], [c, d, right @ ..]) if (a, b, left) == (d, c, right));
            is_swap || [(1, 1), (0, 1), (1, 0)].iter().any(|(i, j)| left.get(*i..) == right.get(*j..))
        };
        let found = table.best(&format!(r#"{{"text": "{}", "typos": true}}"#, String::from_iter(&typed)));
        assert_eq!(sorted(found), (0..words.len()).filter(is_near).collect::<Vec<_>>(), "{typed:?}");
    }
}

#[test]
fn the_last_word_is_completed_while_it_is_typed() {
    let table = table(
        r#"{"language": "english"}"#,
        &["carpet carpet", "a red car for sale", "red configuration", "图书馆"],
    );
    let best = |text: &str| table.best(&format!(r#"{{"text": "{text}", "prefix": true, "typos": true}}"#));
    assert_eq!(best("car"), [1, 0]);
    assert_eq!(best("car "), [1]);
    for typed in ["red configuration", "red confgiuration"] {
        for end in 5..=typed.len() {
            assert_eq!(best(&typed[..end])[0], 2, "{}", &typed[..end]);
        }
    }
    assert_eq!(best("图"), [3]);
}

#[test]
fn synonyms_find_each_other() {
    let options = r#"{"language": "english", "synonyms": [["tv", "television"], ["NYC", "New York"], ["电脑", "计算机"]]}"#;
    let table =
        table(options, &["televisions in NYC", "a TV in New York", "York is not new", "radio", "计算机"]);
    assert_eq!(table.all("tv"), [0, 1]);
    assert_eq!(table.all("nyc television"), [0, 1]);
    assert_eq!(table.all("new york"), [0, 1, 2]);
    assert_eq!(table.all("york"), [1, 2]);
    assert_eq!(table.all("in -tv"), [0; 0]);
    assert_eq!(table.all("\"tv\""), [1]);
    assert_eq!(table.best(r#""电脑""#), [4]);
    assert_eq!(table.method().matches(&"new york".into(), &"NYC".into()).ok(), Some(true));
    assert_eq!(sorted(table.best(r#"{"text": "tv", "synonyms": [["radio", "tv"]]}"#)), [1, 3]);
}

#[test]
fn highlights_have_a_length_and_tags() {
    let table =
        table(r#"{"synonyms": [["vi", "six"]]}"#, &["one two three four five six & seven eight nine ten"]);
    let cases = [
        (r#""text": "vi", "highlight": {"length": 2, "tags": ["[", "]"]}"#, "…[six] &amp; seven…"),
        (
            r#""text": "sevn", "typos": true, "highlight": {"length": 6, "escape": false}"#,
            "…five six & <mark>seven</mark> eight nine ten",
        ),
        (r#""text": "\"one two three\"", "highlight": {"length": 2}"#, "<mark>one two</mark>…"),
        (
            r#""text": "one nine te", "prefix": true, "highlight": {"length": 3}"#,
            "…eight <mark>nine</mark> <mark>ten</mark>",
        ),
    ];
    for (fields, expected) in cases {
        let found = table.try_best(&parse(&format!("{{{fields}}}")), 1).expect("a query");
        assert_eq!(found[0].highlights, Some(Datum::array([Datum::string(expected)])), "{fields}");
    }
}

#[test]
fn wrong_options_are_explained() {
    let table = table("{}", &["a"]);
    let many = json::to_string(&Datum::array((0..1100).map(|number| Datum::string(format!("{number}")))))
        .expect("JSON");
    let cases = [
        (r#""typos": 1"#, "`typos` must be a BOOL, not NUMBER."),
        (r#""weights": [0]"#, "`weights` must be an array of at most 16 numbers from 0.001 to 1000,"),
        (r#""synonyms": ["a", "b"]"#, "`synonyms` must be an array of arrays of strings,"),
        (r#""synonyms": [["a", "?"]]"#, "The synonym \"?\" must have 1 to 256 words."),
        (&format!(r#""synonyms": [{many}]"#), "Synonyms add more than 1024 words to the search."),
        (
            r#""highlight": {"words": 3}"#,
            "`highlight` has no option `words`.  It can have `escape`, `length`, `tags`.",
        ),
        (r#""highlight": {"length": 0}"#, "`length` must be a number of words from 1 to 10000."),
        (r#""highlight": {"tags": ["<b>"]}"#, "`tags` must be an array of two strings"),
    ];
    for (field, expected) in cases {
        let error = table
            .try_best(&parse(&format!(r#"{{"text": "7", {field}}}"#)), 1)
            .expect_err("refused")
            .to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn long_phrases_of_equal_words_are_found() {
    let table = table("{}", &[&"x ".repeat(50_000), &format!("{} y x", "x ".repeat(255))]);
    assert_eq!(table.all(&format!("\"{}\"", "x ".repeat(256))), [0]);
    assert_eq!(table.all(&format!("\"{} y\"", "x ".repeat(255))), [1]);
}

#[test]
fn cancelled_searches_end() {
    let (table, cancel) = (table("{}", &["a b"]), Cancel::default());
    cancel.cancel();
    for search in ["a", "\"a b\"", "a*"] {
        assert!(matches!(cancel.scope(|| table.try_all(search)), Err(TableError::Cancelled)), "{search}");
        assert!(
            matches!(cancel.scope(|| table.try_best(&search.into(), 1)), Err(TableError::Cancelled)),
            "{search}"
        );
    }
}

#[test]
fn corrected_words_find_their_other_endings() {
    let table =
        table(r#"{"language": "english"}"#, &["library", "libraries", "connects", "connection", "liberty"]);
    let best = |text: &str| sorted(table.best(&format!(r#"{{"text": "{text}", "typos": true}}"#)));
    assert_eq!([best("libary"), best("conection")], [[0, 1], [2, 3]]);
}

#[test]
fn excluded_documents_do_not_prevent_corrections() {
    let table = table("{}", &["chocolate cake", "choclo corn"]);
    let best = |text: &str| table.best(&format!(r#"{{"text": "{text}", "typos": true, "prefix": true}}"#));
    assert_eq!([best("chocl"), best("-corn chocl")], [[1], [0]]);
}

#[test]
fn synonyms_apply_inside_of_texts_without_spaces() {
    let options = r#"{"synonyms": [["手机", "电话"], ["外壳", "套"], ["휴대폰", "핸드폰"]]}"#;
    let table = table(options, &["手机外壳", "电话外壳", "电话套", "买电话", "핸드폰을", "套"]);
    assert_eq!([table.all("手机外壳"), table.all("휴대폰을")], [vec![0, 1, 2], vec![4]]);
    assert_eq!(table.all("套 -手机外壳"), [5]);
    assert_eq!(sorted(table.best(r#""我想买手机""#)), [0, 1, 2, 3]);
}

#[test]
fn the_whole_word_precedes_its_pairs_of_characters() {
    assert_eq!(table("{}", &["東京、京都", "東京都に住む", "京都と東京"]).best(r#""東京都""#)[0], 1);
}

#[test]
fn korean_is_found_at_each_key() {
    let table = table("{}", &["한국어", "일본어"]);
    for typed in ["ㅎ", "하", "한", "한ㄱ", "한구", "한국", "한국ㅇ"] {
        assert_eq!(table.best(&format!(r#"{{"text": "{typed}", "prefix": true}}"#)), [0], "{typed}");
    }
}
