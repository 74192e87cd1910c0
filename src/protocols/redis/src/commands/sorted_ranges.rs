//! Commands for ranges of sorted sets: by rank, by score, and by member.

use std::ops::Range;

use bytes::Bytes;

use super::arguments::{integer, positions, syntax_error, word_of};
use super::combination::replace;
use super::sorted_sets::elements_reply;
use super::{Command, Outcome};
use crate::keyspace::{Collection, Keyspace};
use crate::numbers::parse_double_bound;
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::reading("zrange", -4, |keyspace, arguments| range(keyspace, arguments, None, None)),
    Command::reading("zrevrange", -4, |keyspace, arguments| {
        range(keyspace, arguments, Some(By::Rank), Some(true))
    }),
    Command::reading("zrangebyscore", -4, |keyspace, arguments| {
        range(keyspace, arguments, Some(By::Score), Some(false))
    }),
    Command::reading("zrevrangebyscore", -4, |keyspace, arguments| {
        range(keyspace, arguments, Some(By::Score), Some(true))
    }),
    Command::reading("zrangebylex", -4, |keyspace, arguments| {
        range(keyspace, arguments, Some(By::Member), Some(false))
    }),
    Command::reading("zrevrangebylex", -4, |keyspace, arguments| {
        range(keyspace, arguments, Some(By::Member), Some(true))
    }),
    Command::writing("zrangestore", -5, store).with_keys_to(2, 1),
    Command::reading("zcount", 4, |keyspace, arguments| count(keyspace, arguments, By::Score)),
    Command::reading("zlexcount", 4, |keyspace, arguments| count(keyspace, arguments, By::Member)),
    Command::writing("zremrangebyrank", 4, |keyspace, arguments| remove(keyspace, arguments, By::Rank)),
    Command::writing("zremrangebyscore", 4, |keyspace, arguments| remove(keyspace, arguments, By::Score)),
    Command::writing("zremrangebylex", 4, |keyspace, arguments| remove(keyspace, arguments, By::Member)),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Member,
}

/// A member as the bound of a range, or one of the bounds `-` and `+`.
#[derive(Clone, Copy)]
enum MemberBound<'a> {
    Lowest,
    At(&'a [u8]),
    Highest,
}

/// The lower and the upper bound, each with whether it is included.
enum Bounds<'a> {
    Rank(i64, i64),
    Score([(f64, bool); 2]),
    Member([(MemberBound<'a>, bool); 2]),
}

impl<'a> Bounds<'a> {
    fn read(by: By, lower: &'a [u8], upper: &'a [u8]) -> Result<Self, Reply> {
        let score = |text: &[u8]| {
            let excluded = text.strip_prefix(b"(");
            let score = parse_double_bound(excluded.unwrap_or(text));
            score
                .map(|score| (score, excluded.is_none()))
                .ok_or_else(|| Reply::error("ERR min or max is not a float"))
        };
        let member = |text: &'a [u8]| match text {
            b"-" => Ok((MemberBound::Lowest, false)),
            b"+" => Ok((MemberBound::Highest, false)),
            [mark @ (b'(' | b'['), member @ ..] => Ok((MemberBound::At(member), *mark == b'[')),
            _ => Err(Reply::error("ERR min or max not valid string range item")),
        };
        Ok(match by {
            By::Rank => Self::Rank(integer(lower)?, integer(upper)?),
            By::Score => Self::Score([score(lower)?, score(upper)?]),
            By::Member => Self::Member([member(lower)?, member(upper)?]),
        })
    }

    /// The ranks of the elements within the bounds.
    fn find(&self, keyspace: &mut Keyspace<'_>, set: &Collection<f64>) -> Result<Range<usize>, Reply> {
        let ranks = match *self {
            Self::Rank(first, last) => positions(first, last, set.len()),
            Self::Score([(lower, has_lower), (upper, has_upper)]) => {
                count_to_score(keyspace, set, lower, !has_lower)?
                    ..count_to_score(keyspace, set, upper, has_upper)?
            }
            Self::Member([(lower, has_lower), (upper, has_upper)]) => {
                count_to_member(keyspace, set, lower, !has_lower)?
                    ..count_to_member(keyspace, set, upper, has_upper)?
            }
        };
        Ok(ranks.start..ranks.end.max(ranks.start))
    }
}

/// The number of elements below a score, or up to it.
fn count_to_score(
    keyspace: &mut Keyspace<'_>,
    set: &Collection<f64>,
    score: f64,
    is_included: bool,
) -> Result<usize, Reply> {
    match (score, is_included) {
        (f64::NEG_INFINITY, false) => Ok(0),
        (f64::INFINITY, true) => Ok(set.len()),
        (_, false) => set.rank(keyspace, &Bytes::new(), score),
        (_, true) => set.rank(keyspace, &Bytes::new(), score.next_up()),
    }
}

fn count_to_member(
    keyspace: &mut Keyspace<'_>,
    set: &Collection<f64>,
    bound: MemberBound<'_>,
    is_included: bool,
) -> Result<usize, Reply> {
    match bound {
        MemberBound::Lowest => Ok(0),
        MemberBound::Highest => Ok(set.len()),
        MemberBound::At(member) if is_included => {
            set.rank_by_member(keyspace, &[member, &[0]].concat().into())
        }
        MemberBound::At(member) => set.rank_by_member(keyspace, &Bytes::copy_from_slice(member)),
    }
}

/// The options of `ZRANGE`. The older commands fix the first two.
#[derive(Default)]
struct Options {
    by: Option<By>,
    is_reversed: Option<bool>,
    with_scores: bool,
    offset: i64,
    limit: Option<i64>,
}

impl Options {
    fn read(mut self, mut rest: &[Bytes], words: &[&'static str]) -> Result<Self, Reply> {
        while let [option, after @ ..] = rest {
            rest = after;
            match (word_of(option, words), rest) {
                (Some("withscores"), _) => self.with_scores = true,
                (Some("limit"), [offset, limit, after @ ..]) => {
                    self.offset = integer(offset)?;
                    self.limit = Some(integer(limit)?).filter(|limit| *limit != -1);
                    rest = after;
                }
                (Some("rev"), _) if self.is_reversed.is_none() => self.is_reversed = Some(true),
                (Some("byscore"), _) if self.by.is_none() => self.by = Some(By::Score),
                (Some("bylex"), _) if self.by.is_none() => self.by = Some(By::Member),
                _ => return Err(syntax_error()),
            }
        }
        match self.by.unwrap_or(By::Rank) {
            By::Rank if self.limit.is_some() => Err(Reply::error(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            )),
            By::Member if self.with_scores => {
                Err(Reply::error("ERR syntax error, WITHSCORES not supported in combination with BYLEX"))
            }
            _ => Ok(self),
        }
    }

    /// The elements for arguments that begin with the key and both bounds.
    fn select(&self, keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Result<Vec<(Bytes, f64)>, Reply> {
        let (by, is_reversed) = (self.by.unwrap_or(By::Rank), self.is_reversed == Some(true));
        let (lower, upper) = if is_reversed && by != By::Rank { (2, 1) } else { (1, 2) };
        let bounds = Bounds::read(by, &arguments[lower], &arguments[upper])?;
        let set = keyspace.collection(&arguments[0])?;
        let mirrored = |ranks: Range<usize>| {
            if is_reversed { set.len() - ranks.end..set.len() - ranks.start } else { ranks }
        };
        let mut ranks = bounds.find(keyspace, &set)?;
        if by != By::Rank {
            // A negative offset skips everything, and a negative limit is none.
            let all_if_negative = |count: i64| usize::try_from(count).unwrap_or(usize::MAX);
            ranks = mirrored(ranks);
            ranks.start += all_if_negative(self.offset).min(ranks.len());
            ranks.end = ranks.start + self.limit.map_or(usize::MAX, all_if_negative).min(ranks.len());
        }
        let mut elements = set.range(keyspace, mirrored(ranks))?;
        if is_reversed {
            elements.reverse();
        }
        Ok(elements)
    }
}

fn range(
    keyspace: &mut Keyspace<'_>,
    arguments: &[Bytes],
    by: Option<By>,
    is_reversed: Option<bool>,
) -> Outcome {
    let fixed = Options { by, is_reversed, ..Options::default() };
    let options = fixed.read(&arguments[4..], &["withscores", "limit", "rev", "byscore", "bylex"])?;
    Ok(elements_reply(options.select(keyspace, &arguments[1..])?, options.with_scores))
}

fn store(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let options = Options::default().read(&arguments[5..], &["limit", "rev", "byscore", "bylex"])?;
    let elements = options.select(keyspace, &arguments[2..])?;
    replace(keyspace, &arguments[1], elements)
}

fn count(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], by: By) -> Outcome {
    let bounds = Bounds::read(by, &arguments[2], &arguments[3])?;
    let set = keyspace.collection(&arguments[1])?;
    Ok(Reply::count(bounds.find(keyspace, &set)?.len()))
}

fn remove(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], by: By) -> Outcome {
    let bounds = Bounds::read(by, &arguments[2], &arguments[3])?;
    let set = keyspace.collection(&arguments[1])?;
    let ranks = bounds.find(keyspace, &set)?;
    set.remove_range(keyspace, ranks.clone())?;
    Ok(Reply::count(ranks.len()))
}
