/** Work on the backup of a server whose audit log is long, and which has almost no other data. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bucketFlags } from '../../test/support/buckets.ts';
import { STORE_SIZE } from '../../test/support/nodes.ts';
import { startProcess, type TestServer } from '../../test/support/server.ts';
import { runToEnd } from '../harness/child.ts';
import { deploy, type Storage } from '../harness/deployment.ts';
import { newFolder } from '../harness/paths.ts';
import { ask, kmsMessage, makeKey, queryPages, s3Message, wireRequest } from '../harness/requests.ts';
import { sendAll } from '../load/send.ts';
import { on, perSize, type Row, type SetUp, type Stage } from '../table/row.ts';
import { database, objectFlags, objectStore } from './cluster.ts';
import { commandWork, objectPath, putMessage, seededBytes } from './common.ts';

/** The log gets one block each second, so this is the size of a block at 100 calls a second. */
const EVENTS_PER_BLOCK = 100;
const CONNECTIONS = 8;
/** The server saves what it derives from the log once a minute. */
const SAVE_WAIT_MS = 61_000;

const oldServer = (backupOf: (stage: Stage) => Promise<Storage['backup']>) =>
  perSize(async (stage, events) => {
    const backup = await backupOf(stage);
    const server = await deploy(stage.closing, stage.program, { backup });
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
    const source =
      typeof backup === 'object' ? [backup.url, ...bucketFlags('backup', backup)] : [server.repository];
    return { ...server, source, backedUpAt: new Date().toISOString() };
  });

type OldServer = ReturnType<typeof oldServer>;

/** Returns the flags of a restore into a new place, and those that only the start needs. */
type Destination = (stage: Stage) => Promise<{ readonly flags: string[]; readonly startFlags: string[] }>;

const toFolder: Destination = async () => ({ flags: [], startFlags: [] });

const toPostgres: Destination = async (stage) => {
  const flags = ['--store', await (await database(stage)).createDatabase(), ...(await objectFlags(stage))];
  return { flags, startFlags: [STORE_SIZE] };
};

/** The server's CPU time counts until it listens, because that is when service returns. */
const restoreAndStart = (fixture: OldServer, destination = toFolder): SetUp =>
  on(fixture, async ({ command, source, seal }, _events, stage) => {
    let server: TestServer | undefined;
    let place: Awaited<ReturnType<Destination>>;
    const stop = async () => void (await server?.stop());
    stage.closing.defer(stop);
    return {
      pids: destination === toPostgres ? [(await database(stage)).pid] : [],
      async prepare() {
        await stop();
        place = await destination(stage);
      },
      async run(meter) {
        const data = join(newFolder(), 'data');
        const flags = ['--seal', seal, ...place.flags];
        await meter.command(command('backup', 'restore', ...source, '--data', data, ...flags));
        server = await startProcess({ program: stage.program, data, args: [...flags, ...place.startFlags] });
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

const inFolder = oldServer(async () => 'directory');
/** The store's own CPU time is not counted. */
const inBucket = oldServer(async (stage) => (await objectStore(stage)).newPrefix());

const row = (
  name: string,
  operation: string,
  fixture: OldServer,
  work: (fixture: OldServer) => SetUp,
): Row => ({
  name: `old-log/${name}`,
  operation,
  interface: 'CLI',
  input: { large: 200_000, unit: 'events', growsAnswer: work !== retrieve },
  ours: work(fixture),
  peer: {
    name: 'floor: backup verify',
    setUp: on(fixture, ({ command, source, seal }) =>
      commandWork(command('backup', 'verify', ...source, '--seal', seal)),
    ),
  },
});

export const oldLogRows: readonly Row[] = [
  row('folder/restore', 'backup restore, and the first start', inFolder, restoreAndStart),
  row('folder/postgres', 'The same into PostgreSQL', inFolder, (fixture) =>
    restoreAndStart(fixture, toPostgres),
  ),
  row('folder/drill', 'backup drill', inFolder, drill),
  row('folder/retrieve', 'backup retrieve of one deleted object', inFolder, retrieve),
  row('bucket/restore', 'backup restore from a bucket, and the first start', inBucket, restoreAndStart),
  row('bucket/drill', 'backup drill from a bucket', inBucket, drill),
  row('bucket/retrieve', 'backup retrieve from a bucket', inBucket, retrieve),
];
