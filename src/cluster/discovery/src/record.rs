//! The keys of the ConfigMap in which a cluster is recorded outside of its volumes.

/// The id of the cluster. The leader writes it.
pub const ID: &str = "id";
/// The uid of the StatefulSet for which [`ID`] holds. A release that is installed again may begin with other volumes.
pub const STATEFUL_SET: &str = "statefulSet";
/// The names of the members, separated by spaces.
pub const MEMBERS: &str = "members";
/// Why the leader cannot retire a member that has no place in the StatefulSet.
pub const OBSTACLE: &str = "obstacle";

/// The annotation of the StatefulSet with the id that the operator has recorded. It overrides [`ID`].
pub const CLUSTER_ANNOTATION: &str = "photondb.io/cluster";
/// The annotation with the number of members that the operator wants. It removes the other pods when they have been retired.
pub const MEMBERS_ANNOTATION: &str = "photondb.io/members";

/// The name of the ConfigMap.
pub fn name(stateful_set: &str) -> String {
    format!("{stateful_set}-cluster")
}

/// The key that identifies the retired member whose data is on the volume of a pod.
pub fn retired(pod: &str) -> String {
    format!("retired.{pod}")
}
