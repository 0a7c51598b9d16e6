import { defineConfig } from 'vitepress';
import { readSidebar, slugify } from '../pages.mjs';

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
          searchOptions: {
            combineWith: 'AND',
            // Guides come before internals and history.
            boostDocument: (id) => (/internals|CHANGELOG/.test(id) ? 0.3 : 1),
          },
        },
      },
    },
  },
});
