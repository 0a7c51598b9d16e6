/**
 * npm run build: checks the types, and builds the program that bin/lockholm runs and the web console. It
 * fails if any of these steps does, whereas `npm start` would then run the program from its sources.
 */
import { dirname, relative } from 'node:path';
import { consoleFiles, ensureConsoleBuilt } from './console.mjs';
import { ensureInstalled } from './install.mjs';
import { ensureBuilt } from './program.mjs';
import { Failure, inRoot, main, pinnedNode, root, run } from './project.mjs';

await main(async () => {
  await ensureInstalled();
  const { code } = await run(pinnedNode, [inRoot('node_modules/typescript/bin/tsc'), '--noEmit']);
  if (code !== 0) throw new Failure('Nothing was built, because the type check failed.');
  const program = await ensureBuilt('clone');
  console.log(
    `The program is in ${relative(root, dirname(program))}/. To run it: bin/lockholm, or npm start`,
  );
  await ensureConsoleBuilt();
  console.log(`The console is in ${relative(root, consoleFiles)}/.`);
});
