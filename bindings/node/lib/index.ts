/// <reference types="node" preserve="true" />
// PhotonDB inside Node.js.

import { Cursor } from "./cursor";
import { Database, open, Session } from "./database";
import { ElkynStore } from "./elkyn";
import { PhotonError } from "./error";
import { Tree } from "./tree";

export type { Subscription } from "./cursor";
export type { Address, OpenOptions, RunOptions } from "./database";
export type { Driver } from "./driver";
export type { ElkynEvent, ElkynObservable, ElkynOptions } from "./elkyn";
export type { ErrorCode } from "./error";
export type { RejectedWrite, Sync, SyncStatus, TableSyncOptions, TreeSyncOptions } from "./sync";
export type { TreeEvent, TreeQuery } from "./tree";
export { Cursor, Database, ElkynStore, open, PhotonError, Session, Tree };
export default { Cursor, Database, ElkynStore, open, PhotonError, Session, Tree };
