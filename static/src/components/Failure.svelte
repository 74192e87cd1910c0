<script lang="ts">
  import { messageOf } from "../api/client";
  import { isUnknown } from "../api/outcome";
  import Message from "./Message.svelte";

  interface Props {
    /** An error or its message. Without one, nothing is shown. */
    error: unknown;
    /** Whether the notice scrolls into view, for the end of a long form. */
    reveal?: boolean;
  }

  let { error, reveal = false }: Props = $props();

  function show(notice: HTMLElement): void {
    if (reveal) notice.scrollIntoView({ block: "nearest" });
  }
</script>

{#if error}
  <p class="notice" class:warn={isUnknown(error)} data-outcome={isUnknown(error) ? "unknown" : "failed"} role="alert" {@attach show}>
    <Message text={messageOf(error)} />
  </p>
{/if}
