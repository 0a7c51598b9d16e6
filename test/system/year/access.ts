/** A tenant's application: its access key is replaced often, and its grants and sessions come and go. */
import assert from 'node:assert/strict';
import { credentialsIn, element } from '../../support/any-service.ts';
import type { Credentials } from '../clients/environment.ts';
import type { Keys } from './keys.ts';
import type { Holdings, Selection, Tenant } from './tenant.ts';

const UserName = 'app';

export class Access implements Holdings {
  readonly #tenant: Tenant;
  readonly #keys: Keys;
  #user = '';
  #KeyId = '';
  /** The application's access key, and the grant that lets it encrypt in one context. */
  #current: { readonly credentials: Credentials; readonly GrantId: string; readonly id: string } | undefined;
  readonly #revoked: { readonly credentials: Credentials; readonly id: string }[] = [];
  #session: Credentials | undefined;

  constructor(tenant: Tenant, keys: Keys) {
    this.#tenant = tenant;
    this.#keys = keys;
  }

  async create(): Promise<void> {
    this.#user = element(await this.#tenant.call('iam:CreateUser', { UserName }), 'Arn');
    this.#KeyId = await this.#keys.createKey();
    await this.replace();
  }

  /** Gives the application a new access key and grant, and revokes the old ones. */
  async replace(): Promise<void> {
    const tenant = this.#tenant;
    const KeyId = this.#KeyId;
    const old = this.#current;
    const id = String(this.#revoked.length + (old ? 1 : 0));
    const { accessKeyId, secretAccessKey } = credentialsIn(
      await tenant.call('iam:CreateAccessKey', { UserName }),
    );
    const { GrantId } = await tenant.json('kms:CreateGrant', {
      KeyId,
      GranteePrincipal: this.#user,
      Operations: ['Encrypt'],
      Constraints: { EncryptionContextEquals: { id } },
    });
    this.#current = { credentials: { accessKeyId, secretAccessKey }, GrantId, id };
    if (old === undefined) return;
    await tenant.call('iam:DeleteAccessKey', { UserName, AccessKeyId: old.credentials.accessKeyId });
    await tenant.call('kms:RevokeGrant', { KeyId, GrantId: old.GrantId });
    this.#revoked.push(old);
  }

  async work(): Promise<void> {
    const tenant = this.#tenant;
    const { credentials, id } = this.#current ?? assert.fail();
    if (this.#session)
      assert.notEqual(await this.#encrypt(this.#session, id), 200, 'a session outlives a day');
    const input = { DurationSeconds: 3600 };
    this.#session = credentialsIn(await tenant.call('sts:GetSessionToken', input, { credentials }));
    assert.equal(await this.#encrypt(this.#session, id), 200, 'a new session is refused');
    if (tenant.random.below(10) === 0) await this.replace();
  }

  async check(some: Selection): Promise<void> {
    const current = this.#current ?? assert.fail();
    assert.equal(await this.#encrypt(current.credentials, current.id), 200, 'the application is refused');
    for (const { credentials, id } of some(this.#revoked)) {
      assert.notEqual(await this.#encrypt(credentials, current.id), 200, 'a deleted access key works');
      assert.notEqual(await this.#encrypt(current.credentials, id), 200, 'a revoked grant works');
    }
  }

  /** Returns the status of the call. */
  async #encrypt(credentials: Credentials, id: string): Promise<number> {
    const input = { KeyId: this.#KeyId, Plaintext: 'AA==', EncryptionContext: { id } };
    return (await this.#tenant.attempt('kms:Encrypt', input, { credentials })).status;
  }
}
