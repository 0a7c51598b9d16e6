/**
 * Chooses the machine for a new HSM, and explains why an existing HSM's machine is unreachable. The machine
 * is chosen by account and availability zone, and an HSM never moves to another machine. A "host" is the
 * process that runs the HSMs of one machine. In a `HostClient`, `machine` is the machine's name (undefined
 * for the server's own), and `machineId` is known only while the host is connected.
 */
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { HostClient } from '@lockholm/keys/hsm-host/client';
import type { HsmHosts, Location } from '@lockholm/keys/hsm-host/hosts';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { CloudHsm } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { putBackup, remoteCopiesOf } from '../model/backup.ts';
import { requireBackup } from '../model/backup-lookup.ts';
import { type ClusterRecord, type HsmRecord, locationOf, machinesOf, withMachine } from '../model/cluster.ts';
import { isTenantMachine, tenantMachineTable } from '../model/machine.ts';

const NO_HOST =
  'This server has no machine for HSMs. Its operator adds one with lockholm init --as hsm-host: ' +
  'docs/deployment/hosts.md. Or add your own: docs/kms/on-premises-hsms.md.';
/**
 * The most machines that a cluster can ever use. A host reports its own id, so a hostile host could otherwise
 * grow the list without limit.
 */
const MAX_MACHINES = 64;

const notReached = ({ problem, machine }: HostClient): string =>
  problem ?? `The HSM machine ${machine} cannot be reached yet.`;

/** Returns the host of an HSM. If that host is not connected, the host for the HSM's zone is assumed. */
export function presumedHost(
  cluster: ClusterRecord,
  hsm: HsmRecord,
  hosts: HsmHosts,
): HostClient | undefined {
  const ofZone = hosts.forZone(cluster.account, hsm.zone);
  const isUnidentified = ofZone?.machine !== undefined && ofZone.machineId === undefined;
  return hosts.find(locationOf(cluster, hsm)) ?? (isUnidentified ? ofZone : undefined);
}

/** Returns why an HSM is unreachable, or undefined if it is reachable. */
export function machineProblem(cluster: ClusterRecord, hsm: HsmRecord, hosts: HsmHosts): string | undefined {
  const location = locationOf(cluster, hsm);
  if (hosts.find(location) !== undefined) return undefined;
  const usable = hosts.usableBy(cluster.account);
  if (isTenantMachine(location.machine)) {
    const own = usable.find(({ options }) => options.added?.id === location.machine);
    return own
      ? notReached(own)
      : 'Its machine was removed. To add it again, run there: lockholm init --as tenant-hsm-host';
  }
  const names = usable.map(({ machine }) => machine).join(', ');
  if (location.machine === undefined)
    return usable.length === 0
      ? NO_HOST
      : `It is on the server's own machine, whose HSMs do not run while the settings name ${names} as exclusive.`;
  if (usable.length === 0)
    return 'It is on another machine: the operator adds that with lockholm machine add.';
  const presumed =
    presumedHost(cluster, hsm, hosts) ?? usable.find(({ machineId }) => machineId === undefined);
  return presumed === undefined
    ? `It is not on ${names}, which the settings name, or it is in a different folder there.`
    : notReached(presumed);
}

/** Throws HsmError `unavailable` unless the HSM can be reached, so that a job is retried. */
export function requireReachable(cluster: ClusterRecord, hsm: HsmRecord, hosts: HsmHosts): void {
  const problem = machineProblem(cluster, hsm, hosts);
  if (problem !== undefined) throw new HsmError('unavailable', problem);
  hosts.follow(hsm.id, locationOf(cluster, hsm));
}

/** Throws CloudHsmInvalidRequestException if the account has no machine for HSMs. */
export function requireAnyHost(account: string, hosts: HsmHosts): void {
  if (hosts.local === undefined && hosts.usableBy(account).length === 0) throw invalidRequest(NO_HOST);
}

export interface Placement {
  /** The cluster with the machine in its history, where the custody report finds it. */
  readonly placed: ClusterRecord;
  /** The id of the machine, or undefined for the server's own. */
  readonly machine: string | undefined;
  readonly host: HostClient;
  /**
   * Rewrites the row of a tenant's machine, so that this commit conflicts with a concurrent removal of the
   * machine.
   */
  readonly change: RowsChange;
}

/**
 * Chooses the machine of a new HSM. `isFirst` means that no earlier HSM of the cluster had keys. Throws
 * CloudHsmInvalidRequestException if there is no suitable machine, or if it is not connected.
 */
export async function placeHsm(
  cluster: ClusterRecord,
  zone: string,
  isFirst: boolean,
  { host: hosts, rows }: Pick<CloudHsm, 'host' | 'rows'>,
  since: number,
): Promise<Placement> {
  const { elsewhere: _first, machines: _machines, ...unplaced } = cluster;
  // `elsewhere` is the id of the remote machine that got the cluster's first HSM. A new first HSM starts
  // afresh.
  const known: ClusterRecord = isFirst ? unplaced : cluster;
  const host = chooseHost(cluster, zone, isFirst, hosts);
  if (host.machine === undefined) return { placed: known, machine: undefined, host, change: {} };
  const machine = requireMachineId(host, cluster.account, hosts);
  const row = host.options.added && (await rows.get(tenantMachineTable, `${cluster.account}/${machine}`));
  if (host.options.added && row?.value.host !== host.machine)
    throw invalidRequest(`The HSM machine ${host.machine} has just been removed or moved: try again.`);
  const machines = withMachine(
    known,
    machine,
    host.machine,
    row ? { since, added: row.value.added } : { since },
  );
  checkMachineCount(cluster, machines.length);
  const change = row ? tenantMachineTable.update(row, row.value) : {};
  return { placed: { ...known, elsewhere: known.elsewhere ?? machine, machines }, machine, host, change };
}

/**
 * Returns the host for a new HSM, or throws if there is none. A cluster cannot mix the server's machine with
 * remote machines, because only the files on the server's machine are in backups of the server.
 */
function chooseHost(cluster: ClusterRecord, zone: string, isFirst: boolean, hosts: HsmHosts): HostClient {
  const mustBeLocal = !isFirst && cluster.elsewhere === undefined;
  const mustBeRemote = !isFirst && cluster.elsewhere !== undefined;
  const host = mustBeLocal ? hosts.local : hosts.forZone(cluster.account, zone);
  if (host === undefined || (mustBeRemote && host === hosts.local)) {
    const [hsm] = cluster.hsms;
    throw invalidRequest((hsm && machineProblem(cluster, hsm, hosts)) ?? noHostIn(zone, cluster, hosts));
  }
  return host;
}

/** Returns the id of a remote host's machine. Throws if the host is disconnected, or its id is ambiguous. */
function requireMachineId(host: HostClient, account: string, hosts: HsmHosts): string {
  const machine = host.machineId;
  if (machine === undefined) throw invalidRequest(notReached(host));
  if (hosts.find({ account, machine }) !== host)
    throw invalidRequest(
      `Two HSM machines have the id of ${host.machine}. Each needs a data folder of its own.`,
    );
  return machine;
}

/** Throws unless the cluster may have `count` machines in its history. */
function checkMachineCount({ device }: ClusterRecord, count: number): void {
  if (device !== undefined && count > 1)
    throw invalidRequest(
      `The keys are in the hardware HSM ${device}, so all HSMs must be on its machine. Use a zone of that machine.`,
    );
  if (count > MAX_MACHINES)
    throw invalidRequest(
      `A cluster can use ${MAX_MACHINES} machines in its life. Create another cluster from a backup.`,
    );
}

function noHostIn(zone: string, { account, elsewhere }: ClusterRecord, hosts: HsmHosts): string {
  if (hosts.usableBy(account).length === 0) return NO_HOST;
  return elsewhere === undefined && hosts.forZone(account, zone) !== undefined
    ? "The cluster is on the server's own machine, which no longer runs HSMs. Create another cluster from its backup."
    : `There is no machine for this account in ${zone}. Use another zone, or add a machine for this one.`;
}

/**
 * Checks that a machine has the file of a backup, and returns the change that records the file if the
 * machine's owner has copied it there. Throws CloudHsmInvalidRequestException if the file is missing.
 */
export async function requireBackupAt(
  location: Location,
  cluster: ClusterRecord,
  backupId: string,
  { backups, clusters, host }: CloudHsm,
): Promise<RowsChange> {
  const account = (backupId === cluster.sourceBackupId && cluster.sourceAccount) || cluster.account;
  const stored = requireBackup(await backups.get({ account, region: cluster.region }, backupId), backupId);
  const { machine } = location;
  const copies = remoteCopiesOf(stored.value);
  if (machine === undefined) {
    if (stored.value.elsewhere === undefined) return {};
    throw invalidRequest(
      `The backup ${backupId} is on another machine: the operator adds that with lockholm machine add.`,
    );
  }
  if (cluster.device !== undefined && !copies.includes(machine))
    throw invalidRequest(
      `The keys are in the hardware HSM ${cluster.device}, so the HSM must be on its machine.`,
    );
  const { exists } = await host.callAt(location, 'hasBackup', { backupId }).catch((error: unknown) => {
    throw error instanceof HsmError ? invalidRequest('The HSM machine did not answer: try again.') : error;
  });
  // Do not record a machine that is reserved for another account. The backup's owner must not learn of that
  // machine, or erase files on it.
  const isNew = !copies.includes(machine) && host.find({ account, machine }) !== undefined;
  if (exists) return isNew ? putBackup(stored, { machines: [...copies, machine] }) : {};
  const source = await clusters.get(cluster, stored.value.clusterId);
  const holders = machinesOf(source?.value ?? cluster).filter(
    ({ id }) => id !== machine && copies.includes(id),
  );
  const from = holders.map(({ names }) => names.at(-1)).join(' or ') || 'the machine that made it';
  throw invalidRequest(
    `The machine of this zone does not have the backup ${backupId}. Use a zone of ${from}, or copy the file ` +
      `hsm-backups/${backupId} from its data folder to that of this machine.`,
  );
}
