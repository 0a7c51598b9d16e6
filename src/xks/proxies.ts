/**
 * Defines the database record and resource type of an XKS (external key store) proxy, an endpoint through
 * which AWS KMS uses a tenant's keys. One row holds the proxy's keys and credential ids, so that any two
 * concurrent changes to a proxy conflict.
 */

import type { Usage } from '@lockholm/base/aws/shapes/xks';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountRegion, accountRegionPrefix, type KeyId, PARTITION } from '@lockholm/base/ids';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import { regionalResource } from '@lockholm/platform/service/resource';

export interface ProxyName extends AccountRegion {
  readonly name: string;
}

export interface ExternalKey {
  /** AWS's `XksKeyId`. */
  readonly name: string;
  /** A KMS key of the proxy's account and Region. It may have been deleted. */
  readonly keyId: KeyId;
  readonly usage: readonly Usage[];
}

/** Times are milliseconds since the epoch. */
export interface ProxyRecord extends ProxyName {
  readonly created: number;
  readonly keys: readonly ExternalKey[];
  readonly credentials: readonly { readonly accessKeyId: string; readonly created: number }[];
}

/** The quotas. The limit on keys also bounds the authorization checks for a new credential, one per key. */
export const limits = { proxies: 20, keys: 250, credentials: 2 } as const;

export const proxyTable = defineTable<ProxyRecord>({
  name: 'xks-proxy',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  // Access or the custody report depends on these rows, so the audit log tracks their state.
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  // Each row counts towards its account's storage limit.
  charges: toAccountOfId,
});

export const proxyRowId = (proxy: ProxyName): string => accountRegionPrefix(proxy) + proxy.name;
export const proxyArn = ({ account, region, name }: ProxyName): string =>
  `arn:${PARTITION}:xks:${region}:${account}:proxy/${name}`;
/** Returns AWS's `XksProxyUriPath`. */
export const uriPathOf = (proxy: ProxyName): string => `/${proxyRowId(proxy)}/kms/xks/v1`;

/** Lists the proxies of one account and Region, or of all. */
export const listProxies = (rows: Rows, scope?: AccountRegion): Promise<readonly ProxyRecord[]> =>
  Array.fromAsync(scanAll(rows, proxyTable, scope ? accountRegionPrefix(scope) : ''), ({ value }) => value);

export const notFound = (message: string) => new ServiceError('NotFoundException', message);
export const conflict = (message: string) => new ServiceError('ConflictException', message);
export const limitExceeded = (message: string) => new ServiceError('LimitExceededException', message);

export const proxyResource = regionalResource({
  type: 'xks:proxy',
  table: proxyTable,
  arn: (scope, name) => proxyArn({ ...scope, name }),
  require(found, name) {
    if (found === undefined) throw notFound(`There is no proxy ${name}.`);
    return found;
  },
  tags: 'none',
  policy: 'none',
  encryptedUnder: 'none',
  disclosure: {
    withheld:
      'The data behind an XKS proxy is stored by the provider that calls it. Its keys and credentials are never disclosed, and no order decrypts its ciphertexts.',
  },
});
