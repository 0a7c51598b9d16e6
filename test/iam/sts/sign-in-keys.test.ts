/** Whose keys can vouch for a person, and what a session needs of the person's row. */

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { after, test } from 'node:test';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { providerName } from '../../../src/base/aws/issuers.ts';
import { HOME_REGION } from '../../../src/base/ids.ts';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { personClaims } from '../../../src/iam/sts/model/people.ts';
import type { IssuerSettings } from '../../../src/iam/sts/requests/issuer-keys.ts';
import { WebIdentityVerifier } from '../../../src/iam/sts/requests/web-identity.ts';
import { findLongTermKeys } from '../../../src/lockholm-api/people/long-term-keys.ts';
import { accessKeyTable, callerOf } from '../../../src/platform/auth/access-keys.ts';
import { Directory } from '../../../src/platform/auth/directory/directory.ts';
import { checkKeyCreator, personId, personTable } from '../../../src/platform/auth/people.ts';
import { recordStolenSealEnded, reportTheft } from '../../../src/platform/auth/theft.ts';
import { ACCOUNT, startKms } from '../../support/kms.ts';
import { NO_SIGN_IN } from '../../support/no-sign-in.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { damageRow, overwriteRow } from '../../support/rows.ts';
import { certificateFor } from '../../support/xks-proxy.ts';

const provider = await startOidcIssuer();
const kms = await startKms();
after(async () => {
  provider.stop();
  await kms.stop();
});
const { rows } = kms;
const issuer = `${provider.url}/honest`;
const directory = new Directory(rows);
const entity = { account: ACCOUNT, name: providerName(issuer), path: '/', created: 0, tags: [] };
const clients = { clientIds: ['lockholm', 'other'], thumbprints: [] };
await rows.commit((await directory.create('oidc-provider', { ...entity, ...clients })).change);

const ana = { sub: 'ana', email: 'ana@example.com', email_verified: true };
const base = { ...NO_SIGN_IN, ...NO_PROXIES, signIn: issuer, signInClient: 'lockholm' };

async function authenticate(token: string, more: Partial<IssuerSettings>) {
  const settings = () => ({ ...base, webIdentityIssuers: [], webIdentityKeys: [], ...more });
  const verifier = new WebIdentityVerifier({ rows, directory, clock: Date, region: HOME_REGION, settings });
  return (await verifier.authenticate(token, `arn:aws:iam::${ACCOUNT}:role/any`)).caller;
}

test('the supplier of a file of keys cannot become a person', async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256');
  const content = JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: '1' }] });
  const withFile = { webIdentityKeys: [{ issuer, file: '/keys.json', accounts: [ACCOUNT], content }] };
  const forge = (aud: string) =>
    new SignJWT({ ...ana, iss: issuer, aud })
      .setProtectedHeader({ alg: 'ES256', kid: '1' })
      .setIssuedAt()
      .setExpirationTime('5m')
      .sign(privateKey);
  await assert.rejects(authenticate(await forge('lockholm'), withFile), { code: 'InvalidIdentityToken' });
  assert.equal((await authenticate(await forge('other'), withFile)).person, undefined);
  assert.equal((await authenticate(await provider.token(ana), withFile)).person?.name, ana.email);
});

test("a provider's private CA is trusted only if sign-in-ca has it", async (t) => {
  const tls = certificateFor('127.0.0.1');
  const other = await startOidcIssuer(tls);
  t.after(other.stop);
  const signIn = `${other.url}/honest`;
  const named = { ...entity, ...clients, name: providerName(signIn) };
  await rows.commit((await directory.create('oidc-provider', named)).change);
  const token = await other.token(ana);
  const derOf = ({ cert }: typeof tls) => new X509Certificate(cert).raw.toString('base64');
  for (const signInCa of [null, derOf(certificateFor('127.0.0.1'))])
    await assert.rejects(authenticate(token, { signIn, signInCa }), { code: 'IDPCommunicationError' });
  assert.equal((await authenticate(token, { signIn, signInCa: derOf(tls) })).person?.name, ana.email);
});

test('with another claim for the name, policies do not see an unverified address', async () => {
  const token = await provider.token({ ...ana, email_verified: false, preferred_username: 'ana' });
  const { person, webIdentity } = await authenticate(token, { signInClaim: 'preferred_username' });
  assert.equal(person?.name, 'ana');
  assert.equal(webIdentity?.claims.has('email'), false);
});

test('an address in the name claim, as Entra ID has it, is matched regardless of case', async () => {
  const ignoresCase = async (preferred_username: string) => {
    const token = await provider.token({ sub: 'ana', preferred_username });
    const { webIdentity } = await authenticate(token, { signInClaim: 'preferred_username' });
    return webIdentity?.claims.get('preferred_username')?.ignoresAsciiCase;
  };
  assert.deepEqual([await ignoresCase('Ana@example.com'), await ignoresCase('Ana')], [true, undefined]);
});

test('a removed person cannot come back through another client, or with a call that had begun', async () => {
  const person = { issuer, subject: 'ben', name: 'ben@example.com' };
  const row = { ...person, account: ACCOUNT, removed: 1, generation: 1, validFrom: 1, validFromIn: {} };
  await overwriteRow(rows, personTable.name, personId(person), row);
  const token = await provider.token({ sub: 'ben', aud: 'other' });
  await assert.rejects(authenticate(token, { webIdentityIssuers: [issuer] }), /was removed/);

  const key = { type: 'IAMUser', account: ACCOUNT, principal: '', created: 0, token: '', person } as const;
  const caller = callerOf('AKIABEN', { ...key, status: 'Active' });
  await overwriteRow(rows, accessKeyTable.name, 'AKIABEN', { ...key, status: 'Inactive' });
  await assert.rejects(personClaims(rows, { caller, time: 0 }), { code: 'UnrecognizedClientException' });
});

test('a damaged row admits no person, and a search for keys says that it may have missed one', async () => {
  const person = { issuer, subject: 'cleo', name: 'cleo@example.com' };
  const row = { ...person, account: ACCOUNT, generation: 0, validFrom: 0, validFromIn: {} };
  await overwriteRow(rows, personTable.name, personId(person), row);
  const owner = { type: 'IAMUser', account: ACCOUNT, principal: '' } as const;
  const key = { ...owner, status: 'Active', created: 0, token: '', person } as const;
  for (const id of ['AKIACLEO1', 'AKIACLEO2']) await overwriteRow(rows, accessKeyTable.name, id, key);
  await damageRow(kms, accessKeyTable.name, 'AKIACLEO1');
  const { keys, isComplete } = await findLongTermKeys(
    rows,
    ACCOUNT,
    (each) => each.person?.subject === 'cleo',
  );
  assert.deepEqual([keys.map(({ id }) => id), isComplete], [['AKIACLEO2'], false]);

  await damageRow(kms, personTable.name, personId(person));
  const [caller, damaged] = [callerOf('AKIACLEO2', key), { name: 'RowError' }];
  await assert.rejects(authenticate(await provider.token({ ...ana, sub: 'cleo' }), {}), damaged);
  await assert.rejects(personClaims(rows, { caller, time: 0 }), damaged);
  await assert.rejects(checkKeyCreator(rows, caller), damaged);
});

test('after a theft, a token that the old server may have seen is refused', async () => {
  const rotated = Date.now() - 60_000;
  const withIssuer = { webIdentityIssuers: [issuer] };
  const issuedAt = (time: number) =>
    Promise.all(
      ['lockholm', 'other'].map((aud) =>
        provider.token({ ...ana, sub: 'cho', aud, iat: Math.floor(time / 1000) }),
      ),
    );
  const [seen, fresh] = [await issuedAt(rotated - 1), await issuedAt(rotated + 1000)];
  await rows.commit(await reportTheft(rows, rotated - 1000));
  for (const token of seen) await authenticate(token, withIssuer);
  await recordStolenSealEnded(rows, async () => ({ rotated }));
  for (const token of seen)
    await assert.rejects(authenticate(token, withIssuer), { code: 'ExpiredIdentityToken', message: /theft/ });
  for (const token of fresh) await authenticate(token, withIssuer);
});

test('the report of a second theft does not revive the tokens of the first', async () => {
  const rotated = Date.now() - 30_000;
  const seen = await provider.token({ ...ana, sub: 'cho', iat: Math.floor(rotated / 1000) - 1 });
  await rows.commit(await reportTheft(rows, rotated - 1000));
  await recordStolenSealEnded(rows, async () => ({ rotated }));
  await rows.commit(await reportTheft(rows, rotated + 1000));
  await assert.rejects(authenticate(seen, {}), { code: 'ExpiredIdentityToken' });
});
