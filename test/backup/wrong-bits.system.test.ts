/** A real server, whose repository gets wrong bits while it runs. */

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { DatabaseSync } from 'node:sqlite';
import { test } from 'node:test';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { IDENTITY_FILE } from '../../src/backup/repository/identity.ts';
import { listCopies } from '../../src/backup/repository/repository.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { succeeded } from '../support/any-service.ts';
import { startSite } from './site.ts';

test('a key that is created after the newest recovery point was damaged survives the loss of the server and of a log file', async () => {
  await using site = await startSite();
  const repository = folderRepository(site.path('repo'));
  async function flip(name: string, at: number): Promise<void> {
    const bytes = await readFile(site.path(`repo/${name}`));
    await writeFile(site.path(`repo/${name}`), bytes.with(at, (bytes.at(at) ?? 0) ^ 1));
  }
  await site.saved();
  // A stop stores the states of the rows, so that the restored server does not need the log for them.
  await site.use('data');
  await site.operator('PruneBackup');
  assert.deepEqual((await verifyRepository(repository)).losses, []);
  const [logFile = ''] = (await Array.fromAsync(listCopies(repository))).filter((name) =>
    name.includes('journal+000000000000'),
  );
  for (const name of await repository.list('points')) await flip(name, -50);
  await site.kms('CreateKey');
  const { KeyId } = (await site.kms('CreateKey')).KeyMetadata;
  const { CiphertextBlob } = await site.kms('Encrypt', { KeyId, Plaintext: 'a2VwdA==' });
  await site.lose();

  await flip(IDENTITY_FILE, 9);
  await flip(logFile, 30);
  const { losses } = await site.restore('data');
  assert.match(
    losses.join(),
    /^repository.json is damaged,\S+ is missing or damaged, so the audit log lacks/,
  );
  await site.use('data');
  await site.operator('PromoteServer', { UpToDate: true });
  assert.equal((await site.kms('Decrypt', { CiphertextBlob })).Plaintext, 'a2VwdA==');
});

test('a damaged account stops no restore, and stays suspended after its repair until it is resumed', async () => {
  await using site = await startSite();
  const { AccountId, AccessKey } = await callOperator(site.server().data, 'CreateAccount', {});
  const { AccessKeyId = '', SecretAccessKey = '' } = AccessKey ?? {};
  const credentials = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
  function shiftVersion(by: number): void {
    using database = new DatabaseSync(databasePath(site.path('data')), { timeout: 10_000 });
    database.exec(`UPDATE row SET version = version + ${by} WHERE tbl = 'account' AND id = '${AccountId}'`);
  }
  await site.saved();
  await site.lose();
  await site.restore('data');
  await initRepository(site.path('new'), 'new');
  shiftVersion(1);
  await site.use('data', 'new');
  await site.operator('PromoteServer', { UpToDate: false });
  await site.operator('ResumeAccount', { AccountId: FIRST_ACCOUNT });
  await site.kms('ListKeys');

  shiftVersion(-1);
  assert.match((await site.call('kms:ListKeys', {}, { credentials })).text, /is suspended/);
  await site.operator('ResumeAccount', { AccountId });
  succeeded(await site.call('kms:ListKeys', {}, { credentials }));
});
