/**
 * The only list of the subsystems that are not AWS services. A subsystem is a part of the API process that
 * declares its own database tables, jobs, operator operations and health problems.
 */

import { logSubsystem } from '@lockholm/audit-tree';
import { backupSubsystem } from '@lockholm/backup';
import type { Table, Tables } from '@lockholm/platform/database/table';
import type { RunningSubsystem } from '@lockholm/platform/service/subsystem';
import { scrubSubsystem } from '@lockholm/scrub';
import { sealSubsystem } from '@lockholm/seal-rotation';
import { services } from '@lockholm/service-registry';
import { operatorSubsystem } from './index.ts';
import { listProblems } from './monitoring/monitor.ts';
import { ordersSubsystem } from './orders/index.ts';

export const subsystems = {
  seal: sealSubsystem,
  log: logSubsystem,
  backup: backupSubsystem,
  scrub: scrubSubsystem,
  orders: ordersSubsystem,
};

/** The running state of each subsystem, by name. */
export type StartedSubsystems = {
  readonly [Name in keyof typeof subsystems]: Parameters<(typeof subsystems)[Name]['jobs']>[0];
};

export const withDefinitions = (started: StartedSubsystems): readonly RunningSubsystem[] =>
  Object.entries(subsystems).map(([name, definition]) => ({
    definition,
    started: started[name as keyof StartedSubsystems],
  }));

/** The tables that belong to no service. */
export const serverTables: readonly Table<object>[] = [
  operatorSubsystem,
  ...Object.values(subsystems),
].flatMap<Table<object>>(({ tables }) => tables);

export const allTables: readonly Table<object>[] = [
  ...serverTables,
  ...services.flatMap(({ tables }) => tables),
];

const byName = new Map(allTables.map((table) => [table.name, table]));

export const tables: Tables = {
  allTables,
  tableNamed(name) {
    const table = byName.get(name);
    if (table === undefined) throw new RangeError(`table ${name} is not in the tables of any subsystem`);
    return table;
  },
};

/** Every kind of problem that a server can report, in the order in which they are reported. */
export const allProblems = listProblems([...services, operatorSubsystem, ...Object.values(subsystems)]);
