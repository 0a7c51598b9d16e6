/**
 * Describes a high-availability cluster for the custody report: the hosts of its nodes, and its PostgreSQL
 * database, which keeps deleted rows for some time.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { DATABASE } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { Declared, KnownBackup, Machine, NodeHost } from '../../sources/index.ts';

/**
 * Returns the machine with duplicate node hosts removed, because a cluster may have had thousands. Hosts give
 * the same answers if they have the same user and seal, and the operator's declarations (statements about
 * people and machines) name neither host.
 */
export function withDistinctNodes(machine: Machine, declared: readonly Declared[]): Machine {
  const { nodes } = machine;
  if (nodes === undefined) return machine;
  const named = new Set(declared.map(({ about }) => about.host));
  const keyOf = ({ host, user, seal }: NodeHost) => JSON.stringify([named.has(host) && host, user, seal]);
  // Sort this machine last. The map keeps the last of several equivalent hosts, and this machine is in the
  // report anyway.
  const isOwn = ({ host }: NodeHost) => Number(host === machine.host);
  const distinct = (all: readonly NodeHost[]) => [
    ...new Map(all.toSorted((a, b) => isOwn(a) - isOwn(b)).map((each) => [keyOf(each), each])).values(),
  ];
  return { ...machine, nodes: { ...nodes, present: distinct(nodes.present), ever: distinct(nodes.ever) } };
}

/** Returns the present name of a machine that a declaration names, which differs after a rename. */
export const presentName = (machine: Pick<Machine, 'host' | 'earlierNames'>, host: string): string =>
  machine.earlierNames?.includes(host) ? machine.host : host;

/** Returns this machine, followed by a copy of its description for each node's host. */
export const machinesOf = (machine: Machine): readonly Machine[] => [
  machine,
  ...(machine.nodes?.present ?? []).map(({ host, user, seal }) => ({ ...machine, host, user, seal })),
];

/**
 * Describes the database as a backup that is never complete, because deleted rows stay in PostgreSQL's files,
 * log, replicas and backups. Its history goes back to the first node, unless the operator has declared a
 * retention period.
 */
export function databaseHistory(
  { nodes }: Machine,
  people: People,
  domainKeys: readonly number[],
  now: number,
): readonly KnownBackup[] {
  if (nodes === undefined) return [];
  const declared = people.each('retention').map((each) => each.days);
  const days = declared.length === 0 ? undefined : Math.max(...declared);
  return [
    {
      id: DATABASE,
      path: 'PostgreSQL, with its log, replicas and backups',
      kind: 'database',
      where: 'database',
      created: Math.max(nodes.since, now - (days ?? Infinity) * DAY_MS),
      completed: undefined,
      deleted: undefined,
      domainKeys,
      ...(days !== undefined && { days }),
    },
  ];
}
