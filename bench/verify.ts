/**
 * Measures the tree over a journal of Encrypt-sized entries: what it costs the server, and
 * `lockholm audit verify`. Usage: npm run bench -- verify [ENTRIES]. Fails if a million entries need 30 s, or
 * if the command needs 300 MiB.
 */

import { spawnSync } from 'node:child_process';
import { HistoryFile } from '../src/audit-tree/history/history-file.ts';
import { bundlesInFolder } from '../src/audit-tree/tree/bundle-store.ts';
import { Leaves } from '../src/audit-tree/tree/leaves.ts';
import { readRecord } from '../src/audit-tree/tree/stored-tree.ts';
import { Tiles } from '../src/audit-tree/tree/tiles.ts';
import { ServerTree } from '../src/audit-tree/tree/tree.ts';
import { NO_PROXIES } from '../src/base/net/proxy.ts';
import { lockholmEvent } from '../src/platform/audit/lockholm-event.ts';
import { engineAuthenticator } from '../src/platform/database/engine-authenticator.ts';
import { openRows } from '../src/platform/database/rows.ts';
import { ACCOUNT, REGION, startSingleNode } from '../test/operator/node.ts';
import { lockholmMain } from '../test/support/environment.ts';

const BATCH = 2000;
const PUBLISH_EVERY = 25;
const batches = Math.ceil(Number(process.argv[2] ?? 1_000_000) / BATCH);
const entries = batches * BATCH;
const single = await startSingleNode();
const { data, parts, rows, store, journal } = single.node;
const { engine } = single.engines;
const leaves = new Leaves(journal);
const treeRows = await openRows(store, engineAuthenticator(engine), { cacheRows: 1 });
const tiles = new Tiles({ rows: treeRows, store: bundlesInFolder(data), leaves, log: console });
const tree = new ServerTree({
  ...parts,
  leaves,
  tiles,
  rows,
  treeRows,
  engine,
  proxies: NO_PROXIES,
  historyFile: new HistoryFile(data),
  witnesses: () => [],
  report: console.error,
});

const cpuMicroseconds = (): number => process.cpuUsage().user + process.cpuUsage().system;
let treeCpu = 0;
const resources = [`arn:aws:kms:${REGION}:${ACCOUNT}:key/${crypto.randomUUID()}`];
const event = () =>
  parts.encodeEvent({
    ...lockholmEvent('Encrypt', { account: ACCOUNT, region: REGION }, Date.now(), {
      padding: 'x'.repeat(400),
    }),
    type: 'AwsApiCall',
    resources,
    uses: resources.map((keyArn) => ({
      keyArn,
      materialId: 'a'.repeat(64),
      session: 'b'.repeat(32),
      counter: 1,
    })),
  });

try {
  for (let batch = 1; batch <= batches; batch += 1) {
    await Promise.all(Array.from({ length: BATCH }, () => journal.append(event())));
    if (batch % PUBLISH_EVERY !== 0 && batch < batches) continue;
    treeCpu -= cpuMicroseconds();
    await tree.publish(0);
    const head = await readRecord(treeRows);
    if (head !== undefined) await tiles.shrinkRows(head);
    treeCpu += cpuMicroseconds();
  }
  console.log(
    `the tree costs the API process ${(treeCpu / entries).toFixed(1)} microseconds of CPU for each entry`,
  );
  const usage =
    'data:text/javascript,process.on("exit", () => console.log(JSON.stringify(process.resourceUsage())))';
  const command = ['audit', 'verify', '--quiet', '--data', data, '--state', single.path('saved')];
  const started = performance.now();
  const { status, stdout } = spawnSync(process.execPath, ['--import', usage, lockholmMain, ...command], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const seconds = (performance.now() - started) / 1000;
  const { maxRSS, userCPUTime, systemCPUTime }: NodeJS.ResourceUsage = JSON.parse(String(stdout));
  const mib = maxRSS / 1024;
  const cpu = (userCPUTime + systemCPUTime) / 1e6;
  console.log(
    `verifying ${entries} entries took ${seconds.toFixed(1)} s, ${cpu.toFixed(1)} s of CPU and ${mib.toFixed(0)} MiB`,
  );
  if (status !== 0 || mib >= 300 || seconds >= 30 * Math.max(1, entries / 1e6)) process.exitCode = 1;
} finally {
  await single.stop();
}
