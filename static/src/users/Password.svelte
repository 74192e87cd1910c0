<script lang="ts">
  import { write } from "../api/client";
  import type { Role } from "../api/types";
  import FormDialog from "../components/FormDialog.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { changeUser, createUser } from "./changes";
  import { allowQuery, type Right, type Scope } from "./permissions";
  import RoleField from "./RoleField.svelte";
  import ScopeFields from "./ScopeFields.svelte";

  /** The user; null to create a new one. */
  let { user, onclose, onsaved }: { user: string | null; onclose: () => void; onsaved: () => void } = $props();

  // svelte-ignore state_referenced_locally
  let name = $state(user ?? "");
  let password = $state("");
  let again = $state("");
  let role = $state<Role | null>(null);
  let scope = $state<Scope | null>(null);
  let rights = $state<Right[]>(["read"]);

  /** The user exists by now, so the form must close even if this fails. */
  async function grantAccess(): Promise<void> {
    try {
      if (scope) await write(allowQuery(name, scope, rights));
      toasts.say(`Created user ${name}.`);
    } catch (error) {
      toasts.fail(error, `Created user ${name}, but check their access.`);
    }
  }

  async function save(): Promise<void> {
    if (password !== again) throw new Error("The two passwords differ.");
    if (user === null) {
      await createUser(name, password, role);
      await grantAccess();
    } else {
      await changeUser(user, { password });
      toasts.say("The password is set.");
    }
    onsaved();
    // Once `admin` has a password, this page needs a login.
    void session.load();
  }
</script>

<FormDialog title={user === null ? "New user" : `Password of ${user}`} action={user === null ? "Create" : "Set password"} onsubmit={save} {onclose}>
  {#if user === null}
    <label class="field">
      <span>Name</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" bind:value={name} required pattern="\S(.*\S)?" title="No spaces at the beginning or the end" autocapitalize="none" autocomplete="off" spellcheck="false" autofocus />
    </label>
  {/if}
  <label class="field">
    <span>Password</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" type="password" bind:value={password} required autocomplete="new-password" autofocus={user !== null} />
  </label>
  <label class="field"><span>Repeat the password</span><input class="input" type="password" bind:value={again} required autocomplete="new-password" /></label>
  {#if user === null}
    <RoleField bind:role />
    <ScopeFields bind:scope bind:rights optional />
  {/if}
</FormDialog>
