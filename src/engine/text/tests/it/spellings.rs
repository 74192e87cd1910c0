//! Which spellings find each other, in the index and in changefeeds.

use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;
use photondb_text::Language;

use crate::support::{Table, language};

/// Each case is a language, a text and a search.
fn check(cases: &[(&str, &str, &str)], is_found: bool) {
    let mut wrong = Vec::new();
    for case @ (name, text, search) in cases {
        let table = Table::new(&language(name), [Datum::string(*text)]);
        let matches =
            table.method().matches(&Datum::string(*search), &Datum::string(*text)).expect("a query");
        if table.all(search).is_empty() == is_found || matches != is_found {
            wrong.push(case);
        }
    }
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn spellings_find_each_other() {
    let cases = [
        ("spanish", "información", "informacion"),
        ("spanish", "también después", "TAMBIEN despues"),
        ("spanish", "canciones", "canción"),
        ("spanish", "informacion", "informaciones"),
        ("spanish", "cantaría", "cantar"),
        ("portuguese", "São Paulo", "sao paulo"),
        ("portuguese", "informações", "informacao"),
        ("french", "universités", "universite"),
        ("french", "mangée", "manger"),
        ("german", "Häuser", "haus"),
        ("german", "München", "Muenchen"),
        ("dutch", "huizen", "huis"),
        ("english", "resumés", "resume"),
        ("finnish", "kylässä", "kylassa"),
        ("greek", "αντίθετε", "ΑΝΤΙΘΕΤΕ"),
        ("russian", "кни\u{301}ги", "книга"),
        ("turkish", "Işık", "ışık"),
        ("turkish", "kitapları", "KİTAP"),
        ("turkish", "kitaplari", "kitap"),
        ("turkish", "gozlerin isiklar cocugu gelmis", "göz ışık çocuk gel"),
        ("hungarian", "hazbol kertnel", "ház kert"),
        ("romanian", "vorbeste lucrand", "vorbi lucra"),
        ("italian", "parlera", "parlare"),
        ("spanish", "comian", "comer"),
        ("", "ᾠδή", "ωδη"),
        ("", "ᾠδή", "ὨΙΔΉ"),
        ("", "Երևա՛ն", "ԵՐԵՎԱՆ"),
        ("", "അവൻ", "അവന്\u{200d}"),
        ("", "5㎞", "5KM"),
        ("arabic", "المَدْرَسَة", "مدرسه"),
        ("", "Łódź København", "lodz kobenhavn"),
        ("", "KIRMIZI Hauptstraße", "kırmızı HAUPTSTRASSE"),
        ("", "Kran\u{ad}ken\u{ad}haus", "krankenhaus"),
        ("english", "ocean's", "ocean"),
        ("french", "l’hôpital", "hôpital"),
        ("french", "jusqu'ici", "ici"),
        ("italian", "dell'acqua", "l’acqua"),
        ("turkish", "Ankara'da", "Ankara'nın"),
        ("", "👍🏽", "👍"),
    ];
    check(&cases, true);
    check(&cases.map(|(name, text, search)| (name, search, text)), true);
}

#[test]
fn parts_of_texts_find_them() {
    let cases = [
        ("english", "happiness", "happin*"),
        ("english", "a running dog", "\"a runn\"*"),
        ("spanish", "la información pública", "\"informacion publica\""),
        ("", "부산은 항구 도시입니다", "부산 도시"),
        ("", "Linux를 설치했다", "linux"),
        ("", "データベースサーバー", "サーバー"),
        ("", "ภาษาไทยง่าย", "ไทย"),
        ("", "git push --force", "git push --force"),
        ("", "red car, green apple", "apple -“red apple”"),
        ("", "C++17 and C#", "c++ c#"),
        ("", "pizza🍕", "🍕"),
    ];
    check(&cases, true);
}

#[test]
fn other_words_are_not_found() {
    let cases = [
        ("spanish", "información", "formacion"),
        ("english", "run", "runn*"),
        ("french", "l'école", "l'hôpital"),
        ("english", "the ocean", "\"ocean's\""),
        ("", "the ocean", "ocean's"),
        ("", "мой", "мои"),
        ("", "कुल", "कल"),
        ("", "car\u{ad}pet", "pet"),
        ("", "부산은", "산부"),
        ("", "a house that is white", "«white house»"),
        ("", "git push --force", "git -force"),
        ("", "C++ C#", "c"),
        ("", "C C#", "c++"),
        ("", "🇩🇪🇸🇪", "🇪🇸"),
    ];
    check(&cases, false);
}

/// Letters and marks of many scripts, endings of words, punctuation, and parts of queries.
const PIECES: &str = "a|e|i|s|l|ing|tion|cao|é|e\u{301}|ß|İ|ı|I|ﬁ|Å|ø|й|ё|ами|ость|Σ|ς|ά|ᾳ|ع|ال|ة|\u{64b}|ש|ก|ำ|த|ன்|हि|न्दी|京|タ|が|한|\
                      \u{200d}|\u{ad}|👩\u{200d}🚀|²|’|'|-|\"|“|*|++|#| | | | |.|\u{301}|1";

#[test]
fn the_index_and_changefeeds_agree_on_random_texts() {
    let (random, pieces) =
        (SeededRandom::new(photondb_sample::seed()), PIECES.split('|').collect::<Vec<_>>());
    let below = |end: usize| (random.next_u64() % end as u64) as usize;
    let text =
        |pieces_max: usize| (0..=below(pieces_max)).map(|_| pieces[below(pieces.len())]).collect::<String>();
    let (searches, mut hits) = (photondb_sample::size(40, 2000, "searches for each language"), 0);
    for name in Language::all().iter().map(|language| language.name).chain([""]) {
        let texts: Vec<Datum> =
            (0..20).map(|_| Datum::array([text(20), text(20)].map(Datum::string))).collect();
        let table = Table::new(&language(name), texts.clone());
        for search in (0..searches).map(|_| text(4)) {
            let Ok(found) = table.try_all(&search) else { continue };
            let matches =
                |id: &usize| table.method().matches(&Datum::string(&search), &texts[*id]).expect("a query");
            assert_eq!(found, (0..texts.len()).filter(matches).collect::<Vec<_>>(), "{name}: {search:?}");
            let flags = ["highlight", "prefix", "typos"].map(|flag| (flag, Datum::Bool(true)));
            let query = Datum::object(flags.into_iter().chain([("text", Datum::string(&search))]));
            let best = table.try_best(&query, texts.len()).expect("a query");
            assert!(found.iter().all(|id| best.iter().any(|best| best.id == *id)), "{name}: {search:?}");
            let unmarked = Some(Datum::array([Datum::Null, Datum::Null]));
            for hit in best.iter().filter(|best| best.highlights == unmarked) {
                // Only another ending of a corrected word may stay unmarked, as the guide says.
                let case = format!("{name}: {search:?} in {:?}", texts[hit.id]);
                let spelled =
                    Datum::object([("text", Datum::string(&search)), ("prefix", Datum::Bool(true))]);
                let without_typos = table.try_best(&spelled, texts.len()).expect("a query");
                assert!(!name.is_empty() && without_typos.iter().all(|other| other.id != hit.id), "{case}");
            }
            hits += found.len();
        }
    }
    assert!(hits > 100, "{hits}");
}
