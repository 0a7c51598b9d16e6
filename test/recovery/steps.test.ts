/**
 * Runs `lockholm recover` against a socket with prepared answers, and records the operations that it calls.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chownSync, existsSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { recoveryChoicePath } from '../../src/base/files/data-files.ts';
import { registerRecover } from '../../src/cli/commands/recover/index.ts';
import { placeOperatorSocket } from '../../src/operator/socket.ts';
import { RECOVERY_MODE_ERROR } from '../../src/recovery/recovery-mode.ts';
import { inThisProcess } from '../support/command-line.ts';

const recoveryMode = { reason: 'It is behind.', isNode: true, forward: { repository: 'repo', point: 'ff' } };

async function recover(
  state: 'recovery-mode' | 'restored' | 'restored-again' | 'without-backup' | 'promoted' | 'serving',
  problems: readonly string[],
  ...flags: string[]
) {
  await using closing = new AsyncDisposableStack();
  const data = await mkdtemp(join(tmpdir(), 'lockholm-steps-'));
  closing.defer(() => rm(data, { recursive: true }));
  if (process.geteuid?.() === 0) chownSync(data, 65_534, 65_534);
  const answers: Record<string, object> = {
    CheckRows: { Count: 0, Incomplete: false, Digest: '', Rows: [], LostEntries: [] },
    CreateCheckpoint: {},
    DescribeCustodians: { Custodians: 'null' },
    GetStatus: {
      Problems: problems.map((Kind) => ({ Kind, Summary: Kind, Detail: '' })),
      Backup: {
        ...(state.startsWith('restored') && { Repository: 'repo' }),
        SuspendedAccounts: state === 'promoted' || state === 'restored-again' ? ['111122223333'] : [],
      },
      KeyStores: [],
      HsmClusters: [],
      Facts: [],
    },
    ListLastCopies: {},
    DescribeRecovery: {
      'recovery-mode': { Restore: { RestoredTo: 'noon', UpToDate: true, IsRecovery: true }, Promotion: {} },
      restored: { Restore: { RestoredTo: 'noon', UpToDate: true }, Promotion: {} },
      'restored-again': { Restore: { RestoredTo: 'noon' }, Promotion: {} },
      'without-backup': { Restore: { RestoredTo: 'noon' }, Promotion: {} },
      promoted: { Restore: { RestoredTo: 'noon' } },
      serving: {},
    }[state],
  };
  const changes: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    const name = url.split('/').at(-1) ?? '';
    if (!(name in answers)) changes.push(name);
    if (state === 'recovery-mode' && !existsSync(recoveryChoicePath(data)))
      response
        .writeHead(503)
        .end(JSON.stringify({ code: RECOVERY_MODE_ERROR, message: 'recovery-mode', recoveryMode }));
    else
      response.end(
        JSON.stringify(
          answers[name] ?? {
            AccountId: '111122223333',
            SuspendedEarlier: true,
            Overdue: [],
            SuspendedAccounts: [],
            SuspendedByOperator: [],
            UnsecuredAccounts: [],
          },
        ),
      );
  });
  closing.defer(() => server.close().closeAllConnections());
  closing.defer(await placeOperatorSocket(data, (path) => once(server.listen({ path }), 'listening')));
  const args = ['recover', '--yes', '--data', data, ...flags];
  const { stderr } = await inThisProcess(
    (program) => registerRecover(program, { flags: [] } as never, () => assert.fail('no drill is due')),
    args,
    {},
  );
  if (existsSync(recoveryChoicePath(data)))
    assert.equal(
      statSync(recoveryChoicePath(data)).uid,
      statSync(data).uid,
      'the server must own what root writes',
    );
  assert.equal(process.geteuid?.(), process.getuid?.());
  return { stderr, changes };
}

test('in recovery mode, --yes runs the promotion that was announced, and no other step', async () => {
  assert.deepEqual((await recover('recovery-mode', [])).changes, ['PromoteServer']);
  const { stderr, changes } = await recover('recovery-mode', ['CheckpointFailing']);
  assert.match(stderr, /another step needs your decision/);
  assert.deepEqual(changes, []);
});

test('--yes alone does not claim a disputed bucket', async () => {
  const dispute = ['ObjectBucketDisputed'];
  const { stderr, changes } = await recover('serving', dispute);
  assert.match(stderr, /add --claim-bucket/);
  assert.deepEqual(changes, []);
  assert.deepEqual((await recover('serving', dispute, '--claim-bucket')).changes, ['ClaimStorage']);
});

test('a --yes for another decision does not promote a restored server', async () => {
  assert.deepEqual((await recover('restored', [], '--new-log')).changes, ['BeginNewLog']);
  assert.deepEqual((await recover('restored', [])).changes, ['PromoteServer']);
});

test('a server without its repository is not promoted', async () => {
  const { stderr, changes } = await recover('without-backup', []);
  assert.match(stderr, /Start it with --backup/);
  assert.deepEqual(changes, []);
});

test('accounts that stayed suspended at the promotion are resumed only with --resume, and never by a request', async () => {
  assert.deepEqual((await recover('promoted', [])).changes, []);
  const request = ['--request', 'request.json', '--by', 'ana', '--reason', 'test'];
  assert.deepEqual((await recover('promoted', [], '--resume', ...request)).changes, []);
  assert.ok((await recover('promoted', [], '--resume')).changes.includes('ResumeAccount'));
});

test('a promotion resumes an account that an earlier restore has left suspended only with --resume', async () => {
  // The one call of ResumeAccount is a dry run.
  assert.deepEqual((await recover('restored-again', [])).changes, ['PromoteServer', 'ResumeAccount']);
  const { stderr } = await recover('restored-again', [], '--resume');
  assert.match(stderr, /Account 111122223333 is resumed/);
});
