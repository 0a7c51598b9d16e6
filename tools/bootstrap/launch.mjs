/**
 * node tools/bootstrap/launch.mjs [--foreground] TOOL [ARGUMENT...]: installs if needed, then runs a tool
 * that is written in TypeScript on the pinned Node. TOOL is a path from the clone's root. `--foreground` is
 * for a tool that runs until it is stopped, and then cleans up (foreground.mjs).
 */
import { runInForeground } from './foreground.mjs';
import { ensureInstalled } from './install.mjs';
import { Failure, inRoot, main, pinnedNode, run } from './project.mjs';

await main(async () => {
  const isForeground = process.argv[2] === '--foreground';
  const [tool, ...args] = process.argv.slice(isForeground ? 3 : 2);
  if (tool === undefined) throw new Failure('Usage: launch.mjs [--foreground] TOOL [ARGUMENT...]');
  await ensureInstalled();
  if (isForeground) runInForeground(`tool ${tool}`, [inRoot(tool), ...args]);
  else process.exitCode = (await run(pinnedNode, [inRoot(tool), ...args])).code;
});
