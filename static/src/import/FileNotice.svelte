<script lang="ts">
  import { labelOf, type Advice, type FileMessage } from "./file";

  interface Props {
    message: FileMessage;
    isError?: boolean;
    /** Called with the advice that the user follows. Without it, there are no buttons. */
    onfollow?: ((advice: Advice) => void) | undefined;
  }

  let { message, isError = false, onfollow }: Props = $props();

  /** The odd parts are names and cells of the file. */
  const parts = $derived((message.text.charAt(0).toUpperCase() + message.text.slice(1)).split("`"));
</script>

<div class="notice" class:info={!isError} class:warn={isError && message.advice.length > 0} class:choice={message.advice.length > 1} role={isError ? "alert" : "note"}>
  <p>{#each parts as part, index (index)}{#if index % 2 === 1}<code>{part}</code>{:else}{part}{/if}{/each}</p>
  {#if onfollow}
    {#each message.advice as advice, index (index)}
      <button class="button" type="button" onclick={() => onfollow(advice)}>{labelOf(advice)}</button>
    {/each}
  {/if}
</div>

<style>
  .notice {
    flex-wrap: wrap;
    align-items: center;
  }

  p {
    flex: 1 1 60%;
  }

  .choice p,
  .notice:not(.info) p {
    flex-basis: 100%;
  }
</style>
