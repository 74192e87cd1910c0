# The calls between the servers of a cluster, and from administrators' tools to them.

@0xb86f1d0e52c7a943;

interface Peer {
  status @0 () -> (status :Status);

  join @1 (member :Member, isListening :Bool, level :UInt64, isPlain :Bool) -> (answer :JoinAnswer);
  # Adds a server. Only the leader can do that. If the server is listening, the leader first checks
  # that it reaches it. `level` is the same as in a greeting. An encrypted server refuses one that
  # would store the data plain.

  remove @2 (name :Text) -> (leader :Text);
  # Removes a server. If this server does not lead, returns the address of the one that does.

  finishUpgrade @3 () -> (leader :Text, hasChanged :Bool);
  # Raises the level of the cluster to that of its servers. If this server does not lead, returns the
  # address of the one that does.

  incompleteTables @4 () -> (names :List(Text));
  # The tables with documents that neither this server has, nor one that it reaches.

  health @5 () -> (isDependable :Bool, replicaSets :List(ReplicaSet));
  # Whether this server serves and is not about to stop. The leader also lists where all data is.
}

struct ReplicaSet {
  name @0 :Text;
  needsMajority @1 :Bool;
  # Otherwise, one replica is enough.
  servers @2 :List(Text);
  current @3 :List(Text);
  # The servers that have all its data now.
}

struct Member {
  id @0 :Text;
  name @1 :Text;
  address @2 :Text;
}

struct JoinAnswer {
  union {
    number @0 :UInt64;
    # The number of the new server.
    leader @1 :Text;
    # The address of the server to ask. Empty if there is no leader now.
  }
  identity @2 :Text;
  # The certificate of the new server.
  authorityKey @3 :Text;
  # The key with which the new server can sign certificates of others.
}

struct Status {
  leader @0 :UInt64;
  # 0 if there is none.
  members @1 :List(MemberStatus);
  own @2 :UInt64;
  # The number of the server that answers.
  lastTerm @3 :UInt64;
  lastIndex @4 :UInt64;
  # The last entry of its log.
  isBackfilling @5 :Bool;
  # Whether it lacks documents of its shards.
  cluster @6 :Text;
  # The id of the cluster. Empty if it has none yet.
  isRepairRequested @7 :Bool;
  # Whether it is about to continue as the only member.
  lacksShards @8 :Bool;
  # Whether it has caught up with the leader, and `isBackfilling` is only set for its shards.
  allowsNonvoting @9 :Bool;
  # Always set. Servers of 0.1.5 read it.
  allowsEnvelopes @10 :Bool;
  # Always set. Earlier versions leave it unset while they start, and in a cluster below level 4.
}

struct MemberStatus {
  number @0 :UInt64;
  member @1 :Member;
  votes @2 :Bool;
  # False while the server copies the data, and if it is non-voting.
  isConnected @3 :Bool;
  behind @4 :UInt64;
  # The number of changes that it has not stored yet.
  isNonvoting @5 :Bool;
  # Whether it has copied the data, and wants no vote.
}

struct Greeting {
  # What two servers send each other first on a new connection.

  cluster @0 :Text;
  # The id of the sender's cluster. Empty if it has none yet.
  sender @1 :Announcement;
  receiver @2 :Text;
  # The id of the member that the sender expects at this address, if any.
  others @3 :List(Announcement);
  # What other members have announced to the sender.
  isRemoved @4 :Bool;
  # In an answer: the cluster continues without the server that has asked.
  runsAt @5 :Text;
  # In an answer: the address at which another process runs as the server that has asked.
  level @6 :UInt64;
  # The level of the sender's program. 0.1.5 and older releases send 0.
}

struct Announcement {
  number @0 :UInt64;
  id @1 :Text;
  address @2 :Text;
  startedMs @3 :UInt64;
  # When its process has started, in milliseconds since 1970.
}

struct Envelope {
  # The call of a procedure that a follower or a proxy passes to the leader. Its body follows this
  # message in the same frame. The stream determines the principal, and ends with the leader's term.

  procedure @0 :Text;
  queue @1 :Text;
  # Where the call waits. Only a call that may write has one.
}
