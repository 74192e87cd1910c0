// Connections of the official driver over a socket that is logged in already.

import type { EventEmitter } from "node:events";
import type { Socket } from "node:net";

import { PhotonError } from "./error";

/** The module `rethinkdb`. */
export interface Driver<Connection = unknown> {
  connect(options: never): PromiseLike<Connection>;
}

type Callback = (error: Error | null, connection: unknown) => void;

/** The parts of the driver's `TcpConnection` that its constructor sets up. */
interface Connection extends EventEmitter {
  db: string | undefined;
  rawSocket: Socket | null;
  outstandingCallbacks: object;
  isOpen(): boolean;
  close(options: { noreplyWait: boolean }): unknown;
  _data(bytes: Buffer): void;
  _writeQuery(token: number, query: string): void;
}

interface Network {
  Connection(this: Connection, options: object, callback: Callback): void;
  TcpConnection: { prototype: Connection };
}

/** An idle connection does not keep the process alive. */
function updateReference(connection: Connection): unknown {
  for (const _token in connection.outstandingCallbacks) return connection.rawSocket?.ref();
  return connection.isOpen() ? connection.rawSocket?.unref() : connection.rawSocket?.ref();
}

/** Derives from the classes of the caller's driver, because queries check their connection with `instanceof`. */
export function connect<T>(driver: Driver<T>, db: string | undefined, openSocket: () => Socket): Promise<T> {
  const network = (driver as { net?: Network } | undefined)?.net;
  if (!network?.TcpConnection) {
    throw new PhotonError("Invalid", "Expected the module `rethinkdb`. Other drivers can connect to `listen()`.");
  }
  const { Connection, TcpConnection } = network;
  const connection: Connection = Object.assign(Object.create(TcpConnection.prototype), { db });

  // `reconnect` calls this again.
  connection.constructor = (_options: object, callback: Callback) => {
    let socket: Socket;
    try {
      socket = openSocket();
    } catch (error) {
      return callback(error as Error, undefined);
    }
    Connection.call(connection, { db: connection.db }, callback);
    connection.rawSocket = socket.unref();
    socket.on("data", (bytes) => {
      connection._data(bytes);
      updateReference(connection);
    });
    // The database was closed. The driver fails its queries at the event that follows.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      if (connection.rawSocket === socket && connection.isOpen()) connection.close({ noreplyWait: false });
    });
    connection.emit("connect");
  };
  connection._writeQuery = (token, query) => {
    connection.rawSocket?.cork();
    TcpConnection.prototype._writeQuery.call(connection, token, query);
    connection.rawSocket?.uncork();
    updateReference(connection);
  };
  return new Promise((resolve, reject) => {
    connection.constructor({}, (error: Error | null) => (error ? reject(error) : resolve(connection as T)));
  });
}
