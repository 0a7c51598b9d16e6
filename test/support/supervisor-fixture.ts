/** A supervisor in its own process: `supervisor-fixture.ts <folder> <mode of the API process> <drain ms>`. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import { LocalKeys } from '../../src/server/supervisor/local-keys.ts';
import { startSupervisor } from '../../src/server/supervisor/supervisor.ts';
import { programEnvironment } from './environment.ts';

const [, , folder = '', mode = '', drainMs] = process.argv;
const supervisor = startSupervisor({
  apiProcess: {
    main: join(import.meta.dirname, 'api-process-fixture.ts'),
    argv: [folder, mode],
    settings: {},
    env: programEnvironment,
  },
  data: folder,
  keys: new LocalKeys(
    new ServerSeal(join(folder, 'seal'), () => ({ data: folder, sealCommand: null, sealPkcs11: null })),
  ),
  drainMs: Number(drainMs),
  backoff: { firstMs: 20, capMs: 100, stableMs: 60_000 },
  // A child counts as hung if it uses less than 50 ms of CPU time in an interval. With a shorter interval, a
  // busy machine has each child killed while it starts.
  liveness: { everyMs: 2_000, silentTurns: 2, busyTurns: 1_000 },
  log: () => undefined,
});
const children = ['api-process', 'fast', 'slow'] as const;
const note = setInterval(() => {
  const pids = children.map((child) => [child, supervisor.pid(child) ?? 0]);
  writeFileSync(join(folder, 'pids'), JSON.stringify(Object.fromEntries(pids)));
}, 10);
process.exitCode = await supervisor.stopped;
clearInterval(note);
