/** `npm run cluster -- --drill`: kills the leader under load, and checks every call that was acknowledged. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Checker, findLeader, until } from './checker.ts';
import { Client } from './client.ts';
import { type Cluster, NODES } from './cluster.ts';

/** The kernel assigns each connection to a node, so several clients are needed to reach all. */
const CLIENTS = 6;
/** The default of the AWS SDKs. */
const ATTEMPTS = 3;

/** Prints the result. Resolves with the exit code, which is 1 if anything was lost or wrong. */
export async function drill({ server, credentials }: Cluster): Promise<number> {
  const folders = Array.from({ length: NODES }, (_, i) =>
    i === 0 ? server.data : join(server.data, 'nodes', `${i + 1}`),
  );
  const clients = Array.from({ length: CLIENTS }, () => new Client(server.endpoint, credentials, ATTEMPTS));
  const checker = await Checker.create(new Client(server.endpoint, credentials, ATTEMPTS), server.data);
  console.log(
    '\nCreating and disabling keys, encrypting, granting and revoking permissions, overwriting objects',
  );
  const result = await checker.run(clients, async () => {
    const leader = await until('a node leads', () => findLeader(folders));
    const killed = performance.now();
    process.kill(Number(readFileSync(join(leader, 'api-lock.pid'), 'utf8')), 'SIGKILL');
    console.log(`Killed node ${folders.indexOf(leader) + 1}, the leader, with SIGKILL`);
    const next = await until('a node has taken over', () => findLeader(folders));
    const seconds = ((performance.now() - killed) / 1000).toFixed(1);
    console.log(`Node ${folders.indexOf(next) + 1} leads after ${seconds} s`);
  });
  const { acknowledged, failed, checks, lost, stale, misrecorded } = result;
  const rows = [
    ['acknowledged', acknowledged, 'calls'],
    ['failed', failed.length, "calls, after the SDK's retries"],
    ['checked', checks, 'answers against what was acknowledged before'],
    ['lost', lost.length, 'keys, ciphertexts, revocations or objects'],
    ['stale', stale.length, 'answers, such as a revoked right that was honoured'],
    ['misrecorded', misrecorded.length, 'acknowledged calls that are not in the log exactly once'],
  ] as const;
  console.log();
  for (const [name, count, what] of rows)
    console.log(`${name.padEnd(12)} ${`${count}`.padStart(6)}  ${what}`);
  const wrong = [...lost, ...stale, ...misrecorded];
  for (const line of wrong.slice(0, 20)) console.error(line);
  return wrong.length === 0 ? 0 : 1;
}
