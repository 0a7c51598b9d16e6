import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readReplayState } from '../../src/operator/backup/replay-state.ts';
import { findUnreplayed } from '../../src/operator/backup/unreplayed.ts';
import type { JournalEntry } from '../../src/platform/audit/contract.ts';
import { event, keyArn } from '../audit/sample.ts';

test('events named after properties of Object.prototype are ignored', async () => {
  const names = ['constructor', 'toString', 'hasOwnProperty', '__proto__', 'DisableKey'];
  async function* read(): AsyncGenerator<JournalEntry> {
    for (const [index, name] of names.entries()) yield { ...event({ name }), index };
  }
  const replayState = await readReplayState({ read }, 0);
  assert.deepEqual([...replayState.keys.keys()], [keyArn()]);
});

test('successful access changes are listed unless they are replayed', async () => {
  const [user, bucket] = ['arn:aws:iam::111122223333:user/alice', 'arn:aws:s3:::reports'];
  const iam = { source: 'iam.amazonaws.com', readOnly: false, resources: [user] };
  const s3 = { source: 's3.amazonaws.com', readOnly: false, resources: [bucket] };
  const events = [
    ...['CreateUser', 'DeleteAccessKey', 'PutUserPolicy', 'CreatePolicyVersion'].map((name) => ({
      ...iam,
      name,
    })),
    { ...iam, name: 'GetUser', readOnly: true },
    { ...iam, name: 'DeleteUser', errorCode: 'DeleteConflict' },
    { ...s3, name: 'PutObject' },
    { ...s3, name: 'PutAccountPublicAccessBlock', resources: [] },
    ...['a', 'b'].map((key) => ({ ...s3, name: 'PutObjectTagging', resources: [`${bucket}/${key}`] })),
  ];
  async function* read(): AsyncGenerator<JournalEntry> {
    for (const [index, facts] of events.entries()) yield { ...event(facts), index };
  }
  assert.deepEqual(
    (await findUnreplayed(read())).map(({ Event, Resource, Calls }) => [Event, Resource, Calls]),
    [
      ['PutUserPolicy', user, 1],
      ['CreatePolicyVersion', user, 1],
      ['PutObjectTagging', `${bucket}/*`, 2],
    ],
  );
});
