/**
 * The reader of an HSM cluster's secrets: its passwords, its unlock code and its secrets file.
 *
 * A tenant runs HSMs on its own machine to keep the keys from whoever runs the server. A secret that enters
 * the server's memory, whether from a file, a variable or a prompt, undoes that permanently. Commands therefore
 * get secrets only from a `SecretsReader`, which cannot be opened on the server's machine for such a cluster,
 * except with `--expose-secrets`.
 *
 * This protects against a mistake, and not against the server, which supplies the facts.
 */

import { lookup } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { type SecretsLocation, secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import { messageOf } from '@lockholm/base/errors';
import { databasePath, nodePath } from '@lockholm/base/files/data-files';
import type { TcpAddress } from '@lockholm/base/net/address';
import { isLoopback } from '@lockholm/base/net/loopback';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import type { ApiClient } from '../client/api-client.ts';
import { withTarget } from '../client/command-line.ts';
import { callOperator, ServerNotRunning } from '../client/operator-client.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import { readSecret, readSecretWithSource } from '../terminal/secret-input.ts';
import { readSecretsFile } from '../terminal/secrets-file.ts';
import { describeCluster } from './cluster-description.ts';
import type { LocalCluster } from './cluster-profile.ts';
import { isLocal, tagSecrets } from './secrets-location.ts';

/** The options of a command that decide whether it may read secrets. */
export interface ReaderOptions {
  readonly data: string;
  readonly exposeSecrets?: true | undefined;
  /** The machine on which the user says that the command runs. */
  readonly secretsOn?: SecretsLocation | undefined;
}

/** The cluster whose secrets are read. A command without `api` may know only the addresses of its HSMs. */
export interface SecretsOwner {
  readonly api?: ApiClient | undefined;
  readonly clusterId?: string | undefined;
  readonly hsm?: readonly TcpAddress[] | undefined;
}

export interface SecretsReader {
  /** Whether the secrets are read on the server's machine, although the HSMs are on a tenant's host. */
  readonly isExposed: boolean;
  readonly read: typeof readSecret;
  readonly readWithSource: typeof readSecretWithSource;
  readonly readFile: typeof readSecretsFile;
}

/** A cluster whose secrets must not be read on this machine. What the command cannot find out is absent. */
interface Exposure {
  readonly clusterId?: string | undefined;
  readonly region?: string;
  /** The message that refuses the command. */
  readonly refusal: string;
}

const SERVER_STOPPED =
  'The server on this machine is not running, so it cannot say whether the secrets of these HSMs must stay off it. Start the server, or run the command on the HSMs’ machine.';

const THROUGH_TUNNEL = '\nIf you only reach the server through a tunnel, add --secrets-on elsewhere.';

/** The clusters whose exposure this command has recorded, or has failed to record. */
const exposed = new Set<string | undefined>();

/** Returns the reader of a cluster's secrets. Rejects with a Failure if they must not be read here. */
export async function openSecretsReader(owner: SecretsOwner, options: ReaderOptions): Promise<SecretsReader> {
  const exposure = await findExposure(owner, options);
  if (exposure !== undefined && !exposed.has(exposure.clusterId)) {
    requireOverride(exposure.refusal, options);
    exposed.add(exposure.clusterId);
    await recordExposure(exposure, owner.api, options.data);
  }
  return {
    isExposed: exposure !== undefined,
    read: readSecret,
    readWithSource: readSecretWithSource,
    readFile: readSecretsFile,
  };
}

/** Returns the refusal that names the machines to use instead of the server's. */
export const runItOn = (tenantHosts: readonly string[]): string =>
  `This is the server’s machine, so the secrets of HSMs on your own machine must stay off it. Run the command on ${tenantHosts.join(' or ')}.`;

/** Throws a Failure with the refusal, unless the user has insisted. */
export function requireOverride(refusal: string, { exposeSecrets }: ReaderOptions): void {
  if (exposeSecrets) return;
  throw new Failure(
    `${refusal}\nIn an emergency, or if the secrets have already been on this machine, add --expose-secrets. The custody report then counts the keys as exposed to whoever runs the server, permanently.`,
    EXIT_USAGE,
  );
}

/**
 * Whether the address of `api` leads to this machine. A loopback address may be that of an SSH tunnel, which
 * the user says with `--secrets-on`.
 */
export async function isAtServerAddress(api: ApiClient, { secretsOn }: ReaderOptions): Promise<boolean> {
  if (secretsOn === 'server') return true;
  return (secretsOn === undefined || !mayBeTunnel(api)) && isLocal(api.endpoint.hostname);
}

const mayBeTunnel = ({ endpoint }: ApiClient): boolean =>
  isLoopback(endpoint.hostname.replace(/^\[|\]$/g, ''));

async function findExposure(owner: SecretsOwner, options: ReaderOptions): Promise<Exposure | undefined> {
  const { api, clusterId, hsm = [] } = owner;
  const addresses = (await Promise.all(hsm.map(resolveAddress))).flat();
  const clusters = await askServer(options.data);
  const local = clusters && findCluster(clusters, clusterId, addresses);
  if (local?.TenantHosts)
    return { clusterId: local.ClusterId, region: local.Region, refusal: runItOn(local.TenantHosts) };
  if (local !== undefined && local.Hsms.length > 0) return undefined;
  // The public API serves users who cannot use the socket. It also knows the hosts behind the backup from
  // which a cluster without HSMs was created.
  if (api !== undefined && clusterId !== undefined) {
    const isHere = local !== undefined || options.exposeSecrets || (await isAtServerAddress(api, options));
    return isHere ? findThroughApi(api, clusterId, local === undefined && mayBeTunnel(api)) : undefined;
  }
  const isRemote = addresses.some(({ host }) => !isOwnAddress(host));
  return options.exposeSecrets || (clusters === undefined && isRemote)
    ? { clusterId, refusal: SERVER_STOPPED }
    : undefined;
}

async function findThroughApi(
  api: ApiClient,
  clusterId: string,
  isUncertain: boolean,
): Promise<Exposure | undefined> {
  const { TenantHosts, Hsms = [] } = await describeCluster(api, clusterId);
  const isTenantHost = TenantHosts?.some(isOwnAddress) || Hsms.some((hsm) => 'LocalHost' in hsm);
  if (TenantHosts === undefined || isTenantHost) return undefined;
  return {
    clusterId,
    region: api.region,
    refusal: runItOn(TenantHosts) + (isUncertain ? THROUGH_TUNNEL : ''),
  };
}

/** Returns the clusters of the server on the folder `data`, or undefined if it has a server that is stopped. */
async function askServer(data: string): Promise<readonly LocalCluster[] | undefined> {
  try {
    return (await callOperator(data, 'ListHsmClusters', {})).Clusters;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const hasServer = [databasePath(data), nodePath(data)].some((path) => existsSync(path));
    return error instanceof ServerNotRunning && hasServer ? undefined : [];
  }
}

const findCluster = (
  clusters: readonly LocalCluster[],
  clusterId: string | undefined,
  addresses: readonly TcpAddress[],
): LocalCluster | undefined =>
  clusters.find(({ ClusterId }) => ClusterId === clusterId) ??
  clusters.find(({ Hsms }) =>
    Hsms.some(({ Address, Port }) => addresses.some(({ host, port }) => host === Address && port === Port)),
  );

const resolveAddress = async ({ host, port }: TcpAddress): Promise<readonly TcpAddress[]> =>
  (await lookup(host, { all: true }).catch(() => [])).map(({ address }) => ({ host: address, port }));

/** Never rejects, because the emergency may be that the server cannot write. */
async function recordExposure(
  { clusterId = 'CLUSTER-ID', region = 'REGION' }: Exposure,
  api: ApiClient | undefined,
  data: string,
): Promise<void> {
  try {
    if (api === undefined) await callOperator(data, 'RecordSavedSecrets', { ClusterId: clusterId });
    else await tagSecrets(api, clusterId, 'server');
    printNotice(`The custody report now counts the secrets of ${clusterId} as having been on the server.`);
  } catch (error) {
    process.exitCode = EXIT_INCOMPLETE;
    const command = withTarget(secretsTagCommand(clusterId, 'server', region), {
      ...api?.target,
      region: undefined,
    });
    printNotice(
      `The exposure of the secrets was not recorded: ${messageOf(error)}\n` +
        `The custody report understates access until you run:\n  ${command}`,
    );
  }
}
