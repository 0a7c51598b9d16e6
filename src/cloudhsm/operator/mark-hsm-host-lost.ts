/** The operator's MarkHsmHostLost operation, which marks a permanently unreachable HSM host as lost. */

import { flag, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { CloudHsm } from '../dependencies.ts';
import { findMissing } from '../key-lists/compare.ts';
import { ownerOf } from '../key-lists/stored-lists.ts';
import { markHsmsLost } from '../lifecycle/mark-lost.ts';
import { compareHsms } from '../lifecycle/missing-keys.ts';
import type { MachineConnections } from '../machines/connections.ts';
import { type ClusterRecord, type HsmRecord, locationOf, machinesOf } from '../model/cluster.ts';
import { isTenantMachine, LOST_HOSTS, lostHostTable } from '../model/machine.ts';

type Parts = CloudHsm & { readonly machines: MachineConnections };

/** Marks an unreachable host from the configuration as lost, with the HSMs of all accounts on it. */
export const markHsmHostLost = (parts: Parts) =>
  operatorOperation({
    name: 'MarkHsmHostLost',
    input: structure(
      {
        /** Its name or address in the configuration, without the port. */
        Host: text,
        DryRun: flag,
      },
      ['DryRun'],
    ),
    output: structure({ Effects: listOf(text) }),
    readOnly: false,
    // If multi-party approval is on, the approvers see this description. A dry run needs no approval.
    approval: {
      isExempt: ({ DryRun }) => DryRun === true,
      async describe({ Host }) {
        const { summary, accounts } = await findLoss(Host, parts);
        return { effects: summary, accounts, boundTo: [] };
      },
    },
    audit: ['Host', 'DryRun'],
    async run({ Host, DryRun }, call) {
      const { machines, clusters, isThere, accounts, effects } = await findLoss(Host, parts);
      if (DryRun) return { Effects: effects };
      // Each account gets a copy of the event. As its resources, the accounts would learn of each other.
      call.record.owners = accounts;
      // The machines that are not yet marked as lost.
      const refusals = machines.filter((id) => !parts.host.markedLost.has(id));
      await call.commit(
        joinChanges(
          refusals.map((id) => lostHostTable.insert(LOST_HOSTS + id, { time: call.time })),
          clusters.map((stored) => markHsmsLost(stored, isThere(stored.value), call.time, parts)),
        ),
      );
      await parts.machines.load();
      return { Effects: effects };
    },
  });

/**
 * Returns the machines, clusters and accounts that are affected if the named host is lost. Only unreachable
 * machines count, because a replacement may have the same name.
 */
async function findLoss(name: string, parts: Parts) {
  const { clusters: rows, host } = parts;
  const all = await Array.fromAsync(rows.everywhere());
  const named = all.flatMap(({ value }) => machinesOf(value)).filter(({ names }) => names.at(-1) === name);
  const machines = [...new Set(named.map(({ id }) => id))].filter(
    (id) => !isTenantMachine(id) && host.remote.every(({ machineId }) => machineId !== id),
  );
  if (machines.length === 0)
    throw new ServiceError(
      'NotFoundException',
      `No host ${name} that has had HSMs is unreachable. lockholm status --details shows the address of each HSM.`,
    );
  const isThere = (cluster: ClusterRecord) => (hsm: HsmRecord) =>
    hsm.markedLost === undefined && machines.includes(locationOf(cluster, hsm).machine ?? '');
  const clusters = all.filter(({ value }) => [...value.hsms, ...(value.lost ?? [])].some(isThere(value)));
  const outcomes = await Promise.all(
    clusters.map(async ({ value }) => ({
      cluster: value,
      outcome: await describeOutcome(value, value.hsms.filter(isThere(value)), parts),
    })),
  );
  const forHost = [
    `Give up the HSM host ${name}. If it returns it is refused, and its files are not erased.`,
    'The custody report counts its HSMs as still having their keys, and their last exports as unknown.',
  ];
  const effects = [
    ...forHost,
    ...outcomes.map(({ cluster, outcome }) => `${cluster.id} of account ${cluster.account} ${outcome}.`),
  ];
  // Every affected tenant receives the description that is approved, so it only counts the clusters.
  const byOutcome = Map.groupBy(outcomes, ({ outcome }) => outcome);
  const summary = [
    ...forHost,
    ...Array.from(byOutcome, ([outcome, { length }]) => `Cases in which a cluster ${outcome}: ${length}.`),
  ];
  return {
    machines,
    clusters,
    isThere,
    effects,
    summary,
    accounts: [...new Set(clusters.map(({ value }) => value.account))],
  };
}

/** Says where a cluster's KMS keys remain if these HSMs are lost. */
async function describeOutcome(
  cluster: ClusterRecord,
  lost: readonly HsmRecord[],
  parts: Parts,
): Promise<string> {
  const { needed, list, missing } = await compareHsms(cluster, parts);
  const pendingCaveat = (remaining: KeyList | undefined): string =>
    findMissing({ keys: needed.pending ?? [], isPartial: false }, remaining)?.length === 0
      ? ''
      : ', but may lose KMS keys that are scheduled for deletion';
  if (lost.length < cluster.hsms.length && missing.length === 0)
    return list === undefined || needed.isPartial
      ? `keeps HSMs on other machines, whose keys could not be checked${pendingCaveat(list)}`
      : `keeps its KMS keys on other machines${pendingCaveat(list)}`;
  const image = parts.images.newestOf(cluster.id);
  if (image === undefined) return 'loses every key that is in no copy of the folder hsm-backups';
  const saved = await parts.lists.read(ownerOf(cluster), image.content);
  const lacked = findMissing(needed, saved);
  if (lacked === undefined)
    return "can be restored from the server's backup, whose keys could not be checked";
  return lacked.length === 0
    ? `keeps its KMS keys in the server's backup, which its tenant can restore${pendingCaveat(saved)}`
    : "LOSES KMS keys that the server's backup lacks, unless a copy of the folder hsm-backups has them";
}
