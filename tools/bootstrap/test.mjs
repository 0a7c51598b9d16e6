/**
 * Installs what the tests need, and runs them. It works on a fresh clone.
 *   npm test                            the quick tests, which need only Node
 *   npm run test:system                 the system tests, `*.system.test.ts`
 *   npm run test:platforms              the image, the chart and the units, `*.platform.test.ts`
 *   npm test -- 'test/kms/*.test.ts'    the named files, of any tier
 * `--isolate` gives each file its own process, and `--file-timeout=SECONDS` limits the time of each file.
 * Options of `node --test` are passed on, in the form `--test-name-pattern=grant`.
 */
import { existsSync } from 'node:fs';
import { ensureInstalled, hasDevelopmentTools } from './install.mjs';
import { inRoot, main, pinnedNode, run } from './project.mjs';

await main(async () => {
  const args = process.argv.slice(2);
  const isWholeTier = args.every((arg) => arg.startsWith('--'));
  // A developer who runs single files may be adding a dependency, or have a server running from this clone.
  if (isWholeTier || !existsSync(pinnedNode) || !hasDevelopmentTools()) await ensureInstalled();
  process.exitCode = (await run(pinnedNode, [inRoot('tools/test/runner.ts'), ...args])).code;
});
