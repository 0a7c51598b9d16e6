/**
 * Measures the time from `lockholm serve` to the answer of a first Encrypt, with one key and with many, on
 * both stores, after a stop and after SIGKILL. Usage: npm run bench -- start [--keys N] [--rounds N]
 * [--against COMMIT] `--against` compares with that commit on SQLite instead. The first run creates the keys
 * through the API, and keeps them in the temporary folder for later runs.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { createSealFile } from '../src/keys/seal/file/file.ts';
import { createRootKey } from '../test/support/nodes.ts';
import { startPostgres } from '../test/support/postgres.ts';
import { startProcess, type TestServer } from '../test/support/server.ts';
import { buildCommit } from './against.ts';
import { credentialsIn, programIn } from './contenders/lockholm.ts';
import { cpuSeconds } from './harness/cpu.ts';
import { type Credentials, call, type Input } from './harness/requests.ts';
import { quantile } from './harness/results.ts';

const { values: options } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    rounds: { type: 'string', default: '3' },
    against: { type: 'string' },
  },
});
const CONNECTIONS = 128;
/** So many keys are changed just before each stop or kill, so that the start has something to recover. */
const CHANGED = 500;
const CACHE = join(tmpdir(), 'lockholm-bench-start');

interface Subject {
  readonly name: string;
  /** The default is the working tree. */
  readonly checkout?: string;
}

interface Filled {
  readonly credentials: Credentials;
  readonly keyIds: readonly string[];
}

/** Makes `count` calls of KMS, many at a time. */
async function callMany(
  { endpoint }: TestServer,
  credentials: Credentials,
  count: number,
  request: (index: number) => readonly [operation: string, input: Input],
): Promise<Input[]> {
  const agent = new Agent({ keepAlive: true });
  const target = { port: Number(new URL(endpoint).port), credentials, agent };
  const outputs: Input[] = [];
  let next = 0;
  const connection = async () => {
    while (next < count) outputs.push(await call(target, ...request(next++)));
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection)).finally(() => agent.destroy());
  return outputs;
}

async function fill(server: TestServer, credentials: Credentials, keys: number): Promise<Filled> {
  const created = await callMany(server, credentials, keys, (index) => {
    if (index % 10_000 === 9999) console.error(`Creating key ${index + 1} of ${keys}`);
    return ['CreateKey', {}];
  });
  const keyIds = created.slice(0, CHANGED).map(({ KeyMetadata }) => String((KeyMetadata as Input).KeyId));
  return { credentials, keyIds };
}

async function measure({ name, checkout }: Subject, keys: number): Promise<void> {
  const folder = join(CACHE, `${name}-${keys}`);
  const data = join(folder, 'data');
  const seal = join(folder, 'seal');
  const record = join(folder, 'filled.json');
  const isNew = !existsSync(record);
  if (isNew) rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o711 });
  await using closing = new AsyncDisposableStack();
  const postgres =
    name === 'PostgreSQL'
      ? closing.adopt(await startPostgres({}, { folder: join(folder, 'postgres') }), (open) => open.stop())
      : undefined;
  if (postgres && isNew) createSealFile(seal);
  const postmaster =
    postgres && Number.parseInt(readFileSync(join(postgres.data, 'postmaster.pid'), 'utf8'), 10);
  // The backends of the earlier node exit during the start.
  const databaseCpu = () => (postmaster ? (cpuSeconds(postmaster) ?? 0) : 0);
  const args = postgres ? ['--store', postgres.url, '--seal', seal] : [];
  const start = () => startProcess({ data, args, ...(checkout && { program: programIn(checkout) }) });

  let server = await start();
  closing.defer(async () => void (await server.stop()));
  if (isNew) {
    const filled = await fill(server, postgres ? await createRootKey(data) : credentialsIn(data), keys);
    writeFileSync(record, JSON.stringify(filled), { mode: 0o600 });
  }
  const { credentials, keyIds }: Filled = JSON.parse(readFileSync(record, 'utf8'));
  for (const end of ['stop', 'kill'] as const) {
    const [wall, cpu]: [number[], number[]] = [[], []];
    for (let round = 0; round < Number(options.rounds); round += 1) {
      await callMany(server, credentials, keyIds.length, (i) => [
        'EnableKeyRotation',
        { KeyId: keyIds[i], RotationPeriodInDays: 100 + round },
      ]);
      await server[end]();
      const began = performance.now();
      const cpuBefore = databaseCpu();
      server = await start();
      await callMany(server, credentials, 1, () => ['Encrypt', { KeyId: keyIds[0], Plaintext: 'AA==' }]);
      wall.push((performance.now() - began) / 1000);
      cpu.push((cpuSeconds(server.pid) ?? Number.NaN) + databaseCpu() - cpuBefore);
    }
    const [seconds, cpuTime] = [wall, cpu].map((values) => quantile(values, 0.5).toFixed(2));
    console.log(`${name}, ${keys} key(s), after a ${end}: ready in ${seconds} s, with ${cpuTime} s of CPU`);
  }
}

mkdirSync(CACHE, { recursive: true, mode: 0o711 });
if (statSync(CACHE).uid !== process.getuid?.()) throw new Error(`${CACHE} belongs to another user`);
const earlier = options.against && (await buildCommit(options.against));
const subjects: readonly Subject[] = earlier
  ? [{ name: 'SQLite' }, { name: basename(earlier).slice(0, 15), checkout: earlier }]
  : [{ name: 'SQLite' }, { name: 'PostgreSQL' }];
for (const subject of subjects) for (const keys of [1, Number(options.keys)]) await measure(subject, keys);
console.error(`The keys stay in ${CACHE}. Delete it to create them again.`);
