/** Replicas: a local copy of some rows, which can be read and written without a network. */

export { createReplica } from "./sync/replica.js";
export type { FieldUse, PendingWrite, RejectedWrite, Replica, ReplicaFiles, ReplicaOptions, Sync, SyncState, SyncStatus } from "./sync/types.js";
