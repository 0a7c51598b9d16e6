/** The events on nodes. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client } from '../../../tools/cluster/client.ts';
import { type S3Call, s3Caller } from '../../s3/s3-raw.ts';
import { startHaproxy } from '../../support/haproxy.ts';
import { assertLinearizable } from '../../support/linearizability.ts';
import {
  alias,
  bucketName,
  objectKey,
  userName,
  versionedKey,
} from '../../support/linearizability-workloads.ts';
import { waitFor } from '../../support/polling.ts';
import { sql } from '../../support/postgres.ts';
import { postgresFolder } from '../../support/programs.ts';
import { runOnDisk, type Site, type SiteNode } from '../../tools/cluster/site.ts';
import { underLoad, untilProbe, untilReady } from './event.ts';

const others = ({ nodes }: Site, node: SiteNode) => nodes.filter((each) => each !== node);
const clientsOf = ({ clients, nodes }: Site, chosen: readonly SiteNode[]) =>
  clients.filter((_, i) => chosen.includes(nodes[i] as SiteNode));

/** The next leader is not awaited, since calls do not need one. */
export const killNode = underLoad<Site>(async (site, load) => {
  const node = await site.leader();
  node.signalApiProcess('SIGKILL');
  await node.server.kill();
  await load.progress(clientsOf(site, others(site, node)));
  await node.start();
});

/** The supervisor is frozen too, or it would restart the API process. */
export const freezeLeader = underLoad<Site>(async (site, load) => {
  const node = await site.leader();
  const signal = (name: NodeJS.Signals) => {
    process.kill(node.server.pid, name);
    node.signalApiProcess(name);
  };
  signal('SIGSTOP');
  try {
    await site.leader(others(site, node));
    await load.progress(clientsOf(site, others(site, node)));
  } finally {
    signal('SIGCONT');
  }
});

export const cutOffNode = underLoad<Site>(async (site, load) => {
  const node = await site.leader();
  node.link.cut();
  try {
    await untilProbe(node, '/readyz', 503);
    assert.equal(await node.probe('/livez'), 200);
    await load.progress(clientsOf(site, others(site, node)));
  } finally {
    node.link.repair();
  }
  await untilReady(site);
});

export const restartDatabase = underLoad<Site>(async (site) => {
  const node = await site.leader();
  const logged = node.server.logged().length;
  await site.primary().stop('immediate');
  try {
    node.signalApiProcess('SIGKILL');
    await waitFor('the API process waits', () =>
      node.server.logged().includes('waits for the database', logged),
    );
    assert.deepEqual([await node.probe('/livez'), await node.probe('/readyz')], [200, 503]);
  } finally {
    await site.primary().start();
  }
  await untilReady(site);
});

/** PostgreSQL ends if it cannot write its own log. */
export const fillDisk = underLoad<Site>(async (site, load) => {
  const { disk = '', nodes } = site;
  const logged = nodes.map(({ server }) => server.logged().length);
  const hasReported = (node: SiteNode, i: number) =>
    node.server.logged().includes('No space left', logged[i]);
  const hasEnded = () => sql(site.primary().url, 'SELECT').then(() => false, Boolean);
  try {
    await waitFor('calls fail for lack of space', async () => {
      await runOnDisk('cat /dev/zero >> filler || true', disk);
      return load.failed.length >= 20 && (nodes.some(hasReported) || (await hasEnded()));
    });
  } finally {
    await runOnDisk('rm filler', disk);
  }
  if (await hasEnded())
    await site
      .primary()
      .stop('immediate')
      .then(() => site.primary().start());
  await untilReady(site);
});

export const failOver = underLoad<Site>(async (site, load) => {
  const { url } = site.primary();
  const standby = await site.startStandby();
  await sql(url, "ALTER SYSTEM SET synchronous_standby_names = '*'");
  await sql(url, 'SELECT pg_reload_conf()');
  const synchronous = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'";
  await waitFor('the standby is synchronous', async () => (await sql(url, synchronous)).length > 0);
  await load.progress();
  await site.failOver(standby);
  await untilReady(site);
});

/** Runs `work` while the answer to every seventh write of each node is lost. */
async function whileLosingAnswers({ nodes }: Site, work: () => Promise<unknown>): Promise<void> {
  const before = nodes.map(({ link }) => link.lostAnswers);
  for (const { link } of nodes) link.loseEvery = 7;
  try {
    await work();
    await waitFor('each node has lost answers', () =>
      nodes.every(({ link }, i) => link.lostAnswers > (before[i] ?? 0)),
    );
  } finally {
    for (const { link } of nodes) link.loseEvery = 0;
  }
}

export const loseAnswers = underLoad<Site>(async (site, load) => {
  await whileLosingAnswers(site, () => load.progress().then(() => load.progress()));
  // Changes of one key's grants compete with each other, with or without this fault.
  const failed = load.failed.filter((error) => !error.includes('Throttling'));
  assert.deepEqual(failed, []);
});

export const moveClock = underLoad<Site>(async (site, load) => {
  const node = await site.leader();
  for (const status of [503, 200, 503, 200]) {
    node.signalApiProcess('SIGUSR2');
    await untilProbe(node, '/readyz', status);
  }
  await load.progress();
});

export const rebootEverything = underLoad<Site>(async (site) => {
  await Promise.all(site.nodes.map((node) => node.stop()));
  await site.primary().stop();
  const starts = Promise.allSettled(site.nodes.map((node) => node.start()));
  try {
    for (const node of site.nodes) {
      await untilProbe(node, '/livez', 200);
      assert.equal(await node.probe('/readyz'), 503);
    }
  } finally {
    await site.primary().start();
  }
  for (const start of await starts) if (start.status === 'rejected') throw start.reason;
});

export const dumpDatabase = underLoad<Site>((site) =>
  promisify(execFile)(join(postgresFolder(), 'pg_dump'), [
    '-f',
    join(site.folder, 'dump'),
    site.primary().url,
  ]),
);

export async function assertLinearizableCalls(site: Site, rounds: number): Promise<void> {
  const callers = site.nodes.map(({ server }): S3Call => {
    const call = s3Caller(server);
    return (method, path, options) => call(method, path, { ...options, credentials: site.credentials });
  });
  const [first] = callers as [S3Call];
  await whileLosingAnswers(site, async () =>
    Promise.all([
      assertLinearizable(await objectKey(first), callers, rounds),
      assertLinearizable(await versionedKey(first), callers, rounds),
      assertLinearizable(bucketName(), callers, rounds),
      assertLinearizable(await alias(first), callers, rounds),
      assertLinearizable(userName(), callers, rounds),
    ]),
  );
}

/**
 * Restarts each node in turn, behind HAProxy with the shipped configuration. No call of a stock SDK
 * may fail.
 */
export async function restartBehindHaproxy(site: Site) {
  await using haproxy = startHaproxy({ ...site, port: site.sparePort, databases: [] });
  const endpoint = `http://127.0.0.1:${site.sparePort}`;
  await waitFor('HAProxy listens', () =>
    fetch(`${endpoint}/healthz`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  const clients = [1, 2].map(() => new Client(endpoint, site.credentials, 3));
  const result = await site.checker.run(clients, async () => {
    for (const [i, node] of site.nodes.entries()) {
      const from = haproxy.logged().length;
      await node.stop();
      await waitFor('HAProxy marks the node down', () =>
        haproxy.logged().includes(`answering/node${i + 1} is DOWN`, from),
      );
      await node.start();
      await waitFor('HAProxy marks the node up', () =>
        haproxy.logged().includes(`answering/node${i + 1} is UP`, from),
      );
    }
  });
  assert.deepEqual(result.failed, []);
  return result;
}
