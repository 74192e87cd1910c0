<script lang="ts">
  import type { PermissionRow } from "../api/types";
  import { scopeName, settingOf, type Right, type Setting } from "./permissions";

  interface Props {
    row: PermissionRow;
    right: Right;
    /** Stores the setting, and reads the row again. */
    onchange: (wanted: Setting) => Promise<void>;
  }

  let { row, right, onchange }: Props = $props();

  /** The choice while it is being stored. Afterwards the control shows what the server has, whatever the outcome. */
  let wanted = $state<Setting | null>(null);
  const stored = $derived(settingOf(row.permissions, right));
  const unset = $derived(row.database !== undefined ? "inherit" : right === "delete" || right === "truncate" ? "like write" : "not set");

  async function choose(setting: Setting): Promise<void> {
    wanted = setting;
    await onchange(setting);
    if (wanted === setting) wanted = null;
  }
</script>

<select class="input {wanted ? 'pending' : stored}" aria-label="{right} of {row.user} on {scopeName(row)}" aria-busy={wanted !== null} bind:value={() => wanted ?? stored, choose}>
  <option value="inherit">{unset}</option>
  <option value="allow">allow</option>
  <option value="deny">deny</option>
</select>

<style>
  select {
    width: 110px;
  }

  .allow {
    border-color: color-mix(in srgb, var(--good) 45%, var(--line));
    color: var(--good);
  }

  .deny {
    border-color: color-mix(in srgb, var(--bad) 45%, var(--line));
    color: var(--bad);
  }

  .inherit,
  .pending {
    color: var(--ink-soft);
  }

  .pending {
    border-style: dashed;
  }

  @media (width < 760px) {
    select {
      width: 100%;
    }
  }
</style>
