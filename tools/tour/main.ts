/** The entry point of `npm run tour`, which docs/getting-started/government-access-demo.md describes. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readArguments } from '../bootstrap/arguments.ts';
import { seconds } from './common/screen.ts';
import { lastLines, stopAll } from './common/server.ts';
import { offerConsole } from './explore.ts';
import { tour } from './tour.ts';

const INTERRUPTED = 130;

const { keep } = readArguments('npm run tour -- [--keep]', { keep: { type: 'boolean', default: false } });
const newFolder = (name: string) => mkdtemp(join(tmpdir(), `lockholm-${name}-`));
const folder = await newFolder('tour');
const pages = await newFolder('custody');

let ended = false;
/** The exit code, once the tour is complete. */
let result: number | undefined;
/** Stops all processes, removes temporary files and exits. The HTML report is kept if the tour completed. */
async function end(code: number, isComplete: boolean): Promise<void> {
  if (ended) return;
  ended = true;
  await stopAll();
  if (keep) console.log(`Kept: ${folder}`);
  const unwanted = [...(keep ? [] : [folder]), ...(isComplete ? [] : [pages])];
  for (const path of unwanted) await rm(path, { recursive: true, force: true });
  process.exit(code);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect'])
  process.on(signal, () => {
    if (!ended && result === undefined) console.error('\nInterrupted: stopping what was started.');
    void end(result ?? INTERRUPTED, result !== undefined);
  });

try {
  const { server, problems } = await tour({ folder, pages, hasConsole: keep });
  for (const problem of problems) console.error(`UNEXPECTED: ${problem}`);
  console.log(`Done in ${seconds()} s.`);
  result = problems.length === 0 ? 0 : 1;
  await (keep ? offerConsole(server) : end(result, true));
} catch (error) {
  // A step fails if a stop interrupts it.
  if (!ended)
    console.error(
      `\nThe tour failed: ${(error as Error).stack ?? error}\n\nLast output:\n${lastLines().join('\n')}`,
    );
  await end(1, result !== undefined);
}
