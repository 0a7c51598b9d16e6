/**
 * Detects whether a key store's secrets are written on the server's or the HSMs' machine, and records that
 * for the custody report.
 */

import { lookup } from 'node:dns/promises';
import { SECRETS_TAG, type SecretsLocation, type SecretsPlace } from '@lockholm/base/aws/secrets-tag';
import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import type { ApiClient } from '../client/api-client.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

/**
 * Returns whether this machine runs the server or the HSMs, given their host names. If neither name is local,
 * it rejects with a Failure instead of guessing, because a proxy or a container can make a local host look
 * remote.
 */
export async function locateThisMachine(server: string, hsm: string): Promise<SecretsLocation> {
  if (await isLocal(server)) return 'server';
  if (await isLocal(hsm)) return 'hsms';
  throw new Failure(
    'The custody report must know on which machine the secrets are written. Run the command again with ' +
      '--secrets-on server, --secrets-on hsms or, if this machine runs neither, --secrets-on elsewhere.',
    EXIT_USAGE,
  );
}

/** Declares where the cluster's secrets are. */
export async function tagSecrets(api: ApiClient, clusterId: string, Value: SecretsPlace): Promise<void> {
  await api.call(cloudhsm, 'TagResource', { ResourceId: clusterId, TagList: [{ Key: SECRETS_TAG, Value }] });
}

export async function isLocal(host: string): Promise<boolean> {
  const found = await lookup(host.replace(/^\[|\]$/g, ''), { all: true }).catch(() => []);
  return found.some(({ address }) => isOwnAddress(address));
}
