<script lang="ts">
  import { write } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import Confirm from "../components/Confirm.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { changeUser } from "./changes";
  import type { User } from "./permissions";

  let { user, onclose, onsaved }: { user: User; onclose: () => void; onsaved: () => void } = $props();

  // svelte-ignore state_referenced_locally
  let drops = $state(user.deleted !== null);

  async function remove(): Promise<void> {
    if (drops) await write(reql`${systemTable("users")}.get(${user.name}).delete()`);
    else await changeUser(user.name, reql`{deleted_at: r.now()}`);
    toasts.say(`${drops ? "Dropped" : "Deleted"} user ${user.name}.`);
    onsaved();
  }
</script>

<Confirm title="Delete user {user.name}?" action={drops ? "Drop user" : "Delete user"} onconfirm={remove} {onclose}>
  <div class="stack">
    <p>
      Programs cannot log in as <strong>{user.name}</strong> any more.
      {drops ? "The user cannot be restored. The rows that they own stay." : "You can restore the user for 30 days. Then they are erased, with the rows that they own."}
    </p>
    {#if user.deleted === null}<label class="check"><input type="checkbox" bind:checked={drops} />Drop at once, and keep their rows</label>{/if}
  </div>
</Confirm>
