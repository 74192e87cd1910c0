<script lang="ts">
  import { APP_USER, changeAccount, createAccount, type Account, type AccountChange } from "../api/auth";
  import CodeEditor from "../components/CodeEditor.svelte";
  import FormDialog from "../components/FormDialog.svelte";
  import { printNotation } from "../lib/notation";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { parseObject } from "./inputs";
  import UserField from "./UserField.svelte";

  /** `account` is null for a new one. */
  let { account, onsaved, onclose }: { account: Account | null; onsaved: () => void; onclose: () => void } = $props();

  // svelte-ignore state_referenced_locally
  const initial = { email: account?.email ?? "", claims: printNotation(account?.claims ?? {}), user: account?.user ?? APP_USER, language: account?.language ?? "" };
  let { email, claims, user, language } = $state(initial);
  let password = $state("");
  /** The user's choice. Until there is one, the mark stays with the address that has it. */
  let marked = $state<boolean | undefined>();
  const wasVerified = $derived(email.toLowerCase() === initial.email.toLowerCase() && account?.email_verified === true);
  const isVerified = $derived(marked ?? wasVerified);
  const hasPassword = $derived(account === null || account.provider === "password");

  async function save(): Promise<void> {
    // Only what has changed is sent, because a change of the claims or the user closes the account's connections.
    const change: AccountChange = {
      ...(email === initial.email ? {} : { email }),
      ...(isVerified === wasVerified ? {} : { email_verified: isVerified }),
      ...(password === "" ? {} : { password }),
      ...(claims === initial.claims ? {} : { claims: parseObject(claims.trim() || "{}", "The claims") }),
      ...(language === initial.language ? {} : { language }),
      ...(user === initial.user ? {} : { user }),
    };
    await (account ? changeAccount(account.uid, change) : createAccount(change));
    toasts.say(account ? "Saved." : `Created account ${email}.`);
    onsaved();
  }
</script>

<FormDialog title={account ? `Account ${account.email ?? account.uid}` : "New account"} action={account ? "Save" : "Create"} dirty={claims !== initial.claims} onsubmit={save} {onclose}>
  {#if hasPassword}
    <label class="field">
      <span>E-mail address</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" inputmode="email" bind:value={email} required autocapitalize="none" autocomplete="off" spellcheck="false" autofocus />
    </label>
    <label class="check"><input type="checkbox" bind:checked={() => isVerified, (value) => (marked = value)} />The address is verified</label>
    <label class="field">
      <span>Password</span>
      <input class="input" type="password" bind:value={password} required={account === null} placeholder={account ? "unchanged" : ""} autocomplete="new-password" />
    </label>
    <label class="field">
      <span>Language</span>
      <input class="input" bind:value={language} required={initial.language !== ""} placeholder="of its mails, such as de" autocapitalize="none" spellcheck="false" />
    </label>
  {/if}
  <div class="field">
    <span>Claims</span>
    <div class="input area"><CodeEditor bind:value={claims} label="Claims" /></div>
    <small>Rules see them in <code>auth</code>, such as <code>{'{"tenant": 7}'}</code>. The account cannot change them.</small>
  </div>
  {#if session.managesCredentials}<UserField bind:value={user} label="Acts as user" help="The account has the role and the permissions of this user." />{/if}
</FormDialog>

<style>
  .area {
    height: 130px;
    padding: 0;
  }
</style>
