/**
 * Sets up the HSM cluster for `lockholm key-store create`: two HSMs with manual unlock, a new CA and an
 * administrator. Each step reads the current state first, so an interrupted run can be resumed.
 *
 * The cluster's *secrets file* holds the administrator's password, the CA's certificate (the trust anchor),
 * and the unlock code, which decrypts the HSMs' files. The cluster's *profile* is this user's saved record of
 * how to connect to it.
 */

import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DEVICE_TAG } from '@lockholm/base/aws/device-tag';
import type { SecretsLocation } from '@lockholm/base/aws/secrets-tag';
import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import { isTagText } from '@lockholm/base/aws/tags';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { assertDefined } from '@lockholm/base/ids';
import { addressText } from '@lockholm/base/net/address';
import { certifyCluster } from '@lockholm/keys/hsm/client/one-time-ca';
import { publicKeyOfCode } from '@lockholm/keys/hsm/client/unlock';
import { hsmStates, modes } from '@lockholm/keys/hsm/protocol/values';
import type { ApiClient } from '../../client/api-client.ts';
import { allPages, showStep } from '../../client/task.ts';
import { type AsAdmin, requireProfile, trustedAddress } from '../../hsm-client/cluster.ts';
import { awaitCluster, deviceOf, hsmText } from '../../hsm-client/cluster-description.ts';
import { savePin } from '../../hsm-client/cluster-key-pins.ts';
import {
  ADMIN,
  anchorPath,
  readClusterProfile,
  requireClusterId,
  saveClusterProfile,
  updateClusterProfile,
} from '../../hsm-client/cluster-profile.ts';
import { withAnyHsm } from '../../hsm-client/connect.ts';
import { login, readCredentials } from '../../hsm-client/login.ts';
import { randomPassword } from '../../hsm-client/random-password.ts';
import { defaultSecretsFolder, RECOVERY_KEY_FILE, readRecoveryKey } from '../../hsm-client/recovery-key.ts';
import { locateThisMachine, tagSecrets } from '../../hsm-client/secrets-location.ts';
import { openSecretsReader, type SecretsReader } from '../../hsm-client/secrets-reader.ts';
import { parseAddress, readAnchor } from '../../hsm-client/selection.ts';
import { writePrivateFile } from '../../installation/user-state.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { formatSecrets, secretsFileName } from '../../terminal/secrets-file.ts';
import { sendPin } from '../hsm/device/login.ts';
import { findCandidate, requireJoining } from '../hsm/member/approve.ts';
import type { ClusterOptions } from './options.ts';
import { findServerKeeping, recordRecoveryFolder, type SecretsFolder } from './secrets-folder.ts';

export interface Setup {
  readonly api: ApiClient;
  readonly name: string;
  readonly clusterId: string;
  readonly options: ClusterOptions;
  readonly asAdmin: AsAdmin;
  readonly folder: SecretsFolder;
}

/** The cluster tag whose value is the name of the key store that the cluster was created for. */
const TAG = 'key-store';

/** Returns that tag's value. A name that a tag cannot hold, such as one with an apostrophe, is hashed. */
const tagValueOf = (name: string): string => (isTagText(name) ? name : `sha256:${hash('sha256', name)}`);

/** Returns the id of the cluster that an earlier run created for the key store, or else creates a cluster. */
export async function findOrCreateCluster(api: ApiClient, name: string, device?: string): Promise<string> {
  const clusters = await allPages(async (NextToken) => {
    const page = await api.call(cloudhsm, 'DescribeClusters', NextToken ? { NextToken } : {});
    return [page.Clusters, page.NextToken];
  });
  const found = clusters.find(
    ({ State, TagList }) =>
      !State?.startsWith('DELETE') &&
      TagList?.some(({ Key, Value }) => Key === TAG && Value === tagValueOf(name)),
  );
  if (found !== undefined) requireDevice(found, device);
  showStep(found === undefined ? 'Creating a cluster' : `Continuing with ${found.ClusterId}`);
  if (found !== undefined) return requireClusterId(found.ClusterId);
  const { Cluster } = await api.call(cloudhsm, 'CreateCluster', {
    HsmType: 'hsm2m.medium',
    Mode: 'NON_FIPS',
    SubnetIds: ['subnet-0000000a', 'subnet-0000000b'],
    TagList: [
      { Key: TAG, Value: tagValueOf(name) },
      ...(device === undefined ? [] : [{ Key: DEVICE_TAG, Value: device }]),
    ],
  });
  return requireClusterId(Cluster?.ClusterId);
}

/**
 * Throws a Failure unless an existing cluster uses the requested hardware HSM, so that a software key store
 * is never mistaken for a hardware key store.
 */
export function requireDevice(cluster: cloudhsm.Cluster, wanted: string | undefined): void {
  const { ClusterId } = cluster;
  const device = deviceOf(cluster);
  if (device === wanted) return;
  throw new Failure(
    device === undefined
      ? `The cluster of this key store, ${ClusterId}, was created without a hardware HSM. Choose another name.`
      : `The cluster of this key store, ${ClusterId}, was created for another hardware HSM. Add --device ${device}, or choose another name.`,
  );
}

/**
 * Initializes and activates the cluster, and adds its second HSM. `pin` is the PIN of its hardware HSM, if
 * any.
 */
export async function setUpCluster(setup: Setup, pin: string | undefined): Promise<void> {
  const { api, clusterId } = setup;
  const cluster = await awaitCluster(api, clusterId, ({ State }) => State !== 'CREATE_IN_PROGRESS');
  if (cluster.State === 'UNINITIALIZED') await initialize(setup, cluster);
  if ((await requireProfile(clusterId)).isActivating) await activate(setup);
  if (pin !== undefined) await enterPin(setup, pin);
  await addSecondHsm(setup);
}

/**
 * Sends the hardware HSM's PIN to Lockholm's HSM process, which forwards operations to that hardware. The
 * response proves that the hardware is in use, regardless of what the server reports. From then on, the HSM
 * process creates no keys in software.
 */
async function enterPin({ api, clusterId, options, asAdmin }: Setup, pin: string): Promise<void> {
  showStep(`Logging in to the hardware HSM ${options.device}`);
  const device = await asAdmin(({ connection }) => sendPin(connection, pin));
  if (device !== options.device)
    throw new Failure(`The HSMs of ${clusterId} use another hardware HSM, ${device}.`);
  await awaitCluster(api, clusterId, ({ Hsms = [] }) =>
    Hsms.every(({ StateCode }) => StateCode !== 'DEVICE_UNAVAILABLE'),
  );
}

async function createHsm(
  { api, clusterId }: Setup,
  { SubnetMapping = {}, Hsms = [] }: cloudhsm.Cluster,
): Promise<void> {
  const zone = Object.keys(SubnetMapping).find((each) => !Hsms.some((hsm) => hsm.AvailabilityZone === each));
  if (zone === undefined) throw new Failure(`A key store needs two zones, and ${clusterId} has only one.`);
  showStep(`Creating an HSM in ${zone}`);
  await api.call(cloudhsm, 'CreateHsm', { ClusterId: clusterId, AvailabilityZone: zone });
}

async function initialize(setup: Setup, cluster: cloudhsm.Cluster): Promise<void> {
  const { api, clusterId } = setup;
  if (!cluster.Hsms?.length) await createHsm(setup, cluster);
  const ready = await awaitCluster(api, clusterId, ({ Hsms }) => Hsms?.[0]?.State === 'ACTIVE');
  showStep('Signing the cluster with a new CA');
  // A server could falsely report a cluster as uninitialized, so a saved CA and password are never replaced.
  if ((await readClusterProfile(clusterId)) === undefined) await createProfile(setup, ready);
  await api.call(cloudhsm, 'InitializeCluster', {
    ClusterId: clusterId,
    SignedCert: await readFile(certificatePath(clusterId), 'utf8'),
    TrustAnchor: await readAnchor(anchorPath(clusterId)),
  });
}

const certificatePath = (clusterId: string): string =>
  join(dirname(anchorPath(clusterId)), 'customerHsmCertificate.crt');

async function createProfile(setup: Setup, { Hsms = [], Certificates }: cloudhsm.Cluster): Promise<void> {
  const {
    api,
    name,
    clusterId,
    options: { hsmsOn: host },
    folder,
  } = setup;
  const reader = await openSecretsReader({ api, clusterId }, setup.options);
  const hsms = Hsms.map((hsm) => addressText(trustedAddress(hsm, host)));
  const file = join(folder.path, secretsFileName(clusterId));
  // Existing secrets may be overwritten only after an interrupted run, which leaves a trust anchor but no
  // unlock code.
  const isInterrupted = existsSync(anchorPath(clusterId)) && !hasUnlockCode(reader, file);
  if (existsSync(file) && !isInterrupted)
    throw new Failure(`${folder.path} has secrets of it, so ${clusterId} is not a new cluster.`);
  const { anchor, certificate } = certifyCluster(
    clusterId,
    assertDefined(Certificates?.ClusterCsr, 'signing request'),
  );
  // Tag the cluster with the location of the secrets before writing them, so that an interruption cannot
  // leave secrets that the custody report omits.
  const place = await recordLocation(setup, reader, parseAddress(hsms[0] ?? '').host);
  await writePrivateFile(anchorPath(clusterId), anchor);
  const recoveryKey = await findRecoveryKey(folder);
  const password = randomPassword();
  await writePrivateFile(
    file,
    formatSecrets({ clusterId, password, unlockCode: undefined, recoveryKey, trustAnchor: anchor }),
  );
  recordChange(`The file ${file}`, 'has the secrets of the cluster. Keep it.');
  await writePrivateFile(certificatePath(clusterId), certificate);
  await saveClusterProfile({
    clusterId,
    keyStore: name,
    server: api.endpoint.origin,
    hsms,
    host,
    passwordFile: file,
    unlockCodeFile: file,
    onlyCopy: place && { file, place },
    isActivating: true,
  });
}

/** Returns the machine on which the custody report counts the secrets until the user removes them, if any. */
async function recordLocation(
  { api, clusterId, options, folder }: Setup,
  { isExposed }: SecretsReader,
  hsm: string,
): Promise<SecretsLocation | undefined> {
  const server = await findServerKeeping(folder.path, api, options.data);
  if (server !== undefined) await recordRecoveryFolder(api, clusterId, server);
  if (server !== undefined || isExposed) return undefined;
  const machine = options.secretsOn ?? (await locateThisMachine(api.endpoint.hostname, hsm));
  // The recovery folder of a tenant's host counts as a copy elsewhere, and also as being on that machine
  // until the tenant has disconnected it.
  if (folder.outlastsHost) await tagSecrets(api, clusterId, 'elsewhere');
  await tagSecrets(api, clusterId, machine);
  return machine === 'elsewhere' ? undefined : machine;
}

/**
 * Returns the key that decrypts the backups of this machine's HSMs (its recovery key), if there is one. With
 * that key, the secrets file has everything that a restore needs.
 */
async function findRecoveryKey({ path, hostsFolder }: SecretsFolder): Promise<string | undefined> {
  const folders = [hostsFolder ?? path, path, defaultSecretsFolder()];
  const file = folders.map((folder) => join(folder, RECOVERY_KEY_FILE)).find(existsSync);
  return file && (await readRecoveryKey(file)).identity;
}

/** Whether the file has an unlock code. Any file other than a secrets file counts as the code alone. */
function hasUnlockCode(reader: SecretsReader, file: string): boolean {
  const store = reader.readFile(file);
  return store === undefined ? existsSync(file) : store.unlockCode !== undefined;
}

/**
 * Returns the content of the secrets file with the unlock code added. If the file has been moved away, the
 * result is the code alone, which the HSM shows only once.
 */
function withUnlockCode(reader: SecretsReader, file: string, unlockCode: string): string {
  const store = reader.readFile(file);
  return store === undefined ? `${unlockCode}\n` : formatSecrets({ ...store, unlockCode });
}

async function activate({ api, clusterId, options }: Setup): Promise<void> {
  const { data } = options;
  const reader = await openSecretsReader({ api, clusterId }, options);
  showStep('Activating the cluster');
  await awaitCluster(api, clusterId, ({ State }) => State !== 'INITIALIZE_IN_PROGRESS');
  const { hsms, passwordFile = '', unlockCodeFile = '' } = await requireProfile(clusterId);
  // Use the saved, trusted address. The server supplied the signing request, and only a connection to that
  // address proves that the request came from the right HSM.
  const selection = { hsm: hsms.map(parseAddress), clusterId, data, trustAnchor: anchorPath(clusterId) };
  const admin = await readCredentials(reader, { user: ADMIN, passwordFile });
  await withAnyHsm(selection, async (hsm) => {
    const { connection, where } = hsm;
    const { state, mode } = await connection.call('info', {});
    if (modes[mode] !== 'manual')
      throw new Failure(
        `${where} is in automatic unlock mode, which you did not ask for. Delete ${clusterId}, and try again.`,
      );
    if (hsmStates[state] === 'initialized') {
      const { unlockCode, clusterKey } = await connection.call('activate', admin);
      await savePin(connection.peer, clusterKey);
      return writePrivateFile(unlockCodeFile, withUnlockCode(reader, unlockCodeFile, unlockCode));
    }
    // The cluster is already active. Keep a stored unlock code, because the user may have copied it.
    if (hasUnlockCode(reader, unlockCodeFile)) return;
    // An interrupted run has lost the unlock code, which the HSM shows only once. It can be replaced only
    // while the HSM is unlocked.
    if (hsmStates[state] === 'locked')
      throw new Failure(
        `${where} is locked, and ${unlockCodeFile} lacks the code. If you have it, add the line "unlock-code: CODE". ` +
          `Otherwise delete ${clusterId}, which has no key store yet, and try again.`,
      );
    await login(hsm, admin);
    const { unlockCode } = await connection.call('replaceUnlockCode', {});
    const pending = `${unlockCodeFile}.pending`;
    await writePrivateFile(pending, withUnlockCode(reader, unlockCodeFile, unlockCode));
    await connection.call('confirmUnlockCode', { unlockKey: publicKeyOfCode(unlockCode) });
    await rename(pending, unlockCodeFile);
    await syncFolder(dirname(unlockCodeFile));
    printNotice(
      'The unlock code was missing, and has been replaced. The earlier one no longer unlocks the HSMs.',
    );
  });
  await updateClusterProfile(clusterId, { isActivating: false });
}

const isJoining = ({ StateCode }: cloudhsm.Hsm): boolean => StateCode === 'JOINING';
const hasTwoHsms = ({ Hsms = [] }: cloudhsm.Cluster): boolean =>
  Hsms.filter(({ State }) => State === 'ACTIVE').length >= 2;

async function addSecondHsm(setup: Setup): Promise<void> {
  const { api, clusterId, asAdmin, options } = setup;
  const active = await awaitCluster(
    api,
    clusterId,
    ({ State }) => State === 'ACTIVE' || State === 'DEGRADED',
  );
  const degraded = active.Hsms?.find(({ State }) => State === 'DEGRADED');
  if (degraded !== undefined) throw new Failure(`${hsmText(degraded)}\nThen run this command again.`);
  if ((active.Hsms?.length ?? 0) < 2) await createHsm(setup, active);
  const cluster = await awaitCluster(
    api,
    clusterId,
    (each) => hasTwoHsms(each) || each.Hsms?.some(isJoining) === true,
  );
  const joining = hasTwoHsms(cluster) ? undefined : cluster.Hsms?.find(isJoining);
  if (joining === undefined) return;
  const { host = options.hsmsOn, hsms } = await requireProfile(clusterId);
  const hsmId = joining.HsmId;
  const address = trustedAddress(joining, host);
  showStep(`Approving ${hsmId} at ${addressText(address)}`);
  const candidate = await findCandidate({ address }, hsmId);
  await updateClusterProfile(clusterId, { hsms: [...new Set([...hsms, addressText(address)])] });
  await asAdmin(async ({ connection }) => {
    const { members } = await connection.call('listMembers', {});
    if (!members.some((member) => member.hsmId === hsmId))
      await connection.call('approveMember', { hsmId, identity: requireJoining(candidate) });
  });
  await awaitCluster(api, clusterId, hasTwoHsms);
}
