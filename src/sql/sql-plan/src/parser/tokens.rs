//! Makes tokens, and respells those that `sqlparser` would read differently from PostgreSQL.

use photondb_sql_value::Result;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan, Word};

use super::cursor::Cursor;
use super::script::Source;

/// Keywords of other dialects, which are plain names in PostgreSQL's queries.
#[rustfmt::skip]
const FOREIGN_KEYWORDS: &[Keyword] = &[
    Keyword::ANTI, Keyword::APPLY, Keyword::ASOF, Keyword::CLUSTER, Keyword::CONNECT, Keyword::CONVERT,
    Keyword::DISTRIBUTE, Keyword::DIV, Keyword::FORMAT, Keyword::GLOB, Keyword::GLOBAL, Keyword::MATCH, Keyword::MEMBER,
    Keyword::MINUS, Keyword::OPEN, Keyword::OUTPUT, Keyword::OVERWRITE, Keyword::DIRECTORY, Keyword::LOCAL, Keyword::PIVOT,
    Keyword::PREWHERE, Keyword::QUALIFY, Keyword::REGEXP, Keyword::RLIKE, Keyword::SAMPLE, Keyword::SEMI,
    Keyword::SETTINGS, Keyword::SORT, Keyword::START, Keyword::STRUCT, Keyword::TOP, Keyword::UNPIVOT, Keyword::VIEW,
    Keyword::XOR, Keyword::EXCLUDE, Keyword::EXPLAIN, Keyword::MATCH_CONDITION, Keyword::MATCH_RECOGNIZE, Keyword::REPLACE,
];

/// Returns the tokens without blanks and comments. Their columns count characters from the start of the client's text.
pub(super) fn tokenize(source: Source<'_>) -> Result<Vec<TokenWithSpan>> {
    let tokens = super::lexer::scan(source)?;
    let mut respelled = Vec::with_capacity(tokens.len());
    for token in tokens {
        let follows_number = |last: &TokenWithSpan| {
            matches!(last.token, Token::Number(..)) && last.span.end == token.span.start
        };
        let is_junk = matches!(&token.token, Token::Word(word) if word.quote_style.is_none())
            && respelled.last().is_some_and(follows_number)
            && !super::table_options::ends_with_duration(Cursor::new(source, &respelled));
        if is_junk
            || token.token == Token::DoubleEq
            || matches!(&token.token, Token::Word(word) if word.value.is_empty())
        {
            return Err(source.syntax_error(Some(&token)));
        }
        respell(&mut respelled, token);
    }
    Ok(respelled)
}

pub(super) fn keyword(token: &TokenWithSpan) -> Keyword {
    if let Token::Word(word) = &token.token { word.keyword } else { Keyword::NoKeyword }
}

/// Removes these keywords if they are the last tokens.
fn remove_last(tokens: &mut Vec<TokenWithSpan>, keywords: &[Keyword]) -> bool {
    let start = tokens.len().saturating_sub(keywords.len());
    let is_present = tokens[start..].iter().map(keyword).eq(keywords.iter().copied());
    if is_present {
        tokens.truncate(start);
    }
    is_present
}

/// Appends a token, in a spelling that means the same.
fn respell(tokens: &mut Vec<TokenWithSpan>, mut next: TokenWithSpan) {
    let span = next.span;
    let word = |text| TokenWithSpan::new(Token::make_keyword(text), span);
    match (keyword(&next), &mut next.token) {
        // It binds more tightly than the comparison of MySQL that looks the same.
        (_, Token::Spaceship) => next.token = Token::CustomBinaryOperator("<=>".to_owned()),
        (Keyword::CEIL | Keyword::FLOOR | Keyword::SUBSTR, Token::Word(name)) => {
            name.keyword = Keyword::NoKeyword
        }
        (Keyword::UPDATE, _) if remove_last(tokens, &[Keyword::FOR, Keyword::NO, Keyword::KEY]) => {
            return tokens.extend([word("FOR"), word("UPDATE"), word("OF"), weaker_lock(span)]);
        }
        (Keyword::SHARE, _) if remove_last(tokens, &[Keyword::FOR, Keyword::KEY]) => {
            return tokens.extend([word("FOR"), word("SHARE"), word("OF"), weaker_lock(span)]);
        }
        // The fields of a parameter need no parentheses.
        (_, Token::Period) if matches!(tokens.last(), Some(last) if matches!(last.token, Token::Placeholder(_))) =>
        {
            let parameter = tokens.len() - 1;
            tokens.insert(parameter, TokenWithSpan::new(Token::LParen, tokens[parameter].span));
            tokens.push(TokenWithSpan::new(Token::RParen, span));
        }
        // `(record).*` becomes a field with this name.
        (_, Token::Mul)
            if tokens.iter().rev().take(2).map(|last| &last.token).eq(&[Token::Period, Token::RParen]) =>
        {
            next.token = Token::make_word("*", None);
        }
        // With parentheses, this is KalamDB's function.
        (_, Token::LParen) if remove_last(tokens, &[Keyword::CURRENT_USER]) => {
            let name =
                Word { value: "current_user".to_owned(), quote_style: None, keyword: Keyword::NoKeyword };
            tokens.push(TokenWithSpan::new(Token::Word(name), span));
        }
        (Keyword::ONLY, _) if fetch_as_limit(tokens) => return,
        (_, Token::DollarQuotedString(text)) if tokens.last().map(keyword) == Some(Keyword::IS) => {
            next.token = Token::SingleQuotedString(std::mem::take(&mut text.value))
        }
        (Keyword::IS | Keyword::IN, _) | (_, Token::DoubleColon | Token::Eq | Token::Neq) => {
            enclose_whole_row(tokens)
        }
        (Keyword::ASYMMETRIC, _) if tokens.last().map(keyword) == Some(Keyword::BETWEEN) => return,
        (Keyword::ANY | Keyword::SOME | Keyword::ALL, _) => {
            // `OPERATOR(pg_catalog.=) ANY` becomes `= ANY`.
            if let [.., start, _, _, period, operator, end] = &tokens[..]
                && (keyword(start), &period.token, &end.token)
                    == (Keyword::OPERATOR, &Token::Period, &Token::RParen)
            {
                let operator = operator.clone();
                tokens.splice(tokens.len() - 6.., [operator]);
            }
            let operators: [(&[Keyword], Token); 4] = [
                (&[Keyword::NOT, Keyword::LIKE], Token::ExclamationMarkDoubleTilde),
                (&[Keyword::NOT, Keyword::ILIKE], Token::ExclamationMarkDoubleTildeAsterisk),
                (&[Keyword::LIKE], Token::DoubleTilde),
                (&[Keyword::ILIKE], Token::DoubleTildeAsterisk),
            ];
            let found = operators.into_iter().find(|(keywords, _)| remove_last(tokens, keywords));
            tokens.extend(found.map(|(_, operator)| TokenWithSpan::new(operator, span)));
        }
        (_, Token::Word(name)) if name.quote_style.is_none() && name.value.eq_ignore_ascii_case("isnull") => {
            let is_name =
                tokens.last().is_none_or(|last| last.token == Token::Period || keyword(last) == Keyword::AS);
            if !is_name {
                return tokens.extend([word("IS"), word("NULL")]);
            }
        }
        _ => {}
    }
    tokens.push(next);
}

/// Stands for `NO KEY` and `KEY`, as the first name after `FOR UPDATE OF` and `FOR SHARE OF`.
fn weaker_lock(span: Span) -> TokenWithSpan {
    TokenWithSpan::new(Token::make_word("key", Some(super::embedded::QUOTE)), span)
}

/// Puts a final `t.*` in parentheses, without which it cannot be an operand in a select list.
fn enclose_whole_row(tokens: &mut Vec<TokenWithSpan>) {
    let Some((star, before)) = tokens.split_last().filter(|(last, _)| last.token == Token::Mul) else {
        return;
    };
    let span = star.span;
    let is_qualifier =
        |pair: &&[TokenWithSpan]| matches!(pair[0].token, Token::Word(_)) && pair[1].token == Token::Period;
    let qualifiers = before.rchunks_exact(2).take_while(is_qualifier).count();
    if qualifiers > 0 {
        let start = before.len() - 2 * qualifiers;
        tokens.insert(start, TokenWithSpan::new(Token::LParen, tokens[start].span));
        tokens.push(TokenWithSpan::new(Token::RParen, span));
    }
}

/// Turns a final `FETCH FIRST (count) ROWS` into `LIMIT (count)`, which accepts an expression.
fn fetch_as_limit(tokens: &mut Vec<TokenWithSpan>) -> bool {
    const COUNT_TOKENS_MAX: usize = 64;
    if !matches!(&tokens[..], [.., end, rows] if end.token == Token::RParen && matches!(keyword(rows), Keyword::ROW | Keyword::ROWS))
    {
        return false;
    }
    let is_start = |start: &usize| {
        keyword(&tokens[*start]) == Keyword::FETCH
            && matches!(keyword(&tokens[start + 1]), Keyword::FIRST | Keyword::NEXT)
    };
    let Some(start) = (0..tokens.len() - 2).rev().take(COUNT_TOKENS_MAX).find(is_start) else { return false };
    tokens.pop();
    tokens.remove(start);
    tokens[start].token = Token::make_keyword("LIMIT");
    true
}

/// Whether the keyword at a position of a query or a write must be a plain word for `sqlparser`.
fn is_plain_word(tokens: &[TokenWithSpan], position: usize) -> bool {
    let previous = tokens[..position].last();
    let next = tokens.get(position + 1);
    let is_call = next.is_some_and(|next| next.token == Token::LParen);
    match keyword(&tokens[position]) {
        Keyword::NoKeyword => false,
        _ if !is_call && previous.is_some_and(|last| last.token == Token::Period) => true,
        // These are left to `operands`, because `sqlparser` cannot nest them.
        Keyword::CUBE | Keyword::ROLLUP | Keyword::SETS => true,
        Keyword::EXISTS | Keyword::OPERATOR | Keyword::UNNEST => !is_call,
        Keyword::VALUES => {
            next.is_some_and(|next| next.token == Token::Comma || keyword(next) == Keyword::FROM)
        }
        Keyword::PARTITION => next.map(keyword) != Some(Keyword::BY),
        Keyword::JOIN | Keyword::CROSS | Keyword::NATURAL | Keyword::TABLE => {
            previous.map(keyword) == Some(Keyword::AS)
        }
        other => FOREIGN_KEYWORDS.contains(&other),
    }
}

/// Applies the changes that are only right in queries and writes.
pub(super) fn for_data_statement(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    for position in 0..tokens.len() {
        if is_plain_word(&tokens, position)
            && let Token::Word(word) = &mut tokens[position].token
        {
            word.keyword = Keyword::NoKeyword;
        }
    }
    let tokens = super::joins::parenthesize(with_function_aliases(tokens));
    if !tokens.iter().any(|token| matches!(keyword(token), Keyword::TABLE | Keyword::OF | Keyword::ALL)) {
        return tokens;
    }
    let mut result: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let mut rest = tokens.into_iter().peekable();
    while let Some(next) = rest.next() {
        let previous = result.last().map(keyword);
        match keyword(&next) {
            Keyword::TABLE => {
                let words = [Token::make_keyword("SELECT"), Token::Mul, Token::make_keyword("FROM")];
                result.extend(words.map(|token| TokenWithSpan::new(token, next.span)));
            }
            // The tables of `FOR UPDATE OF a, b` become the parts of one name.
            Keyword::OF if matches!(previous, Some(Keyword::UPDATE | Keyword::SHARE)) => {
                result.push(next);
                result.extend(rest.next());
                while let Some(separator) =
                    rest.next_if(|token| token.token == Token::Comma || keyword(token) == Keyword::OF)
                {
                    result.push(TokenWithSpan::new(Token::Period, separator.span));
                    result.extend(rest.next());
                }
            }
            // `GROUP BY ALL keys` is the default.
            Keyword::ALL if result.iter().rev().take(2).map(keyword).eq([Keyword::BY, Keyword::GROUP]) => {}
            _ => result.push(next),
        }
    }
    result
}

/// `FROM f(…) AS (a int)` becomes `FROM f(…) AS f (a int)`.
fn with_function_aliases(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    // For each open parenthesis, the token before it.
    let mut open = Vec::new();
    let mut aliases = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        match token.token {
            Token::LParen => open.push(position.checked_sub(1)),
            Token::RParen => {
                let name = open.pop().flatten();
                // The columns of a `WITH` table are followed by `AS (`, too, but then by a query.
                if let (Some(name), Some([word, parenthesis, column, ty, ..])) =
                    (name, tokens.get(position + 1..))
                    && keyword(word) == Keyword::AS
                    && parenthesis.token == Token::LParen
                    && [&tokens[name], column, ty].iter().all(|token| matches!(token.token, Token::Word(_)))
                    && !begins_statement(column)
                {
                    aliases.push((position + 2, tokens[name].clone()));
                }
            }
            _ => {}
        }
    }
    if aliases.is_empty() {
        return tokens;
    }

    let mut aliases = aliases.into_iter().peekable();
    let mut result = Vec::with_capacity(tokens.len() + aliases.len());
    for (position, token) in tokens.drain(..).enumerate() {
        result.extend(aliases.next_if(|(place, _)| *place == position).map(|(_, alias)| alias));
        result.push(token);
    }
    result
}

fn begins_statement(token: &TokenWithSpan) -> bool {
    use Keyword::{DELETE, INSERT, MERGE, SELECT, TABLE, UPDATE, VALUES, WITH};
    matches!(keyword(token), SELECT | VALUES | WITH | TABLE | INSERT | UPDATE | DELETE | MERGE)
}
