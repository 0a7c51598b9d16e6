/**
 * Prints the README's tables: Lockholm's CPU time for a call, as a multiple of each peer's, with its range
 * over several runs. Usage: npm run bench -- speed [--runs N] [--seconds N] [--warm-up N]
 *
 * Each run starts its own servers, because two processes of one program differ more than two turns of one
 * process. The tables are printed after every run, so an interrupted benchmark still has a result.
 */
import { parseArgs } from 'node:util';
import { assertDefined } from '../src/base/ids.ts';
import type { Group, Subject } from './groups/group.ts';
import { kms } from './groups/kms.ts';
import { s3 } from './groups/s3.ts';
import { s3Tls } from './groups/s3-tls.ts';
import type { OperationName, SizeName } from './harness/options.ts';
import { logProgress, Workbench } from './harness/workbench.ts';
import { WARM_UP_SECONDS } from './rounds.ts';

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1.5' },
    'warm-up': { type: 'string', default: String(WARM_UP_SECONDS) },
  },
});
const KIB = 2 ** 10;
const MIB = 2 ** 20;

interface Call {
  readonly title: string;
  readonly operation: OperationName;
  readonly connections: number;
  readonly payloadBytes?: number;
}

/** The rows that one group measures. */
interface Section {
  /** The heading of the first column. Sections with the same heading form one table. */
  readonly table: string;
  readonly group: Group;
  readonly sizes: readonly SizeName[];
  readonly ours: string;
  /** The names of contenders, by the headings of their columns. */
  readonly peers: Readonly<Record<string, string>>;
  readonly calls: readonly Call[];
}

const transfers = (what: string, payloadBytes: number, connections: number): readonly Call[] => [
  { title: `upload ${what}`, operation: 'PutObject', connections, payloadBytes },
  { title: `download ${what}`, operation: 'GetObject', connections, payloadBytes },
];

const sections: readonly Section[] = [
  {
    table: 'Encrypt',
    group: kms,
    sizes: [],
    ours: 'lockholm',
    peers: { Vault: 'vault-transit', 'local-kms': 'local-kms' },
    calls: [
      { title: '64 at once', operation: 'Encrypt', connections: 64 },
      { title: 'one at a time', operation: 'Encrypt', connections: 1 },
    ],
  },
  {
    table: 'objects',
    group: s3,
    sizes: ['medium'],
    ours: 'sse-s3',
    peers: { MinIO: 'minio-sse-s3', SeaweedFS: 'seaweedfs-sse-s3' },
    calls: transfers('1 MiB', MIB, 16),
  },
  {
    table: 'objects',
    group: s3Tls,
    sizes: ['small', 'medium'],
    ours: 'sse-s3-tls',
    peers: { MinIO: 'minio-sse-s3-tls', SeaweedFS: 'seaweedfs-sse-s3-tls' },
    calls: [...transfers('4 KiB, TLS', 4 * KIB, 16), ...transfers('8 MiB, TLS', 8 * MIB, 4)],
  },
];

/** One ratio of one run. */
interface Result {
  readonly call: Call;
  readonly peer: string;
  readonly ratio: number;
}

/** Returns the calls per CPU-second. Rejects if any call fails. */
async function measureRate(subject: Subject): Promise<number> {
  const { errors, firstError, requestsPerCpuSecond } = await subject.turn(Number(options.seconds));
  if (errors > 0) throw new Error(`${subject.name} failed: ${firstError}`);
  const rate = assertDefined(requestsPerCpuSecond, 'the CPU time');
  logProgress(`  ${subject.name}: ${rate.toFixed(1)} calls per CPU-second`);
  return rate;
}

async function measureSection({ group, sizes, ours, peers, calls }: Section): Promise<Result[]> {
  const bench = new Workbench({
    seconds: Number(options.seconds),
    rounds: 1,
    connections: [...new Set(calls.map(({ connections }) => connections))],
    operations: calls.map(({ operation }) => operation),
    sizes,
    only: [ours, ...Object.values(peers)],
    against: undefined,
    json: false,
  });
  const results: Result[] = [];
  try {
    const trials = await group.prepare(bench);
    const warm = new Set<string>();
    for (const call of calls) {
      logProgress(call.title);
      const { operation, connections, payloadBytes } = call;
      const trial = trials.find(
        (each) =>
          each.operation === operation &&
          each.connections === connections &&
          each.payloadBytes === payloadBytes,
      );
      const subjectOf = (name: string): Subject => {
        const subject = trial?.subjects.find((each) => each.name === name);
        if (subject === undefined) throw new Error(`${name} did not start: ${bench.skipped[name]}`);
        return subject;
      };
      // The peers are compiled ahead of time, so the half second that begins each turn is their warm-up.
      const work = `${operation} ${payloadBytes}`;
      if (!warm.has(work)) await subjectOf(ours).turn(Number(options['warm-up']));
      warm.add(work);
      const own = await measureRate(subjectOf(ours));
      for (const [peer, name] of Object.entries(peers))
        results.push({ call, peer, ratio: (await measureRate(subjectOf(name))) / own });
    }
    return results;
  } finally {
    await bench.close();
  }
}

function renderTable(heading: string, parts: readonly Section[], results: readonly Result[]): string {
  const peers = Object.keys(parts[0]?.peers ?? {});
  const line = (...cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  const range = (call: Call, peer: string) => {
    const ratios = results
      .filter((each) => each.call === call && each.peer === peer)
      .map(({ ratio }) => ratio);
    return `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`;
  };
  const rows = parts
    .flatMap(({ calls }) => calls)
    .map((call) => line(call.title, ...peers.map((peer) => range(call, peer))));
  return [line(heading, ...peers), `${'|---'.repeat(peers.length + 1)}|`, ...rows].join('\n');
}

const results: Result[] = [];
for (let run = 1; run <= Number(options.runs); run += 1) {
  for (const section of sections) results.push(...(await measureSection(section)));
  const tables = [...Map.groupBy(sections, ({ table }) => table)];
  const text = tables.map(([heading, parts]) => renderTable(heading, parts, results)).join('\n\n');
  console.log(`After run ${run}:\n\n${text}\n`);
}
