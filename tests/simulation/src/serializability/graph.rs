//! The dependencies between transactions, and the search for a cycle.

/// Why a transaction precedes another one. The number is a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dependency {
    /// The other one has appended the next number.
    WriteWrite(u64),
    /// The other one has seen its number.
    WriteRead(u64),
    /// It has not seen the number of the other one.
    ReadWrite(u64),
    /// It was answered before the other one began.
    RealTime,
}

/// The first nodes are the transactions. The others are moments, so that real time needs few edges.
pub(super) struct Graph {
    transactions: usize,
    /// The direct predecessors of each node.
    before: Vec<Vec<(usize, Dependency)>>,
}

impl Graph {
    pub(super) fn new(transactions: usize) -> Self {
        Self { transactions, before: vec![Vec::new(); transactions] }
    }

    /// Notes that `first` precedes `second`, unless they are the same.
    pub(super) fn add(&mut self, first: usize, second: usize, reason: Dependency) {
        if first != second {
            self.before[second].push((first, reason));
        }
    }

    /// Orders transactions by their calls and answers.
    pub(super) fn add_real_time(&mut self, times: &[(usize, u64, Option<u64>)]) {
        let mut answers: Vec<(u64, usize)> = times
            .iter()
            .filter_map(|(transaction, _, answered)| Some(((*answered)?, *transaction)))
            .collect();
        answers.sort_unstable();
        let first_moment = self.before.len();
        for (count, (_, transaction)) in answers.iter().enumerate() {
            let earlier = count.checked_sub(1).map(|earlier| first_moment + earlier);
            let nodes = [*transaction].into_iter().chain(earlier);
            self.before.push(nodes.map(|node| (node, Dependency::RealTime)).collect());
        }
        for (transaction, called, _) in times {
            if let Some(last) = answers.partition_point(|(answered, _)| answered < called).checked_sub(1) {
                self.add(first_moment + last, *transaction, Dependency::RealTime);
            }
        }
    }

    /// The transactions of a cycle, each with the reason why it precedes the next.
    pub(super) fn cycle(&self) -> Option<Vec<(usize, Dependency)>> {
        #[derive(Clone, Copy, PartialEq)]
        enum Visit {
            Never,
            OnPath,
            Done,
        }
        let mut visits = vec![Visit::Never; self.before.len()];
        // Each node with the number of its edges that were followed, and the reason why it precedes the node before it.
        let mut path: Vec<(usize, usize, Dependency)> = Vec::new();
        for start in 0..self.transactions {
            if visits[start] == Visit::Never {
                visits[start] = Visit::OnPath;
                path.push((start, 0, Dependency::RealTime));
            }
            while let Some((node, followed, _)) = path.last_mut() {
                let Some(&(next, reason)) = self.before[*node].get(*followed) else {
                    visits[*node] = Visit::Done;
                    path.pop();
                    continue;
                };
                *followed += 1;
                match visits[next] {
                    Visit::Never => {
                        visits[next] = Visit::OnPath;
                        path.push((next, 0, reason));
                    }
                    Visit::OnPath => {
                        let rest = path.iter().rev().map(|(node, _, reason)| (*node, *reason));
                        let cycle =
                            [(next, reason)].into_iter().chain(rest.take_while(|(node, _)| *node != next));
                        return Some(cycle.filter(|(node, _)| *node < self.transactions).collect());
                    }
                    Visit::Done => {}
                }
            }
        }
        None
    }
}
