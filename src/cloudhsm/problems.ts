/**
 * Defines the monitoring alerts for HSMs, clusters and hardware HSMs, and how each one is detected. `minutes`
 * is how long a problem must last before its alert fires.
 */

import { DAY_MS } from '@lockholm/base/clock';
import type { Problems } from '@lockholm/platform/service/problems';
import { findingAbout, listed } from '@lockholm/platform/service/problems';
import { clusterRowId } from './model/cluster.ts';
import type { HsmInventory } from './operator/hsm-inventory.ts';
import { hsmInventory } from './operator/hsm-inventory.ts';
import { expectsHsms, findOutages, type Outage } from './operator/outages.ts';
import type { startCloudHsm } from './start.ts';

const CERTIFICATE_NOTICE_MS = 90 * DAY_MS;

type StartedCloudHsm = Awaited<ReturnType<typeof startCloudHsm>>;

interface CloudHsmState extends HsmInventory {
  readonly outages: readonly Outage[];
}

const about = (clusters: HsmInventory['reverted'] = []) => clusters.map((cluster) => findingAbout(cluster));

export const cloudHsmProblems: Problems<StartedCloudHsm, CloudHsmState> = {
  read: async (started) => ({
    ...(await hsmInventory(started)),
    // A restored server runs no HSMs until it is promoted, which `NotPromoted` reports.
    outages: started.isDrill() ? [] : await findOutages(started),
  }),
  kinds: {
    HsmTampered: {
      level: 'degraded',
      minutes: 0,
      summary: 'The files of an HSM were altered or rolled back, and it halted or erased itself.',
      advice:
        'Treat it as an intrusion until you find another cause, such as a failing disk. Copy its folder under `hsm/` ' +
        'as evidence, and inform the tenant. Once the machine is trusted again, the tenant replaces the HSM with the command that `lockholm status` shows.',
      detect: ({ reconciler }) => listed(reconciler.tampered),
    },
    ClusterUnavailable: {
      level: 'degraded',
      minutes: 2,
      summary: 'No HSM of a cluster is running, so the cluster’s KMS keys cannot be used.',
      advice:
        'If the server has just started, check again in a few seconds. ' +
        'Otherwise `lockholm status` shows the state of each HSM and the command that fixes it. ' +
        '`HsmsLocked` covers clusters that wait for their unlock code, and `KeyStoreUnavailable` those on a tenant’s machines.',
      detect: ({ reconciler }) =>
        reconciler.degraded.map((rowId) => {
          const [account = '', region = '', id = ''] = rowId.split('/');
          return findingAbout({ account, region, id }, rowId);
        }),
    },
    HsmsLocked: {
      // Health checks must not show it: a restart or a failover would only lock more HSMs.
      level: 'critical',
      minutes: 5,
      summary: 'The HSMs of a connected key store or of a cluster are locked, so their keys cannot be used.',
      advice:
        'HSMs with manual unlock are locked after each restart. Their owner unlocks them with the command that `lockholm status` shows. ' +
        'The locked HSMs of other tenants are listed there too, but raise no alert.',
      detect: (_, state) =>
        state?.outages.flatMap((outage) => (outage.isLocked ? { ...outage, needsOwner: true } : [])),
    },
    KeyStoreUnavailable: {
      level: 'critical',
      minutes: 5,
      summary: 'A connected key store or a cluster has no HSM that works, so its keys cannot be used.',
      advice:
        '`lockholm status` shows the state of each HSM and the command that fixes it. ' +
        'If the keys are not needed for now, their owner disconnects the key store.',
      detect: ({ reconciler, host }, state) =>
        state?.outages.flatMap(({ cluster, isLocked, ...finding }) => {
          if (isLocked || (cluster && reconciler.degraded.includes(clusterRowId(cluster, cluster.id))))
            return [];
          // Another tenant's machine must not page the operator, and `HsmUnavailable` warns of its HSMs.
          return { ...finding, needsOwner: cluster !== undefined && expectsHsms(cluster, host) };
        }),
    },
    HsmKeysMissing: {
      level: 'critical',
      minutes: 5,
      summary:
        'The HSMs of a custom key store lack KMS keys that a backup or a related cluster has or may have.',
      advice:
        'Inform the tenant, who restores the keys with the command that `lockholm status` shows, or schedules their deletion. ' +
        'Until then, the cluster’s backups are kept, and the store takes no new keys.',
      detect: (_, inventory) => about(inventory?.lackingKeys),
    },
    HsmKeysLost: {
      level: 'critical',
      minutes: 5,
      summary:
        'The HSMs of a custom key store lack KMS keys that no backup has, so data under those keys cannot be read.',
      advice:
        '`lockholm status` names the keys. Inform the tenant, who may have a copy of a backup for `lockholm key-store restore`. ' +
        'Otherwise the tenant gives the keys up, by scheduling their deletion.',
      detect: (_, inventory) => about(inventory?.lostKeys),
    },
    HsmSecretsNotCopied: {
      level: 'critical',
      minutes: 60,
      summary:
        'The only known copy of an HSM cluster’s secrets is outdated, or is on the machine of the server or of the HSMs, so its keys would be lost with that machine.',
      advice:
        'The cluster’s owner copies its secrets file off the machine, checks the copy with `lockholm key-store drill`, ' +
        'and records it with the command that `lockholm status` shows. The secrets of on-premises HSMs must stay off the server and its recovery folder. The clusters of other tenants are listed there too, but raise no alert.',
      detect: (_, inventory) => inventory?.uncopiedSecrets,
    },
    HsmReverted: {
      level: 'critical',
      minutes: 0,
      summary: 'The HSMs of a cluster were reverted to an earlier state, and have lost later users and keys.',
      advice:
        'Find out who reverted their machine. Inform the tenant, who restores the HSMs or accepts their state with the command that `lockholm status` shows. ' +
        'Until then, the cluster’s backups are kept, and its key store takes no new keys.',
      detect: (_, inventory) => about(inventory?.reverted),
    },
    DeviceUnusable: {
      level: 'critical',
      minutes: 2,
      summary:
        'The hardware HSM of a cluster is missing, is failing or has no valid PIN, so the cluster’s keys cannot be used.',
      advice:
        '`lockholm status` shows the cause, and `lockholm hsm device check` tests the hardware HSM. Calls resume automatically ' +
        'once it works. After its PIN has changed, the tenant runs `lockholm hsm device login`.',
      detect: (_, inventory) =>
        inventory?.devices.flatMap(({ id, state, cluster }) =>
          state === 'unusable' ? findingAbout(cluster, id) : [],
        ),
    },
    HsmUnavailable: {
      level: 'warning',
      minutes: 10,
      summary: 'An HSM is halted, erased, unreachable, out of disk space or cannot use its hardware HSM.',
      advice:
        'Its cluster works as long as another HSM is active. `lockholm status` shows the cause and the command that fixes it.',
      detect: (_, inventory) =>
        inventory?.hsms.flatMap(({ id, isFaulty, cluster }) => (isFaulty ? findingAbout(cluster, id) : [])),
    },
    ClusterNotBackedUp: {
      alert: 'ClusterNotBackedUp',
      level: 'warning',
      minutes: 60,
      summary:
        'The keys of an HSM cluster on another machine are not being backed up, so they would be lost with that machine.',
      advice:
        '`lockholm status` shows the cause, and what the owner of that machine must do. If the owner is a tenant, inform the tenant.',
      detect: (_, inventory) => about(inventory?.notBackedUp),
    },
    ClusterCertificateExpired: {
      level: 'critical',
      minutes: 0,
      summary: 'The certificate of an HSM cluster, or of its CA, has expired, so its keys cannot be used.',
      advice:
        'No key is lost. Check the clock, then inform the tenant, whose administrator runs `lockholm hsm certificate renew`. ' +
        'You cannot do that for them. Key stores resume automatically.',
      detect: ({ clock }, inventory) =>
        about(inventory?.clusters.filter(({ expires }) => expires < clock.now())),
    },
    ClusterCertificateExpiring: {
      level: 'warning',
      minutes: 10,
      summary: 'The certificate of an HSM cluster, or of its CA, expires within 90 days.',
      advice:
        'Inform the tenant, whose administrator runs `lockholm hsm certificate renew`. ' +
        'After that date, clients and key stores refuse the cluster until it is renewed.',
      detect: ({ clock }, inventory) =>
        about(
          inventory?.clusters.filter(
            ({ expires }) => expires >= clock.now() && expires - clock.now() < CERTIFICATE_NOTICE_MS,
          ),
        ),
    },
  },
};
