/** Data keys for SSE-KMS. */
import type { Call, Caller } from '../../core/call.ts';
import type { EncryptionContext } from '../../core/encryption-context.ts';
import type { Region } from '../../core/ids.ts';

type CallFacts = Pick<Call, 'caller' | 'region'>;

/** The pipeline's `invoke` for an operation of KMS. Rejects with ServiceError. */
export type InvokeKms = (
  operation: 'GenerateDataKey' | 'Decrypt',
  caller: Caller,
  region: Region,
  input: Readonly<Record<string, unknown>>,
) => Promise<unknown>;

export interface KmsDataKey {
  readonly plaintext: Uint8Array;
  readonly wrapped: Uint8Array;
  readonly keyArn: string;
  readonly materialId: string;
}

interface Generated {
  readonly Plaintext: Uint8Array;
  readonly CiphertextBlob: Uint8Array;
  readonly KeyId: string;
  readonly KeyMaterialId?: string;
}

export const S3_PRINCIPAL = 's3.amazonaws.com';

/** Calls KMS on behalf of the S3 caller, in the Region of the bucket, so that the caller's permissions apply. */
export class KmsKeys {
  readonly #invoke: InvokeKms;
  readonly #callers = new WeakMap<Caller, Caller>();

  constructor(invoke: InvokeKms) {
    this.#invoke = invoke;
  }

  /** Generates a 32-byte data key, which the caller erases. `key` is any key identifier that KMS accepts. */
  async generate(call: CallFacts, key: string, context: EncryptionContext): Promise<KmsDataKey> {
    const input = { KeyId: key, KeySpec: 'AES_256', EncryptionContext: context };
    const made = (await this.#invoke('GenerateDataKey', this.#viaS3(call), call.region, input)) as Generated;
    return {
      plaintext: made.Plaintext,
      wrapped: made.CiphertextBlob,
      keyArn: made.KeyId,
      materialId: made.KeyMaterialId ?? '',
    };
  }

  /** Decrypts a wrapped data key. The caller erases the result. */
  async unwrap(
    call: CallFacts,
    keyArn: string,
    wrapped: Uint8Array,
    context: EncryptionContext,
  ): Promise<Uint8Array> {
    const input = { KeyId: keyArn, CiphertextBlob: wrapped, EncryptionContext: context };
    const opened = await this.#invoke('Decrypt', this.#viaS3(call), call.region, input);
    return (opened as { readonly Plaintext: Uint8Array }).Plaintext;
  }

  /** Marks the caller as invoked by S3. The result is reused because the journal caches callers by object identity. */
  #viaS3({ caller }: CallFacts): Caller {
    const known = this.#callers.get(caller);
    if (known !== undefined) return known;
    const made = Object.freeze({ ...caller, invokedBy: S3_PRINCIPAL });
    this.#callers.set(caller, made);
    return made;
  }
}
