/** The advice for a lost key of the local CA. The tests in test/backup/lost-files/ follow it. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { test } from 'node:test';
import { authorityKeyPath, authorityPath } from '../../src/operator/tls/authority-files.ts';
import { findAuthorityProblem } from '../../src/operator/tls/settle-authority.ts';
import { AUTHORITY_ROW, authorityTable } from '../../src/platform/auth/stored-authority-row.ts';
import { reportTheft } from '../../src/platform/auth/theft.ts';
import { memoryServer } from '../backup/in-memory.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { openTestAuthority } from '../support/test-authority.ts';

test('restoring the CA is not offered once a theft is reported, even before the seal is rotated', async (t) => {
  const data = await temporaryFolder(t);
  const { rows } = memoryServer().source;
  await openTestAuthority(data);
  const certificate = readFileSync(authorityPath(data), 'utf8');
  await rows.commit(authorityTable.insert(AUTHORITY_ROW, { certificate, salt: '', sealed: '' }));
  rmSync(authorityKeyPath(data));
  assert.match((await findAuthorityProblem(data, rows)) ?? '', /admin ca restore/);
  await rows.commit(await reportTheft(rows, 1));
  assert.match(
    (await findAuthorityProblem(data, rows)) ?? '',
    /is missing\.\nThat CA was stolen, .*ca replace/,
  );
});
