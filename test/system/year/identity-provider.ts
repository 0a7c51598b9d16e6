/** The company's identity provider, and as much of a browser as its pages need. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { authorityPath } from '../../../src/operator/tls/authority-files.ts';
import type { LocalAuthority } from '../../../src/operator/tls/local-authority.ts';
import { type S3Reply, send } from '../../s3/s3-raw.ts';
import { startOidcProvider, type TestProvider } from '../../support/oidc-provider.ts';
import { openTestAuthority } from '../../support/test-authority.ts';

export const CLIENT = 'lockholm';
const REDIRECT = 'http://localhost:4568/callback';

export class IdentityProvider {
  readonly issuer: string;
  readonly caFile: string;
  readonly #provider: TestProvider;
  readonly #authority: LocalAuthority;
  readonly #agent: Agent;

  /** `folder` gets the files of its private CA. */
  static async start(folder: string): Promise<IdentityProvider> {
    mkdirSync(folder);
    const authority = await openTestAuthority(folder);
    const provider = await startOidcProvider(authority.issue([]), REDIRECT);
    return new IdentityProvider(provider, authority, authorityPath(folder));
  }

  private constructor(provider: TestProvider, authority: LocalAuthority, caFile: string) {
    this.issuer = provider.issuer;
    this.caFile = caFile;
    this.#provider = provider;
    this.#authority = authority;
    this.#agent = new Agent({ ca: readFileSync(caFile) });
  }

  /** Adds a member of the group `admins`. The certificate is renewed too, since it lasts under 400 days. */
  add(name: string): void {
    const claims = { email: `${name}@example.com`, email_verified: true, groups: ['admins'] };
    this.#provider.people.set(name, claims);
    this.#provider.useCertificate(this.#authority.issue([]));
  }

  /** Runs the authorization code flow with PKCE, and returns the ID token. */
  async signIn(name: string): Promise<string> {
    const client = { client_id: CLIENT, redirect_uri: REDIRECT };
    const verifier = randomBytes(32).toString('base64url');
    const request = new URLSearchParams({
      ...client,
      response_type: 'code',
      scope: 'openid email groups',
      code_challenge: hash('sha256', verifier, 'base64url'),
      code_challenge_method: 'S256',
    });
    const code = (await this.#browse(`/auth?${request}`, name)).searchParams.get('code') ?? assert.fail();
    const form = { ...client, grant_type: 'authorization_code', code, code_verifier: verifier };
    const { text } = await this.#send('/token', form);
    return JSON.parse(text).id_token ?? assert.fail(text);
  }

  /** Follows redirects and submits each page's form. Returns the address at which it leaves the provider. */
  async #browse(start: string, login: string): Promise<URL> {
    const cookies = new Map<string, string>();
    let form: Record<string, string> | undefined;
    let address = start;
    while (!address.startsWith(REDIRECT)) {
      const { headers, text } = await this.#send(address, form, [...cookies.values()].join('; '));
      for (const [cookie = ''] of (headers['set-cookie'] ?? []).map((each) => each.split(';')))
        cookies.set(cookie.slice(0, cookie.indexOf('=')), cookie);
      const [, prompt] = /name="prompt" value="(\w+)"/.exec(text) ?? [];
      form = prompt === undefined ? undefined : { prompt, login, password: 'any' };
      if (form === undefined) address = headers.location ?? assert.fail(text);
    }
    return new URL(address);
  }

  #send(address: string, form: Record<string, string> | undefined, cookie = ''): Promise<S3Reply> {
    const { protocol, hostname, port, pathname, search } = new URL(address, this.issuer);
    const headers = { cookie, 'content-type': 'application/x-www-form-urlencoded' };
    const method = form ? 'POST' : 'GET';
    const request = {
      protocol,
      hostname,
      port,
      agent: this.#agent,
      method,
      path: pathname + search,
      headers,
    };
    return send(request, String(new URLSearchParams(form)));
  }
}
