/** npm run bench: installs if needed, then runs the benchmarks on the pinned Node. See bench/main.ts for options. */
import { ensureInstalled } from './bootstrap/install.mjs';
import { inRoot, main, pinnedNode, run } from './bootstrap/project.mjs';

await main(async () => {
  await ensureInstalled();
  const { code } = await run(pinnedNode, [inRoot('bench', 'main.ts'), ...process.argv.slice(2)]);
  process.exitCode = code;
});
