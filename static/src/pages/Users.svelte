<script lang="ts">
  import KeyRound from "@lucide/svelte/icons/key-round";
  import Plus from "@lucide/svelte/icons/plus";
  import Shield from "@lucide/svelte/icons/shield";
  import Trash from "@lucide/svelte/icons/trash-2";
  import Undo from "@lucide/svelte/icons/undo-2";
  import { run, write } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import type { PermissionRow } from "../api/types";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { formatDate } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { changeUser } from "../users/changes";
  import DeleteUser from "../users/DeleteUser.svelte";
  import EditRole from "../users/EditRole.svelte";
  import NewScope from "../users/NewScope.svelte";
  import Password from "../users/Password.svelte";
  import { applies, clearQuery, collectUsers, grantQuery, rightsOf, scopeName, type Right, type User, type UserRow } from "../users/permissions";
  import RightSelect from "../users/RightSelect.svelte";
  import { erasureOf, ROLES } from "../users/roles";

  const PERIOD_MS = 5000;
  const MEANING: Record<Right, string> = {
    read: "Read documents",
    write: "Insert and change documents",
    delete: "Delete documents, which also needs write",
    config: "Create, drop and configure tables and indexes",
    connect: "Open connections with r.http",
    truncate: "Empty tables with TRUNCATE, which also needs write",
    create: "Create tables and other objects of SQL, and own them",
    usage: "If denied, suspends all other permissions in the scope",
    owner: "Owns it, and so may do everything with a table unless that is denied here",
  };

  const users = new Poll(async () => {
    const answer = await run<{ users: UserRow[]; permissions: PermissionRow[] }>(
      reql`r.expr({users: ${systemTable("users")}.coerceTo("array"), permissions: ${systemTable("permissions")}.coerceTo("array")})`,
    );
    return collectUsers(answer.users, answer.permissions);
  }, PERIOD_MS);

  let passwordOf = $state<string | null | undefined>();
  let widening = $state<User | null>(null);
  let assigning = $state<User | null>(null);
  let removing = $state<User | null>(null);

  /** Makes a change, and shows what the server has afterwards. */
  async function apply(change: Promise<unknown>): Promise<void> {
    await change.catch((error: unknown) => toasts.fail(error));
    await users.reload();
  }

  async function restore(user: string): Promise<void> {
    await changeUser(user, { deleted_at: null });
    toasts.say(`Restored user ${user}.`);
  }

  /** Returns the scopes of a user. The first is always "everything", even without a permission. */
  function scopesOf(user: User): PermissionRow[] {
    const [first] = user.grants;
    return first && first.database === undefined ? user.grants : [{ user: user.name, permissions: {} }, ...user.grants];
  }
</script>

<div class="page">
  <header>
    <div>
      <h1>Users</h1>
      <p class="soft">Permissions on a table override those on its database, and these override those on everything. What is not set is denied, unless the role allows it.</p>
    </div>
    <span class="spacer"></span>
    {#if !users.denied}<button class="button primary" type="button" onclick={() => (passwordOf = null)}><Plus />User</button>{/if}
  </header>
  <PollFailure poll={users} what="users and their permissions" />
  {#if users.loading}<Loading />{/if}
  <div class="stack">
    {#if users.value?.length === 1 && users.value[0]?.name === "admin"}
      <p class="notice info">There is only the user admin, who is meant for people who run the server. Give each program its own user, with a password and the permissions that it needs.</p>
    {/if}
    {#each users.value ?? [] as user (user.name)}
      <section class="card" aria-label="User {user.name}">
        <header>
          <h2>{user.name}</h2>
          {#if user.name === session.user}<span class="tag accent">you</span>{/if}
          {#if user.role}<span class="tag">{user.role}</span>{/if}
          {#if user.deleted}<span class="tag bad">deleted</span>{:else if !user.hasPassword}<span class="tag warn">no password</span>{/if}
          <div class="actions">
            {#if user.deleted}
              <button class="button quiet" type="button" onclick={() => apply(restore(user.name))}><Undo />Restore</button>
            {:else}
              <button class="button quiet" type="button" onclick={() => (passwordOf = user.name)}><KeyRound />Password</button>
            {/if}
            {#if user.name !== "admin"}
              {#if !user.deleted}
                <button class="button quiet" type="button" onclick={() => (assigning = user)}><Shield />Role</button>
                <button class="button quiet" type="button" onclick={() => (widening = user)}><Plus />Access</button>
              {/if}
              <button class="button quiet icon" type="button" aria-label="Delete user {user.name}" onclick={() => (removing = user)}><Trash /></button>
            {/if}
          </div>
        </header>
        {#if user.deleted}
          <p class="all soft">Cannot log in, and will be erased {formatDate(erasureOf(user.deleted))}.</p>
        {:else if user.name === "admin" || user.role === "system"}
          <p class="all soft">Always has all permissions.</p>
        {:else}
          {#if user.role}<p class="all role soft">{ROLES[user.role]}</p>{/if}
          <div class="scroll-x">
            <table class="table">
              <thead>
                <tr>
                  <th>Scope</th>
                  {#each rightsOf(user.grants) as right (right)}<th title={MEANING[right]}>{right}</th>{/each}
                  <th><span class="unseen">Actions</span></th>
                </tr>
              </thead>
              <tbody>
                {#each scopesOf(user) as row (scopeName(row))}
                  <tr>
                    <td><code>{scopeName(row)}</code>{#if row.permissions.owner}{" "}<span class="tag">owner</span>{/if}{#if row.permissions.usage === false}{" "}<span class="tag bad">no usage</span>{/if}</td>
                    {#each rightsOf(user.grants) as right (right)}
                      <td data-right={right}>
                        {#if applies(right, row)}
                          <RightSelect {row} {right} onchange={(wanted) => apply(write(grantQuery(user.name, row, right, wanted)))} />
                        {/if}
                      </td>
                    {/each}
                    <td class="number">
                      {#if row.database !== undefined}
                        <button class="button quiet icon" type="button" aria-label="Clear {scopeName(row)} of {user.name}" onclick={() => apply(write(clearQuery(row)))}><Trash /></button>
                      {/if}
                    </td>
                  </tr>
                {/each}
              </tbody>
            </table>
          </div>
        {/if}
      </section>
    {/each}
  </div>
</div>

{#if passwordOf !== undefined}
  <Password user={passwordOf} onclose={() => (passwordOf = undefined)} onsaved={() => users.reload()} />
{/if}
{#if widening}<NewScope user={widening} onclose={() => (widening = null)} onsaved={() => users.reload()} />{/if}
{#if assigning}<EditRole user={assigning} onclose={() => (assigning = null)} onsaved={() => users.reload()} />{/if}
{#if removing}<DeleteUser user={removing} onclose={() => (removing = null)} onsaved={() => users.reload()} />{/if}

<style>
  .stack {
    gap: var(--space-4);
  }

  .all {
    padding: var(--space-3) var(--space-4);
  }

  .role {
    padding-bottom: 0;
  }

  .card > header {
    flex-wrap: wrap;
    row-gap: 0;
  }

  h2 {
    overflow-wrap: anywhere;
  }

  .actions {
    display: flex;
    margin-left: auto;
  }

  th:first-child {
    width: 26%;
  }

  th:last-child {
    width: 60px;
  }

  /* In a narrow window, each scope is a block with its permissions below each other. */
  @media (width < 760px) {
    thead {
      display: none;
    }

    tr {
      display: grid;
      grid-template-columns: 1fr 1fr auto;
      align-items: center;
      padding: var(--space-2) 0;
      border-bottom: 1px solid var(--line);
    }

    td {
      padding-block: var(--space-1);
      border: 0;
    }

    td:first-child {
      grid-column: 1 / 3;
    }

    td:last-child {
      grid-area: 1 / 3;
    }

    [data-right]:empty {
      display: none;
    }

    [data-right]::before {
      display: block;
      color: var(--ink-soft);
      font-size: var(--text-small);
      content: attr(data-right);
    }

    .actions .button:not(.icon) {
      padding-inline: var(--space-2);
    }
  }
</style>
