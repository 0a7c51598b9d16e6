/**
 * The colleagues of the company, which is the first tenant. They sign in at an independent provider, and now
 * and then one leaves and another is hired. The provider keeps admitting leavers, so only the server can
 * refuse them.
 */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { credentialsIn, element } from '../../support/any-service.ts';
import type { Random } from '../../support/random.ts';
import type { Credentials } from '../clients/environment.ts';
import { eventually } from './clock.ts';
import { CLIENT, IdentityProvider } from './identity-provider.ts';
import { periods } from './options.ts';
import type { Holdings, Selection, Tenant } from './tenant.ts';

interface Person {
  readonly name: string;
  /** The access key that she has created for a script. */
  readonly key: Credentials;
}

const STAFF = 2;

export class People implements Holdings {
  readonly #tenant: Tenant;
  readonly #random: Random;
  readonly #staff: Person[] = [];
  readonly #leavers: Person[] = [];
  #provider!: IdentityProvider;
  #lastSession: Credentials | undefined;

  constructor(tenant: Tenant, random: Random) {
    this.#tenant = tenant;
    this.#random = random;
  }

  /** Follows "Add SSO to an existing server" in docs/deployment/production-setup.md. */
  async create(): Promise<void> {
    const { site, account } = this.#tenant;
    this.#provider = await IdentityProvider.start(resolve('provider'));
    const { issuer, caFile } = this.#provider;
    await this.#tenant.runOnServer(
      `init --folder server --account ${account} --sign-in ${issuer} --sign-in-client ${CLIENT} ` +
        `--sign-in-ca ${caFile} --sign-in-operator us --administrators admins`,
    );
    await site.runApproved('admin reload');
    await site.shareSettings?.();
    while (this.#staff.length < STAFF) await this.#hire();
  }

  /** The longest-serving colleague leaves while she is signed in, and another is hired. */
  async replaceOne(): Promise<void> {
    const leaver = this.#staff.shift() ?? assert.fail();
    const session = await this.#signIn(leaver.name);
    await this.#tenant.run(`account remove-person ${leaver.name}@example.com --yes`);
    this.#leavers.push(leaver);
    assert.ok(!(await this.#works(session)), `the session of ${leaver.name} outlives her removal`);
    await this.#hire();
  }

  async work(): Promise<void> {
    if (this.#lastSession) assert.ok(!(await this.#works(this.#lastSession)), 'a sign-in outlives a day');
    this.#lastSession = await this.#signIn(this.#random.pick(this.#staff).name);
    assert.ok(await this.#works(this.#lastSession), 'a new sign-in is refused');
    if (this.#random.below(periods.leaver) === 0) await this.replaceOne();
  }

  async check(some: Selection, isWhole: boolean): Promise<void> {
    for (const { name, key } of some(this.#staff))
      assert.ok(await this.#works(key), `the access key of ${name} is refused`);
    for (const { name, key } of some(this.#leavers)) {
      assert.ok(!(await this.#works(key)), `the access key of ${name} works, although she has left`);
      if (isWhole) assert.equal(element(await this.#exchangeToken(name), 'Code'), 'AccessDenied', name);
    }
  }

  async #hire(): Promise<void> {
    const tenant = this.#tenant;
    const name = `colleague-${this.#staff.length + this.#leavers.length}`;
    this.#provider.add(name);
    const asHer = { credentials: await this.#signIn(name) };
    await tenant.call('iam:CreateUser', { UserName: name }, asHer);
    const key = credentialsIn(await tenant.call('iam:CreateAccessKey', { UserName: name }, asHer));
    this.#staff.push({ name, key: { accessKeyId: key.accessKeyId, secretAccessKey: key.secretAccessKey } });
  }

  async #signIn(name: string): Promise<Credentials> {
    const text = await this.#exchangeToken(name);
    assert.equal(element(text, 'Code'), '', `${name} cannot sign in: ${text}`);
    return credentialsIn(text);
  }

  /** Returns the answer of STS to a new token. Like an SDK, it retries if STS cannot reach the provider. */
  async #exchangeToken(name: string): Promise<string> {
    const input = {
      RoleArn: `arn:aws:iam::${this.#tenant.account}:role/administrators`,
      RoleSessionName: name,
      WebIdentityToken: await this.#provider.signIn(name),
    };
    return eventually(`the sign-in of ${name}`, async () => {
      const { text, code } = await this.#tenant.attempt('sts:AssumeRoleWithWebIdentity', input);
      assert.notEqual(code, 'IDPCommunicationError', text);
      return text;
    });
  }

  async #works(credentials: Credentials): Promise<boolean> {
    return (await this.#tenant.attempt('sts:GetCallerIdentity', {}, { credentials })).status === 200;
  }
}
