/**
 * Removes the cures from the source as Node loads it: `node --import without-cures.ts`. It leaves the sandbox
 * in place. This shows that each attack works, and so that the test would notice if its cure were lost.
 */
import { registerHooks } from 'node:module';

type Edit = readonly [file: string, cure: string, replacement: string];

/** The former way to make a pair. Once the API process is waiting, this lets it win the race. */
const PAIR_BY_LISTENER = `
  const { mkdtempSync, existsSync } = process.getBuiltinModule('node:fs');
  const { createServer, createConnection } = process.getBuiltinModule('node:net');
  const { once } = process.getBuiltinModule('node:events');
  if (existsSync(process.env.TMPDIR + '/../data/waiting')) {
    const path = mkdtempSync(process.env.TMPDIR + '/pair-') + '/socket';
    const [far] = await once(createServer({ pauseOnConnect: true }).listen(path).unref(), 'connection');
    // The supervisor may close this before it has seen the connection complete.
    const near = createConnection(path).pause().on('error', () => undefined);
    return [near, Object.assign(far, { server: null })];
  }`;

const edits: readonly Edit[] = [
  // LANDLOCK_ACCESS_FS_MAKE_SYM.
  ['base/processes/landlock.ts', 'const CHANGE_FOLDER =', '$& (1n << 12n) |'],
  [
    'keys/hsm-host/host.ts',
    '#deviceOf({ device }: RunRequest): Device {',
    '$& return JSON.parse(device.digest);',
  ],
  ['keys/hsm-host/host-process.ts', 'hardened([', `$&'--import=${import.meta.url}',`],
  ['keys/hsm-host/host.ts', '{ ...asked, peers: [] }', 'asked'],
  [
    'keys/hsm-host/hosted-hsm.ts',
    'hsmFlags(), [MAIN]',
    `[...hsmFlags(), '--allow-fs-read=${import.meta.filename}', '--import=${import.meta.url}'], [MAIN]`,
  ],
  [
    'keys/hsm/bootstrap.ts',
    'const key = newKey();\n  const handover',
    'const key = approvedKey;\n  const handover',
  ],
  ['server/supervisor/hsm-home.ts', '!canMoveBesideData(settings)', 'true'],
  ['base/processes/socket-pair.ts', '  libc ??= loadLibc();', `${PAIR_BY_LISTENER}$&`],
  ['keys/seal/permit.ts', 'const folder = dirname(seal);', '$& writePermit(seal, change);'],
  ['keys/seal/server-seal.ts', "dirname(seal), 'next-seal'", "dirname(seal), '../data/next-seal'"],
  ['cli/commands/serve.ts', 'dirname(seal) !== data', 'false'],
];

function applyEdit(source: string, [file, cure, replacement]: Edit): string {
  if (!source.includes(cure)) throw new Error(`${file} has changed, so update ${import.meta.filename}`);
  return source.replace(cure, replacement);
}

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const own = edits.filter(([file]) => url.endsWith(`/src/${file}`));
    return own.length === 0 ? loaded : { ...loaded, source: own.reduce(applyEdit, String(loaded.source)) };
  },
});
