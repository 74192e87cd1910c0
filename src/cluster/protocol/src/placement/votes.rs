//! When a lost server gives up its vote in the root.

/// One of the `lost` among so many voters, if the others survive more failures without their votes.
///
/// Otherwise they keep them, because a voter helps from the moment at which it returns. So three voters never become two.
pub fn vote_to_suspend<T: Copy>(voters: usize, lost: &[T]) -> Option<T> {
    let tolerated = |voters: usize| voters.saturating_sub(1) / 2;
    let gains = tolerated(voters - lost.len()) + lost.len() > tolerated(voters);
    lost.first().copied().filter(|_| gains)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn votes_are_suspended_while_that_makes_room_for_another_failure() {
        for (voters, lost, remaining) in
            [(3, 0, 3), (3, 1, 3), (4, 1, 3), (5, 1, 5), (5, 2, 3), (6, 1, 5), (6, 2, 5), (7, 3, 5)]
        {
            let (mut left, mut silent) = (voters, vec![(); lost]);
            while vote_to_suspend(left, &silent).is_some() {
                silent.pop();
                left -= 1;
            }
            assert_eq!(left, remaining, "{lost} of {voters}");
        }
    }
}
