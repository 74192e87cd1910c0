<script lang="ts">
  import FormDialog from "../components/FormDialog.svelte";
  import { session } from "../lib/session.svelte";
  import { changeUser } from "./changes";
  import type { User } from "./permissions";
  import RoleField from "./RoleField.svelte";

  let { user, onclose, onsaved }: { user: User; onclose: () => void; onsaved: () => void } = $props();

  // svelte-ignore state_referenced_locally
  let role = $state(user.role);

  async function save(): Promise<void> {
    await changeUser(user.name, { role });
    onsaved();
    if (user.name === session.user) void session.load();
  }
</script>

<FormDialog title="Role of {user.name}" action="Save" onsubmit={save} {onclose}>
  <RoleField bind:role autofocus />
</FormDialog>
