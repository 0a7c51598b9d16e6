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
import { type SecretsLocation, secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import { messageOf } from '@lockholm/base/errors';
import type { TcpAddress } from '@lockholm/base/net/address';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import type { ApiClient } from '../client/api-client.ts';
import { withTarget } from '../client/command-line.ts';
import { callOperator } from '../client/operator-client.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import { readSecret, readSecretWithSource } from '../terminal/secret-input.ts';
import { readSecretsFile } from '../terminal/secrets-file.ts';
import { describeCluster } from './cluster-description.ts';
import { type LocalCluster, localClusters } from './cluster-profile.ts';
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

/** A cluster on a tenant's hosts, whose server runs on this machine. */
interface Exposure {
  readonly clusterId: string;
  readonly region: string;
  readonly tenantHosts: readonly string[];
}

/** The clusters whose exposure this command has recorded, or has failed to record. */
const exposed = new Set<string>();

/** Returns the reader of a cluster's secrets. Rejects with a Failure if they must not be read here. */
export async function openSecretsReader(owner: SecretsOwner, options: ReaderOptions): Promise<SecretsReader> {
  const exposure = await findExposure(owner, options);
  if (exposure !== undefined && !exposed.has(exposure.clusterId)) {
    requireOverride(exposure.tenantHosts, options);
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

/** Throws a Failure that names the machines to use instead of the server's, unless the user has insisted. */
export function requireOverride(tenantHosts: readonly string[], { exposeSecrets }: ReaderOptions): void {
  if (exposeSecrets) return;
  throw new Failure(
    `This is the server’s machine, so the secrets of HSMs on your own machine must stay off it. Run the command on ${tenantHosts.join(' or ')}.\n` +
      'In an emergency, add --expose-secrets. The custody report then counts the keys as exposed to whoever runs the server, permanently.',
    EXIT_USAGE,
  );
}

/**
 * Whether the address of `api` leads to this machine. An SSH tunnel makes it look so, which the user corrects
 * with `--secrets-on`.
 */
export const isAtServerAddress = async (api: ApiClient, { secretsOn }: ReaderOptions): Promise<boolean> =>
  secretsOn === undefined ? isLocal(api.endpoint.hostname) : secretsOn === 'server';

async function findExposure(owner: SecretsOwner, options: ReaderOptions): Promise<Exposure | undefined> {
  const { api, clusterId } = owner;
  const local = await findOnSocket(owner, options.data);
  if (local !== undefined)
    return (
      local.TenantHosts && {
        clusterId: local.ClusterId,
        region: local.Region,
        tenantHosts: local.TenantHosts,
      }
    );
  // Only the operator can use the socket, so other users of the server's machine need the public API.
  if (api === undefined || clusterId === undefined || !(await isAtServerAddress(api, options)))
    return undefined;
  const { TenantHosts: tenantHosts, Hsms = [] } = await describeCluster(api, clusterId);
  const isTenantHost = tenantHosts?.some(isOwnAddress) || Hsms.some((hsm) => 'LocalHost' in hsm);
  return tenantHosts === undefined || isTenantHost
    ? undefined
    : { clusterId, region: api.region, tenantHosts };
}

/** Returns the cluster, if it belongs to the server on the folder `data`. */
async function findOnSocket(
  { clusterId, hsm = [] }: SecretsOwner,
  data: string,
): Promise<LocalCluster | undefined> {
  const clusters = await localClusters(data);
  const named = clusters.find(({ ClusterId }) => ClusterId === clusterId);
  if (named !== undefined || clusters.length === 0) return named;
  const addresses = (await Promise.all(hsm.map(resolveAddress))).flat();
  return clusters.find(({ Hsms }) =>
    Hsms.some(({ Address, Port }) => addresses.some(({ host, port }) => host === Address && port === Port)),
  );
}

const resolveAddress = async ({ host, port }: TcpAddress): Promise<readonly TcpAddress[]> =>
  (await lookup(host, { all: true }).catch(() => [])).map(({ address }) => ({ host: address, port }));

/** Never rejects, because the emergency may be that the server cannot write. */
async function recordExposure(
  { clusterId, region }: Exposure,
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
