import { defineConfig } from 'vitepress';
import { readSidebar, slugify } from '../pages.mjs';

// VitePress sends the source text of the next two functions to the browser, so they must be self-contained.

/** Normalizes a word of a page or a query: drops stop words, and reduces plurals to the singular. */
const normalizeWord = (word) => {
  const stopWords =
    /^(?:a|an|and|are|be|can|do|does|for|from|how|i|in|is|it|me|my|of|on|or|the|to|what|where|with|you|your)$/;
  const term = word.toLowerCase();
  if (stopWords.test(term)) return null;
  // Short words are mostly abbreviations, such as KMS and TLS.
  return term.length > 3 ? term.replace(/ies$/, 'y').replace(/([^su])s$/, '$1') : term;
};

/**
 * Ranks guides before the reference, internals, source code and history, and a page's introduction before its
 * sections.
 */
const weighSection = (id, _term, { titles }) => {
  if (/internals|CHANGELOG|^\/src\//.test(id)) return 0.2;
  return (id.includes('/reference/') ? 0.6 : 1) * (titles.length === 0 ? 1.5 : 1);
};

export default defineConfig({
  title: 'Lockholm',
  description: "A self-hosted replacement for AWS's encryption services",
  srcDir: 'pages',
  outDir: 'dist',
  head: [['link', { rel: 'icon', href: '/icon.svg' }]],
  ignoreDeadLinks: 'localhostLinks',
  // The documents are plain Markdown, in which angle brackets and braces are text.
  markdown: {
    html: false,
    attrs: false,
    anchor: { slugify },
    languageAlias: { conf: 'ini' },
  },
  // The search index is one large file, which is loaded at the first search.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    logo: '/icon.svg',
    nav: [
      { text: 'Concepts', link: '/docs/concepts/encryption-options' },
      { text: 'All guides', link: '/docs/' },
      { text: 'Security', link: '/SECURITY' },
    ],
    sidebar: readSidebar(),
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          options: { processTerm: normalizeWord },
          searchOptions: {
            // One unknown word must not empty the results. Sections that match more words still rank higher.
            combineWith: 'OR',
            // A short word with one letter changed is usually another word, not a typing error.
            fuzzy: (term) => (term.length > 4 ? 0.2 : false),
            boostDocument: weighSection,
          },
        },
      },
    },
  },
});
