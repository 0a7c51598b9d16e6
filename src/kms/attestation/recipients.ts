/**
 * Verifies the `Recipient` parameter of KMS requests. A recipient is an enclave or instance that proves its
 * identity with an attestation document. KMS encrypts the response to the public key in that document, so
 * that only the recipient can decrypt it.
 */
import { X509Certificate } from 'node:crypto';
import type { Call, ConditionValues } from '@lockholm/base/aws/call';
import type { RecipientInfo } from '@lockholm/base/aws/shapes/kms';
import { recipientKey } from '@lockholm/base/crypto/public-key';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import type { JsonObject } from '@lockholm/base/text/json';
import { validationError } from '../errors.ts';
import { isSigned, verifyChain } from './chain.ts';
import { type AttestationDocument, InvalidDocument, parseDocument } from './document.ts';

export interface Recipient {
  /** SubjectPublicKeyInfo, DER. */
  readonly publicKey: Uint8Array;
  readonly document: AttestationDocument;
}

type CallContext = Pick<Call, 'time' | 'account'>;

/** The limit of concurrent verifications, each of which takes several milliseconds of processor time. */
const VERIFIED_AT_ONCE = 2;
/** The maximum size of a recipient's public key, in bytes. */
const MAX_PUBLIC_KEY = 1024;
const PREFIX = 'kms:recipientattestation:';

/** Verifies attestation documents against trusted roots. Accounts share the processor time fairly. */
export class Recipients {
  readonly #roots: readonly X509Certificate[];
  readonly #queue = new FairQueue(VERIFIED_AT_ONCE);
  /** Caches the result per request, because both a policy and the operation may need it. */
  readonly #known = new WeakMap<RecipientInfo, Promise<Recipient>>();

  /** `roots`: certificates in PEM, or null to trust none. Throws if the text has no certificate. */
  constructor(roots: string | null) {
    const found = roots?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
    if (roots !== null && found.length === 0) throw new Error('there is no certificate');
    this.#roots = found.map((pem) => new X509Certificate(pem));
  }

  /**
   * Verifies the attestation document and returns the recipient. Rejects with ValidationException unless the
   * document is valid under a trusted root at the time of the call.
   */
  verify(info: RecipientInfo, call: CallContext): Promise<Recipient> {
    const known = this.#known.get(info);
    if (known !== undefined) return known;
    const verifying = this.#queue.run(call.account, () => this.#verify(info, call.time));
    this.#known.set(info, verifying);
    return verifying;
  }

  /**
   * Returns the value of a condition key `kms:RecipientAttestation:...`, which is one of the document's
   * platform configuration registers (PCRs), in hexadecimal. `key` is the condition key in lower case.
   */
  async measurement(info: RecipientInfo, key: string, call: CallContext): Promise<ConditionValues> {
    const { document } = await this.verify(info, call);
    const name = key.slice(PREFIX.length);
    const prefix = document.platform === 'enclave' ? 'pcr' : 'nitrotpmpcr';
    const isImage = document.platform === 'enclave' && name === 'imagesha384';
    for (const [number, value] of document.pcrs)
      if (name === `${prefix}${number}` || (isImage && number === 0)) return [hexadecimal(value)];
    return undefined;
  }

  async #verify(info: RecipientInfo, time: number): Promise<Recipient> {
    const { AttestationDocument: bytes, KeyEncryptionAlgorithm: algorithm } = info;
    if (bytes === undefined || algorithm === undefined)
      throw validationError('Recipient must have an AttestationDocument and a KeyEncryptionAlgorithm.');
    try {
      const { document, signed, signature } = parseDocument(bytes);
      const key = await verifyChain(document.certificates, this.#roots, time);
      if (!(await isSigned(signed, key, signature, 'ieee-p1363')))
        throw new InvalidDocument('its signature is wrong');
      const { publicKey } = document;
      if (publicKey === undefined) throw new InvalidDocument('it has no public key');
      if (publicKey.length > MAX_PUBLIC_KEY || recipientKey(publicKey) === undefined)
        throw new InvalidDocument('its public key is not an RSA key of 2048, 3072 or 4096 bits');
      return { publicKey, document };
    } catch (error) {
      if (!(error instanceof InvalidDocument)) throw error;
      throw validationError(`The attestation document is invalid: ${error.message}.`);
    }
  }
}

/** Returns whether a lower-case condition key is one of `kms:RecipientAttestation:...`. */
export const isMeasurement = (conditionKey: string): boolean => conditionKey.startsWith(PREFIX);

const hexadecimal = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** The enclave registers that CloudTrail shows. */
const SHOWN_REGISTERS: readonly number[] = [0, 1, 2, 3, 4, 8];

/**
 * Describes a recipient as CloudTrail does, with the registers in Base64 (KMS developer guide, "Monitoring
 * attested requests").
 */
export function recipientInEvent({ moduleId, platform, pcrs }: AttestationDocument): JsonObject {
  const nameOf = (number: number): string => {
    if (platform === 'nitro-tpm') return `attestationDocumentNitroTPMPCR${number}`;
    return `attestationDocumentEnclave${number === 0 ? 'ImageDigest' : `PCR${number}`}`;
  };
  const registers = [...pcrs]
    .filter(([number]) => platform === 'nitro-tpm' || SHOWN_REGISTERS.includes(number))
    .map(([number, value]) => [nameOf(number), Buffer.from(value).toString('base64')]);
  return { attestationDocumentModuleId: moduleId, ...Object.fromEntries(registers) };
}
