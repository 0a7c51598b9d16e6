/** Where an HSM machine sends its backups, and what a restore checks before it uses one. */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { BackupReport, HsmImage } from '../../src/base/aws/shapes/lockholm.ts';
import { decryptBytes } from '../../src/base/crypto/age.ts';
import { openBackup } from '../../src/cli/commands/key-store/open-backup.ts';
import type { ClusterSecrets } from '../../src/cli/commands/key-store/secrets.ts';
import {
  type BackupOptions,
  chooseBackupTarget,
} from '../../src/cli/commands/machine/tenant/backup-target.ts';
import { comparisonIn, keysText } from '../../src/cli/hsm-client/backup-report.ts';
import { readRecoveryKey } from '../../src/cli/hsm-client/recovery-key.ts';
import { openSecretsReader } from '../../src/cli/hsm-client/secrets-reader.ts';
import { checkBackup } from '../../src/keys/hsm/client/backup.ts';
import vectors from '../vectors/hsm-image.json' with { type: 'json' };

const folder = mkdtempSync(join(tmpdir(), 'lockholm-hsm-backups-'));
after(() => rmSync(folder, { recursive: true }));
const keyFile = join(folder, 'recovery-key.txt');
writeFileSync(keyFile, vectors.recoveryKey);
const key = await readRecoveryKey(keyFile);
const Part = Buffer.from(vectors.image, 'base64');
const blob = Buffer.from((await decryptBytes(key.identity, Part)) ?? []);
const image = {
  BackupId: 'backup-22222222222',
  Created: 0,
  Target: 'recovery-key',
  Recipient: key.recipient,
  Part,
};
const secrets: ClusterSecrets = {
  user: 'admin',
  reader: await openSecretsReader({}, { data: 'no-server' }),
  unlockCode: async () => vectors.unlockCode,
  password: async () => vectors.password,
  unlockCodeFile: undefined,
  passwordFile: undefined,
  trustAnchor: checkBackup(blob, vectors.unlockCode).trustAnchor,
  recoveryKeys: [key],
};

const report = { KeyIds: ['new'], NewerKeyIds: [], HsmMissingKeyIds: [] };

interface Given extends Partial<ClusterSecrets> {
  /** The images in the server's responses, in order. */
  readonly pages?: readonly HsmImage[];
  readonly clusterId?: string;
  readonly from?: string;
  readonly compared?: Partial<BackupReport>;
}

function open({ pages = [image], clusterId = vectors.clusterId, from, compared, ...changed }: Given) {
  const [first, ...left] = pages;
  const api = { call: async () => ({ Image: left.shift(), Backups: [] }) };
  return openBackup(
    api as never,
    clusterId,
    { ...report, ...compared, ...(first && { Image: first }) },
    { ...secrets, ...changed },
    from,
  );
}

test('a backup is opened from the server or from a folder, and the keys that it lacks are named', async () => {
  const from = join(folder, 'copies');
  mkdirSync(from);
  writeFileSync(join(from, vectors.clusterId), blob);
  const pages = [
    { ...image, Part: Part.subarray(0, 9), NextOffset: 9 },
    { ...image, Part: Part.subarray(9) },
  ];
  for (const given of [{ pages }, { from, pages: [{ ...image, Target: 'folder' }] }]) {
    const opened = await open(given);
    assert.deepEqual(opened.blob, blob);
    assert.equal(keysText(opened), 'That backup LACKS 1 of 1 KMS keys: new.');
    assert.match(keysText({ ...opened, missingKeys: [] }), /has every KMS key/);
  }
});

test('a backup that the client opens is not checked while a damaged row may hide a KMS key', async () => {
  const opened = await open({ compared: { KeyIds: [], IsPartial: true } });
  assert.equal(opened.missingKeys, undefined);
  assert.match(keysText(opened), /NOT CHECKED.*damaged/);
  const lacking = await open({ compared: { IsPartial: true } });
  assert.match(keysText(lacking), /LACKS 1 of 1 KMS keys: new\..*damaged/);
});

test('a backup without a list of its keys is called neither complete nor lacking', () => {
  for (const device of [undefined, 'safe']) {
    const text = keysText(comparisonIn({ ...report, NewerKeyIds: ['new'], Image: image }), device);
    assert.match(text, /NOT CHECKED/);
    assert.doesNotMatch(text, /every KMS key|LACKS/);
  }
});

test('a backup that is missing, damaged, or not opened by the secrets is refused with the reason', async () => {
  for (const [given, message] of [
    [{ pages: [] }, /has no intact backup/],
    [{ pages: [{ ...image, Target: 'folder' }] }, /in the --backup-folder/],
    [{ from: folder }, /has no backup of/],
    [{ recoveryKeys: [] }, /lack the recovery key/],
    [
      {
        pages: [
          { ...image, NextOffset: 9 },
          { ...image, BackupId: 'newer' },
        ],
      },
      /backed up again/,
    ],
    [{ pages: [{ ...image, Part: Part.subarray(0, -1) }] }, /^The image of .* is damaged/],
    [{ pages: [{ ...image, Target: 'server' }] }, /^The backup of .* is damaged/],
    [{ clusterId: 'cluster-33333333333' }, /^backup-.* not of cluster-33333333333/],
    [{ trustAnchor: 'other' }, /is not the CA/],
    [{ password: async () => 'other' }, /password is not the one/],
  ] as const)
    await assert.rejects(open(given), { name: 'Failure', message });
});

test('a machine keeps its target unless another is named, and never replaces a recovery key', async (t) => {
  t.mock.method(console, 'error', () => undefined);
  const stored = { kind: 'recovery-key', recipient: 'earlier' } as const;
  const host = { data: folder, hostId: undefined, hasHadHsms: true, backupTarget: stored };
  const choose = (options: BackupOptions) => chooseBackupTarget(options, host);
  assert.deepEqual(await choose({}), stored);
  assert.deepEqual(await choose({ recoveryKey: join(folder, 'moved-away') }), stored);
  assert.deepEqual(await choose({ recoveryKey: keyFile }), { ...stored, recipient: key.recipient });
  assert.deepEqual(await choose({ backupToServer: true }), { kind: 'server' });
  assert.deepEqual(await choose({ backupFolder: folder }), { kind: 'folder', folder });
  await assert.rejects(choose({ recoveryKey: import.meta.filename }), /is not a recovery key/);
});
