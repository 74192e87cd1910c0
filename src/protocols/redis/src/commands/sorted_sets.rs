//! Commands for single members of sorted sets.

use bytes::Bytes;

use super::arguments::{double, is, pop_count, syntax_error, word_of};
use super::scan::scan_members;
use super::{Command, Outcome, members, wrong_arity};
use crate::keyspace::limits::spend;
use crate::keyspace::{Elements, End, Keyspace};
use crate::numbers::write_double;
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("zadd", -4, |keyspace, arguments| add(keyspace, arguments, false)),
    Command::writing("zincrby", 4, |keyspace, arguments| add(keyspace, arguments, true)),
    Command::writing("zrem", -3, members::remove::<f64>),
    Command::reading("zcard", 2, members::count::<f64>),
    Command::reading("zscore", 3, |keyspace, arguments| members::get(keyspace, arguments).map(score_reply)),
    Command::reading("zmscore", -3, |keyspace, arguments| {
        members::get_each(keyspace, arguments, score_reply)
    }),
    Command::reading("zrank", -3, |keyspace, arguments| rank(keyspace, arguments, false)),
    Command::reading("zrevrank", -3, |keyspace, arguments| rank(keyspace, arguments, true)),
    Command::writing("zpopmin", -2, |keyspace, arguments| pop(keyspace, arguments, End::Left)),
    Command::writing("zpopmax", -2, |keyspace, arguments| pop(keyspace, arguments, End::Right)),
    Command::reading("zrandmember", -2, |keyspace, arguments| {
        members::random(keyspace, arguments, Some(("withscores", Reply::Double)))
    }),
    Command::reading("zscan", -3, |keyspace, arguments| {
        scan_members(keyspace, arguments, |score| {
            let mut text = Vec::new();
            write_double(score, &mut text);
            Some(text.into())
        })
    })
    .at_leader(),
];

fn score_reply(score: Option<f64>) -> Reply {
    score.map_or(Reply::Null, Reply::Double)
}

/// The members, perhaps with their scores.
pub(super) fn elements_reply(elements: Vec<(Bytes, f64)>, with_scores: bool) -> Reply {
    let elements = elements.into_iter();
    if with_scores {
        Reply::Pairs(elements.map(|(member, score)| (Reply::Bulk(member), Reply::Double(score))).collect())
    } else {
        Reply::bulks(elements.map(|(member, _)| member))
    }
}

/// The options of `ZADD`.
#[derive(Default)]
struct Options {
    only_adds: bool,
    only_updates: bool,
    only_raises: bool,
    only_lowers: bool,
    counts_updates: bool,
    increments: bool,
}

impl Options {
    /// Also returns the pairs of a score and a member after them.
    fn read(mut rest: &[Bytes], increments: bool) -> Result<(Self, &[[Bytes; 2]]), Reply> {
        let mut options = Self { increments, ..Self::default() };
        while let Some(word) =
            rest.first().and_then(|first| word_of(first, &["nx", "xx", "gt", "lt", "ch", "incr"]))
        {
            *match word {
                "nx" => &mut options.only_adds,
                "xx" => &mut options.only_updates,
                "gt" => &mut options.only_raises,
                "lt" => &mut options.only_lowers,
                "ch" => &mut options.counts_updates,
                _ => &mut options.increments,
            } = true;
            rest = &rest[1..];
        }
        let (pairs @ [_, ..], []) = rest.as_chunks() else { return Err(syntax_error()) };
        if options.only_adds && options.only_updates {
            return Err(Reply::error("ERR XX and NX options at the same time are not compatible"));
        }
        if u8::from(options.only_adds) + u8::from(options.only_raises) + u8::from(options.only_lowers) > 1 {
            return Err(Reply::error("ERR GT, LT, and/or NX options at the same time are not compatible"));
        }
        if options.increments && pairs.len() > 1 {
            return Err(Reply::error("ERR INCR option supports a single increment-element pair"));
        }
        Ok((options, pairs))
    }

    /// The score that a member gets, unless the options leave it alone.
    fn new_score(&self, old: Option<f64>, given: f64) -> Result<Option<f64>, Reply> {
        let Some(old) = old else { return Ok((!self.only_updates).then_some(given)) };
        let new = if self.increments { old + given } else { given };
        if new.is_nan() && !self.only_adds {
            return Err(Reply::error("ERR resulting score is not a number (NaN)"));
        }
        let is_refused = self.only_adds || self.only_raises && new <= old || self.only_lowers && new >= old;
        Ok((!is_refused).then_some(new))
    }
}

fn add(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], increments: bool) -> Outcome {
    spend(4 * arguments.len())?;
    let (options, pairs) = Options::read(&arguments[2..], increments)?;
    let scores = pairs.iter().map(|[score, _]| double(score)).collect::<Result<Vec<_>, _>>()?;
    let members = pairs.iter().map(|[_, member]| member).zip(scores);
    let (mut updated, mut last_score) = (0, None);
    let added = keyspace.update_members(&arguments[1], members, |old: Option<&f64>, given| {
        last_score = options.new_score(old.copied(), given)?;
        let changed = last_score.filter(|score| old != Some(score));
        updated += usize::from(old.is_some() && changed.is_some());
        Ok(changed)
    })?;
    let count = if options.counts_updates { added + updated } else { added };
    Ok(if options.increments { score_reply(last_score) } else { Reply::count(count) })
}

fn rank(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], is_reversed: bool) -> Outcome {
    let with_score = match &arguments[3..] {
        [] => false,
        [option] if is(option, "withscore") => true,
        [_] => return Err(syntax_error()),
        _ => return Err(wrong_arity(if is_reversed { "zrevrank" } else { "zrank" })),
    };
    let set = keyspace.collection::<f64>(&arguments[1])?;
    let Some(score) = set.get(keyspace, &arguments[2])? else {
        return Ok(if with_score { Reply::NullArray } else { Reply::Null });
    };
    let at = set.rank(keyspace, &arguments[2], score)?;
    let rank = Reply::count(if is_reversed { set.len().saturating_sub(at + 1) } else { at });
    Ok(if with_score { Reply::Array(vec![rank, Reply::Double(score)]) } else { rank })
}

/// Removes up to `count` elements one after the other. The lowest score is at the left.
pub(super) fn take(
    keyspace: &mut Keyspace<'_>,
    key: &Bytes,
    end: End,
    count: usize,
) -> Result<Elements<f64>, Reply> {
    let set = keyspace.collection(key)?;
    let count = count.min(set.len());
    let ranks = if end == End::Left { 0..count } else { set.len() - count..set.len() };
    let mut removed = set.range(keyspace, ranks.clone())?;
    set.remove_range(keyspace, ranks)?;
    if end == End::Right {
        removed.reverse();
    }
    Ok(removed)
}

fn pop(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], end: End) -> Outcome {
    let count = pop_count(arguments)?;
    let removed = take(keyspace, &arguments[1], end, count.unwrap_or(1))?;
    if count.is_some() {
        return Ok(elements_reply(removed, true));
    }
    Ok(Reply::Array(
        removed.into_iter().flat_map(|(member, score)| [Reply::Bulk(member), Reply::Double(score)]).collect(),
    ))
}
