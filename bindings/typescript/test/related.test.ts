import { expect, onTestFinished, test } from "vitest";
import { createReplica } from "../src/sync.js";
import { clientOf, seeded, useServer } from "./support.js";

const server = useServer();
const PATIENT = { timeoutMs: 120_000 };

test("a replica has the related rows of its shapes, under rules that follow references", async () => {
  await server.run(
    "r.expr(['tasks', 'comments', 'people', 'labels']).forEach(name => r.tableCreate(name))",
    "r.table('comments').indexCreate('task').do(done => r.table('comments').indexWait())",
    "r.table('tasks').config().update({rules: {owner: 'user'}})",
    "r.table('comments').config().update({rules: {read: [{field: 'task', references: 'tasks'}]}})",
    "r.expr(['people', 'labels']).forEach(name => r.table(name).config().update({rules: {read: true}}))",
  );
  await server.request("PATCH", "auth/settings", { signup: true });
  const admin: any = clientOf(server);
  const r: any = clientOf(server);
  const { uid } = await r.auth.signUp("ida@example.com", "a long password");

  const keys = (values: any) => r.args(values.coerceTo("array"));
  const open = r.table("tasks").filter({ done: false });
  const comments = r.table("comments").getAll(keys(open("id")), { index: "task" }).filter({ spam: false });
  const shapes: Record<string, any> = {
    comments,
    people: r.table("people").getAll(keys(comments("author"))),
    labels: r.table("labels").getAll(keys(open.concatMap((task: any) => task("labels")))),
  };
  const local = createReplica(r, { follow: Object.values(shapes) });
  onTestFinished(() => local.close());

  const random = seeded(3);
  const rows: Record<string, () => object> = {
    tasks: () => ({ user: random(8) ? uid : "bob", done: random(3) === 0, labels: [random(6), random(6)] }),
    comments: () => ({ task: random(6), author: random(6), spam: random(5) === 0 }),
    people: () => ({ name: random(100) }),
    labels: () => ({ name: random(100) }),
  };
  const write = () => {
    const [table, newRow] = Object.entries(rows)[random(4)]!;
    const id = random(6);
    return admin.table(table).get(id).replace(random(8) ? { id, ...newRow() } : null);
  };

  let compared = 0;
  for (let round = 0; round < 80; round++) {
    await admin.expr(Array.from({ length: 1 + random(4) }, write)).run({ readMode: "serializable" });
    await local.sync.wait(PATIENT);
    for (const [table, shape] of Object.entries(shapes)) {
      const expected = await shape.distinct().orderBy("id").run();
      expect(await local.table(table).orderBy("id").run(), `${table} in round ${round}`).toEqual(expected);
      compared += expected.length;
    }
  }
  expect(compared).toBeGreaterThan(200);

  // One row with values that cannot be keys must not stop the replicas of a team.
  await admin.table("labels").insert({ id: "last" }).run();
  await admin.table("tasks").insert({ user: uid, done: false, labels: [null, {}, "x".repeat(300), "last"] }).run();
  await local.sync.wait(PATIENT);
  expect(await local.table("labels").get("last").run()).toEqual({ id: "last" });
});
