/**
 * The ciphertexts that a tenant has brought from AWS. They are adopted with the calls of `lockholm migrate
 * ciphertexts`, by a key that has kept its id and that rotates.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../src/base/aws/migration.ts';
import type { Holdings, Selection, Tenant } from './tenant.ts';

const EncryptionContext = { application: 'unchanged' };
/** The size of AWS's ciphertext of a data key. The server treats its bytes as opaque. */
const SOURCE_BYTES = 184;
const DAYS_BETWEEN = 30;

export class Adopted implements Holdings {
  readonly #tenant: Tenant;
  readonly #ciphertexts: { readonly CiphertextBlob: string; readonly Plaintext: string }[] = [];
  readonly #KeyId = randomUUID();

  constructor(tenant: Tenant) {
    this.#tenant = tenant;
  }

  async create(): Promise<void> {
    const KeyId = this.#KeyId;
    const Tags = [
      { TagKey: KEY_ID_TAG, TagValue: KeyId },
      { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
    ];
    await this.#tenant.call('kms:CreateKey', { Tags });
    await this.#tenant.call('kms:EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    await this.adopt();
  }

  async adopt(): Promise<void> {
    const Plaintext = randomBytes(32).toString('base64');
    const input = { KeyId: this.#KeyId, Plaintext, EncryptionContext };
    const { CiphertextBlob } = await this.#tenant.json('kms:Encrypt', input);
    const SourceCiphertextBlob = randomBytes(SOURCE_BYTES).toString('base64');
    await this.#tenant.call('lockholm:AdoptCiphertext', {
      Source: 'aws',
      SourceCiphertextBlob,
      CiphertextBlob,
    });
    this.#ciphertexts.push({ CiphertextBlob: SourceCiphertextBlob, Plaintext });
  }

  async work(day: number): Promise<void> {
    if (day % DAYS_BETWEEN === 0) await this.adopt();
  }

  async check(some: Selection): Promise<void> {
    for (const { CiphertextBlob, Plaintext } of some(this.#ciphertexts)) {
      const opened = await this.#tenant.json('kms:Decrypt', { CiphertextBlob, EncryptionContext });
      assert.equal(opened.Plaintext, Plaintext, 'an adopted ciphertext has another plaintext');
    }
  }
}
