/**
 * `lockholm key-store create`: creates and connects a custom key store, either on a new cluster of two HSMs
 * or behind an external key store (XKS) proxy. An interrupted cluster setup resumes when the command is run
 * again.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import * as kms from '@lockholm/base/aws/shapes/kms';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { addTaskOptions, showStep, withTaskLock } from '../../client/task.ts';
import { type AsAdmin, adminSessions } from '../../hsm-client/cluster.ts';
import { describeCluster } from '../../hsm-client/cluster-description.ts';
import { anchorPath, type ClusterProfile, readClusterProfile } from '../../hsm-client/cluster-profile.ts';
import { randomPassword } from '../../hsm-client/random-password.ts';
import { readAnchor } from '../../hsm-client/selection.ts';
import { writeState } from '../../installation/user-state.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { finishTask } from '../custody/task-result.ts';
import { readPin } from '../hsm/device/login.ts';
import { offerAutomaticUnlock } from './automatic-unlock.ts';
import { connectStore } from './connect.ts';
import { addProxyOptions, createExternal } from './external.ts';
import { requireReachableHsms } from './machine-options.ts';
import { findOrCreateCluster, requireDevice, setUpCluster } from './new-cluster.ts';
import { addClusterOptions, type ClusterOptions } from './options.ts';
import { offerToAwaitDisconnection, removalCommand } from './secrets-disk.ts';
import { findServerKeeping, prepareSecretsFolder } from './secrets-folder.ts';
import { type DescribedKeyStore, findStore, storeResult } from './store.ts';

export function registerCreate(keyStore: Command): void {
  const command = keyStore
    .command('create')
    .argument('<name>', 'the name of the key store')
    .summary('Create and connect a custom key store')
    .description(
      'Create and connect a custom key store. By default, this creates a new cluster of two HSMs. With --proxy, it creates an external key store. If the cluster setup is interrupted, run the command again.',
    );
  addTaskOptions(addProxyOptions(addClusterOptions(command))).action(async (name, options) => {
    if ((options.proxy ?? options.proxyFile) !== undefined) return createExternal(name, options);
    if (options.pinFile !== undefined && options.device === undefined)
      throw new Failure('--pin-file needs --device.', EXIT_USAGE);
    const api = await ApiClient.open(options);
    const store = await withTaskLock(api, `the key store ${name}`, (unfinished) =>
      createStore(api, name, options, unfinished),
    );
    const next =
      store.ConnectionState === 'CONNECTED'
        ? `To create a key in it:\n  ${commandLine(options, 'key', 'create', 'my-key', '--key-store', name)}`
        : `To connect it:\n  ${commandLine(options, 'key-store', 'connect', name)}`;
    const device =
      options.device === undefined
        ? ''
        : `\n\nIts keys are only in the hardware HSM ${options.device}. No backup of Lockholm has them: back up the hardware HSM with its vendor’s tools.`;
    const secrets = await settleSecrets(await readClusterProfile(store.CloudHsmClusterId), api, options);
    await finishTask(options, storeResult(store, next + device + secrets));
  });
}

/**
 * Creates the key store, or resumes its creation. The marker file `unfinished` exists until the first
 * connection, so a rerun does not reconnect a store that was disconnected later.
 */
async function createStore(
  api: ApiClient,
  name: string,
  options: ClusterOptions,
  unfinished: string,
): Promise<DescribedKeyStore> {
  const found = await findStore(api, name);
  if (found !== undefined && options.device !== undefined)
    requireDevice(await describeCluster(api, found.CloudHsmClusterId), options.device);
  if (found !== undefined && !existsSync(unfinished)) return found;
  const asAdmin =
    found === undefined
      ? await createDisconnectedStore(api, name, options, unfinished)
      : adminSessions(api, name, found.CloudHsmClusterId, options);
  recordChange(`The key store ${name}`, 'exists, but is not connected. Run the command again to continue.');
  const store = await connectStore(api, name, asAdmin);
  await offerAutomaticUnlock(api, store.CloudHsmClusterId, asAdmin, options);
  await rm(unfinished, { force: true });
  return store;
}

/** Sets up a cluster, and creates the key store on it. Returns the way to log in to its HSMs. */
async function createDisconnectedStore(
  api: ApiClient,
  name: string,
  options: ClusterOptions,
  unfinished: string,
): Promise<AsAdmin> {
  await requireReachableHsms(api, options);
  // Settle the folder and the PIN now, so that the lack of either fails before anything is created.
  const folder = await prepareSecretsFolder(api, options);
  const pin = options.device === undefined ? undefined : await readPin(options.pinFile);
  const clusterId = await findOrCreateCluster(api, name, options.device);
  recordChange(
    `The cluster ${clusterId}`,
    'exists, with any HSMs created above, but has no key store yet. Run the command again to continue.',
  );
  const asAdmin = adminSessions(api, name, clusterId, options);
  await writeState(unfinished, {});
  await setUpCluster({ api, name, clusterId, options, asAdmin, folder }, pin);
  showStep('Creating the key store');
  // Use a dummy password, because connecting sets the real password. Changing the password of KMS's HSM user
  // (`kmsuser`) before KMS accepts the cluster could lock out another key store.
  await api.call(kms, 'CreateCustomKeyStore', {
    CustomKeyStoreName: name,
    CloudHsmClusterId: clusterId,
    TrustAnchorCertificate: await readAnchor(anchorPath(clusterId)),
    KeyStorePassword: randomPassword(),
  });
  recordChange(`The cluster ${clusterId}`, 'is active.');
  return asAdmin;
}

/** Offers to record the disconnection of the secrets' disk, and returns the advice on the secrets. */
async function settleSecrets(
  profile: ClusterProfile | undefined,
  api: ApiClient,
  options: ClusterOptions,
): Promise<string> {
  if (profile?.unlockCodeFile === undefined || profile.passwordFile === undefined) return '';
  const { target } = api;
  const name = profile.keyStore ?? profile.clusterId;
  const removal = (await offerToAwaitDisconnection(api, profile.clusterId, options))
    ? ''
    : `\nThen delete them here, or disconnect their disk, and record that for lockholm doctor and the custody report:\n  ${removalCommand(api, profile.clusterId)}`;
  const files = new Set([profile.unlockCodeFile, profile.passwordFile]);
  const advice = (await findServerKeeping(profile.unlockCodeFile, api, options.data))
    ? `That is the recovery folder. From now on, that folder and the backup reveal every key in these HSMs, so keep them apart.
The folder belongs in a safe. Keep a separate copy of the file, for example in a password manager, to unlock the HSMs after reboots.
Unlocking also needs credentials of this account. Without the folder, pass an administrator’s profile with --profile, and the copy with --secrets.`
    : `Keep two copies away from the server, for example in a password manager and in a safe. The server's backups do not contain them.${removal}`;
  return `

Its secrets are in ${[...files].join(' and ')}.
They unlock the HSMs after every restart, and decrypt their backups. If you lose them, you lose all keys of the store.
${advice}
To check that a copy opens the store's backup:
  ${commandLine(target, 'key-store', 'drill', name, '--secrets', 'COPY')}
After a restart of the HSMs:
  ${commandLine(target, 'key-store', 'unlock', name)}`;
}
