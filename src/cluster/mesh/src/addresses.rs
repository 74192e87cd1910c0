//! Where the members are now. The replicated list of members can only follow a move once there is a leader, and electing
//! one needs the addresses.

use std::collections::HashMap;

use photondb_replica::Members;
use uuid::Uuid;

/// What a member says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Announcement {
    pub(crate) number: u64,
    pub(crate) id: Uuid,
    pub(crate) address: String,
    /// When its process has started, in milliseconds since 1970.
    pub(crate) started_ms: u64,
}

/// The addresses that members have announced since this server started.
#[derive(Default)]
pub(crate) struct AddressBook {
    /// By the number of the member, with whether this server has heard it from that member itself.
    announced: HashMap<u64, (Announcement, bool)>,
    /// The member that was last met at each address.
    occupants: HashMap<String, u64>,
}

impl AddressBook {
    /// Notes what a member has said to this server.
    pub(crate) fn note(&mut self, announcement: Announcement) {
        self.occupants.retain(|_, occupant| *occupant != announcement.number);
        self.occupants.insert(announcement.address.clone(), announcement.number);
        self.announced.insert(announcement.number, (announcement, true));
    }

    /// Notes what a member has said to another one, unless this server knows of a later start.
    pub(crate) fn note_hearsay(&mut self, announcement: Announcement) {
        let known = self.announced.get(&announcement.number);
        if known.is_none_or(|(known, _)| known.started_ms < announcement.started_ms) {
            self.occupants.retain(|_, occupant| *occupant != announcement.number);
            self.announced.insert(announcement.number, (announcement, false));
        }
    }

    /// What a member has said to this server.
    pub(crate) fn heard(&self, members: &Members, number: u64) -> Option<&Announcement> {
        self.entry(members, number).filter(|(_, is_direct)| *is_direct).map(|(announcement, _)| announcement)
    }

    /// The latest known address of a member.
    pub(crate) fn latest(&self, members: &Members, number: u64) -> Option<String> {
        let stored = || members.by_number.get(&number).map(|(member, _)| &member.address);
        self.entry(members, number).map(|(announced, _)| &announced.address).or_else(stored).cloned()
    }

    /// The numbers and ids of the members, and of those that have announced themselves and are not in the list yet. A server
    /// that has missed their joining must answer them, because one of them may lead.
    pub(crate) fn known(&self, members: &Members) -> Vec<(u64, Uuid)> {
        let listed = members.by_number.iter().map(|(number, (member, _))| (*number, member.id));
        let newer = self.announced.iter().filter(|(number, _)| **number > members.last_number);
        let mut known: Vec<_> =
            listed.chain(newer.map(|(number, (announced, _))| (*number, announced.id))).collect();
        known.sort_unstable();
        known
    }

    /// The latest known address of a member, unless another member has taken it over.
    pub(crate) fn usable(&self, members: &Members, number: u64) -> Option<String> {
        let is_other = |occupant: &u64| *occupant != number && members.by_number.contains_key(occupant);
        self.latest(members, number).filter(|address| !self.occupants.get(address).is_some_and(is_other))
    }

    fn entry(&self, members: &Members, number: u64) -> Option<&(Announcement, bool)> {
        self.announced.get(&number).filter(|(announcement, _)| match members.by_number.get(&number) {
            Some((member, _)) => announcement.id == member.id,
            None => number > members.last_number,
        })
    }
}

#[cfg(test)]
mod tests {
    use photondb_replica::Member;

    use super::*;

    fn members() -> Members {
        let member = |(number, address): (u64, &str)| {
            let id = Uuid::from_u128(number.into());
            (number, (Member { id, name: number.to_string(), address: address.to_owned() }, true))
        };
        Members { by_number: [(1, "a"), (2, "b")].map(member).into(), last_number: 2, ..Members::default() }
    }

    fn announcement(number: u64, address: &str, started_ms: u64) -> Announcement {
        Announcement { number, id: Uuid::from_u128(number.into()), address: address.to_owned(), started_ms }
    }

    #[test]
    fn members_can_swap_their_addresses() {
        let (members, mut book) = (members(), AddressBook::default());
        let addresses =
            |book: &AddressBook| [1, 2].map(|number| book.usable(&members, number).unwrap_or_default());
        assert_eq!(addresses(&book), ["a", "b"]);
        book.note(announcement(1, "b", 5));
        assert_eq!(addresses(&book), ["b", ""]);
        book.note_hearsay(announcement(2, "a", 5));
        assert_eq!(addresses(&book), ["b", "a"]);
        assert!(book.heard(&members, 1).is_some() && book.heard(&members, 2).is_none());
    }

    #[test]
    fn newer_members_are_reached_and_removed_ones_are_not() {
        let (members, mut book) = (Members { last_number: 3, ..members() }, AddressBook::default());
        book.note(announcement(3, "c", 5));
        book.note(announcement(4, "d", 5));
        assert_eq!([3, 4].map(|number| book.usable(&members, number)), [None, Some("d".to_owned())]);
        assert_eq!(book.known(&members).iter().map(|(number, _)| *number).collect::<Vec<_>>(), [1, 2, 4]);
    }

    #[test]
    fn only_later_starts_of_the_same_server_replace_an_address() {
        let (members, mut book) = (members(), AddressBook::default());
        book.note(announcement(1, "c", 5));
        book.note_hearsay(announcement(1, "d", 4));
        book.note(Announcement { id: Uuid::max(), ..announcement(2, "e", 9) });
        assert_eq!([1, 2].map(|number| book.latest(&members, number).unwrap_or_default()), ["c", "b"]);
        // The clock of its new machine is behind.
        book.note(announcement(1, "f", 3));
        assert_eq!(book.latest(&members, 1).as_deref(), Some("f"));
    }
}
