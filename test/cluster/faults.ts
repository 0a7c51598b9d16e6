/** The faults. Each waits until it has had its effect, and then repairs the site. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Load, until } from '../../tools/cluster/checker.ts';
import { Client } from '../../tools/cluster/client.ts';
import { sql } from '../support/postgres.ts';
import { runOnDisk, type Site, type SiteNode } from './site.ts';

export type Fault = (site: Site, load: Load) => Promise<void>;

const others = ({ nodes }: Site, node: SiteNode) => nodes.filter((each) => each !== node);
const clientsOf = ({ clients, nodes }: Site, chosen: readonly SiteNode[]) =>
  clients.filter((_, i) => chosen.includes(nodes[i] as SiteNode));
const untilProbe = (node: SiteNode, path: string, status: number) =>
  until(`${path} answers ${status}`, async () => (await node.probe(path)) === status);
const untilReady = ({ nodes }: Site) => Promise.all(nodes.map((node) => untilProbe(node, '/readyz', 200)));

/** The next leader is not awaited, since calls do not need one. */
const killNode: Fault = async (site, load) => {
  const node = await site.leader();
  node.signalFront('SIGKILL');
  await node.server.kill();
  await load.progress(clientsOf(site, others(site, node)));
  await node.start();
};

/** The supervisor is frozen too, or it would restart the front. */
const freezeLeader: Fault = async (site, load) => {
  const node = await site.leader();
  const signal = (name: NodeJS.Signals) => {
    process.kill(node.server.pid, name);
    node.signalFront(name);
  };
  signal('SIGSTOP');
  try {
    await site.leader(others(site, node));
    await load.progress(clientsOf(site, others(site, node)));
  } finally {
    signal('SIGCONT');
  }
};

const cutOffNode: Fault = async (site, load) => {
  const node = await site.leader();
  node.link.cut();
  try {
    await untilProbe(node, '/readyz', 503);
    assert.equal(await node.probe('/livez'), 200);
    await load.progress(clientsOf(site, others(site, node)));
  } finally {
    node.link.mend();
  }
  await untilReady(site);
};

const restartDatabase: Fault = async (site) => {
  const node = await site.leader();
  const logged = node.server.logged().length;
  await site.primary().stop('immediate');
  try {
    node.signalFront('SIGKILL');
    await until('the front waits', () => node.server.logged().includes('waits for the database', logged));
    assert.deepEqual([await node.probe('/livez'), await node.probe('/readyz')], [200, 503]);
  } finally {
    await site.primary().start();
  }
  await untilReady(site);
};

/** PostgreSQL ends if it cannot write its own log. */
const fillDisk: Fault = async (site, load) => {
  const { disk = '', nodes } = site;
  const logged = nodes.map(({ server }) => server.logged().length);
  const hasReported = (node: SiteNode, i: number) =>
    node.server.logged().includes('No space left', logged[i]);
  const hasEnded = () => sql(site.primary().url, 'SELECT').then(() => false, Boolean);
  try {
    await until('calls fail for lack of space', async () => {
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
};

const failOver: Fault = async (site, load) => {
  const { url } = site.primary();
  const standby = await site.startStandby();
  await sql(url, "ALTER SYSTEM SET synchronous_standby_names = '*'");
  await sql(url, 'SELECT pg_reload_conf()');
  const synchronous = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'";
  await until('the standby is synchronous', async () => (await sql(url, synchronous)).length > 0);
  await load.progress();
  await site.failOver(standby);
  await untilReady(site);
};

/** Runs `work` while the answer to every seventh write of each node is lost. */
export async function whileLosingAnswers({ nodes }: Site, work: () => Promise<unknown>): Promise<void> {
  const before = nodes.map(({ link }) => link.lostAnswers);
  for (const { link } of nodes) link.loseEvery = 7;
  try {
    await work();
    await until('each node has lost answers', () =>
      nodes.every(({ link }, i) => link.lostAnswers > (before[i] ?? 0)),
    );
  } finally {
    for (const { link } of nodes) link.loseEvery = 0;
  }
}

const loseAnswers: Fault = async (site, load) => {
  await whileLosingAnswers(site, () => load.progress().then(() => load.progress()));
  // Changes of one key's grants compete with each other, with or without this fault.
  const failed = load.failed.filter((error) => !error.includes('Throttling'));
  assert.deepEqual(failed, []);
};

const moveClock: Fault = async (site, load) => {
  const node = await site.leader();
  for (const status of [503, 200, 503, 200]) {
    node.signalFront('SIGUSR2');
    await untilProbe(node, '/readyz', status);
  }
  await load.progress();
};

export const faults: Readonly<Record<string, Fault>> = {
  'the answers to commits are lost': loseAnswers,
  'the leader is frozen and thawed': freezeLeader,
  "the leader's clock jumps two days ahead, then behind": moveClock,
  'the leader is cut off from the database': cutOffNode,
  'the database is full': fillDisk,
  'the database fails over to a synchronous standby': failOver,
  'the database crashes, and a front restarts meanwhile': restartDatabase,
  'a node is killed': killNode,
};

export const needsDisk = (fault: Fault): boolean => fault === fillDisk;

/** Restarts each node in turn, behind HAProxy with the configuration of the documents. The SDKs have their defaults. */
export async function restartBehindHaproxy(site: Site) {
  const page = readFileSync(join(import.meta.dirname, '../../docs/operate/several-nodes.md'), 'utf8');
  const config = site.nodes.reduce(
    (text, { port, adminPort }, i) =>
      text.replace(`10.0.0.${i + 1}:4566 check port 9566`, `127.0.0.1:${port} check port ${adminPort}`),
    (page.split('```haproxy\n')[1]?.split('```')[0] ?? '').replace(
      'bind :4566',
      `bind 127.0.0.1:${site.sparePort}`,
    ),
  );
  const file = join(site.folder, 'haproxy.cfg');
  writeFileSync(file, `global\n  maxconn 500\n  nbthread 1\n${config}`);
  const haproxy = spawn('/usr/sbin/haproxy', ['-db', '-f', file], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  haproxy.stderr.on('data', (chunk) => {
    log += chunk;
  });
  try {
    const endpoint = `http://127.0.0.1:${site.sparePort}`;
    await until('HAProxy listens', () =>
      fetch(`${endpoint}/healthz`).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    const clients = [1, 2].map(() => new Client(endpoint, site.credentials, 3));
    return await site.checker.run(clients, async () => {
      for (const [i, node] of site.nodes.entries()) {
        const from = log.length;
        await node.stop();
        await until('HAProxy marks the node down', () => log.includes(`node${i + 1} is DOWN`, from));
        await node.start();
        await until('HAProxy marks the node up', () => log.includes(`node${i + 1} is UP`, from));
      }
    });
  } finally {
    if (haproxy.kill()) await once(haproxy, 'exit');
  }
}
