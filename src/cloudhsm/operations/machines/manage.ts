/**
 * The operations with which a tenant manages its own HSM machines: AddHsmMachine, ListHsmMachines,
 * MarkHsmMachineLost and RemoveHsmMachine. They belong to the `lockholm` service.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { accessDenied, ServiceError, validationError } from '@lockholm/base/errors';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { hostAheadRow } from '@lockholm/keys/hosts/last-commit';
import { tenantMachineId } from '@lockholm/keys/hsm-host/tenant-machine-id';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import { operationsOf } from '@lockholm/platform/service/operation';
import { noResource } from '@lockholm/platform/service/resolvers';
import type { CloudHsm } from '../../dependencies.ts';
import { markHsmsLost } from '../../lifecycle/mark-lost.ts';
import { describeUncopiedSecrets } from '../../lifecycle/uncopied-secrets.ts';
import type { MachineConnections } from '../../machines/connections.ts';
import { type ClusterRecord, clusterTable, type HsmRecord, membersOf } from '../../model/cluster.ts';
import { hsmLimitTable } from '../../model/cluster-lookup.ts';
import {
  bindingOf,
  isAllowedAddress,
  isCanonicalAddress,
  notAllowed,
  presentProvider,
  type TenantMachine,
  tenantMachineTable,
} from '../../model/machine.ts';

export interface MachineParts {
  readonly rows: Rows;
  readonly engine: Engine;
  readonly cloudHsm: CloudHsm & {
    readonly machines: MachineConnections;
  };
}

const MAX_MACHINES = 6;
const operation = operationsOf<typeof model, MachineParts>();
const conflict = (message: string) => new ServiceError('ConflictException', message);
const listMachines = (rows: Rows, account: string) =>
  Array.fromAsync(scanAll(rows, tenantMachineTable, `${account}/`));

/** Adds a machine, or updates the address, key and zones of the machine with this `HostId`. */
export const addHsmMachine = operation('AddHsmMachine', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['Address', 'Port', 'Zones'],
  async run(
    { HostId, Address: host, Port: port, Key, Zones: zones = [] },
    call,
    _,
    { rows, engine, cloudHsm },
  ) {
    const { account, caller } = call;
    // Refuse role sessions. The custody report attributes the machine to the account, but a role session may
    // belong to an external principal.
    if (caller.type !== 'Root' && caller.type !== 'IAMUser')
      throw accessDenied(
        'Only a user of the account, or its root, can add an HSM machine. A role session, such as an SSO profile, cannot: use a profile with the access key of an IAM user.',
      );
    if (!isCanonicalAddress(host))
      throw validationError(
        'Address must be an IP address in its shortest form, such as 192.0.2.7 or 2001:db8::7.',
      );
    if (!isAllowedAddress(host, cloudHsm.allowList())) throw validationError(notAllowed(host));
    if (cloudHsm.host.find({ account, machine: HostId }) !== undefined)
      throw conflict('The settings of the server name this machine already. Start it without --profile.');
    const id = tenantMachineId(account, HostId);
    const rowId = `${account}/${id}`;
    const limitId = `${account}/machines`;
    // Every addition writes this row, so that concurrent additions conflict. Read it before the machines, so
    // that a commit between the two reads is detected too.
    const limit = await rows.get(hsmLimitTable, limitId);
    const all = await listMachines(rows, account);
    const stored = all.find((each) => each.id === rowId);
    if (stored?.value.markedLost !== undefined)
      throw new ServiceError(
        'MachineMarkedLostException',
        `This machine was marked as lost, so it is refused, and its files are left as they are. Use a new data folder, or run: lockholm machine remove ${id}`,
      );
    requirePlace(
      zones,
      all.flatMap((each) => (each === stored || each.value.markedLost !== undefined ? [] : each.value)),
    );
    const binding = encodeBinding(bindingOf({ account, id }));
    const { token } = await engine.call('sealStoreCredential', { binding, password: Key });
    const machine: TenantMachine = {
      // A change of address by another caller counts as a new addition, so that the custody report names who
      // gave the address.
      ...(stored && (stored.value.host === host || stored.value.addedBy === caller.arn)
        ? stored.value
        : { account, id, addedBy: caller.arn, added: call.time }),
      host,
      port,
      zones,
      wasOnServer: stored?.value.wasOnServer || cloudHsm.host.isServerAddress(host),
      token: Buffer.from(token).toString('base64'),
    };
    call.record.responseElements = { machineId: id };
    await call.commit(
      joinChanges(
        tenantMachineTable.upsert(rowId, stored, machine),
        hsmLimitTable.upsert(limitId, limit, {}),
      ),
    );
    await cloudHsm.machines.load(rowId);
    return { MachineId: id };
  },
});

/** Throws unless the account may have another machine, and none of the others gets the same zones. */
function requirePlace(zones: readonly string[], others: readonly TenantMachine[]): void {
  if (others.length >= MAX_MACHINES)
    throw new ServiceError('LimitExceededException', `An account can have ${MAX_MACHINES} HSM machines.`);
  const rival = others.find((other) =>
    zones.length === 0 ? other.zones.length === 0 : other.zones.some((zone) => zones.includes(zone)),
  );
  if (rival !== undefined)
    throw conflict(
      `The machine at ${rival.host} gets the HSMs of these zones. Name others with --zones, or run: lockholm machine remove ${rival.id}. If that machine is lost, run lockholm init --restore with the folder of your secrets.`,
    );
}

/** Lists the account's machines, and whether this node reaches them. */
export const listHsmMachines = operation('ListHsmMachines', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run(_input, { account }, _, { rows, cloudHsm }) {
    const machines = await listMachines(rows, account);
    // No quota limits the deleted clusters, so keep only those that are on a machine.
    const clusters: ClusterRecord[] = [];
    for await (const { value: cluster } of cloudHsm.clusters.everywhere(`${account}/`))
      if (machines.some(({ value }) => clusterOn(value.id, cluster).length > 0)) clusters.push(cluster);
    const secretsProblemOf = (cluster: ClusterRecord) => {
      const SecretsProblem = describeUncopiedSecrets(
        cluster,
        clusters.filter(({ family }) => family === cluster.family),
      );
      return SecretsProblem !== undefined && { SecretsProblem };
    };
    const Machines = machines.map(({ id, value }) => {
      const client = cloudHsm.machines.clientOf(id);
      return {
        MachineId: value.id,
        Address: value.host,
        Port: value.port,
        Zones: value.zones,
        AddedBy: value.addedBy,
        Added: value.added,
        OnServer: value.wasOnServer,
        Provider: presentProvider(value)?.name,
        Connected: client?.machineId !== undefined,
        ...(client?.problem !== undefined && { Problem: client.problem }),
        ...(value.markedLost !== undefined && { MarkedLost: value.markedLost }),
        Clusters: clusters.flatMap((cluster) =>
          clusterOn(value.id, cluster).map((shown) => ({ ...shown, ...secretsProblemOf(cluster) })),
        ),
      };
    });
    const { host, images } = cloudHsm;
    return {
      Machines,
      UsesServerHsms: host.local !== undefined && host.usableBy(account).length === 0,
      HasBackup: images.repository !== undefined,
    };
  },
});

function clusterOn(machine: string, { region, id, state, hsms, lost = [] }: ClusterRecord) {
  const isThere = (hsm: HsmRecord): boolean => hsm.machine === machine;
  if (state === 'DELETED' || ![...hsms, ...lost].some(isThere)) return [];
  return [{ Region: region, ClusterId: id, HsmIds: hsms.filter(isThere).map((hsm) => hsm.id) }];
}

async function requireMachine(rows: Rows, account: string, id: string) {
  const stored = await rows.get(tenantMachineTable, `${account}/${id}`);
  if (stored !== undefined) return stored;
  throw new ServiceError(
    'NotFoundException',
    `The account has no machine ${id}. To list them: lockholm machine list --profile NAME`,
  );
}

/**
 * Marks a machine as lost: it is refused from now on, and its zones are free for another machine. Each of its
 * HSMs must first be marked as lost with MarkHsmLost.
 */
export const markHsmMachineLost = operation('MarkHsmMachineLost', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['MachineId'],
  async run({ MachineId: id }, call, _, { rows, cloudHsm }) {
    const stored = await requireMachine(rows, call.account, id);
    if (stored.value.markedLost !== undefined) return;
    if (cloudHsm.machines.clientOf(stored.id)?.machineId !== undefined)
      throw conflict(`The machine ${id} answers, so it is not lost.`);
    const isThere = ({ machine }: HsmRecord): boolean => machine === id;
    const changes = [tenantMachineTable.update(stored, { ...stored.value, markedLost: call.time })];
    for await (const cluster of cloudHsm.clusters.everywhere(`${call.account}/`)) {
      const { id: clusterId, region, hsms, lost } = cluster.value;
      const hsm = hsms.find(isThere);
      if (hsm !== undefined)
        throw conflict(
          `The machine has ${hsm.id} of ${clusterId} in ${region}. Mark its HSMs as lost first.`,
        );
      // Also mark deleted HSMs that await erasure, or they would be erased if the machine came back.
      if (lost?.some(isThere)) changes.push(markHsmsLost(cluster, isThere, call.time, cloudHsm));
    }
    await call.commit(joinChanges(changes));
    await cloudHsm.machines.load(stored.id);
  },
});

/**
 * Forgets a machine, and erases nothing there. If it is added again it has the same id, so its backups are
 * found.
 */
export const removeHsmMachine = operation('RemoveHsmMachine', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['MachineId'],
  async run({ MachineId: id }, call, _, { rows, cloudHsm: { machines } }) {
    const stored = await requireMachine(rows, call.account, id);
    const isConnected = machines.clientOf(stored.id)?.machineId !== undefined;
    for await (const { value } of scanAll(rows, clusterTable, `${call.account}/`)) {
      // If the machine is unreachable, ignore HSMs that are being deleted, because their deletion may never
      // end.
      const hsm = (isConnected ? value.hsms : membersOf(value)).find(({ machine }) => machine === id);
      if (hsm !== undefined)
        throw conflict(
          `The machine has ${hsm.id} of ${value.id} in ${value.region}. Delete its HSMs first. If it is permanently lost: lockholm machine mark-lost ${id}`,
        );
    }
    // Also delete the record, if any, that this machine has seen a commit which the database lacked.
    const ahead = await rows.get(settingTable, hostAheadRow(id));
    await call.commit(
      joinChanges(tenantMachineTable.delete(stored), ahead ? settingTable.delete(ahead) : {}),
    );
    await machines.load(stored.id);
  },
});
