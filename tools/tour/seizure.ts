/**
 * The last part of the tour: the customer's own government seizes the customer's own server. The tour reads
 * the file from a copy of the stopped server, makes the changes that the report advises, and tries again.
 */

import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { type Arrangement, BUCKET } from './common/arrangement.ts';
import { step } from './common/screen.ts';
import { lockholm, type Server, serve, staysSealed } from './common/server.ts';
import { assertSameFile, type TourFile } from './common/tour-file.ts';
import { copyFolder } from './order/copy-folder.ts';
import { startServerOnPremises } from './set-ups.ts';
import { createBucket, underDefaultKey } from './tenant/arrangements.ts';
import { clientsOf } from './tenant/clients.ts';

/** Demonstrates the seizure, and returns a description of each unexpected result. */
export async function demonstrateSeizure(folder: string, file: TourFile): Promise<readonly string[]> {
  const server = await startServerOnPremises(folder);
  const parts = { clients: clientsOf(server), file };
  await createBucket(parts);
  const stored = await underDefaultKey(parts, 'default-key');
  parts.clients.close();
  const before = await seize(server, stored, file, join(folder, 'seized-before'));

  const restarted = await startServerOnPremises(folder);
  await followAdvice(restarted, join(folder, 'removable-disk'));
  step(
    'as the report advises, you require two people to unseal the server, and move the credentials file off it',
  );
  const after = await seize(restarted, stored, file, join(folder, 'seized-after'));
  const isExpected =
    before.isRead && before.level === 'permanently' && !after.isRead && after.level === 'only-through';
  return isExpected ? [] : [`the seizures gave ${JSON.stringify({ before, after })}`];
}

/** Asks the report, stops the server, and tries to read the file from a copy of its data folder. */
async function seize(server: Server, { subject, object }: Arrangement, file: TourFile, copyTo: string) {
  const question = { Who: 'German government', Subject: subject };
  const {
    Level,
    Answer,
    Because,
    Caveats,
    Limit = '',
  } = await callOperator(server.data, 'AskCustody', question);
  step([`the report answers: ${Answer}.`, Because, ...Caveats, Limit].join(' ').trim());
  await server.stop();
  await copyFolder(server.data, copyTo);
  const isRead = await readFromCopy(copyTo, object, file);
  step(
    isRead
      ? 'the police start a copy of the stopped server, and READ THE FILE'
      : 'the police start a copy of the stopped server, but cannot read the file: the copy stays sealed',
  );
  return { level: Level, isRead };
}

/**
 * Starts a server on the copy, and downloads the file with the credentials there. Returns false if it is
 * sealed.
 */
async function readFromCopy(data: string, Key: string, file: TourFile): Promise<boolean> {
  if (await staysSealed(data)) return false;
  const server = await serve({ data });
  const clients = clientsOf(server);
  const { Body } = await clients.s3.send(new GetObjectCommand({ Bucket: BUCKET, Key }));
  assertSameFile((await Body?.transformToByteArray()) ?? new Uint8Array(), file);
  clients.close();
  await server.stop();
  return true;
}

/**
 * Leaves Shamir shares as the only way to unseal, and moves the earlier seal and the credentials to `disk`.
 */
async function followAdvice({ data }: Server, disk: string): Promise<void> {
  await mkdir(disk);
  const holders = await Array.fromAsync(['first', 'second', 'third'], async (name) => {
    const identity = await generateX25519Identity();
    await writeFile(join(disk, name), identity, { mode: 0o600 });
    return `${name}=${await identityToRecipient(identity)}`;
  });
  const seal = (...args: readonly string[]) => lockholm('seal', ...args, '--data', data);
  await seal('add', 'quorum', '--threshold', '2', ...holders);
  for (const name of ['first', 'second']) await seal('unseal', '--identity', join(disk, name));
  await seal('remove', 'file');
  await seal('rotate', '--yes');
  for (const name of ['seal.generation-1', 'credentials']) await rename(join(data, name), join(disk, name));
}
