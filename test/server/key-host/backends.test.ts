/** The acceptance suite of `KeyBackend`: the same tests in process, and through a key host. */

import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { describe, test } from 'node:test';
import { newDomainState, sealDomainState } from '../../../src/keys/engine/domain-state.ts';
import { EngineClient } from '../../../src/keys/engine/protocol/client.ts';
import { backupKeyOf } from '../../../src/keys/seal/file/backup-key.ts';
import { createSealFile, loadSeal, openByFile, replaceSealFile } from '../../../src/keys/seal/file/file.ts';
import { hostSecretOf } from '../../../src/keys/seal/file/host-secret.ts';
import { newSealKeys } from '../../../src/keys/seal/file/root-keys.ts';
import { writePermit } from '../../../src/keys/seal/permit.ts';
import type { SealChange, SealRequest } from '../../../src/keys/seal/state.ts';
import type { KeyBackend } from '../../../src/server/supervisor/key-backend.ts';
import { LocalKeys } from '../../../src/server/supervisor/local-keys.ts';
import { shareOf, twoOfThree } from '../../seal-rotation/commands.ts';
import { createKey } from '../../support/bindings.ts';
import { waitFor } from '../../support/polling.ts';
import { newSeal, startHost } from './site.ts';

interface Subject extends AsyncDisposable {
  readonly keys: KeyBackend;
  /** The seal's file. */
  readonly path: string;
  /** Restarts the machine of the seal, and returns the backend that the server then has. */
  reboot(): Promise<KeyBackend>;
  /** Sends a share on the machine of the seal. */
  share(share: string): Promise<unknown>;
}

const subjects: Readonly<Record<string, () => Promise<Subject>>> = {
  async 'in process'() {
    const file = await newSeal('server');
    let keys = new LocalKeys(file.load('server'));
    return {
      path: file.path,
      [Symbol.asyncDispose]: async () => file[Symbol.dispose](),
      keys,
      async reboot() {
        keys = new LocalKeys(file.load('server'));
        return keys;
      },
      share: (share) => keys.call({ call: 'share', share }),
    };
  },
  async 'through a key host'() {
    const host = await startHost();
    const keys = await host.connect();
    return {
      ...host,
      keys,
      async reboot() {
        await host.reboot();
        await waitFor('the client of the first session', () => host.running().listener.sessions[0]?.client);
        await keys.connected();
        return keys;
      },
      share: (share) => host.running().hosted.keys.call({ call: 'share', share }),
    };
  },
};

const keysIn = (path: string) => openByFile(loadSeal(path).seal);
const context = Buffer.alloc(0);
const plaintext = Buffer.from('kept');

async function change({ keys, path }: Subject, asked: SealChange) {
  writePermit(path, asked);
  await keys.call({ call: 'prepare', ...asked });
  return keys.call({ call: 'apply' });
}

/** Starts engines, and connects to them as an API process does. */
function startEngines(keys: KeyBackend) {
  const opened: string[] = [];
  const engine = new EngineClient({
    onPairLost: (lane) => running.requestPair(lane),
    onOpen: (lane) => opened.push(lane),
    deadlineMs: 120_000,
  });
  const running = keys.startEngines({
    onPair: (lane, socket) => engine.attach(lane, socket),
    onFatal: (message) => assert.fail(message),
    log: () => undefined,
  });
  return {
    engine,
    running,
    opened,
    async [Symbol.asyncDispose]() {
      engine.close();
      await running.stop();
    },
  };
}

for (const [name, open] of Object.entries(subjects))
  describe(name, () => {
    test('it derives the backup key and host secrets, and recognises its own domain states', async () => {
      await using subject = await open();
      const { keys, path } = subject;
      const own = keysIn(path);
      const { BackupKey } = await keys.call({ call: 'backup-key' });
      assert.deepEqual(BackupKey, { generation: 1, key: backupKeyOf(own) });
      assert.equal((await keys.call({ call: 'describe' })).BackupKey, undefined);
      assert.deepEqual(await keys.hostSecret('cluster-a'), hostSecretOf(own, 'cluster-a'));
      const opens = ({ root }: typeof own) =>
        keys.opensDomainState(sealDomainState(root, newDomainState(0, false), Buffer.alloc(12)));
      assert.deepEqual([await opens(own), await opens(newSealKeys())], [true, false]);
    });

    test('the seal changes only with a permit for that change, and only once', async () => {
      await using subject = await open();
      const { keys, path } = subject;
      const before = readFileSync(path);
      writePermit(path, { change: 'remove', id: 'file' });
      await assert.rejects(keys.call({ call: 'prepare', change: 'rotate' }), /No command has permitted/);
      await assert.rejects(keys.call({ call: 'apply' }), /nothing has changed/i);
      await assert.rejects(keys.call({ call: 'finish-rotation', families: [] }), /not being rotated/);
      await assert.rejects(keys.call({ call: 'other' } as unknown as SealRequest), /no such call/);
      assert.deepEqual(readFileSync(path), before);
      const asked = { change: 'add', slot: twoOfThree } as const;
      assert.equal((await change(subject, asked)).Slots.length, 2);
      await assert.rejects(keys.call({ call: 'prepare', ...asked }), /No command has permitted/);
    });

    test('a seal file that is lost, or replaced by one with another root key, is reported', async () => {
      await using subject = await open();
      const { keys, path } = subject;
      const reports = (expected: RegExp) =>
        waitFor(String(expected), async () =>
          expected.test((await keys.call({ call: 'describe' })).FileProblem ?? ''),
        );
      const withOneSlot = readFileSync(path);
      await change(subject, { change: 'add', slot: twoOfThree });
      const present = readFileSync(path, 'utf8');
      rmSync(path);
      await reports(/There is no seal/);
      createSealFile(path);
      await reports(/another root key/);
      replaceSealFile(path, withOneSlot);
      await reports(/^$/);
      replaceSealFile(path, present);
      await change(subject, { change: 'rotate' });
      replaceSealFile(path, present);
      await reports(/another root key/);
    });

    test('keys and host secrets outlast a rotation, and each pair of engines has its own state', async () => {
      await using subject = await open();
      const { keys, path } = subject;
      await using first = startEngines(keys);
      const { blob } = await first.engine.call('createDomain', { dev: false });
      await first.engine.call('loadDomain', { blob });
      const key = await createKey(first.engine);
      const { ciphertext } = await first.engine.call('encrypt', { ...key, plaintext, context });
      const secret = await keys.hostSecret('cluster-a');
      const ids = [keys.keysId];

      assert.equal((await change(subject, { change: 'rotate' })).Rotating, true);
      ids.push(keys.keysId);
      await using second = startEngines(keys);
      await assert.rejects(second.engine.call('describeDomain', {}), { code: 'sealed' });
      await second.engine.call('loadDomain', { blob });
      const next = await second.engine.call('beginSealRotation', { generation: 2 });
      await second.engine.call('loadDomain', next);
      assert.equal((await first.engine.call('describeDomain', {})).epoch, 1);
      await assert.rejects(keys.call({ call: 'finish-rotation', families: ['../x'] }), /at most/);
      await keys.call({ call: 'finish-rotation', families: ['cluster-a'] });

      assert.equal(new Set([...ids, keys.keysId]).size, 3);
      assert.deepEqual(
        [await keys.opensDomainState(blob), await keys.opensDomainState(next.blob)],
        [false, true],
      );
      assert.deepEqual(await keys.hostSecret('cluster-a'), secret);
      // A new API process asks for new pairs, and finds the same engines.
      const pairs = second.opened.length;
      second.running.requestPair('fast');
      await waitFor('a new pair of connections', () => second.opened.length > pairs);
      const opened = await second.engine.call('decrypt', { ...key, ciphertext, context, check: false });
      assert.deepEqual(opened.plaintext, plaintext);
      assert.ok(existsSync(`${path}.generation-1`));
    });

    test('after a reboot, a quorum seal is an obstacle until its share holders have opened it', async () => {
      await using subject = await open();
      const state = await change(subject, { change: 'add', slot: twoOfThree });
      const sendShares = async () => {
        for (const name of ['ana', 'ben']) await subject.share(await shareOf(name, state));
      };
      await sendShares();
      await change(subject, { change: 'remove', id: 'file' });
      const { keysId } = subject.keys;

      const keys = await subject.reboot();
      assert.match(keys.obstacle?.message ?? '', /is sealed\. It waits for 2 more of ana, ben, cho/);
      assert.doesNotMatch(keys.obstacle?.summary ?? 'ana', /ana|127/);
      await assert.rejects(keys.hostSecret('cluster-a'), /sealed|opened in another way/);
      const opening = keys.open(new AbortController().signal);
      await sendShares();
      await opening;
      assert.deepEqual([keys.obstacle, keys.keysId], [undefined, keysId]);
    });
  });
