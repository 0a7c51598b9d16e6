/**
 * The faults of the table in docs/deployment/postgresql-failover.md. Each resolves when the site is whole
 * again.
 *
 * All parts run on loopback, so a machine falls silent by having its processes stopped. Its peers then get
 * no answer and no error, as when its cable is pulled. That is the harder case of the two: its kernel still
 * accepts connections and acknowledges packets, so no timeout of TCP helps them.
 */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { inspect } from 'node:util';
import { callOperator } from '../../../../src/cli/client/operator-client.ts';
import { type Ledger, untilRecovered } from '../../../recovery/site.ts';
import { waitFor } from '../../../support/polling.ts';
import { sql } from '../../../support/postgres.ts';
import { processesOf, stateOf } from '../../../support/processes.ts';
import type { SiteServer } from '../../../tools/cluster/site.ts';
import type { Member } from './patroni.ts';
import type { Site } from './site.ts';

export interface Fault {
  /** It passes what it has measured itself to `report`. */
  readonly cause: (site: Site, ledger: Ledger, report: (remark: string) => void) => Promise<void>;
  /** The database loses writes. The API processes then restart, so calls fail, and the log has a gap. */
  readonly losesWrites?: true;
  /** It lasts longer than `store-wait`, so calls fail. Only the soak has the time for it. */
  readonly isOutage?: true;
}

/** Patroni reads its settings at least once in this time. */
const LOOP_MS = 4000;
const STALL_MS = 120_000;
/** A node has ten connections. As many again may be sessions that it has given up, and that are ending. */
const MAX_SESSIONS_PER_NODE = 20;
const SESSIONS = `SELECT pid, state, state_change, wait_event, backend_xid::text,
  pg_blocking_pids(pid)::text AS blockers, left(query, 100) AS query
  FROM pg_stat_activity WHERE application_name = 'lockholm'`;

/** Runs `work`, and waits until HAProxy has the node back. */
async function untilBack({ haproxy, nodes }: Site, node: SiteServer, work: () => Promise<void>) {
  const from = haproxy.logged().length;
  await work();
  const line = `answering/node${nodes.indexOf(node) + 1} is UP`;
  await waitFor('HAProxy marks the node up', () => haproxy.logged().includes(line, from));
}

async function rejoin(member: Member): Promise<void> {
  member.start();
  await waitFor('the member is the synchronous standby', () => member.is('sync'));
}

/**
 * Waits until another node has taken the lead since the logs had these sizes, and returns a remark with the
 * time that this took. A rejection includes the nodes' process states, heartbeats, logs and database
 * sessions, because they are gone when the test ends.
 */
async function untilReplaced(
  { nodes, url }: Site,
  node: SiteServer,
  from: readonly number[],
): Promise<string> {
  const began = performance.now();
  const logs = () => nodes.map(({ server }, i) => server.logged().slice(from[i]));
  try {
    const anotherLeads = () => logs().some((log, i) => nodes[i] !== node && log.includes('this node leads'));
    // The time is reported in tenths of a second.
    await waitFor('another node leads', anotherLeads, { pauseMs: 100 });
    return `takeover ${((performance.now() - began) / 1000).toFixed(1)} s`;
  } catch (cause) {
    const { data } = nodes.find((each) => each !== node) ?? assert.fail();
    const evidence = {
      formerLeader: nodes.indexOf(node),
      // A frozen process has the state T. A process in another state may still be sending heartbeats.
      apiProcesses: nodes.map(({ server }) =>
        processesOf(server.pid, 'server/api-process/main').map(stateOf),
      ),
      time: new Date(),
      heartbeats: await callOperator(data, 'GetStatus', {}).then(({ Nodes }) => Nodes, String),
      // A node does not lead again until the work of its last term has stopped.
      terms: nodes.map(({ server }) => server.logged().match(/^.*this node (?:no longer )?leads.*/gm)),
      logs: logs(),
      sessions: await sql(url, SESSIONS).catch(String),
    };
    throw new Error(`The leader was not replaced: ${inspect(evidence)}`, { cause });
  }
}

/** Loses a database without closing its connections, until calls are answered without it. */
async function silence(member: Member, ledger: Ledger): Promise<void> {
  member.freeze();
  await ledger.grows(2);
  await member.kill();
  await rejoin(member);
}

async function isReported({ nodes }: Site, kind: string): Promise<boolean> {
  const states = await Promise.all(nodes.map(({ data }) => callOperator(data, 'GetStatus', {})));
  return states.some(({ Problems }) => Problems.some(({ Kind }) => Kind === kind));
}

const logSizes = ({ nodes }: Site) => nodes.map(({ server }) => server.logged().length);

export const faults: Readonly<Record<string, Fault>> = {
  'A switchover': {
    async cause({ find }) {
      const [primary, standby] = [await find('primary'), await find('sync')];
      await primary.call('POST', 'switchover', { leader: primary.name, candidate: standby.name });
      await waitFor('the roles are swapped', async () => (await standby.is('primary')) && primary.is('sync'));
    },
  },
  'The primary is killed': {
    async cause({ find }, ledger) {
      const primary = await find('primary');
      await primary.kill();
      await find('primary');
      await ledger.grows(2);
      await rejoin(primary);
    },
  },
  'The primary falls silent': {
    cause: async ({ find }, ledger) => silence(await find('primary'), ledger),
  },
  'Both databases are killed, and started 15 s later': {
    async cause({ find, members }) {
      await Promise.all(members.map((member) => member.kill()));
      await delay(15_000);
      for (const member of members) member.start();
      await find('primary');
      await find('sync');
    },
  },
  'The only standby is killed': {
    async cause({ find }, ledger) {
      const standby = await find('sync');
      await standby.kill();
      await ledger.grows(2);
      await rejoin(standby);
    },
  },
  'The only standby falls silent': {
    cause: async ({ find }, ledger) => silence(await find('sync'), ledger),
  },
  'The leading node is killed': {
    async cause(site, ledger, report) {
      const from = logSizes(site);
      const node = await site.leader();
      await untilBack(site, node, async () => {
        node.signalApiProcess('SIGKILL');
        await node.server.kill();
        report(await untilReplaced(site, node, from));
        await ledger.grows(2);
        await node.start();
      });
    },
  },
  'The leading node freezes': {
    async cause(site, ledger, report) {
      const from = logSizes(site);
      const node = await site.leader();
      const signal = (name: NodeJS.Signals) => {
        process.kill(node.server.pid, name);
        node.signalApiProcess(name);
      };
      await untilBack(site, node, async () => {
        signal('SIGSTOP');
        await untilReplaced(site, node, from)
          .then(report)
          .then(() => ledger.grows(2))
          .finally(() => signal('SIGCONT'));
      });
    },
  },
  'The nodes restart in turn': {
    async cause(site) {
      for (const node of site.nodes) await untilBack(site, node, () => node.stop().then(() => node.start()));
    },
  },
  'The backup’s bucket takes 2 s for each request': {
    async cause(site) {
      site.backupProxy.choose = () => 'slow';
      await waitFor('the slow backup is reported', () => isReported(site, 'BackupSlow')).finally(() => {
        site.backupProxy.choose = () => undefined;
      });
      await waitFor('the backup has caught up', async () => !(await isReported(site, 'BackupSlow')));
    },
  },
  'Commits stall for two minutes': {
    isOutage: true,
    async cause({ find, nodes, url }, _, report) {
      const [primary, standby] = [await find('primary'), await find('sync')];
      await primary.call('PATCH', 'config', { synchronous_mode_strict: true });
      await delay(LOOP_MS);
      await standby.kill();
      let most = 0;
      for (const end = performance.now() + STALL_MS; performance.now() < end; await delay(1000))
        most = Math.max(most, (await sql(url, SESSIONS)).length);
      await primary.call('PATCH', 'config', { synchronous_mode_strict: false });
      await rejoin(standby);
      assert(most <= nodes.length * MAX_SESSIONS_PER_NODE, `The nodes had ${most} sessions.`);
      report(`the nodes had at most ${most} sessions`);
    },
  },
  'The primary is killed, and an asynchronous standby lacks 2 s of writes': {
    losesWrites: true,
    async cause({ find, nodes }, ledger) {
      const [primary, standby] = [await find('primary'), await find('sync')];
      await primary.call('PATCH', 'config', { synchronous_mode: false, maximum_lag_on_failover: 2 ** 30 });
      await waitFor('the standby is asynchronous', () => standby.is('async'));
      await ledger.grows(2);
      primary.signalPostgres('SIGSTOP', 'walsender');
      await delay(2000);
      await primary.kill();
      const killed = Date.now();
      await untilRecovered(
        nodes.map(({ data, server }) => ({ data, logged: server.logged })),
        killed,
      );
      await ledger.grows(2);
      await standby.call('PATCH', 'config', { synchronous_mode: true });
      await rejoin(primary);
    },
  },
};
