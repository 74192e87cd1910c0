<script lang="ts">
  import Ellipsis from "@lucide/svelte/icons/ellipsis";
  import Pencil from "@lucide/svelte/icons/pencil";
  import Trash from "@lucide/svelte/icons/trash-2";
  import Undo from "@lucide/svelte/icons/undo-2";
  import { APP_USER, deleteAccount, endSessions, eraseAccount, fetchAccounts, issueResetCode, removeSecondFactorOf, restoreAccount, type Account } from "../api/auth";
  import Confirm from "../components/Confirm.svelte";
  import Menu from "../components/Menu.svelte";
  import { formatDate } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { router } from "../lib/router.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { erasureOf } from "../users/roles";
  import EditAccount from "./EditAccount.svelte";
  import { authOf } from "./inputs";
  import List from "./List.svelte";
  import Secret from "./Secret.svelte";

  const PERIOD_MS = 10_000;
  const PAGE_ITEMS = 50;
  /** The pause in typing after which a search begins. */
  const WAIT_MS = 250;

  /** The search, and the cursors of the pages after the first one up to the current one. */
  let wanted = $state.raw<{ search: string; cursors: string[] }>({ search: "", cursors: [] });
  let timer: ReturnType<typeof setTimeout> | undefined;
  const accounts = new Poll(async () => {
    // Polling must not begin again with every search.
    await Promise.resolve();
    const asked = wanted;
    return { asked, ...(await fetchAccounts(asked.search, asked.cursors.at(-1) ?? null, PAGE_ITEMS)) };
  }, PERIOD_MS);
  const page = $derived(accounts.value?.asked === wanted ? accounts.value : undefined);

  /** The account in the form; null for a new one. */
  let editing = $state.raw<Account | null | undefined>();
  let deleting = $state.raw<Account | null>(null);
  let erasing = $state.raw<Account | null>(null);
  let lowering = $state.raw<Account | null>(null);
  let reset = $state.raw<{ name: string; code: string; expires_at: string } | null>(null);

  const nameOf = (account: Account): string => account.email ?? account.uid;

  function show(search: string, cursors: string[]): void {
    wanted = { search, cursors };
    void accounts.reload();
  }

  function typed(text: string): void {
    clearTimeout(timer);
    timer = setTimeout(() => show(text.trim(), []), WAIT_MS);
  }

  async function act(work: Promise<unknown>, done: string): Promise<void> {
    await work;
    toasts.say(done);
    await accounts.reload();
  }

  async function issue(account: Account): Promise<void> {
    reset = { name: nameOf(account), ...(await issueResetCode(account.uid)) };
  }

  const fail = (error: unknown): void => void toasts.fail(error);

  /** An account that was deleted for good counts as deleted in 1970, until its rows are gone. */
  const isBeingErased = ({ deleted_at }: { deleted_at: string | null }): boolean => Date.parse(deleted_at ?? "") === 0;
</script>

<List
  label="accounts"
  poll={accounts}
  items={page?.items}
  keyOf={({ uid }) => uid}
  nothing={wanted.search || wanted.cursors.length > 0 ? "No account matches." : "No accounts yet."}
  adds="Account"
  onadd={() => (editing = null)}
>
  {#snippet tools()}
    <input class="input search" type="search" placeholder="E-mail address or uid" aria-label="Find accounts" spellcheck="false" oninput={(event) => typed(event.currentTarget.value)} />
  {/snippet}
  {#snippet title(account)}
    <strong>{nameOf(account)}</strong>
    <span class="tag">{account.provider}</span>
    {#if account.email_verified}<span class="tag good">verified</span>{/if}
    {#if account.has_second_factor}<span class="tag good">second factor</span>{/if}
    {#if account.deleted_at}<span class="tag bad">deleted</span>{/if}
  {/snippet}
  {#snippet details(account)}
    {#if account.email}<code>{account.uid}</code>{/if}
    {#if account.user && account.user !== APP_USER}<span>acts as {account.user}</span>{/if}
    {#if Object.keys(account.claims).length > 0}<span>claims <code>{JSON.stringify(account.claims)}</code></span>{/if}
    {#if account.created_at}<span>created {formatDate(new Date(account.created_at))}</span>{/if}
    {#if isBeingErased(account)}
      <span>is being erased</span>
    {:else if account.deleted_at}
      <span>will be erased {formatDate(erasureOf(new Date(account.deleted_at)))}</span>
    {/if}
  {/snippet}
  {#snippet actions(account)}
    {@const name = nameOf(account)}
    {#if account.deleted_at}
      {#if !isBeingErased(account)}
        <button class="button quiet" type="button" aria-label="Restore {name}" onclick={() => act(restoreAccount(account.uid), `Restored ${name}.`).catch(fail)}><Undo />Restore</button>
      {/if}
      <button class="button quiet" type="button" aria-label="Erase {name}" onclick={() => (erasing = account)}><Trash />Erase</button>
    {:else}
      <button class="button quiet" type="button" aria-label="Edit {name}" onclick={() => (editing = account)}><Pencil />Edit</button>
      <Menu label="More" about="for {name}">
        {#snippet icon()}<Ellipsis />{/snippet}
        <button type="button" role="menuitem" onclick={() => router.go(["explorer"], { as: JSON.stringify(authOf(account)) })}>Run queries as this account</button>
        {#if account.provider === "password"}<button type="button" role="menuitem" onclick={() => issue(account).catch(fail)}>Issue a reset code</button>{/if}
        <button type="button" role="menuitem" onclick={() => act(endSessions(account.uid), `Ended the sessions of ${name}.`).catch(fail)}>End all sessions</button>
        {#if account.has_second_factor}<button type="button" role="menuitem" onclick={() => (lowering = account)}>Remove the second factor</button>{/if}
        <button type="button" role="menuitem" onclick={() => (deleting = account)}>Delete</button>
        <button type="button" role="menuitem" onclick={() => (erasing = account)}>Erase at once</button>
      </Menu>
    {/if}
  {/snippet}
</List>
{#if wanted.cursors.length > 0 || page?.next}
  <nav class="row pages" aria-label="Pages of accounts">
    <button class="button" type="button" disabled={wanted.cursors.length === 0} onclick={() => show(wanted.search, wanted.cursors.slice(0, -1))}>Previous</button>
    <span class="soft figures">Page {wanted.cursors.length + 1}</span>
    <button class="button" type="button" disabled={!page?.next} onclick={() => show(wanted.search, [...wanted.cursors, page?.next ?? ""])}>Next</button>
  </nav>
{/if}

{#if editing !== undefined}<EditAccount account={editing} onsaved={() => accounts.reload()} onclose={() => (editing = undefined)} />{/if}
{#if deleting}
  {@const account = deleting}
  <Confirm title="Delete {nameOf(account)}?" action="Delete account" onconfirm={() => act(deleteAccount(account.uid), `Deleted ${nameOf(account)}.`)} onclose={() => (deleting = null)}>
    <p>Its connections are closed, and it cannot log in. You can restore it for 30 days. Then it is erased, with the rows that it owns.</p>
  </Confirm>
{/if}
{#if erasing}
  {@const account = erasing}
  <Confirm title="Erase {nameOf(account)}?" action="Erase account" typed={nameOf(account)} onconfirm={() => act(eraseAccount(account.uid), `Erased ${nameOf(account)}.`)} onclose={() => (erasing = null)}>
    <p>The account and the rows that it owns are erased now. This cannot be undone.</p>
  </Confirm>
{/if}
{#if lowering}
  {@const account = lowering}
  <Confirm title="Remove the second factor of {nameOf(account)}?" action="Remove factor" onconfirm={() => act(removeSecondFactorOf(account.uid), "Removed the second factor.")} onclose={() => (lowering = null)}>
    <p>Anyone who has its password can then set up a new one. Make sure that it is the owner who asks for this.</p>
  </Confirm>
{/if}
{#if reset}
  <Secret title="Reset code for {reset.name}" secret={reset.code} onclose={() => (reset = null)}>
    Send it to the owner of the account. It sets a new password once, until {formatDate(new Date(reset.expires_at))}.
  </Secret>
{/if}

<style>
  .search {
    max-width: 360px;
  }

  .pages {
    justify-content: center;
    margin-top: var(--space-3);
  }
</style>
