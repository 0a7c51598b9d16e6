/** Selects the HSMs that a command connects to, and the customer's CA certificate that authenticates them. */

import { existsSync } from 'node:fs';
import { readPemFile, TextFileError } from '@lockholm/base/files/text-file';
import type { TcpAddress } from '@lockholm/base/net/address';
import { splitList } from '@lockholm/base/text/comma-list';
import { CLOUDHSM_PORT } from '@lockholm/keys/hsm/protocol/values';
import {
  HSM_ADDRESSES,
  HSM_CLUSTER_ID,
  HSM_CLUSTER_KEY,
  HSM_TRUST_ANCHOR,
} from '@lockholm/settings/hsm-variables';
import { InvalidArgumentError, Option } from 'commander';
import { callOperator } from '../client/operator-client.ts';
import { addServerOptions } from '../program/program.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { type OptionsOf, optionGroup, setElsewhere } from '../terminal/options.ts';
import { parsePath } from '../terminal/path-argument.ts';
import { parseSecrets } from '../terminal/secrets-file.ts';
import { addExposeOption } from './expose-option.ts';
import { fingerprint } from './fingerprint.ts';

/**
 * Which HSMs to reach, and how to authenticate them. `trustAnchor` is the path of the CA certificate, and
 * `clusterKey` overrides the saved fingerprint of the cluster's key.
 */
export interface Selection extends OptionsOf<typeof addHsmOptions> {
  /**
   * The SHA-256 of an HSM's public key, in hexadecimal. If it is set, the HSM is authenticated by that key
   * instead of by the CA. Only some commands have this option.
   */
  readonly identity?: string;
  /**
   * Accepts expired certificates if the fingerprint of the cluster's key is known. Only the commands needed
   * for a renewal or for zeroization set this.
   */
  readonly allowExpired?: true;
}

const withTrustAnchor = setElsewhere<{ trustAnchor: string }>();

/** An HSM to connect to. */
export interface Target {
  readonly address: TcpAddress;
  /** This and the following fields are set only if the HSM was looked up through the server. */
  readonly hsmId?: string;
  /** SHA-256 of the HSM's public key, in hexadecimal, as reported by its host. */
  readonly identity?: string;
  /** The fingerprint of the key in the cluster's certificate. */
  readonly family?: string;
}

/** Adds the options that fill a `Selection`. `applyClusterProfile` supplies those that are left out. */
export const addHsmOptions = optionGroup((command) =>
  withTrustAnchor(
    addExposeOption(addServerOptions(command))
      .addOption(
        new Option(
          '--hsm <host:port>',
          `an HSM’s address (port ${CLOUDHSM_PORT} by default); may be repeated`,
        )
          .env(HSM_ADDRESSES)
          .argParser(addAddress),
      )
      .addOption(
        new Option(
          '--cluster-id <id>',
          'the expected cluster ID; without --hsm, the running server supplies the HSM addresses',
        ).env(HSM_CLUSTER_ID),
      )
      .addOption(trustAnchorOption())
      .addOption(
        new Option(
          '--cluster-key <fingerprint>',
          'accept only this cluster key, and pin it (default: the pinned key)',
        )
          .env(HSM_CLUSTER_KEY)
          .argParser(fingerprint),
      )
      .addOption(
        new Option('--key-store <name>', 'use the saved profile of this key store’s cluster').conflicts(
          'trustAnchor',
        ),
      ),
  ),
);

/** Returns the option `--trust-anchor`. */
export const trustAnchorOption = () =>
  new Option(
    '--trust-anchor <file>',
    'the certificate of the CA that signed the cluster’s certificate (customerCA.crt)',
  )
    .env(HSM_TRUST_ANCHOR)
    .argParser(parsePath);

/** Collects the values of `--hsm`. The environment variable separates addresses with commas. */
function addAddress(given: string, before: readonly TcpAddress[] = []): readonly TcpAddress[] {
  return [...before, ...splitList(given).map(parseAddress)];
}

/** Parses a host or a bracketed IPv6 address, with an optional port. Throws InvalidArgumentError. */
export function parseAddress(given: string): TcpAddress {
  const [, v6, name, port] =
    /^(?:\[([0-9a-fA-F:.]+)\]|([A-Za-z0-9._-]+))(?::([0-9]{1,5}))?$/.exec(given.trim()) ?? [];
  const host = v6 ?? name;
  const number = port === undefined ? CLOUDHSM_PORT : Number(port);
  if (host === undefined || number < 1 || number > 65_535)
    throw new InvalidArgumentError('It takes a host and a port, such as 127.96.12.34:2223.');
  return { host, port: number };
}

/**
 * Returns the HSMs given by `--hsm`, or else the members of `--cluster-id`. Rejects with a Failure if there
 * are none.
 */
export async function targetsOf({ hsm, clusterId, data }: Selection): Promise<readonly Target[]> {
  if (hsm !== undefined) return hsm.map((address) => ({ address }));
  if (clusterId !== undefined && existsSync(data)) return findClusterHsms(data, clusterId);
  throw new Failure(
    'Name an HSM with --hsm HOST:PORT (aws cloudhsmv2 describe-clusters shows each as EniIp), ' +
      'or use --cluster-id with --data on the server’s machine.',
    EXIT_USAGE,
  );
}

async function findClusterHsms(data: string, clusterId: string): Promise<readonly Target[]> {
  const { Clusters } = await callOperator(data, 'ListHsmClusters', {});
  const found = Clusters.find(({ ClusterId }) => ClusterId === clusterId);
  if (found === undefined)
    throw new Failure(
      `The server on ${data} has no cluster ${clusterId}. To list the clusters: aws cloudhsmv2 describe-clusters`,
    );
  if (found.Hsms.length === 0)
    throw new Failure(
      `The cluster ${clusterId} has no HSM. To make one: aws cloudhsmv2 create-hsm --cluster-id ${clusterId} ` +
        '--availability-zone ZONE',
    );
  return found.Hsms.map(({ HsmId, Address, Port, Identity }) => ({
    hsmId: HsmId,
    ...(Identity !== undefined && { identity: Identity }),
    ...(found.FirstKey !== undefined && { family: found.FirstKey }),
    address: { host: Address, port: Port },
  }));
}

/** Reads the trust anchor as PEM text. Rejects with a Failure. */
export async function readAnchor(file: string): Promise<string> {
  try {
    const text = readPemFile(file);
    // From a key store's secrets file, return only the certificate, because callers save it and send it to
    // HSMs.
    const store = parseSecrets(text);
    return store === undefined ? text : (store.trustAnchor ?? '');
  } catch (error) {
    if (error instanceof TextFileError) throw error;
    throw new Failure(
      `The trust anchor ${file} cannot be read (${(error as NodeJS.ErrnoException).code}). It is the certificate of ` +
        'your CA with which the cluster was initialized: customerCA.crt in the guide.',
      EXIT_USAGE,
      error,
    );
  }
}
