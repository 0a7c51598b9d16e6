/**
 * Fills in the options that a `lockholm hsm` command was not given, from the saved profile of its cluster.
 */

import type { TcpAddress } from '@lockholm/base/net/address';
import { addressText } from '@lockholm/base/net/address';
import type { HsmClusters } from '@lockholm/cloudhsm/operator/list-hsm-clusters';
import { HSM_PASSWORD, HSM_UNLOCK_CODE } from '@lockholm/settings/hsm-variables';
import type { CommandUnknownOpts } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { isSecretsFile } from '../terminal/secrets-file.ts';
import {
  ADMIN,
  anchorPath,
  type ClusterProfile,
  existingFile,
  listClusterProfiles,
  localClusters,
} from './cluster-profile.ts';
import { type LoginOptions, openReaderFor } from './login.ts';
import { parseAddress } from './selection.ts';

/** The options that the user has given. */
type Given = Partial<LoginOptions> & {
  readonly data: string;
  readonly keyStore?: string;
  /** The address of an HSM that is joining the cluster. */
  readonly joining?: TcpAddress;
};
type Clusters = HsmClusters['Clusters'];

/**
 * Sets the missing options from the saved profile. The profile is ignored if the user supplies a trust anchor
 * (the CA certificate that authenticates the HSMs), so that saved secrets go only to HSMs of the saved CA.
 */
export async function applyClusterProfile(command: CommandUnknownOpts): Promise<void> {
  if (!command.options.some(({ long }) => long === '--hsm')) return;
  const given = command.opts() as Given;
  // The saved CA does not authenticate an HSM that is trusted by `--identity`, so the saved unlock code is
  // not used.
  if (command.name() === 'unlock' && given.identity !== undefined) return;
  const defaults = {
    user: isForAdmin(command) ? ADMIN : undefined,
    ...(given.trustAnchor === undefined && (await savedOptions(command, given))),
  };
  for (const [name, value] of Object.entries(defaults))
    if (value !== undefined && command.getOptionValue(name) === undefined)
      command.setOptionValue(name, value);
  // A secrets file can serve as the trust anchor, also in a command that needs no secret.
  const { trustAnchor } = given;
  if (trustAnchor !== undefined && isSecretsFile(trustAnchor)) await openReaderFor({ ...given, trustAnchor });
}

/**
 * Whether a command defaults to the administrator's saved credentials. Key commands need a crypto user, and
 * `zeroize` is excluded so that it never erases a cluster by default.
 */
function isForAdmin(command: CommandUnknownOpts | null): boolean {
  if (command === null) return true;
  return !['key', 'crypto', 'zeroize'].includes(command.name()) && isForAdmin(command.parent);
}

async function savedOptions(command: CommandUnknownOpts, given: Given) {
  const local = await localClusters(given.data);
  const { clusterId, hsms, host, passwordFile, unlockCodeFile } = selectProfile(
    await namedProfiles(given),
    given,
    local,
  );
  // Prefer the local server's addresses to the saved ones, because HSMs may have been replaced since the
  // profile was saved.
  const isLookedUp = host === undefined && local.some(({ ClusterId }) => ClusterId === clusterId);
  const usesPassword =
    isForAdmin(command) &&
    (given.user ?? ADMIN) === ADMIN &&
    !process.env[HSM_PASSWORD] &&
    given.pin === undefined;
  const usesCode = command.name() === 'unlock' && !process.env[HSM_UNLOCK_CODE];
  return {
    clusterId,
    trustAnchor: anchorPath(clusterId),
    hsm: isLookedUp || hsms.length === 0 ? undefined : hsms.map(parseAddress),
    passwordFile: usesPassword ? existingFile(passwordFile) : undefined,
    unlockCodeFile: usesCode ? existingFile(unlockCodeFile) : undefined,
  };
}

/**
 * Returns the profiles that match `--cluster-id` and `--key-store`. A profile that cannot be read is an error
 * unless the user has named another one, because it may be the one that the user means.
 */
async function namedProfiles(given: Given): Promise<readonly ClusterProfile[]> {
  const { profiles, errors } = await listClusterProfiles();
  const named = profiles.filter(
    ({ clusterId, keyStore }) =>
      clusterId === (given.clusterId ?? clusterId) && keyStore === (given.keyStore ?? keyStore),
  );
  const isFound = (given.clusterId ?? given.keyStore) !== undefined && named.length > 0;
  if (!isFound && errors.length > 0) throw errors[0];
  return named;
}

function selectProfile(named: readonly ClusterProfile[], given: Given, local: Clusters): ClusterProfile {
  const addresses = [given.hsm ?? given.joining ?? []].flat().map(addressText);
  const onServer = ({ clusterId }: ClusterProfile) => local.find(({ ClusterId }) => ClusterId === clusterId);
  const hasAddress = (profile: ClusterProfile): boolean =>
    (
      onServer(profile)?.Hsms.map(({ Address: host, Port: port }) => addressText({ host, port })) ??
      profile.hsms
    ).some((address) => addresses.includes(address));
  const [first, ...others] = prefer(prefer(named, hasAddress), onServer);
  if (first === undefined)
    throw new Failure(
      'No profile is saved for this cluster. Name its CA and an HSM once: --trust-anchor customerCA.crt --hsm HOST:PORT',
      EXIT_USAGE,
    );
  if (others.length === 0) return first;
  const choices = [first, ...others].map(
    ({ clusterId, keyStore }) =>
      `--cluster-id ${clusterId}${keyStore === undefined ? '' : `  # key store ${keyStore}`}`,
  );
  throw new Failure(
    `Several clusters have a saved profile. Add one of these:\n  ${choices.join('\n  ')}`,
    EXIT_USAGE,
  );
}

/** Returns the items that pass the test, or all items if none does. */
const prefer = <T>(all: readonly T[], test: (item: T) => unknown): readonly T[] =>
  all.some(test) ? all.filter(test) : all;
