<script lang="ts">
  import { fetchSecondFactor, removeSecondFactor, renewRecoveryCodes, setUpSecondFactor, verifySecondFactor, type Enrolment, type SecondFactor } from "../api/auth";
  import Secret from "../auth/Secret.svelte";
  import FormDialog from "../components/FormDialog.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import QrCode from "../components/QrCode.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import CodeField from "./CodeField.svelte";

  const PERIOD_MS = 30_000;
  const RECENT = "From your app, or a recovery code. Within ten minutes of your login, you need none.";

  const factor = new Poll(fetchSecondFactor, PERIOD_MS);

  let asking = $state<"password" | "renewal" | "removal" | null>(null);
  let enrolment = $state.raw<Enrolment | null>(null);
  let recoveryCodes = $state.raw<string[] | null>(null);
  let password = $state("");
  let code = $state("");

  function close(): void {
    asking = null;
    password = code = "";
  }

  async function begin(): Promise<void> {
    const answer = await setUpSecondFactor(password, `PhotonDB ${location.hostname.replaceAll(":", ".")}`.slice(0, 100));
    // The answer has replaced the cookie.
    await session.load();
    enrolment = answer;
  }

  async function showCodes(answer: Promise<SecondFactor>): Promise<void> {
    recoveryCodes = (await answer).recovery_codes ?? null;
    void factor.reload();
  }

  async function remove(): Promise<void> {
    await removeSecondFactor(code || null);
    toasts.say("Removed your second factor.");
    await factor.reload();
  }
</script>

<section class="card" aria-label="Second factor">
  <header>
    <h2>Second factor</h2>
    {#if factor.value?.enabled}<span class="tag good">on</span>{/if}
  </header>
  <div class="stack body">
    <PollFailure poll={factor} what="your second factor" />
    {#if factor.value?.enabled}
      <p class="soft">Your logins need a code from your authenticator app. Recovery codes left: {factor.value.recovery_codes_left}.</p>
      <div class="row">
        <button class="button" type="button" onclick={() => (asking = "renewal")}>New recovery codes</button>
        <button class="button" type="button" onclick={() => (asking = "removal")}>Remove</button>
      </div>
    {:else if factor.value}
      <p class="soft">With a second factor, your logins also need a code from an authenticator app.</p>
      <div><button class="button" type="button" onclick={() => (asking = "password")}>Set up</button></div>
    {/if}
  </div>
</section>

{#if asking === "password"}
  <FormDialog title="Set up a second factor" action="Continue" onsubmit={begin} onclose={close}>
    <p>
      The HTTP port then refuses the password of <strong>{session.user}</strong> without a code, so programs that send it there need an API key or
      another user. The ports of drivers still accept it.
    </p>
    <label class="field">
      <span>Your password</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" type="password" bind:value={password} required autocomplete="current-password" autofocus />
    </label>
  </FormDialog>
{:else if asking === "renewal"}
  <FormDialog title="New recovery codes" action="Replace codes" onsubmit={() => showCodes(renewRecoveryCodes(code || null))} onclose={close}>
    <p>Your present recovery codes stop working.</p>
    <CodeField bind:code hint={RECENT} />
  </FormDialog>
{:else if asking === "removal"}
  <FormDialog title="Remove your second factor?" action="Remove factor" danger onsubmit={remove} onclose={close}>
    <p>Your password alone logs you in again.</p>
    <CodeField bind:code hint={RECENT} />
  </FormDialog>
{:else if enrolment}
  <FormDialog title="Scan this with your app" action="Turn on" onsubmit={() => showCodes(verifySecondFactor(code))} onclose={() => ((enrolment = null), close())}>
    <QrCode text={enrolment.uri} label="QR code of the secret" />
    <p class="soft">Or type this secret: <code>{enrolment.secret}</code></p>
    <CodeField bind:code required hint="The six digits that the app shows now." />
  </FormDialog>
{:else if recoveryCodes}
  <Secret title="Your recovery codes" secret={recoveryCodes.join("\n")} onclose={() => (recoveryCodes = null)}>
    Each of these logs you in once if you lose your app. Keep them in a safe place: they are not shown again.
  </Secret>
{/if}

<style>
  .card {
    margin-bottom: var(--space-4);
    break-inside: avoid;
  }

  .body {
    padding: var(--space-4);
  }

  code {
    overflow-wrap: anywhere;
    user-select: all;
  }
</style>
