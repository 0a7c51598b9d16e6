/**
 * The client for external key store (XKS) proxies. It implements the four calls of the XKS proxy API
 * specification, version 1.0.3, and validates every member of a reply before using it.
 */
import { hash } from 'node:crypto';
import type { Call } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import type { Log } from '@lockholm/base/wire/process-log';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { decodeBase64 } from '@lockholm/platform/api/json/base64';
import { viaService } from '@lockholm/platform/auth/request-context';
import aws4 from 'aws4';
import {
  type ExternalStoreRecord,
  proxyCredentialBinding,
  type StoreName,
} from '../../model/external-key-store.ts';
import { hasValidSizes, type OuterLayer } from './ciphertext.ts';
import { failuresByErrorName, ProxyFailure } from './failures.ts';
import { ProxyOutcomes } from './outcomes.ts';
import { type Network, type ProxyReply, ProxyTransport } from './transport.ts';

/** A use of an external key, and the call of KMS that needs it. */
export interface ExternalKeyUse {
  readonly store: ExternalStoreRecord;
  readonly xksKeyId: string;
  readonly keyArn: string;
  readonly call: Cause;
}

type Cause = Pick<Call, 'requestId' | 'operation' | 'caller' | 'region'>;
type Members = Readonly<Record<string, unknown>>;

/** Calls the proxies of external key stores. Each call rejects with ProxyFailure. */
export class XksProxies {
  readonly outcomes: ProxyOutcomes;
  readonly #engine: Engine;
  readonly #transport: ProxyTransport;
  /** Caches the secret access key for each version of a store's database row. */
  readonly #secrets = new WeakMap<ExternalStoreRecord, string>();

  constructor({
    engine,
    network,
    clock,
    warn,
  }: { engine: Engine; network: Network; clock: Clock; warn: Log }) {
    this.#engine = engine;
    this.#transport = new ProxyTransport(network);
    this.outcomes = new ProxyOutcomes(clock, warn);
  }

  /** Encrypts a store's secret access key, and returns the ciphertext in base64. */
  async sealSecret(store: StoreName, password: string): Promise<string> {
    const binding = encodeBinding(proxyCredentialBinding(store));
    const { token } = await this.#engine.call('sealStoreCredential', { binding, password });
    return Buffer.from(token).toString('base64');
  }

  async secretOf(store: ExternalStoreRecord): Promise<string> {
    const known = this.#secrets.get(store);
    if (known !== undefined) return known;
    const binding = encodeBinding(proxyCredentialBinding(store));
    const token = Buffer.from(store.token, 'base64');
    const { password } = await this.#engine.call('openStoreCredential', { binding, token });
    this.#secrets.set(store, password);
    return password;
  }

  /**
   * Calls GetHealthStatus. Resolves if an instance of the external key manager is available. The store need
   * not exist yet.
   */
  checkHealth(store: ExternalStoreRecord, { requestId, operation }: Cause): Promise<void> {
    const requestMetadata = { kmsRequestId: requestId, kmsOperation: operation };
    const work = this.#post(store, '/health', { requestMetadata }).then(({ ekmFleetDetails: fleet }) => {
      if (!Array.isArray(fleet) || fleet.length === 0) throw malformed('ekmFleetDetails');
      if (!fleet.some((each) => each?.healthStatus === 'ACTIVE' || each?.healthStatus === 'DEGRADED'))
        throw new ProxyFailure('unhealthy');
    });
    return this.outcomes.ofHealthCheck(store, work);
  }

  /**
   * Calls GetKeyMetadata. Resolves if the external key is an enabled AES-256 key that encrypts and decrypts.
   */
  checkKey(use: ExternalKeyUse): Promise<void> {
    return this.#onKey(use, 'metadata', {}, ({ keySpec, keyUsage, keyStatus }) => {
      if (typeof keySpec !== 'string' || !Array.isArray(keyUsage) || typeof keyStatus !== 'string')
        throw malformed('the metadata of the key');
      if (keySpec !== 'AES_256' || !keyUsage.includes('ENCRYPT') || !keyUsage.includes('DECRYPT'))
        throw new ProxyFailure('key-usage');
      if (keyStatus !== 'ENABLED') throw new ProxyFailure('key-disabled');
    });
  }

  /**
   * Calls Encrypt. The proxy's integrity value (appendix C of the specification) confirms that exactly the
   * returned bytes will decrypt.
   */
  encrypt(use: ExternalKeyUse, plaintext: Uint8Array, aad: Buffer): Promise<OuterLayer> {
    const members = {
      plaintext: Buffer.from(plaintext).toString('base64'),
      encryptionAlgorithm: 'AES_GCM',
      additionalAuthenticatedData: aad.toString('base64'),
      ciphertextDataIntegrityValueAlgorithm: 'SHA_256',
    };
    return this.#onKey(use, 'encrypt', members, (reply) => {
      const layer = {
        metadata: bytesOf(reply.ciphertextMetadata ?? ''),
        iv: bytesOf(reply.initializationVector),
        ciphertext: bytesOf(reply.ciphertext),
        tag: bytesOf(reply.authenticationTag),
      };
      if (!hasValidSizes(layer) || layer.ciphertext.length !== plaintext.length) throw malformed('a length');
      const covered = Buffer.concat([aad, layer.metadata, layer.iv, layer.ciphertext, layer.tag]);
      if (reply.ciphertextDataIntegrityValue !== hash('sha256', covered, 'base64'))
        throw malformed('the integrity value');
      return layer;
    });
  }

  /** Calls Decrypt. The caller MUST authenticate the result. */
  decrypt(use: ExternalKeyUse, { metadata, iv, ciphertext, tag }: OuterLayer, aad: Buffer): Promise<Buffer> {
    const members = {
      ciphertext: ciphertext.toString('base64'),
      ...(metadata.length > 0 && { ciphertextMetadata: metadata.toString('base64') }),
      encryptionAlgorithm: 'AES_GCM',
      additionalAuthenticatedData: aad.toString('base64'),
      initializationVector: iv.toString('base64'),
      authenticationTag: tag.toString('base64'),
    };
    return this.#onKey(use, 'decrypt', members, (reply) => {
      const plaintext = bytesOf(reply.plaintext);
      if (plaintext.length !== ciphertext.length) throw malformed('a length');
      return plaintext;
    });
  }

  /** Returns the host of the store's proxy if `xks-allow-list` lacks it. */
  findUnlistedHost(store: Pick<ExternalStoreRecord, 'endpoint'>): string | undefined {
    return this.#transport.isListed(hostOf(store)) ? undefined : hostOf(store);
  }

  close(): void {
    this.#transport.close();
  }

  #onKey<T>(use: ExternalKeyUse, action: string, members: Members, read: (reply: Members) => T): Promise<T> {
    const { store, xksKeyId, keyArn, call } = use;
    const requestMetadata = {
      awsPrincipalArn: call.caller.arn,
      kmsKeyArn: keyArn,
      kmsOperation: call.operation,
      kmsRequestId: call.requestId,
      kmsViaService: viaService(call),
    };
    const reply = this.#post(store, `/keys/${xksKeyId}/${action}`, { requestMetadata, ...members }, store.id);
    return this.outcomes.ofKeyUse(store, action === 'metadata' ? undefined : keyArn, reply.then(read));
  }

  async #post(store: ExternalStoreRecord, suffix: string, members: Members, pool?: string): Promise<Members> {
    const credentials = { accessKeyId: store.accessKeyId, secretAccessKey: await this.secretOf(store) };
    const path = store.path + suffix;
    const body = JSON.stringify(members);
    const signed = { service: 'kms-xks-proxy', region: store.region, method: 'POST', path, body };
    const sign = (host: string) =>
      aws4.sign({ ...signed, host, headers: { 'Content-Type': 'application/json' } }, credentials).headers ??
      {};
    return membersOf(await this.#transport.post({ host: hostOf(store), path, body, pool, sign }));
  }
}

const malformed = (what: string) => new ProxyFailure('malformed', `${what} in the reply is not valid`);

/** Returns the members of a successful reply. Throws the failure that any other reply stands for. */
function membersOf({ status, body }: ProxyReply): Members {
  const members = parseObject(body);
  if (status === 200 && members !== undefined) return members;
  throw new ProxyFailure(failuresByErrorName.get(members?.errorName) ?? 'malformed', `HTTP status ${status}`);
}

function parseObject(body: Buffer): Members | undefined {
  try {
    const value: unknown = JSON.parse(body.toString());
    return typeof value === 'object' && value !== null ? (value as Members) : undefined;
  } catch {
    return undefined;
  }
}

function bytesOf(member: unknown): Buffer {
  const bytes = typeof member === 'string' ? decodeBase64(member) : '';
  if (typeof bytes === 'string') throw malformed('base64');
  return bytes;
}

const hostOf = ({ endpoint }: Pick<ExternalStoreRecord, 'endpoint'>): string =>
  endpoint.slice('https://'.length).toLowerCase();
