/**
 * npm run verify: runs all checks that must pass before a change lands, and stops at the first failure.
 */

import { ensureConsoleInstalled } from '../bootstrap/console.mjs';
import { Failure, inRoot, main, pinnedNode, run } from '../bootstrap/project.mjs';
import { checkGenerated } from '../generate/main.ts';
import { nodeSecurity } from '../release/node-security.ts';

const step = async (name: string, body: () => Promise<void>) => {
  const started = Date.now();
  process.stdout.write(`${name} ... `);
  try {
    await body();
  } catch (error) {
    console.log('failed');
    throw error;
  }
  console.log(`${((Date.now() - started) / 1000).toFixed(1)} s`);
};

const tool = async (name: string, args: readonly string[]) => {
  const { code, output } = await run(inRoot('node_modules', '.bin', name), args, { capture: true });
  if (code !== 0) throw new Failure(output);
};

await main(async () => {
  await step('format and lint', () => tool('biome', ['check', '--error-on-warnings', '.']));
  await step('types', () => tool('tsc', ['--noEmit']));
  await step('types of the console', async () => {
    await ensureConsoleInstalled();
    await tool('tsc', ['--project', 'console']);
  });
  await step('generated files', checkGenerated);
  // This is only a notice: a new upstream release must not break the build.
  console.log(`security releases of Node\n  ${(await nodeSecurity()).join('\n  ')}`);
  for (const tier of [[], ['--system']]) {
    const { code } = await run(pinnedNode, [inRoot('tools/test/runner.ts'), ...tier]);
    if (code !== 0) throw new Failure('Tests failed.');
  }
});
