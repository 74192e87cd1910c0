import type { Document } from "../api/types";

/** Rules to start from. */
export interface Template {
  name: string;
  /** What the rules allow, and what must be adapted. */
  about: string;
  /** `database` is that of the table. */
  rules(database: string): Document;
}

const WRITES = { insert: true, update: true, delete: true };

export const TEMPLATES: Template[] = [
  {
    name: "Owner",
    about: "Users read and write the rows that have their uid in the field “owner”. An insert fills that field.",
    rules: () => ({ owner: "owner" }),
  },
  {
    name: "Tenant",
    about: "Users read and write the rows whose field “tenant” equals their claim “tenant”.",
    rules: () => ({ read: [{ field: "tenant", auth: "tenant" }], ...WRITES }),
  },
  {
    name: "Public",
    about: "Everyone reads the rows whose field “public” is true. Only their owners change them.",
    rules: () => ({ owner: "owner", read: [{ field: "public", value: true }] }),
  },
  {
    name: "Membership",
    about: "Users read and write the rows of their teams. It needs a table “members” with the fields “user” and “team”, and an index on “user”.",
    rules: (database) => ({
      with: { teams: `auth => r.db('${database}').table('members').getAll(auth('uid'), {index: 'user'})('team')` },
      read: [{ field: "team", auth: "teams" }],
      ...WRITES,
    }),
  },
  {
    name: "Reference",
    about: "Users read the rows whose field “task” has the key of a row that they see in the table “tasks”. They write their own, and only for such tasks.",
    rules: () => ({ owner: "owner", read: [{ field: "task", references: "tasks" }] }),
  },
];
