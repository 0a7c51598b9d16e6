/** Work on the backup of a server whose audit log is long, and which has almost no other data. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runToEnd } from '../harness/child.ts';
import { deploy, type Storage } from '../harness/deployment.ts';
import { serve } from '../harness/lockholm.ts';
import { ask, kmsMessage, makeKey, queryPages, s3Message, wireRequest } from '../harness/requests.ts';
import { sendAll } from '../load/send.ts';
import { on, perSize, type Row, type SetUp } from '../table/row.ts';
import { commandWithOutput, commandWork, objectPath, putMessage, seededBytes } from './common.ts';

/** The log gets one block each second, so this is the size of a block at 100 calls a second. */
const EVENTS_PER_BLOCK = 100;
const CONNECTIONS = 8;
/** The server saves what it derives from the log once a minute. */
const SAVE_WAIT_MS = 61_000;

export const oldServer = (storage: Storage) =>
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
