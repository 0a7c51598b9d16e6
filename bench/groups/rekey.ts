/** Moves a bucket back and forth between two keys. A request, in its rows, is one version. */
import { randomBytes } from 'node:crypto';
import { Agent } from 'node:http';
import { credentialsIn, lockholm } from '../contenders/lockholm.ts';
import { cpuSeconds } from '../harness/cpu.ts';
import { type Measurement, measureTurn, spanOf } from '../harness/measure.ts';
import { s3Message, send, type Target, wireRequest } from '../harness/requests.ts';
import { logProgress } from '../harness/workbench.ts';
import { makeKey } from '../harness/workload.ts';
import type { Group, Subject, Trial } from './group.ts';

const COPY = 'copy-object';
const REKEY = 'rekey';
/** The server encrypts this many versions of a page at a time. */
const CONNECTIONS = 16;
const COPIED = 64;
const ENCRYPTION = 'x-amz-server-side-encryption';

const sizes = [
  { name: 'small', bytes: 4 * 1024, versions: 100_000 },
  { name: 'medium', bytes: 2 ** 20, versions: 512 },
] as const;
type Size = (typeof sizes)[number];

interface Server {
  readonly pid: number;
  readonly target: Target;
  readonly keys: readonly [string, string];
}

const under = (key: string) => ({ [ENCRYPTION]: 'aws:kms', [`${ENCRYPTION}-aws-kms-key-id`]: key });

/** Stores `count` objects under the first key, in a new bucket. */
async function fill({ target, keys }: Server, bucket: string, bytes: number, count: number): Promise<void> {
  logProgress(`${bucket}: storing ${count} objects`);
  (await send(target, s3Message('PUT', `/${bucket}`))).resume();
  const agent = new Agent({ keepAlive: true });
  const body = randomBytes(bytes);
  let next = 0;
  const work = async () => {
    while (next < count)
      (
        await send({ ...target, agent }, s3Message('PUT', `/${bucket}/${next++}`, under(keys[0])), body)
      ).resume();
  };
  await Promise.all(Array.from({ length: 4 * CONNECTIONS }, work));
  agent.destroy();
}

const copySubject = ({ pid, target, keys }: Server, bucket: string): Subject => ({
  name: COPY,
  async turn(seconds) {
    const requests = await Array.fromAsync({ length: COPIED }, async (_, index) => {
      const headers = { ...under(keys[1]), 'x-amz-copy-source': `/${bucket}/${index}` };
      const head = await wireRequest(target, s3Message('PUT', `/${bucket}/${index}`, headers));
      return { bytes: head.toString('base64') };
    });
    const plan = {
      ...spanOf(seconds),
      host: '127.0.0.1',
      port: target.port,
      connections: CONNECTIONS,
      requests,
    };
    return measureTurn('load.ts', plan, { server: pid });
  },
});

/** Each turn continues the pass of the previous one. The latencies are those of whole pages. */
function rekeySubject({ pid, target, keys }: Server, bucket: string): Subject {
  let passes = 1;
  let marker = '';
  async function nextPage(): Promise<number> {
    const path = `/${bucket}?rekey=&key-id=${keys[passes % 2]}&marker=${marker}`;
    const text = (await (await send(target, s3Message('POST', path))).toArray()).join('');
    if (/<Left>|<Error>/.test(text)) throw new Error(`the rekey failed: ${text.slice(0, 500)}`);
    marker = /<NextMarker>([\w-]+)</.exec(text)?.[1] ?? '';
    if (marker === '') passes += 1;
    return Number(/<Rekeyed>(\d+)</.exec(text)?.[1]);
  }
  async function turn(seconds: number): Promise<Measurement> {
    const cpuBefore = cpuSeconds(pid);
    const pageMs: number[] = [];
    let answers = 0;
    let elapsed = 0;
    while (elapsed < seconds) {
      const began = performance.now();
      answers += await nextPage();
      pageMs.push(performance.now() - began);
      elapsed += (performance.now() - began) / 1000;
    }
    const cpu = (cpuSeconds(pid) ?? 0) - (cpuBefore ?? 0);
    pageMs.sort((a, b) => a - b);
    const quantile = (share: number) => pageMs[Math.floor(share * (pageMs.length - 1))] ?? 0;
    return {
      seconds: elapsed,
      answers,
      errors: 0,
      firstError: '',
      p50Ms: quantile(0.5),
      p99Ms: quantile(0.99),
      maxMs: quantile(1),
      requestsPerSecond: answers / elapsed,
      requestsPerCpuSecond: cpu > 0 ? answers / cpu : undefined,
    };
  }
  return { name: REKEY, turn };
}

async function trialOf(server: Server, { name, bytes, versions }: Size): Promise<Trial> {
  await fill(server, `copy-${name}`, bytes, COPIED);
  await fill(server, `rekey-${name}`, bytes, versions);
  return {
    operation: 'RekeyObjects',
    connections: CONNECTIONS,
    payloadBytes: bytes,
    subjects: [copySubject(server, `copy-${name}`), rekeySubject(server, `rekey-${name}`)],
  };
}

export const rekey: Group = {
  name: REKEY,
  yardstick: COPY,
  contenders: [REKEY],
  ours: [REKEY],
  operations: ['RekeyObjects'],
  warmUpSeconds: 2,
  async prepare(bench) {
    const { port, pid, folder } = await bench.start(lockholm);
    const target = { port, credentials: credentialsIn(folder) };
    const server = { pid, target, keys: [await makeKey(target), await makeKey(target)] } as const;
    const wanted = sizes.filter(({ name }) => bench.options.sizes.includes(name));
    return Array.fromAsync(wanted, (size) => trialOf(server, size));
  },
};
