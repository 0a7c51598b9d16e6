/** `npm run tour -- --keep`: leaves the server running, to be explored in the console. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { line, step, title } from './common/screen.ts';
import { lockholm, type Server } from './common/server.ts';

export async function offerConsole({ data, endpoint }: Server): Promise<void> {
  title('The server keeps running. Explore it in the console.');
  step('building the console, unless it is up to date');
  await promisify(execFile)(process.execPath, [join(import.meta.dirname, '../bootstrap/console.mjs')]);
  // The API sends a browser to the console.
  const { headers } = await fetch(endpoint, { headers: { accept: 'text/html' }, redirect: 'manual' });
  line(`  The console: ${headers.get('location')}`);
  // Output that is not a terminal may be a log, which must not get a link.
  if (process.stdout.isTTY)
    line(`  Sign in, once, within five minutes: ${(await lockholm('console', '--data', data)).trim()}`);
  line(`  For a new link: bin/lockholm console --data ${data}`);
  line('  Press Ctrl-C to stop the server.');
}
