/** The faults of the table in docs/operate/failover.md. Each resolves when the site is whole again. */
import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../../../../tools/cluster/checker.ts';
import { type Ledger, untilRecovered } from '../../../server/backup/recover/site.ts';
import type { SiteServer } from '../../../tools/cluster/site.ts';
import type { Member } from './patroni.ts';
import type { Site } from './site.ts';

interface Fault {
  readonly cause: (site: Site, ledger: Ledger) => Promise<unknown>;
  /** The database loses writes. The fronts then restart, so calls fail, and the log has a gap. */
  readonly losesWrites?: true;
}

/** Runs `work`, and waits until HAProxy has the node back. */
async function untilBack({ haproxy, nodes }: Site, node: SiteServer, work: () => Promise<void>) {
  const from = haproxy.logged().length;
  await work();
  const line = `answering/node${nodes.indexOf(node) + 1} is UP`;
  await until('HAProxy marks the node up', () => haproxy.logged().includes(line, from));
}

async function rejoin(member: Member): Promise<void> {
  member.start();
  await until('the member is the synchronous standby', () => member.is('sync'));
}

/** Resolves when another node has taken the lead since the logs had these sizes. */
async function untilReplaced({ nodes }: Site, node: SiteServer, from: readonly number[]): Promise<void> {
  await until('another node leads', () =>
    nodes.some((each, i) => each !== node && each.server.logged().includes('this node leads', from[i])),
  );
}

const logSizes = ({ nodes }: Site) => nodes.map(({ server }) => server.logged().length);

export const faults: Readonly<Record<string, Fault>> = {
  'A switchover': {
    async cause({ find }) {
      const [primary, standby] = [await find('primary'), await find('sync')];
      await primary.call('POST', 'switchover', { leader: primary.name, candidate: standby.name });
      await until('the roles are swapped', async () => (await standby.is('primary')) && primary.is('sync'));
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
  'The only standby is killed': {
    async cause({ find }, ledger) {
      const standby = await find('sync');
      await standby.kill();
      await ledger.grows(2);
      await rejoin(standby);
    },
  },
  'The leading node is killed': {
    async cause(site, ledger) {
      const [node, from] = [await site.leader(), logSizes(site)];
      await untilBack(site, node, async () => {
        node.signalFront('SIGKILL');
        await node.server.kill();
        await untilReplaced(site, node, from);
        await ledger.grows(2);
        await node.start();
      });
    },
  },
  'The leading node freezes': {
    async cause(site, ledger) {
      const [node, from] = [await site.leader(), logSizes(site)];
      const signal = (name: NodeJS.Signals) => {
        process.kill(node.server.pid, name);
        node.signalFront(name);
      };
      await untilBack(site, node, async () => {
        signal('SIGSTOP');
        await untilReplaced(site, node, from)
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
  'The primary is killed, and an asynchronous standby lacks 2 s of writes': {
    losesWrites: true,
    async cause({ find, nodes }, ledger) {
      const [primary, standby] = [await find('primary'), await find('sync')];
      await primary.call('PATCH', 'config', { synchronous_mode: false, maximum_lag_on_failover: 2 ** 30 });
      await until('the standby is asynchronous', () => standby.is('async'));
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
