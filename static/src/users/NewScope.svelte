<script lang="ts">
  import { write } from "../api/client";
  import { SYSTEM_DATABASE } from "../api/reql";
  import FormDialog from "../components/FormDialog.svelte";
  import { catalog, likelyDatabase } from "../lib/catalog.svelte";
  import { allowQuery, type Right, type Scope, type User } from "./permissions";
  import ScopeFields from "./ScopeFields.svelte";

  let { user, onclose, onsaved }: { user: User; onclose: () => void; onsaved: () => void } = $props();

  let scope = $state<Scope | null>({ database: likelyDatabase(catalog.databases) ?? SYSTEM_DATABASE });
  let rights = $state<Right[]>(["read"]);

  async function save(): Promise<void> {
    if (scope) await write(allowQuery(user.name, scope, rights));
    onsaved();
  }
</script>

<FormDialog title="More access for {user.name}" action="Add" onsubmit={save} {onclose}>
  <ScopeFields bind:scope bind:rights />
</FormDialog>
