//! Choosing the files of a restore by their names, because opening a remote file takes two requests.

use std::collections::{BTreeMap, HashSet};

use crate::file::name_of;
use crate::location::ListedFile;
use crate::name::TimelineName;
use crate::set::Moment;

/// Leaves out the files of continuous backups that a moment does not need. Other names do not say which file they continue.
pub(crate) fn retain_needed(listing: &mut Vec<ListedFile>, moment: Moment) {
    let name = |listed: &ListedFile| TimelineName::parse(&name_of(&listed.path));
    let mut timelines = BTreeMap::<_, Vec<_>>::new();
    for name in listing.iter().filter_map(name) {
        timelines.entry(name.timeline).or_default().push(name);
    }

    let has_several = timelines.len() > 1;
    let mut needed = HashSet::new();
    for mut names in timelines.into_values() {
        names.sort_by_key(|name| name.timestamp_ms);
        needed.extend(leading_to(&names, moment));

        // The ends of the timelines show whether they were written at the same time.
        if has_several {
            needed.extend(names.first().into_iter().chain(names.last()).copied());
        }
    }
    listing.retain(|listed| name(listed).is_none_or(|name| needed.contains(&name)));
}

/// The last base of a timeline before a moment, and the increments from there to the moment. `names` are in order.
fn leading_to(names: &[TimelineName], moment: Moment) -> Vec<TimelineName> {
    let is_before = |name: &TimelineName| match moment {
        Moment::Latest => true,
        Moment::Position(position) => name.end.position.0 <= position,
        Moment::Time(time_ms) => name.timestamp_ms <= time_ms,
    };
    let end = match moment {
        Moment::Latest => u64::MAX,
        Moment::Position(position) => position,
        Moment::Time(_) => {
            // After a step of the clock, only the files themselves know their times.
            if names.windows(2).any(|pair| !is_before(&pair[1]) && pair[1].shows_clock_step(&pair[0])) {
                return names.to_vec();
            }

            // The first later increment may have only earlier records, so the next one is needed to find the end.
            let mut later = names.iter().filter(|name| !name.is_base() && !is_before(name));
            later.nth(1).map_or(u64::MAX, |name| name.end.position.0)
        }
    };

    let Some(base) = names.iter().rfind(|name| name.is_base() && is_before(name)) else {
        // Increments without their base are a reason to refuse the latest state of another timeline.
        return names.last().copied().into_iter().collect();
    };
    let is_needed = |name: &&TimelineName| {
        let is_after_base = name.end.position > base.end.position || name.timestamp_ms >= base.timestamp_ms;
        *name == base || is_after_base && name.start.position.0 < end
    };
    names.iter().filter(is_needed).copied().collect()
}
