<script lang="ts">
  import { ID_PREFIX, render } from "./markdown";

  let { name, markdown, anchor }: { name: string; markdown: string; anchor: string | null } = $props();

  const html = $derived(render(name, markdown));

  $effect(() => {
    void html;
    const heading = anchor === null ? null : document.getElementById(ID_PREFIX + anchor);
    if (heading) {
      heading.scrollIntoView();
      heading.focus({ preventScroll: true });
    } else {
      document.getElementById("main")?.scrollTo(0, 0);
    }
  });
</script>

<article>{@html html}</article>

<style>
  article {
    font-size: var(--text-large);
    line-height: 1.6;
    overflow-wrap: break-word;
  }

  article :global {
    p,
    ul,
    ol,
    pre,
    blockquote,
    .scroll-x {
      margin: 0 0 var(--space-4);
    }

    h2,
    h3,
    h4,
    h5 {
      margin: var(--space-6) 0 var(--space-2);
      outline: none;
      font-weight: 620;
      line-height: 1.3;
      /* The bar with the search stays at the top. */
      scroll-margin-top: 76px;
    }

    h2 {
      margin-top: var(--space-2);
      font-size: 1.625rem;
    }

    h3 {
      font-size: 1.25rem;
    }

    h4,
    h5 {
      font-size: 1.0625rem;
    }

    ul,
    ol {
      padding-left: var(--space-5);
      list-style: revert;
    }

    a {
      text-decoration: underline;
    }

    code {
      padding: 1px 4px;
      border-radius: 4px;
      background: var(--tag);
      font-size: 0.875em;
    }

    pre {
      padding: var(--space-3);
      border: 1px solid var(--line);
      border-radius: var(--radius);
      background: var(--surface);
      overflow-x: auto;
    }

    pre.output {
      background: var(--surface-sunken);
      color: var(--ink-soft);
    }

    pre code {
      padding: 0;
      background: none;
      font-size: var(--text-body);
    }

    blockquote {
      padding-left: var(--space-4);
      border-left: 3px solid var(--line-strong);
    }

    table {
      width: 100%;
      border-collapse: collapse;
      font-size: 0.875rem;
    }

    th,
    td {
      padding: 6px var(--space-3) 6px 0;
      border-bottom: 1px solid var(--line);
      vertical-align: top;
    }

    th:not([align]) {
      text-align: left;
    }
  }
</style>
