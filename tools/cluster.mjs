/**
 * npm run cluster: installs if needed, then runs PostgreSQL, an object store and three nodes (docs/try/cluster.md).
 * `-- --drill` kills a node under load, and reports what was lost.
 */
import { runInForeground } from './bootstrap/foreground.mjs';
import { ensureInstalled } from './bootstrap/install.mjs';
import { inRoot, main } from './bootstrap/project.mjs';

await main(async () => {
  await ensureInstalled();
  runInForeground('cluster', [inRoot('tools', 'cluster', 'main.ts'), ...process.argv.slice(2)]);
});
