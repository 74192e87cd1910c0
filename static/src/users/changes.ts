import { run, write } from "../api/client";
import { type Query, reql, systemTable } from "../api/reql";
import type { Document, Role } from "../api/types";

const users = systemTable("users");

export async function createUser(name: string, password: string, role: Role | null): Promise<void> {
  // The server's refusal of a taken name prints both rows.
  if (await run<boolean>(reql`${users}.get(${name}).ne(null)`)) throw new Error(`There is a user \`${name}\` already.`);
  await write(reql`${users}.insert(${{ id: name, password, ...(role ? { role } : {}) }})`);
}

/** Updates a user's row. To the server, a missing row is no error. */
export async function changeUser(name: string, fields: Document | Query): Promise<void> {
  const { skipped } = await write(reql`${users}.get(${name}).update(${fields})`);
  if (skipped > 0) throw new Error(`The user \`${name}\` does not exist any more.`);
}
