<script lang="ts">
  import { APP_USER, createKey, fetchKeys, type KeyScope } from "../api/auth";
  import FormDialog from "../components/FormDialog.svelte";
  import { parseAuth, parseList } from "./inputs";
  import UserField from "./UserField.svelte";

  let { oncreated, onclose }: { oncreated: (secret: string) => void; onclose: () => void } = $props();

  let name = $state("");
  let user = $state(APP_USER);
  let scope = $state<KeyScope>("readonly");
  let databases = $state("");
  let expiry = $state("");
  let auth = $state("");

  /** The keys that existed before the form was first submitted. */
  let earlier: Set<string> | undefined;

  /** The server chooses the id, so it would not refuse to repeat a creation whose answer was lost. */
  async function refuseRepetition(): Promise<void> {
    const keys = await fetchKeys();
    earlier ??= new Set(keys.map(({ id }) => id));
    const twin = keys.find((key) => !earlier?.has(key.id) && key.user === user && (key.name ?? "") === name.trim());
    if (twin) throw new Error(`The key \`pdb_${twin.id}_…\` exists now, but its secret cannot be shown. Revoke it, and create another one.`);
  }

  async function create(): Promise<void> {
    const [only, identity] = [parseList(databases), parseAuth(auth)];
    await refuseRepetition();
    const { key } = await createKey({
      user,
      scope,
      ...(name.trim() ? { name: name.trim() } : {}),
      ...(only.length > 0 ? { databases: only } : {}),
      ...(expiry ? { expires_at: new Date(expiry).toISOString() } : {}),
      ...(identity ? { auth: identity } : {}),
    });
    oncreated(key);
  }
</script>

<FormDialog title="New API key" action="Create" onsubmit={create} {onclose}>
  <label class="field">
    <span>Name</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" bind:value={name} placeholder="What it is for" autocomplete="off" autofocus />
  </label>
  <UserField bind:value={user} label="User" help="A key of “app” without an auth can be published: rules treat it as a visitor. Keep other keys secret." />
  <label class="field">
    <span>Scope</span>
    <select class="input" bind:value={scope}>
      <option value="readonly">read</option>
      <option value="read_write">read and write</option>
      <option value="read_write_delete">read, write and delete</option>
    </select>
  </label>
  <label class="field">
    <span>Databases</span>
    <input class="input" bind:value={databases} placeholder="all" autocapitalize="none" autocomplete="off" spellcheck="false" />
    <small>Separated by commas.</small>
  </label>
  <label class="field">
    <span>Expires</span>
    <input class="input" type="datetime-local" bind:value={expiry} />
    <small>Without a time, it works until it is revoked.</small>
  </label>
  <label class="field">
    <span>Auth</span>
    <input class="input code" bind:value={auth} autocapitalize="none" autocomplete="off" spellcheck="false" />
    <small>For a device: the uid that rules see, or a JSON object with a uid and claims.</small>
  </label>
</FormDialog>
