//! Passing a change to channels. Each of them receives only the versions of the document that its readers may see.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed_access::ShownVersions;
use photondb_table::{Change, IndexValues};

use crate::channel::Channel;
use crate::event::Event;
use crate::expression::Audience;
use crate::routes::Wakes;
use crate::shared_change::SharedChange;

/// A change on its way to the channels of its table.
pub(crate) struct Sending<'a> {
    change: &'a Arc<Change>,
    wakes: &'a mut Wakes,
    /// The forms of the change that channels have needed so far.
    whole: Option<Arc<SharedChange>>,
    parts: [Option<Arc<SharedChange>>; 2],
}

/// What readers may see of a change.
pub(crate) enum Visibility {
    Whole,
    /// It looks like an insert or a delete.
    Only(Version),
    Hidden,
}

/// The document before or after a change.
#[derive(Clone, Copy)]
pub(crate) enum Version {
    Old,
    New,
}

impl<'a> Sending<'a> {
    /// The readers to wake are added to `wakes`.
    pub(crate) fn new(change: &'a Arc<Change>, wakes: &'a mut Wakes) -> Self {
        Self { change, wakes, whole: None, parts: [None, None] }
    }

    /// Sends the change that a table with only the visible documents would have, if it can concern the channel.
    #[inline]
    pub(crate) fn send(&mut self, channel: &Arc<Channel>) {
        let change = self.change;
        let expression = &channel.expression;
        let visibility = match &expression.audience {
            Audience::Unrestricted => Visibility::Whole,
            Audience::Restricted(view) => Visibility::new(change, view.may_show_change(change)),
            Audience::Watcher(watcher) => return self.wakes.extend(watcher.change(change)),
        };

        let share = |change| SharedChange::new(change, channel.gauge());
        let visible = match visibility {
            Visibility::Whole => self.whole.get_or_insert_with(|| share(Arc::clone(change))),
            Visibility::Only(version) => {
                self.parts[version as usize].get_or_insert_with(|| share(Arc::new(version.of(change))))
            }
            Visibility::Hidden => return,
        };

        // A channel was found by only one of its conditions.
        let has_one_condition = expression.restriction().is_none() && expression.filter.is_none();
        if has_one_condition || expression.concerns(&visible.change) {
            channel.send(Event::Change(Arc::clone(visible)), self.wakes);
        }
    }
}

impl Visibility {
    pub(crate) fn of<E>(change: &Change, shows: impl Fn(&Datum) -> Result<bool, E>) -> Result<Self, E> {
        let old = change.old.as_ref().map_or(Ok(false), &shows)?;
        let new = change.new.as_ref().map_or(Ok(false), &shows)?;
        Ok(Self::new(change, ShownVersions { old, new }))
    }

    fn new(change: &Change, shown: ShownVersions) -> Self {
        match (shown.old, shown.new) {
            (false, false) => Self::Hidden,
            (true, false) if change.new.is_some() => Self::Only(Version::Old),
            (false, true) if change.old.is_some() => Self::Only(Version::New),
            _ => Self::Whole,
        }
    }
}

impl Version {
    /// A change with only this document.
    pub(crate) fn of(self, change: &Change) -> Change {
        let mut part = change.clone();
        match self {
            Self::Old => part.new = None,
            Self::New => part.old = None,
        }
        for IndexValues { old, new, .. } in &mut part.index_values {
            match self {
                Self::Old => new.clear(),
                Self::New => old.clear(),
            }
        }
        part
    }
}
