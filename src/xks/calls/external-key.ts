/** Looks up and authorizes the key that AWS KMS names in a call to an XKS (external key store) proxy. */

import type * as model from '@lockholm/base/aws/shapes/kms-xks-proxy';
import type { Usage } from '@lockholm/base/aws/shapes/xks';
import { ServiceError } from '@lockholm/base/errors';
import { type KeyRecord, type StoredKey, stateOf } from '@lockholm/kms';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { operationsOf, type Resolver, type ServiceCall } from '@lockholm/platform/service/operation';
import { keyTarget } from '../exposure.ts';
import { type ExternalKey, type ProxyRecord, proxyRowId, proxyTable } from '../proxies.ts';
import type { Xks } from '../xks.ts';

export const operation = operationsOf<typeof model, Xks>();

export interface FoundKey extends ExternalKey {
  readonly key: StoredKey;
}

/**
 * The condition keys for the metadata that AWS sends about its own caller. The proxy cannot verify these
 * values.
 */
const claims: ReadonlyMap<string, keyof model.KeyContext> = new Map([
  ['xks:principalarn', 'awsPrincipalArn'],
  ['xks:kmsoperation', 'kmsOperation'],
  ['xks:kmskeyarn', 'kmsKeyArn'],
  ['xks:viaservice', 'kmsViaService'],
  ['xks:sourcevpc', 'awsSourceVpc'],
  ['xks:sourcevpce', 'awsSourceVpce'],
]);

const algorithm = { 'kms:EncryptionAlgorithm': 'EncryptionAlgorithm' };

/** Returns the proxy whose credential signed the call, synchronously if its row is cached. */
export function findProxy({ account, region, caller }: ServiceCall, { rows }: Xks) {
  const id = proxyRowId({ account, region, name: caller.arn.slice(caller.arn.indexOf('/') + 1) });
  return rows.peek(proxyTable, id) ?? rows.get(proxyTable, id);
}

const keyNamed = (proxy: Stored<ProxyRecord> | undefined, wanted: string): ExternalKey | undefined => {
  // `find` is slow on frozen arrays in V8, so loop.
  for (const key of proxy?.value.keys ?? []) if (key.name === wanted) return key;
  return undefined;
};

/**
 * Resolves the external key, and authorizes the call as `action` on its KMS key. Only the key policy can
 * allow the call, because a proxy credential has no identity policies.
 */
export const onExternalKey =
  (action: `kms:${'DescribeKey' | 'Encrypt' | 'Decrypt'}`): Resolver<model.MetadataRequest, FoundKey, Xks> =>
  async ({ externalKeyId, requestMetadata }, call, xks) => {
    const external = keyNamed(await findProxy(call, xks), externalKeyId);
    const key = external && (await xks.kms.keys.get(call, external.keyId));
    if (external === undefined || key === undefined)
      throw new ServiceError('KeyNotFoundException', 'The proxy has no such key.');
    const target = keyTarget(key.value, action, action === 'kms:DescribeKey' ? {} : algorithm, call, xks.kms);
    const conditions: typeof target.conditions = (name) => {
      if (name === 'xks:externalkeyid') return [externalKeyId];
      const member = claims.get(name);
      if (member === undefined) return target.conditions(name);
      return requestMetadata[member] === undefined ? undefined : [requestMetadata[member]];
    };
    return { resolved: () => ({ ...external, key }), targets: [{ ...target, conditions }] };
  };

/** Returns the key if it is enabled, and the proxy exposes it for this use. */
export function requireUse({ key, usage }: FoundKey, use: Usage, time: number): KeyRecord {
  const state = stateOf(key, time);
  if (state !== 'Enabled') throw new ServiceError('InvalidStateException', `The key's state is ${state}.`);
  if (!usage.includes(use))
    throw new ServiceError('InvalidKeyUsageException', `The key lacks the usage ${use}.`);
  return key.value;
}
