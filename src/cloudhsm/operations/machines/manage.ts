/**
 * The operations with which a tenant manages its own HSM machines: AddHsmMachine, ReportHsmMachine,
 * ListHsmMachines, MarkHsmMachineLost and RemoveHsmMachine. They belong to the `lockholm` service.
 */

import { hash, timingSafeEqual } from 'node:crypto';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { hostAheadRow } from '@lockholm/keys/hosts/last-commit';
import { tenantMachineId } from '@lockholm/keys/hsm-host/tenant-machine-id';
import { unrecognized } from '@lockholm/platform/auth/signature-errors';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { SignInSettings } from '@lockholm/platform/service/platform';
import { anyCaller, noResource } from '@lockholm/platform/service/resolvers';
import type { CloudHsm } from '../../dependencies.ts';
import { markHsmsLost } from '../../lifecycle/mark-lost.ts';
import type { MachineConnections } from '../../machines/connections.ts';
import { createCredential } from '../../machines/credential.ts';
import { clusterTable, type HsmRecord, membersOf } from '../../model/cluster.ts';
import { hsmLimitTable } from '../../model/cluster-lookup.ts';
import {
  bindingOf,
  isAllowedAddress,
  isCanonicalAddress,
  notAllowed,
  type TenantMachine,
  tenantMachineTable,
} from '../../model/machine.ts';
import { describeMachine } from './describe.ts';
import { requireOwnCaller } from './own-caller.ts';

export interface MachineParts {
  readonly rows: Rows;
  readonly engine: Engine;
  readonly live: { readonly current: Pick<SignInSettings, 'signInAccount'> };
  readonly cloudHsm: CloudHsm & {
    readonly machines: MachineConnections;
  };
}

const MAX_MACHINES = 6;
const operation = operationsOf<typeof model, MachineParts>();
const conflict = (message: string) => new ServiceError('ConflictException', message);
const listMachines = (rows: Rows, account: string) =>
  Array.fromAsync(scanAll(rows, tenantMachineTable, `${account}/`));

/** Adds a machine, or replaces the address, key, zones and credential of the machine with this `HostId`. */
export const addHsmMachine = operation('AddHsmMachine', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['Address', 'Port', 'Zones', 'CreateCredential'],
  async run(
    { HostId, Address: host, Port: port, Key, Zones: zones = [], CreateCredential },
    call,
    _,
    { rows, engine, live, cloudHsm },
  ) {
    const { account, caller } = call;
    requireOwnCaller(call, live.current.signInAccount);
    requireAllowed(host, cloudHsm);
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
    if (stored !== undefined) refuseLost(stored.value);
    requirePlace(
      zones,
      all.flatMap((each) => (each === stored || each.value.markedLost !== undefined ? [] : each.value)),
    );
    const binding = encodeBinding(bindingOf({ account, id }));
    const { token } = await engine.call('sealStoreCredential', { binding, password: Key });
    const credential = CreateCredential ? createCredential(rowId, call) : undefined;
    // A change of address by another caller counts as a new addition, so that the custody report names who
    // gave the address. A caller that has the machine's key speaks for that same machine.
    const isKnown =
      stored !== undefined &&
      (stored.value.host === host ||
        stored.value.addedBy === caller.arn ||
        (await hasKey(stored.value, Key, engine)));
    const { credential: _ended, ...kept }: Partial<TenantMachine> = isKnown ? stored.value : {};
    const machine: TenantMachine = {
      account,
      id,
      addedBy: caller.arn,
      added: call.time,
      ...kept,
      ...(credential && { credential: credential.record }),
      host,
      port,
      zones,
      wasOnServer: stored?.value.wasOnServer || cloudHsm.host.isServerAddress(host),
      token: Buffer.from(token).toString('base64'),
    };
    call.record.responseElements = {
      machineId: id,
      ...(credential && { credentialId: credential.record.id }),
    };
    await call.commit(
      joinChanges(
        tenantMachineTable.upsert(rowId, stored, machine),
        hsmLimitTable.upsert(limitId, limit, {}),
      ),
    );
    await cloudHsm.machines.load(rowId);
    return { MachineId: id, Credential: credential?.secret };
  },
});

async function hasKey(machine: TenantMachine, key: string, engine: Engine): Promise<boolean> {
  const { password } = await engine.call('openStoreCredential', {
    binding: encodeBinding(bindingOf(machine)),
    token: Buffer.from(machine.token, 'base64'),
  });
  return timingSafeEqual(hash('sha256', password, 'buffer'), hash('sha256', key, 'buffer'));
}

/**
 * Describes the calling machine, and updates its address. Only `machineAuthenticator` authenticates this
 * operation, so no policy applies.
 */
export const reportHsmMachine = operation('ReportHsmMachine', {
  on: anyCaller,
  accepts: 'all',
  readOnly: false,
  audit: ['Endpoint'],
  async run({ Endpoint }, call, _, { rows, cloudHsm }) {
    const { account, principalId, accessKeyId } = call.caller;
    const stored = await rows.get(tenantMachineTable, `${account}/${principalId}`);
    // The credential may have ended since it was authenticated. If it ends later, the commit conflicts.
    if (stored?.value.credential === undefined || stored.value.credential.id !== accessKeyId)
      throw unrecognized();
    refuseLost(stored.value);
    if (Endpoint === undefined) return { Machine: await describeMachine(stored.value, cloudHsm) };
    const { Address: host, Port: port } = Endpoint;
    requireAllowed(host, cloudHsm);
    // Such an address would make the custody report count the machine as the operator's, permanently.
    if (!stored.value.wasOnServer && cloudHsm.host.isServerAddress(host))
      throw validationError(`${host} is an address of the server, and not of this machine.`);
    const machine = { ...stored.value, host, port };
    await call.commit(tenantMachineTable.update(stored, machine));
    await cloudHsm.machines.load(stored.id);
    return { Machine: await describeMachine(machine, cloudHsm) };
  },
});

function requireAllowed(host: string, { allowList }: CloudHsm): void {
  if (!isCanonicalAddress(host))
    throw validationError(
      'Address must be an IP address in its shortest form, such as 192.0.2.7 or 2001:db8::7.',
    );
  if (!isAllowedAddress(host, allowList())) throw validationError(notAllowed(host));
}

function refuseLost({ id, markedLost }: TenantMachine): void {
  if (markedLost === undefined) return;
  throw new ServiceError(
    'MachineMarkedLostException',
    `This machine was marked as lost, so it is refused, and its files are left as they are. Use a new data folder, or run: lockholm machine remove ${id}`,
  );
}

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
    const Machines = await Array.fromAsync(machines, ({ value }) => describeMachine(value, cloudHsm));
    const { host, images } = cloudHsm;
    return {
      Machines,
      UsesServerHsms: host.local !== undefined && host.usableBy(account).length === 0,
      HasBackup: images.repository !== undefined,
    };
  },
});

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
