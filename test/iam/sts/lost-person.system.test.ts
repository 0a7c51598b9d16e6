/** Damage to a person's row gives no access, hides no leaver, and forgets no removal. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { registerAccount } from '../../../src/cli/commands/account/index.ts';
import { resolveDataFolders } from '../../../src/cli/program/program.ts';
import { personId } from '../../../src/platform/auth/people.ts';
import { flipped, followRecover, openDatabase, rowsIn, scrub, writeRow } from '../../scrub/estate.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../../support/any-service.ts';
import { inThisProcess } from '../../support/command-line.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { ARN } from '../calls.ts';

await fileNeedsOneServer('edits the database of one server');
const provider = await startOidcIssuer();
const issuer = `${provider.url}/honest`;
const NAME = issuer.replace('http://', '');
const folder = await temporaryFolder();
const data = join(folder.path, 'data');
const options = { data, args: [`--sign-in=${issuer}`, '--sign-in-client=lockholm'], refusesRows: true };
let server = await startServer(options);
after(async () => {
  await server.stop();
  provider.stop();
  await folder.remove();
});

const send: ReturnType<typeof anyCaller> = (...args) => anyCaller(server)(...args);
const trust = {
  Effect: 'Allow',
  Action: 'sts:AssumeRoleWithWebIdentity',
  Principal: { Federated: `${ARN}:oidc-provider/${NAME}` },
  Condition: { 'ForAnyValue:StringEquals': { [`${NAME}:groups`]: 'staff' } },
};
const Url = `https://${NAME}`;
succeeded(await send('iam:CreateOpenIDConnectProvider', { Url, ClientIDList: ['lockholm'] }));
succeeded(await send('iam:CreateRole', { RoleName: 'staff', AssumeRolePolicyDocument: policyOf(trust) }));

async function signIn(sub: string): Promise<string> {
  const claims = { sub, email: `${sub}@example.com`, email_verified: true, groups: ['staff'] };
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `${ARN}:role/staff`,
    RoleSessionName: 'any',
    WebIdentityToken: await provider.token(claims),
  });
  return (await fetch(server.endpoint, { method: 'POST', body })).text();
}

const remove = (...args: readonly string[]) =>
  inThisProcess(
    (program) => {
      registerAccount(program);
      resolveDataFolders(program, () => data);
    },
    ['account', 'remove-person', '--yes', ...args],
    {},
  );
const idOf = (subject: string) => personId({ issuer, subject });

const anasSession = credentialsIn(await signIn('ana'));
for (const name of ['ben', 'cleo']) await signIn(name);
for (const name of ['ana', 'ben']) assert.equal((await remove(`${name}@example.com`)).code, 0);

test('remove-person says that a row is damaged, and still removes the others', async () => {
  await server.stop();
  const row = rowsIn(data).find(({ id }) => id === idOf('ana')) ?? assert.fail();
  writeRow(data, { ...row, content: flipped(row.content, 100) });
  server = await startServer(options);
  await scrub(data);
  const { code, stderr } = await remove('ana@example.com');
  assert.equal(code, 3);
  assert.match(stderr, /lockholm admin scrub/);
  // The damaged row could be that of another person with the same name.
  assert.equal((await remove('cleo@example.com')).code, 3);
  assert.match(await signIn('cleo'), /was removed/);
});

test('a person whose row is lost counts as removed, until an administrator undoes that', async () => {
  {
    using database = openDatabase(data);
    database.prepare("DELETE FROM row WHERE tbl = 'person' AND id = ?").run(idOf('ben'));
  }
  await followRecover(data);
  assert.match(await signIn('ben'), /AccessDenied/);
  const refusal = await signIn('ana');
  const [standIn = ''] = /unknown-\w+/.exec(refusal) ?? assert.fail(refusal);
  assert.ok((await remove('ana@example.com')).stderr.includes(standIn));
  assert.equal((await remove(standIn)).code, 0);

  assert.equal((await remove(standIn, '--undo')).code, 0);
  const whoAmI = (credentials: typeof anasSession) => send('sts:GetCallerIdentity', {}, { credentials });
  succeeded(await whoAmI(credentialsIn(await signIn('ana'))));
  assert.equal((await whoAmI(anasSession)).status, 403);
  assert.equal((await remove('ana@example.com')).code, 0);
});
