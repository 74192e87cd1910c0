<script lang="ts">
  import Accounts from "../auth/Accounts.svelte";
  import AuthSettings from "../auth/AuthSettings.svelte";
  import Invitations from "../auth/Invitations.svelte";
  import Keys from "../auth/Keys.svelte";
  import Mail from "../auth/Mail.svelte";
  import Providers from "../auth/Providers.svelte";
  import Templates from "../auth/Templates.svelte";
  import { router } from "../lib/router.svelte";
  import { session } from "../lib/session.svelte";

  const PARTS = [
    { name: "accounts", label: "Accounts", component: Accounts },
    { name: "invitations", label: "Invitations", component: Invitations },
    { name: "keys", label: "API keys", component: Keys },
    { name: "providers", label: "Providers", component: Providers },
    { name: "mail", label: "Mail", component: Mail },
    { name: "templates", label: "Templates", component: Templates },
    { name: "settings", label: "Settings", component: AuthSettings },
  ] as const;

  const part = $derived(PARTS.find(({ name }) => name === router.route.path[1]) ?? PARTS[0]);
  const allowed = $derived(part.name === "accounts" ? session.managesAccounts : session.managesCredentials);
</script>

<div class="page">
  <header>
    <div class="about">
      <h1>Auth</h1>
      <p class="soft">How applications and their users log in. The rules of each table decide what they see.</p>
    </div>
    {#if session.managesCredentials}
      <nav class="segments" aria-label="Parts of this page">
        {#each PARTS as { name, label } (name)}
          <a href="#/auth/{name}" aria-current={part.name === name ? "page" : undefined}>{label}</a>
        {/each}
      </nav>
    {/if}
  </header>
  {#if allowed}
    <part.component />
  {:else}
    <p class="notice info">Only admin and users with the role {part.name === "accounts" ? "service, " : ""}dba or system may use this page.</p>
  {/if}
</div>

<style>
  .about {
    flex: 1 1 240px;
  }

  .segments {
    flex-wrap: wrap;
  }

  @media (max-width: 400px) {
    .segments a {
      padding-inline: 7px;
    }
  }
</style>
