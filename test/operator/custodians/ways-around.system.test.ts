/** One operator tries to get around the custodians with the server's own options. The tests run in order. */
import assert from 'node:assert/strict';
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { CreateKeyCommand, EncryptCommand, ListKeysCommand } from '@aws-sdk/client-kms';
import { databasePath } from '../../../src/base/files/data-files.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { lockholm } from '../../support/command-line.ts';
import {
  approvedRequest,
  draft,
  establishCustodians,
  runApproved,
  runFile,
  signedBy,
} from '../../support/custodians.ts';
import { allowOnDemandBackups, startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { eventsOf, kmsClient, newOwner } from './tenant.ts';

allowOnDemandBackups();

const folder = await temporaryFolder();
const at = (name: string): string => join(folder.path, name);
const data = at('data');
const AccountId = '111122223333';
const FIRST = '000000000000';
const configure = (text: string) => writeFile(at('settings.yaml'), text);
const start = (...args: string[]) => startServer({ data, args: ['--config', at('settings.yaml'), ...args] });
await configure('log-level: info');
let server = await start();
after(async () => {
  await server.stop();
  await folder.remove();
});
await establishCustodians(data);
const owner = await newOwner();
const creation = await approvedRequest(data, 'CreateAccount', { AccountId, Recipient: owner.recipient });
const credentials = await owner.open(await runFile(data, creation));

async function succeed(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm(args);
  assert.equal(code, 0, stderr);
  return stdout;
}
const request = async (...args: string[]) =>
  signedBy(
    JSON.parse(await succeed(...args, '--request', '-', '--by', 'ana', '--reason', 'a test')),
    'ana',
    'ben',
  );
const status = async () => JSON.stringify(await callOperator(data, 'GetStatus', {}));
const assertNoStart = (options: Parameters<typeof startServer>[0], reason: RegExp) =>
  assert.rejects(
    startServer(options).then((started) => started.stop()),
    reason,
  );

function edit(where: string, sql: string): void {
  using database = new DatabaseSync(databasePath(where));
  assert.ok(database.prepare(sql).run().changes > 0);
}

test('a reload holds back a guarded setting until exactly that value is approved', async () => {
  const reload = async (issuer: string) => {
    await configure(`web-identity-issuers: https://${issuer}.example`);
    await assert.rejects(callOperator(data, 'ReloadSettings', {}), /approval: web-identity-issuers/);
  };
  await reload('good');
  assert.match(await status(), /SettingsNotApproved/);
  const file = await request('admin', 'reload', '--data', data);
  await reload('evil');
  await assert.rejects(runFile(data, file), /what the approvers read/);
  await reload('good');
  await assert.rejects(runFile(data, file), /Make a new request/);
  await runFile(data, await request('admin', 'reload', '--data', data));
  await callOperator(data, 'ReloadSettings', {});
});

test('a restart applies neither an init file nor guarded settings, and a kill revives no request', async () => {
  const Principal = { AWS: AccountId };
  const Condition = { IpAddress: { 'aws:SourceIp': '192.0.2.1' } };
  const Policy = JSON.stringify({
    Statement: [{ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*', Condition }],
  });
  const { KeyMetadata } = await kmsClient(server, credentials).send(
    new CreateKeyCommand({ Policy, BypassPolicyLockoutSafetyCheck: true }),
  );
  const encryptFromOffice = () => {
    const kms = kmsClient(server, credentials);
    kms.middlewareStack.add(
      (next) => (args) => {
        Object.assign((args.request as { headers: object }).headers, { 'x-forwarded-for': '192.0.2.1' });
        return next(args);
      },
      { step: 'build' },
    );
    return kms.send(new EncryptCommand({ KeyId: KeyMetadata?.Arn, Plaintext: Buffer.from('x') }));
  };
  await server.kill();
  await writeFile(at('init.yaml'), 'account: 444455556666');
  // The server would not start if it used these roots.
  await writeFile(at('roots.pem'), 'no certificate');
  const proxies = ['--trusted-proxies', '127.0.0.1'];
  await writeFile(at('devices.yaml'), 'evil: {module: /evil.so, token: t, account: 000000000000}');
  const files = ['--attestation-roots', at('roots.pem'), '--devices', at('devices.yaml')];
  server = await start(...proxies, '--init', at('init.yaml'), ...files, '--objects-grace-days', '1');
  await assert.rejects(runFile(data, creation), /was run already/);
  assert.doesNotMatch(JSON.stringify(await callOperator(data, 'ListAccounts', {})), /444455556666/);
  await assert.rejects(encryptFromOffice(), { name: 'AccessDeniedException' });
  const refusal = (await eventsOf(data)).findLast(({ name }) => name === 'SettingsRefused');
  assert.deepEqual(refusal?.additionalEventData?.settings, [
    'objects-grace-days',
    'trusted-proxies',
    'attestation-roots',
    'devices',
    'init',
  ]);

  await runApproved(data, 'ApproveSettings', {});
  await server.stop();
  server = await start(...proxies);
  await encryptFromOffice();
});

test('a restore keeps the rules, and voids earlier requests and announcements', async (t) => {
  await runApproved(data, 'AnnounceRootRecipient', { AccountId: FIRST, Recipient: owner.recipient });
  await succeed('backup', 'create', at('snapshot'), '--data', data);
  const spentLater = await request('account', 'create-access-key', AccountId, '--data', data);
  await runFile(data, spentLater);
  const copy = at('restored');
  await succeed('backup', 'restore', at('snapshot'), '--seal', join(data, 'seal'), '--data', copy);
  await succeed('backup', 'init', at('repository'));
  const restored = await startServer({
    data: copy,
    args: ['--seal', join(data, 'seal'), '--backup', at('repository')],
  });
  t.after(() => restored.stop());

  await assert.rejects(readFile(join(copy, 'credentials')), { code: 'ENOENT' });
  await assert.rejects(runFile(copy, spentLater), /was restored since/);
  assert.ok((await eventsOf(copy)).some(({ errorMessage }) => errorMessage?.includes('was restored since')));
  await assert.rejects(draft(copy, 'CreateAccessKey', { AccountId: FIRST }), /Its owner sets one/);
  await assert.rejects(
    draft(copy, 'AnnounceRootRecipient', { AccountId, Recipient: owner.recipient }),
    /could not object/,
  );
  await assert.rejects(callOperator(copy, 'CreateAccessKey', { AccountId }), /alone/);
  await assert.rejects(callOperator(copy, 'PromoteServer', { UpToDate: false }), /alone/);

  await runFile(copy, await request('backup', 'promote', '--data', copy));
  await assert.rejects(callOperator(copy, 'PromoteServer', { UpToDate: true }), /promoted already/);
  await assert.rejects(kmsClient(restored, credentials).send(new ListKeysCommand()), /suspended/);
  await runFile(copy, await request('account', 'resume', AccountId, '--data', copy));
  await kmsClient(restored, credentials).send(new ListKeysCommand());
  await runFile(copy, await request('backup', 'prune', '--now', '--data', copy));
  const [unknown = ''] =
    /unknown-[\w-]+/.exec(JSON.stringify(await callOperator(copy, 'ListBackups', {}))) ?? [];
  await runFile(copy, await request('backup', 'delete', unknown, '--gone', '--data', copy));
});

test('--dev does not open a folder with custodians, and its own folder cannot have any', async (t) => {
  await server.stop();
  await assertNoStart({ data, args: ['--dev'] }, /created without --dev/);
  const dev = await startServer({ args: ['--dev'] });
  t.after(() => dev.stop());
  await assert.rejects(establishCustodians(dev.data), /created with --dev/);
});

test('a database without its rules does not start', async () => {
  await cp(data, at('edited'), { recursive: true });
  edit(at('edited'), "DELETE FROM row WHERE tbl = 'custodian-rules'");
  await assertNoStart({ data: at('edited') }, /rules of the custodians were removed/);
});

test('a database that is edited to look new yields no first access key', async () => {
  edit(data, `DELETE FROM row WHERE id = 'first-access-key' OR (tbl = 'account' AND id = '${FIRST}')`);
  await rm(join(data, 'credentials'));
  server = await startServer({ data, args: ['--config', at('settings.yaml')], refusesRows: true });
  await assert.rejects(readFile(join(data, 'credentials')), { code: 'ENOENT' });
});
