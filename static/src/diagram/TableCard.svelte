<script lang="ts">
  import ArrowUpRight from "@lucide/svelte/icons/arrow-up-right";
  import Fingerprint from "@lucide/svelte/icons/fingerprint-pattern";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import { href } from "../lib/route";
  import type { Card } from "./graph";
  import { CARD_WIDTH_PX, HEAD_PX, ROW_PX, type Box } from "./layout";

  interface Props {
    card: Card;
    box: Box;
    /** Whether it is the table under the pointer or with the focus, or one that a line connects with that. */
    emphasis: "active" | "related" | null;
    /** Whether the diagram is too small for columns, so that the name fills the card. */
    isFar: boolean;
    /** Called with false when the pointer or the focus leaves. */
    onactive: (isActive: boolean) => void;
    onshow: (card: string) => void;
  }

  let { card, box, emphasis, isFar, onactive, onshow }: Props = $props();
</script>

<div
  class="card {emphasis ?? ''}"
  class:far={isFar}
  role="group"
  aria-label="Table {card.id}"
  data-card={card.id}
  style:left="{box.x}px"
  style:top="{box.y}px"
  style:width="{CARD_WIDTH_PX}px"
  style:height="{box.height}px"
  style:--head="{HEAD_PX}px"
  style:--row="{ROW_PX}px"
  onpointerenter={() => onactive(true)}
  onpointerleave={() => onactive(false)}
  onfocusin={() => onactive(true)}
  onfocusout={() => onactive(false)}
>
  <div class="head">
    <a href={href(["tables", card.place.database, card.place.table])} title={card.id} draggable="false">{card.id}</a>
    {#if card.tag}<span class="tag">{card.tag}</span>{/if}
  </div>
  <ul>
    {#each card.rows as { name, type, isPrimary, isUnique, isRequired, targets } (name)}
      <li>
        <span class="mark">
          {#if isPrimary}<KeyRound size={13} role="img" aria-label="primary key" />{:else if isUnique}<Fingerprint size={13} role="img" aria-label="in a unique key" />{/if}
        </span>
        <span class="name" class:required={isRequired || isPrimary} title={name}>{name}</span>
        {#each targets as target (target)}
          <button type="button" title="Refers to {target}" aria-label="{name} refers to {target}" onclick={() => onshow(target)}><ArrowUpRight size={13} /></button>
        {/each}
        <span class="type soft" title={type}>{type}{#if isRequired}<span class="unseen">, not null</span>{/if}</span>
      </li>
    {/each}
    {#if card.note}<li class="soft"><span class="mark"></span><i>{card.note}</i></li>{/if}
  </ul>
</div>

<style>
  .card {
    position: absolute;
    border-color: var(--line-strong);
    border-radius: var(--radius);
    overflow: hidden;
    scroll-margin: var(--space-5);
  }

  .far {
    border-width: 3px;
  }

  .related,
  .active {
    border-color: var(--accent);
  }

  .active {
    box-shadow: 0 0 0 1px var(--accent);
  }

  .head,
  li {
    display: flex;
    align-items: center;
    gap: var(--space-1);
    padding: 0 var(--space-2);
    white-space: nowrap;
  }

  .head {
    justify-content: space-between;
    height: var(--head);
    border-bottom: 1px solid var(--line);
    background: var(--surface-hover);
  }

  .active .head {
    background: var(--surface-selected);
  }

  a {
    color: var(--ink);
    font-weight: 600;
    line-height: 24px;
  }

  a,
  .name,
  .type {
    overflow: hidden;
    text-overflow: ellipsis;
  }

  li {
    position: relative;
    height: var(--row);
    font-size: var(--text-small);
  }

  .far .head {
    justify-content: center;
    height: 100%;
    border: 0;
  }

  .far a {
    max-height: 100%;
    font-size: 32px;
    line-height: 1.15;
    text-align: center;
    overflow-wrap: anywhere;
    white-space: normal;
  }

  .far ul,
  .far .tag {
    display: none;
  }

  .mark {
    display: flex;
    flex: 0 0 15px;
    color: var(--warn);
  }

  .required {
    font-weight: 600;
  }

  .type {
    flex: none;
    max-width: 50%;
    margin-left: auto;
  }

  button {
    display: grid;
    flex: none;
    place-items: center;
    width: 24px;
    height: 24px;
    padding: 0;
    border: 0;
    border-radius: 4px;
    outline-offset: -2px;
    background: none;
    color: var(--accent-ink);
    cursor: pointer;
  }

  button:hover {
    background: var(--surface-selected);
  }
</style>
