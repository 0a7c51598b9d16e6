/** What a repository must not hold, and what must not be removed before it is copied. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { openRecoveryPoint, readRecords } from '../../src/backup/repository/archive.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { entriesOfRecord } from '../../src/backup/repository/point-entries.ts';
import { listRecoveryPoints } from '../../src/backup/repository/repository.ts';
import { unnumberedIn } from '../../src/backup/repository/unnumbered.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import type { EncodedEvent } from '../../src/platform/audit/contract.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { processesOf } from '../support/processes.ts';
import { oaep } from '../support/wrapping.ts';
import { readWithSeal } from './clear-text.ts';
import { cipherOf, startSite, unsealedFolder } from './site.ts';

const site = await startSite();
const { path, kms, s3 } = site;
const AccountId = '000000000000';
after(() => site[Symbol.asyncDispose]());

/** Returns the text of the events in a repository's recovery points, where they are compressed. */
async function eventsIn(name: string): Promise<string> {
  const repository = unsealedFolder(path(name), path('seal'));
  const found: EncodedEvent[] = [];
  for (const point of await listRecoveryPoints(repository, 0)) {
    for await (const [head, body] of readRecords(repository, await openRecoveryPoint(repository, point))) {
      found.push(...unnumberedIn(head, body));
      for await (const { events } of entriesOfRecord(head, body)) found.push(...events);
    }
  }
  return Buffer.concat(found.flatMap(({ envelope, body }) => [envelope, body])).toString('latin1');
}

test('content that is deleted right after a read snapshot is still copied', async () => {
  // The delays let the race happen; the test passes without them too.
  await delay(500);
  await site.saved();
  const pid = processesOf(site.server().pid, 'repository/main')[0] ?? assert.fail();
  process.kill(pid, 'SIGSTOP');
  succeeded(await s3('PUT', '/files/brief', { body: 'x'.repeat(100_000) }));
  const cutting = s3('PUT', '/other');
  await delay(300);
  await s3('DELETE', '/files/brief');
  await delay(100);
  process.kill(pid, 'SIGCONT');
  await cutting;
  await site.saved();
  assert.deepEqual((await verifyRepository(folderRepository(path('repo')))).losses, []);
});

test('the repository keeps expired material until pruning, as reported, and never gets the seal, import keys or plaintext', async () => {
  await using _ = site.churn();
  const held = async () => readWithSeal(path('repo'), cipherOf(path('seal')));
  const report = async () => (await site.operator<{ Report: string }>('ReportCustody')).Report;
  succeeded(await s3('PUT', '/files/plain', { body: 'plain secret' }));
  const { KeyId } = (await kms('CreateKey', { Origin: 'EXTERNAL' })).KeyMetadata;
  const { PublicKey, ImportToken } = await kms('GetParametersForImport', {
    KeyId,
    WrappingAlgorithm: 'RSAES_OAEP_SHA_256',
    WrappingKeySpec: 'RSA_2048',
  });
  await site.saved();
  const material = randomBytes(32);
  const EncryptedKeyMaterial = oaep()(Buffer.from(PublicKey, 'base64'), material).toString('base64');
  const ValidTo = Math.ceil(Date.now() / 1000) + 4;
  await kms('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ValidTo });
  const before = (await held()) + (await eventsIn('repo'));
  const token =
    new RegExp(`"material","[^"]*${KeyId}[^{]*\\{"token":"([^"]+)`).exec(before)?.[1] ?? assert.fail();
  const seal = (await readFile(path('seal'), 'latin1')).slice(-40, -8);
  for (const secret of [
    seal,
    '"row","import-key"',
    'plain secret',
    material.toString('latin1'),
    material.toString('base64'),
  ])
    assert.ok(!before.includes(secret), secret);
  await waitFor('the deletion to be in the backup', async () =>
    (await eventsIn('repo')).includes('DeleteExpiredKeyMaterial'),
  );
  assert.match(await report(), /was deleted, but .{0,60}recoverable with the seal until \d{4}-/);
  await site.restore('past', ValidTo * 1000 - 1);
  await site.operator('PruneBackup');
  assert.ok(!(await held()).includes(token));
  assert.doesNotMatch(await report(), /was deleted, but/);
});

test('after a point-in-time restore, an overdue deletion still waits when its account is resumed', async () => {
  await initRepository(path('new'), 'new');
  await site.use('past', 'new');
  await site.operator('PromoteServer', { UpToDate: false });
  const { stdout } = await lockholm(['account', 'resume', AccountId, '--yes', '--data', path('past')]);
  assert.match(stdout, /deletions wait until .*expire-key-material .*is resumed.*cancelled until/s);
  // The job runner polls every second.
  await delay(2500);
  await site.saved();
  const events = await eventsIn('new');
  assert.ok(events.includes('ResumeAccount') && !events.includes('DeleteExpiredKeyMaterial'));
});
