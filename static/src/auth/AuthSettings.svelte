<script lang="ts">
  import { changeAuthSettings, fetchAuthSettings, fetchMail, rotateSigningKey, type AuthSettings } from "../api/auth";
  import { serverAddress } from "../api/client";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";

  const PERIOD_MS = 10_000;

  const settings = new Poll(async () => {
    const [stored, mail] = await Promise.all([fetchAuthSettings(), fetchMail()]);
    return { ...stored, hasMail: mail.mode !== "off" };
  }, PERIOD_MS);
  /** Only what the user has edited is sent, so that the changes of others stay. */
  let edits = $state<Partial<AuthSettings>>({});
  /** The return URLs as they are typed. */
  let lines = $state<string | null>(null);
  /** The same for the languages. */
  let tags = $state<string | null>(null);
  const saving = new Attempt();
  let rotating = $state(false);
  const shown = $derived(settings.value && { ...settings.value, ...edits });
  const dirty = $derived(lines !== null || Object.keys(edits).length > 0);
  guardUnsaved(() => dirty);

  function typeLanguages(text: string): void {
    tags = text;
    edits.mail_languages = text.split(/[\s,]+/).filter(Boolean);
  }

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    await saving.run(async () => {
      await changeAuthSettings({ ...edits, ...(lines === null ? {} : { redirect_urls: lines.split(/\s+/).filter(Boolean) }) });
      await settings.reload();
      [edits, lines, tags] = [{}, null, null];
      toasts.say("Saved.");
    });
  }

  async function rotate(): Promise<void> {
    await rotateSigningKey();
    toasts.say("Access tokens are now signed with a new key.");
  }
</script>

<PollFailure poll={settings} what="these settings" />
{#if settings.loading}<Loading />{/if}
{#if shown}
  <div class="forms">
    <form class="card" onsubmit={save}>
      <header><h2>Sign-up and logins</h2></header>
      <div class="stack body">
        <label class="check"><input type="checkbox" bind:checked={() => shown.signup, (value) => (edits.signup = value)} />Anyone can sign up with an e-mail address</label>
        {#if shown.hasMail}
          <p class="soft">A sign-up counts only when its address is verified by mail.</p>
        {:else if settings.value?.verify_email}
          <p class="notice">This server sends no mail, so it refuses sign-ups.</p>
          <label class="check"><input type="checkbox" bind:checked={() => !shown.verify_email, (value) => (edits.verify_email = !value)} />Accept unverified sign-ups, which reveal whether an address has an account</label>
        {:else}
          <p class="soft">This server sends no mail, so a sign-up is not verified, and reveals whether an address has an account.</p>
        {/if}
        <label class="check"><input type="checkbox" bind:checked={() => shown.guests, (value) => (edits.guests = value)} />Anyone can get a guest account</label>
        <label class="check"><input type="checkbox" bind:checked={() => shown.self_service, (value) => (edits.self_service = value)} />Users can change their address, change or reset their password, and delete their account</label>
        <label class="check"><input type="checkbox" bind:checked={() => shown.allow_common_passwords, (value) => (edits.allow_common_passwords = value)} />Common passwords are allowed</label>
        <label class="check"><input type="checkbox" bind:checked={() => shown.login_links, (value) => (edits.login_links = value)} />Users can log in with a mailed link</label>
        <label class="check"><input type="checkbox" bind:checked={() => shown.invitations, (value) => (edits.invitations = value)} />Users with a verified address can invite others</label>
        <label class="field">
          <span>Languages of mails</span>
          <input class="input" spellcheck="false" autocapitalize="none" placeholder="en" bind:value={() => tags ?? shown.mail_languages.join(", "), typeLanguages} />
          <small>The first is the default. Built in are de, en, es and fr. Your own templates count in any language.</small>
        </label>
        <label class="field">
          <span>Return URLs</span>
          <textarea class="input" rows="3" spellcheck="false" placeholder="https://app.example.com/" bind:value={() => lines ?? shown.redirect_urls.join("\n"), (text) => (lines = text)}></textarea>
          <small>The pages to which a login with a provider may return and mails may link, one in each line.</small>
        </label>
        <label class="field">
          <span>Public URL</span>
          <input class="input" type="url" spellcheck="false" placeholder={serverAddress().origin} bind:value={() => shown.public_url ?? "", (text) => (edits.public_url = text || null)} />
          <small>Where browsers reach this server, if it is behind a proxy.</small>
        </label>
        <label class="field">
          <span>Lifetime of access tokens</span>
          <input class="input" type="number" min="1" max="86400" required bind:value={() => shown.token_lifetime_sec, (value) => (edits.token_lifetime_sec = value)} />
          <small>In seconds. Clients renew them with a refresh token.</small>
        </label>
        <Failure error={saving.error} />
        <div><button class="button primary" type="submit" disabled={!dirty}>Save</button></div>
      </div>
    </form>
    <section class="card">
      <header><h2>Signing key</h2></header>
      <div class="stack body">
        <p class="soft">The server signs access tokens with this key, and publishes its public part at <code>/api/auth/jwks</code>. Backups contain it.</p>
        <div><button class="button" type="button" onclick={() => (rotating = true)}>Rotate the key</button></div>
      </div>
    </section>
  </div>
{/if}
{#if rotating}
  <Confirm title="Rotate the signing key?" action="Rotate" onconfirm={rotate} onclose={() => (rotating = false)}>
    <p>New access tokens are signed with a new key. Earlier ones stay valid until they expire, and users stay logged in.</p>
  </Confirm>
{/if}

<style>
  .check input {
    flex: none;
  }

  textarea {
    height: auto;
    padding-block: var(--space-1);
    resize: vertical;
  }
</style>
