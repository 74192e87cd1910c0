<script lang="ts">
  import { messageOf, needsCode } from "../api/client";
  import Failure from "../components/Failure.svelte";
  import Logo from "../components/Logo.svelte";
  import { session } from "../lib/session.svelte";
  import CodeField from "../users/CodeField.svelte";

  let user = $state("admin");
  let password = $state("");
  /** Null until the server has asked for it. */
  let code = $state<string | null>(null);
  let busy = $state(false);
  let failure = $state<string | null>(null);

  async function login(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    busy = true;
    failure = null;
    try {
      await session.login(user, password, code);
    } catch (error) {
      if (code === null && !needsCode(error)) password = "";
      else code = "";
      if (!needsCode(error)) failure = messageOf(error);
    } finally {
      busy = false;
    }
  }
</script>

<svelte:head><title>Log in · PhotonDB</title></svelte:head>

<main>
  <form class="card" onsubmit={login}>
    <div class="brand"><Logo /><h1>PhotonDB</h1></div>
    <p class="soft">Log in to <strong>{session.server.name || "this server"}</strong>.</p>
    <label class="field">
      <span>User</span>
      <input class="input" name="user" bind:value={user} oninput={() => (code = null)} autocomplete="username" autocapitalize="none" spellcheck="false" required />
    </label>
    <label class="field">
      <span>Password</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" name="password" type="password" bind:value={password} autocomplete="current-password" autofocus />
    </label>
    {#if code !== null}<CodeField bind:code required hint="From your authenticator app, or a recovery code." />{/if}
    <Failure error={failure} />
    <button class="button primary" type="submit" disabled={busy}>Log in</button>
  </form>
</main>

<style>
  main {
    display: grid;
    place-items: center;
    min-height: 100%;
    padding: var(--space-4);
  }

  form {
    display: flex;
    flex-direction: column;
    gap: var(--space-4);
    width: min(360px, 100%);
    padding: var(--space-6);
  }

  .brand {
    display: flex;
    align-items: center;
    gap: 10px;
  }

  .input,
  .button {
    height: 36px;
  }
</style>
