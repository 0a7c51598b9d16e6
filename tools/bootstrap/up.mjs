/**
 * npm run up: installs and builds if need be, then serves. Arguments go to `lockholm serve`:
 *   npm run up -- --listen 127.0.0.1:4600 --data /var/lib/lockholm
 */
import { buildConsoleWhenServed } from './console.mjs';
import { runInForeground } from './foreground.mjs';
import { ensureProgramInstalled } from './install.mjs';
import { cloneProgram, compileCacheOf } from './program.mjs';
import { main } from './project.mjs';

await main(async () => {
  await ensureProgramInstalled();
  const program = await cloneProgram();
  const cache = compileCacheOf(program);
  if (cache !== undefined) process.env.NODE_COMPILE_CACHE = cache;
  buildConsoleWhenServed(runInForeground('server', [program, 'serve', ...process.argv.slice(2)]));
});
