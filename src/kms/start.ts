/**
 * Starts the KMS service. It builds the dependencies of KMS operations (dependencies.ts) from the server's
 * database, engine process and audit log, and defines the handlers of KMS's background jobs.
 */

import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import {
  principalArn,
  principalId,
  toPrincipalArns,
  toPrincipalIds,
} from '@lockholm/platform/auth/directory/principal-ids';
import { hasDeletion } from '@lockholm/platform/database/feed-listeners';
import { handlersOf } from '@lockholm/platform/service/jobs';
import type { BackupView, Platform } from '@lockholm/platform/service/platform';
import { AWS_ROOT } from './attestation/aws-root.ts';
import { Recipients } from './attestation/recipients.ts';
import type { Kms } from './dependencies.ts';
import { resolveHost } from './key-stores/external/addresses.ts';
import { externalBackend } from './key-stores/external/backend.ts';
import { type BoundKeyStores, bindKeyStores } from './key-stores/start.ts';
import { destroyWhenDue, dropImportKeyWhenDue, expireWhenDue, rotateWhenDue } from './lifecycle/jobs.ts';
import { engineBackend, engineMaterialGenerator } from './material/engine.ts';
import { engineImports } from './material/engine-imports.ts';
import { ImportKeys } from './material/import-keys.ts';
import { Materials, materialTable } from './material/rows.ts';
import { selectBackend } from './material/select-backend.ts';
import { Aliases } from './model/aliases.ts';
import { keyStoreTable } from './model/cloudhsm-key-store.ts';
import { Grants } from './model/grants.ts';
import type { HsmClusters } from './model/hsm-clusters.ts';
import { keyTable } from './model/key.ts';
import { Keys } from './model/key-lookup.ts';
import { KeyQuota } from './model/key-quota.ts';
import { dropAdopted } from './model/migration/adopted.ts';
import { DESTROY, ERASE, EXPIRE, type KeyJobs, timers } from './model/timers.ts';
import { RequestQuotas } from './requests/request-quotas.ts';

export interface KmsParts
  extends Pick<
    Kms,
    'rows' | 'erase' | 'warn' | 'authorizer' | 'events' | 'lastUsage' | 'serves' | 'takesChosenIds' | 'wake'
  > {
  readonly engine: Engine;
  readonly keyStores: BoundKeyStores;
  /** The root certificates (PEM) that attestation documents must chain to. Default: AWS's. */
  readonly attestationRoots?: string | null | undefined;
  /** The limit of customer managed keys of an account in a Region. */
  readonly keyQuota: () => number;
  /** Whether AWS's request quotas are enforced. Default: no. */
  readonly limitsRequests?: () => boolean;
  readonly backup?: Pick<BackupView, 'withheldMaterial'>;
}

/** Creates the dependencies that KMS operations and jobs receive. */
export function bindKms(parts: KmsParts): Kms {
  const { rows, engine, keyStores: bound } = parts;
  const aliases = new Aliases(rows);
  const { keyStores, proxies } = bound;
  const inEngine = engineBackend(engine);
  const external = externalBackend(inEngine, keyStores, proxies);
  const imports = engineImports(engine);
  const directory = new Directory(rows);
  const envelope: Kms['envelope'] = async (plaintext, recipient) => {
    const made = await engine.call('envelope', { plaintext, recipient });
    plaintext.fill(0);
    return made.envelope;
  };
  return {
    ...parts,
    principals: {
      toIds: (policy) => toPrincipalIds(directory, policy),
      toArns: (policy) => toPrincipalArns(directory, policy),
      idOf: (arn) => principalId(directory, arn),
      arnOf: (id) => principalArn(directory, id),
    },
    aliases,
    grants: new Grants(rows),
    keyQuota: new KeyQuota(rows, aliases, parts.keyQuota),
    keys: new Keys(rows, aliases, keyStores),
    materials: new Materials(rows, parts.backup?.withheldMaterial),
    backend: selectBackend({ engine: inEngine, hsm: bound.backend, external }, envelope),
    generator: engineMaterialGenerator(engine),
    keyStores,
    proxies,
    storeBackend: bound.backend,
    clusters: bound.stores.clusters,
    imports,
    importKeys: new ImportKeys(rows, imports),
    timers,
    requestQuotas: new RequestQuotas(parts.limitsRequests ?? (() => false)),
    recipients: new Recipients(parts.attestationRoots === undefined ? AWS_ROOT : parts.attestationRoots),
    random: async (length, recipient) =>
      (await engine.call('random', { length, ...(recipient && { recipient }) })).value,
    envelope,
  };
}

/**
 * Returns the handlers, by job kind, for key rotation, destruction, expiry and erasure. A `destructive` job
 * cannot be undone, and so is held back after a jump of the system clock.
 */
export const kmsJobs = (kms: Kms) =>
  handlersOf<KeyJobs>({
    'rotate-key': { destructive: false, run: (job) => rotateWhenDue(job, kms) },
    [DESTROY]: { destructive: true, run: (job, { now }) => destroyWhenDue(job, now, kms) },
    [EXPIRE]: { destructive: true, run: (job, { now }) => expireWhenDue(job, now, kms) },
    // Not destructive: an expired import key is useless, and a client can request another one.
    'drop-import-key': { destructive: false, run: (job, { now }) => dropImportKeyWhenDue(job, now, kms) },
    'drop-adopted': { destructive: false, run: (job, { now }) => dropAdopted(job, now, kms.rows) },
    [ERASE]: { destructive: false, isSerial: true, run: () => kms.erase() },
  });

/** Starts KMS. Custom key stores find no cluster until CloudHSM has called `useClusters`. */
export async function startKms(platform: Platform) {
  const { rows, engine, events, clock, log, live } = platform;
  const { dev, regions } = live.current;
  const warn = log.warn.bind(log);
  let directory: HsmClusters | undefined;
  // During a restore drill, no HSM cluster is found, because the clusters' addresses belong to the HSMs of
  // the production server.
  const clusters: HsmClusters = {
    find: async (...name) => (platform.backup.isDrill() ? undefined : directory?.find(...name)),
    findMissingKeys: async (...name) =>
      platform.backup.isDrill() ? [] : ((await directory?.findMissingKeys(...name)) ?? []),
    whyNoNewKeys: async (...name) => directory?.whyNoNewKeys(...name),
    awaitBackup: async (...name) => directory?.awaitBackup(...name),
  };
  const network = {
    allowList: () => live.current.xksAllowList,
    isDev: dev,
    resolve: resolveHost,
    isDrill: () => platform.backup.isDrill(),
  };
  const keyStores = bindKeyStores({ network, rows, engine, events, clusters, clock, warn });
  const { stores } = keyStores;
  platform.closing.defer(() => stores.connections.stop());
  platform.closing.defer(() => keyStores.proxies.close());
  platform.onReady(() => void stores.connections.warm());
  platform.feed.watch(keyStoreTable, () => stores.connections.closeEnded());
  platform.feed.watch(keyTable, (changes) => keyStores.keyStores.keys.follow(changes));
  platform.feed.watch(materialTable, (changes) => {
    // When key material is deleted, clear the engines' caches in the background. No call can use the deleted
    // material any more, so no call has to wait. An engine that fails is restarted with an empty cache.
    if (hasDeletion(changes)) engine.call('forgetAll', {}).catch(() => undefined);
  });
  const kms = bindKms({
    ...platform,
    warn,
    keyStores,
    lastUsage: platform.audit.lastUsage,
    takesChosenIds: dev,
    keyQuota: () => live.current.keyQuota,
    attestationRoots: platform.attestationRoots,
    limitsRequests: () => live.current.requestQuotas === 'aws',
    serves: (region) => regions.length === 0 || regions.includes(region),
    wake: platform.wakeJobs,
  });
  const useClusters = (given: HsmClusters): void => {
    directory = given;
  };
  return { ...kms, stores, useClusters };
}
