/** A tenant's KMS keys: some that it keeps all year, and a stream of others that it deletes. */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../../src/base/clock.ts';
import type { Holdings, Selection, Tenant } from './tenant.ts';

interface Ciphertext {
  readonly KeyId: string;
  readonly Plaintext: string;
  readonly CiphertextBlob: string;
}

const ROTATION_DAYS = [90, 365];

export class Keys implements Holdings {
  readonly #tenant: Tenant;
  readonly #rotating: { readonly KeyId: string; readonly days: number; readonly since: number }[] = [];
  readonly #readable: Ciphertext[] = [];
  /** A ciphertext of each key that was scheduled for deletion, with the date that KMS has named. */
  readonly #deleted: (Ciphertext & { readonly due: number })[] = [];
  #store = '';

  constructor(tenant: Tenant) {
    this.#tenant = tenant;
  }

  async create(): Promise<void> {
    const tenant = this.#tenant;
    this.#store = (await tenant.json('kms:DescribeCustomKeyStores')).CustomKeyStores[0].CustomKeyStoreId;
    for (const days of ROTATION_DAYS) {
      const KeyId = await this.createKey();
      await tenant.call('kms:EnableKeyRotation', { KeyId, RotationPeriodInDays: days });
      this.#rotating.push({ KeyId, days, since: Date.now() });
    }
  }

  async createKey(isInStore = false): Promise<string> {
    const input = isInStore ? { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: this.#store } : {};
    return (await this.#tenant.json('kms:CreateKey', input)).KeyMetadata.Arn;
  }

  /** Creates a key, and a ciphertext that must stay readable. */
  async addKey(isInStore: boolean): Promise<void> {
    this.#readable.push(await this.#encrypt(await this.createKey(isInStore)));
  }

  async deleteKey(KeyId: string): Promise<void> {
    const ciphertext = await this.#encrypt(KeyId);
    const input = { KeyId, PendingWindowInDays: 7 + this.#tenant.random.below(24) };
    const { DeletionDate } = await this.#tenant.json('kms:ScheduleKeyDeletion', input);
    this.#deleted.push({ ...ciphertext, due: DeletionDate * 1000 });
    // `check` keeps calling the key, which would otherwise raise the alert for a key at risk.
    await this.#tenant.call('lockholm:AcknowledgeKeyLoss', { KeyId, Date: DeletionDate });
  }

  async work(): Promise<void> {
    const { random } = this.#tenant;
    const ciphertext = await this.#encrypt(random.pick(this.#rotating).KeyId);
    if (random.below(4) === 0) this.#readable.push(ciphertext);
    if (random.below(7) === 0) await this.deleteKey(await this.createKey(random.below(2) === 0));
  }

  async check(some: Selection): Promise<void> {
    const tenant = this.#tenant;
    for (const { CiphertextBlob, Plaintext } of some(this.#readable))
      assert.equal((await tenant.json('kms:Decrypt', { CiphertextBlob })).Plaintext, Plaintext);
    for (const { KeyId, CiphertextBlob, due } of some(this.#deleted)) {
      const { status } = await tenant.attempt('kms:Decrypt', { CiphertextBlob });
      assert.equal(status, 400, `the deleted key ${KeyId} still decrypts`);
      const exists = (await tenant.attempt('kms:DescribeKey', { KeyId })).status === 200;
      assert.ok(exists || Date.now() >= due, `${KeyId} was destroyed before its date`);
      assert.ok(!exists || !tenant.site.isOverdue(due), `${KeyId} was not destroyed on its date`);
    }
    for (const { KeyId, days, since } of some(this.#rotating)) {
      const { Rotations } = await tenant.json('kms:ListKeyRotations', { KeyId });
      const last = Math.max(
        since,
        ...Rotations.map((one: { RotationDate: number }) => one.RotationDate * 1000),
      );
      assert.ok(!tenant.site.isOverdue(last + days * DAY_MS), `${KeyId} was not rotated after ${days} days`);
    }
  }

  async #encrypt(KeyId: string): Promise<Ciphertext> {
    const Plaintext = this.#tenant.random.bytes(32).toString('base64');
    const { CiphertextBlob } = await this.#tenant.json('kms:Encrypt', { KeyId, Plaintext });
    return { KeyId, Plaintext, CiphertextBlob };
  }
}
