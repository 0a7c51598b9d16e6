import { defineConfig } from 'vite';

export default defineConfig({
  build: {
    // The Content-Security-Policy allows no scripts or styles in `data:` URLs.
    assetsInlineLimit: 0,
    chunkSizeWarningLimit: 1500,
    reportCompressedSize: false,
    // The directive concerns React on servers.
    rolldownOptions: { checks: { moduleLevelDirective: false, pluginTimings: false } },
  },
});
