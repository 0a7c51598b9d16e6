/** Work on the backup of a server whose audit log is long, and which has almost no other data. */
import { setTimeout as sleep } from 'node:timers/promises';
import { startProcess, type TestServer } from '../../test/support/server.ts';
import { runToEnd } from '../harness/child.ts';
import { deploy, type Storage } from '../harness/deployment.ts';
import { ask, kmsMessage, makeKey, queryPages, s3Message, wireRequest } from '../harness/requests.ts';
import { sendAll } from '../load/send.ts';
import { on, perSize, type Row, type SetUp } from '../table/row.ts';
import { commandWithOutput, commandWork, objectPath, putMessage, seededBytes } from './common.ts';

/** The log gets one block each second, so this is the size of a block at 100 calls a second. */
const EVENTS_PER_BLOCK = 100;
const CONNECTIONS = 8;
/** The server saves what it derives from the log once a minute. */
const SAVE_WAIT_MS = 61_000;

const oldServer = (storage: Storage) =>
  perSize(async (stage, events) => {
    const server = await deploy(stage.closing, stage.program, storage);
    const { target, command, config } = server;
    await ask(target, putMessage(objectPath(stage, 0), seededBytes(stage, 0, 4096)));
    const Plaintext = seededBytes(stage, 'plaintext', 64).toString('base64');
    const encrypt = kmsMessage('Encrypt', { KeyId: await makeKey(target), Plaintext });
    for (let sent = 0; sent < events; sent += EVENTS_PER_BLOCK) {
      const request = { first: await wireRequest(target, encrypt) };
      await sendAll(target, CONNECTIONS, Array(EVENTS_PER_BLOCK).fill(request).values());
      // A search ends the block.
      for await (const _ of queryPages(target, 'ListEvents', { StartTime: 0, EndTime: 1 })) break;
    }
    await sleep(SAVE_WAIT_MS);
    await runToEnd(command('backup', 'prune', '--now', '--yes', '--config', config));
    await server.waitForBackup();
    return { ...server, backedUpAt: new Date().toISOString() };
  });

type OldServer = ReturnType<typeof oldServer>;

/** The server's CPU time counts until it listens, because that is when service returns. */
const restoreAndStart = (fixture: OldServer): SetUp =>
  on(fixture, ({ command, repository, seal: path }, _events, stage) => {
    const seal = ['--seal', path];
    const restore = commandWithOutput((data) =>
      command('backup', 'restore', repository, '--data', data, ...seal),
    );
    let server: TestServer | undefined;
    const stop = async () => void (await server?.stop());
    stage.closing.defer(stop);
    return {
      pids: [],
      prepare: () => stop().then(restore.prepare),
      async run(meter) {
        await restore.run(meter);
        server = await startProcess({ program: stage.program, data: restore.output, args: seal });
        meter.include(server.pid);
      },
      finish: stop,
    };
  });

const drill = (fixture: OldServer): SetUp =>
  on(fixture, ({ command, config }) => commandWork(command('backup', 'drill', '--config', config)));

const retrieve = (fixture: OldServer): SetUp =>
  on(fixture, ({ command, target, config, backedUpAt }, _events, stage) => {
    const path = objectPath(stage, 0);
    return {
      ...commandWork(command('backup', 'retrieve', `s3:/${path}`, '--at', backedUpAt, '--config', config)),
      prepare: () => ask(target, s3Message('DELETE', path)),
      finish: () => ask(target, s3Message('HEAD', path)).then(() => undefined),
    };
  });

const inFolder = oldServer({ backup: 'directory' });
const shape = {
  interface: 'CLI',
  input: { large: 200_000, unit: 'events', growsAnswer: true },
  peer: {
    name: 'floor: backup verify',
    setUp: on(inFolder, ({ command, repository }) => commandWork(command('backup', 'verify', repository))),
  },
} as const;

export const oldLogRows: readonly Row[] = [
  {
    ...shape,
    name: 'old-log/restore',
    operation: 'backup restore, and the first start',
    ours: restoreAndStart(inFolder),
  },
  { ...shape, name: 'old-log/drill', operation: 'backup drill', ours: drill(inFolder) },
  {
    ...shape,
    name: 'old-log/retrieve',
    operation: 'backup retrieve of one deleted object',
    input: { ...shape.input, growsAnswer: false },
    ours: retrieve(inFolder),
  },
];
