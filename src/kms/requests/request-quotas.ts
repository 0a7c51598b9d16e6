/**
 * Limits how many requests an account can send in a second (KMS developer guide, "Request quotas"). Each node
 * counts in its own memory, by account, Region and quota.
 */

import { supportedSpec } from '@lockholm/base/aws/key-specs';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { throttled } from '../errors.ts';
import type { KeyRecord } from '../model/key.ts';

interface Quota {
  readonly name: string;
  readonly perSecond: number;
}

/** Enforces the request quotas with token buckets, while `isOn` returns true. */
export class RequestQuotas {
  readonly #isOn: () => boolean;
  /** The token buckets, by account, Region and quota. An evicted bucket starts again with its full quota. */
  readonly #allowances = new LruCache<TokenBucket>({ bytes: 12 * MIB, sizeOf: smallValue });
  /** A call that is retried after a conflict counts only once. */
  readonly #counted = new WeakSet<ServiceCall>();

  constructor(isOn: () => boolean) {
    this.#isOn = isOn;
  }

  /**
   * Counts a request, or throws ThrottlingException. `key` is the request's key, and `spec` its KeyPairSpec.
   */
  count(
    call: ServiceCall,
    key: Pick<KeyRecord, 'keySpec' | 'inStore' | 'inExternalStore'> | undefined,
    spec: unknown,
  ): void {
    if (!this.#isOn() || call.isSimulated || this.#counted.has(call)) return;
    this.#counted.add(call);
    const { account, region, time } = call;
    for (const { name, perSecond } of quotasOf(call, key, spec)) {
      const id = `${account}/${region}/${name}`;
      const allowance = this.#allowances.getOrCreate(
        id,
        () => new TokenBucket({ burst: perSecond, perSecond }),
      );
      if (!allowance.take(time))
        throw throttled(
          'You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.',
        );
    }
  }
}

/** Cryptographic operations share a quota for each type of key. */
const cryptographic: ReadonlySet<string> = new Set([
  'Decrypt',
  'DeriveSharedSecret',
  'Encrypt',
  'GenerateDataKey',
  'GenerateDataKeyWithoutPlaintext',
  'GenerateMac',
  'GenerateRandom',
  'ReEncrypt',
  'Sign',
  'Verify',
  'VerifyMac',
]);

/** Requests per second with symmetric and HMAC keys, except in the Regions listed below. */
const SYMMETRIC = 10_000;
const symmetricByRegion: Readonly<Record<string, number>> = {
  'us-east-1': 100_000,
  'us-west-2': 100_000,
  'eu-west-1': 100_000,
  'us-east-2': 20_000,
  'ap-southeast-1': 20_000,
  'ap-southeast-2': 20_000,
  'ap-northeast-1': 20_000,
  'eu-central-1': 20_000,
  'eu-west-2': 20_000,
};
/** Requests per second for each type of asymmetric key. */
const KEY_PAIR_TYPE = 1000;
/** Requests per second for each custom key store. */
const KEY_STORE = 1800;

const DATA_KEY_PAIR = 'GenerateDataKeyPair';
const ECC_DATA_KEY_PAIRS = 100;
const rsaDataKeyPairs: Readonly<Record<string, number>> = { RSA_2048: 20, RSA_3072: 4, RSA_4096: 1 };

/**
 * The requests per second for all other operations. AWS publishes none for operations that are missing here.
 */
const others: Readonly<Record<string, number>> = {
  CancelKeyDeletion: 5,
  ConnectCustomKeyStore: 5,
  CreateAlias: 5,
  CreateCustomKeyStore: 5,
  CreateGrant: 50,
  CreateKey: 5,
  DeleteAlias: 15,
  DeleteCustomKeyStore: 5,
  DeleteImportedKeyMaterial: 15,
  DescribeCustomKeyStores: 5,
  DescribeKey: 2000,
  DisableKey: 5,
  DisableKeyRotation: 5,
  DisconnectCustomKeyStore: 5,
  EnableKey: 5,
  EnableKeyRotation: 15,
  GetKeyLastUsage: 5,
  GetKeyPolicy: 1000,
  GetKeyRotationStatus: 1000,
  GetParametersForImport: 1,
  GetPublicKey: 2000,
  ImportKeyMaterial: 15,
  ListAliases: 500,
  ListGrants: 100,
  ListKeyPolicies: 100,
  ListKeyRotations: 100,
  ListKeys: 500,
  ListResourceTags: 2000,
  ListRetirableGrants: 100,
  PutKeyPolicy: 15,
  ReplicateKey: 5,
  RetireGrant: 50,
  RevokeGrant: 50,
  RotateKeyOnDemand: 5,
  ScheduleKeyDeletion: 15,
  TagResource: 10,
  UntagResource: 5,
  UpdateAlias: 5,
  UpdateCustomKeyStore: 5,
  UpdateKeyDescription: 5,
  UpdatePrimaryRegion: 5,
};

function quotasOf(
  { operation, region }: Pick<ServiceCall, 'operation' | 'region'>,
  key: Pick<KeyRecord, 'keySpec' | 'inStore' | 'inExternalStore'> | undefined,
  spec: unknown,
): readonly Quota[] {
  if (operation.startsWith(DATA_KEY_PAIR)) {
    const perSecond = rsaDataKeyPairs[String(spec)] ?? ECC_DATA_KEY_PAIRS;
    return [{ name: `${DATA_KEY_PAIR} ${spec}`, perSecond }];
  }
  if (!cryptographic.has(operation)) {
    const perSecond = others[operation];
    return perSecond === undefined ? [] : [{ name: operation, perSecond }];
  }
  const family = key === undefined ? 'symmetric' : supportedSpec(key.keySpec)?.family;
  if (family !== 'symmetric' && family !== 'hmac') return [{ name: `${family}`, perSecond: KEY_PAIR_TYPE }];
  const shared = { name: 'symmetric', perSecond: symmetricByRegion[region] ?? SYMMETRIC };
  const store = key?.inStore ?? key?.inExternalStore;
  return store === undefined ? [shared] : [shared, { name: store.id, perSecond: KEY_STORE }];
}
