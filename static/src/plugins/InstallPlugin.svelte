<script lang="ts">
  import { write } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import type { Json } from "../api/types";
  import FormDialog from "../components/FormDialog.svelte";
  import { formatBytes } from "../lib/format";
  import { toasts } from "../lib/toasts.svelte";

  let { onclose, onsaved }: { onclose: () => void; onsaved: () => Promise<void> } = $props();

  const FILE_BYTES_MAX = 8 << 20;

  let manifests = $state<FileList>();
  let codes = $state<FileList>();

  async function readCode(file: File): Promise<Json> {
    if (!file.name.endsWith(".wasm")) return file.text();
    const characters = Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte));
    return { $reql_type$: "BINARY", data: btoa(characters.join("")) };
  }

  async function install(): Promise<void> {
    const manifest = manifests?.[0];
    const code = codes?.[0];
    if (!manifest || !code) return;
    if (Math.max(manifest.size, code.size) > FILE_BYTES_MAX) throw new Error(`A file can have at most ${formatBytes(FILE_BYTES_MAX)}.`);
    await write(reql`${systemTable("plugins")}.insert(r.json(${await manifest.text()}).merge({code: ${await readCode(code)}}))`);
    toasts.say("Installed the plugin.");
    await onsaved();
  }
</script>

<FormDialog title="Install a plugin" action="Install" disabled={!manifests?.length || !codes?.length} onsubmit={install} {onclose}>
  <label class="field"><span>Manifest (plugin.json)</span><input type="file" accept=".json" bind:files={manifests} /></label>
  <label class="field"><span>Code (.wasm or .js)</span><input type="file" accept=".wasm,.js" bind:files={codes} /></label>
  <p class="soft">Existing indexes and write hooks keep their versions until you run <code>photondb plugin upgrade</code>.</p>
</FormDialog>

<style>
  ::file-selector-button {
    margin-right: var(--space-3);
    padding: var(--space-1) var(--space-3);
    border: 1px solid var(--line);
    border-radius: var(--radius);
    background: none;
    color: inherit;
    font: inherit;
  }
</style>
