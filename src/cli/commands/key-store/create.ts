/**
 * `lockholm key-store create`: creates and connects a custom key store, either on a new cluster of two HSMs
 * or behind an external key store (XKS) proxy. An interrupted cluster setup resumes when the command is run
 * again.
 */

import { existsSync } from 'node:fs';
import { access, constants, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import * as kms from '@lockholm/base/aws/shapes/kms';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import { addTaskOptions, showStep, withTaskLock } from '../../client/task.ts';
import { adminSessions, describeCluster } from '../../hsm-client/cluster.ts';
import { anchorPath, type ClusterProfile, readClusterProfile } from '../../hsm-client/cluster-profile.ts';
import { randomPassword } from '../../hsm-client/random-password.ts';
import { readAnchor } from '../../hsm-client/selection.ts';
import { createPrivateFolder, writeState } from '../../installation/user-state.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { finishTask } from '../custody/task-result.ts';
import { readPin } from '../hsm/device/login.ts';
import { connectStore } from './connect.ts';
import { addProxyOptions, createExternal } from './external.ts';
import { requireReachableHsms } from './machine-options.ts';
import { findOrCreateCluster, requireDevice, setUpCluster } from './new-cluster.ts';
import { addClusterOptions, type ClusterOptions } from './options.ts';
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
    await finishTask(
      options,
      storeResult(store, next + device + secretsText(await readClusterProfile(store.CloudHsmClusterId), api)),
    );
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
  if (found === undefined) await requireReachableHsms(api, options);
  if (found === undefined && options.secrets !== undefined) await requireWritableFolder(options.secrets);
  // Read the PIN now, so that a missing PIN fails before anything is created.
  const pin =
    found === undefined && options.device !== undefined ? await readPin(options.pinFile) : undefined;
  const clusterId = found?.CloudHsmClusterId ?? (await findOrCreateCluster(api, name, options.device));
  if (found === undefined)
    recordChange(
      `The cluster ${clusterId}`,
      'exists, with any HSMs created above, but has no key store yet. Run the command again to continue.',
    );
  const asAdmin = adminSessions(api, name, clusterId, options);
  if (found === undefined) {
    await writeState(unfinished, {});
    await setUpCluster({ api, name, clusterId, options, asAdmin }, pin);
    showStep('Creating the key store');
    // Use a dummy password, because connecting sets the real password. Changing the password of KMS's HSM
    // user (`kmsuser`) before KMS accepts the cluster could lock out another key store.
    await api.call(kms, 'CreateCustomKeyStore', {
      CustomKeyStoreName: name,
      CloudHsmClusterId: clusterId,
      TrustAnchorCertificate: await readAnchor(anchorPath(clusterId)),
      KeyStorePassword: randomPassword(),
    });
    recordChange(`The cluster ${clusterId}`, 'is active.');
  }
  recordChange(`The key store ${name}`, 'exists, but is not connected. Run the command again to continue.');
  const store = await connectStore(api, name, asAdmin);
  await rm(unfinished, { force: true });
  return store;
}

async function requireWritableFolder(folder: string): Promise<void> {
  await createPrivateFolder(resolve(folder));
  await access(folder, constants.W_OK);
}

function secretsText(profile: ClusterProfile | undefined, { region, target }: ApiClient): string {
  if (profile?.unlockCodeFile === undefined || profile.passwordFile === undefined) return '';
  const files = new Set([profile.unlockCodeFile, profile.passwordFile]);
  return `

Its secrets are in ${[...files].join(' and ')}.
They unlock the HSMs after every restart, and decrypt their backups. If you lose them, you lose all keys of the store.
Keep two copies away from the server, for example in a password manager and in a safe. Then delete them here:
commands ask for a secret that they cannot find. The server's backups do not contain these secrets.
To check that a copy opens the store's backup:
  ${commandLine(target, 'key-store', 'drill', profile.keyStore ?? profile.clusterId, '--secrets', 'COPY')}
Once they are deleted here, record that for the custody report:
  ${withTarget(secretsTagCommand(profile.clusterId, 'elsewhere', region), { ...target, region: undefined })}
After a restart of the HSMs:
  ${commandLine(target, 'key-store', 'unlock', profile.keyStore ?? profile.clusterId)}`;
}
