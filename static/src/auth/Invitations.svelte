<script lang="ts">
  import Trash from "@lucide/svelte/icons/trash-2";
  import { fetchInvitations, revokeInvitation, type Invitation } from "../api/auth";
  import Confirm from "../components/Confirm.svelte";
  import { formatCount, formatDate } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import Invite from "./Invite.svelte";
  import List from "./List.svelte";

  const PERIOD_MS = 10_000;
  const SHOWN_MAX = 100;

  const invitations = new Poll(fetchInvitations, PERIOD_MS, { rest: 10 });
  let search = $state("");
  let inviting = $state(false);
  let revoking = $state.raw<Invitation | null>(null);
  const found = $derived(
    invitations.value?.filter(({ email }) => email.toLowerCase().includes(search.trim().toLowerCase())).toSorted((a, b) => b.expires_at.localeCompare(a.expires_at)),
  );

  async function revoke(id: string): Promise<void> {
    await revokeInvitation(id);
    await invitations.reload();
  }
</script>

<List
  label="invitations"
  poll={invitations}
  items={found?.slice(0, SHOWN_MAX)}
  keyOf={({ id }) => id}
  nothing={search ? "No invitation matches." : "No open invitations."}
  adds="Invitation"
  onadd={() => (inviting = true)}
>
  {#snippet tools()}<input class="input search" type="search" placeholder="E-mail address" aria-label="Find invitations" spellcheck="false" bind:value={search} />{/snippet}
  {#snippet title({ email })}<strong>{email}</strong>{/snippet}
  {#snippet details({ inviter, user, claims, expires_at })}
    {#if inviter}<span>invited by <code>{inviter}</code></span>{/if}
    {#if user}<span>acts as {user}</span>{/if}
    {#if Object.keys(claims).length > 0}<span>claims <code>{JSON.stringify(claims)}</code></span>{/if}
    <span>expires {formatDate(new Date(expires_at))}</span>
  {/snippet}
  {#snippet actions(invitation)}
    <button class="button quiet" type="button" aria-label="Revoke {invitation.email}" onclick={() => (revoking = invitation)}><Trash />Revoke</button>
  {/snippet}
</List>
{#if found && found.length > SHOWN_MAX}<p class="soft more">These are the newest {SHOWN_MAX} of {formatCount(found.length)}.</p>{/if}

{#if inviting}<Invite onsaved={() => invitations.reload()} onclose={() => (inviting = false)} />{/if}
{#if revoking}
  {@const { id, email } = revoking}
  <Confirm title="Revoke the invitation of {email}?" action="Revoke invitation" onconfirm={() => revoke(id)} onclose={() => (revoking = null)}>
    <p>The link in its mail stops working.</p>
  </Confirm>
{/if}

<style>
  .search {
    max-width: 360px;
  }

  .more {
    margin-top: var(--space-3);
    text-align: center;
  }
</style>
