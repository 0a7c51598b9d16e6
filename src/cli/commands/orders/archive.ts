/**
 * Retrieves the archive of a legal order: the disclosed content, encrypted to the authority's key. This file
 * has `lockholm orders export` and `discard`, and the download that follows an approval.
 */

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { open, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { messageOf } from '@lockholm/base/errors';
import { isInMemory } from '@lockholm/base/files/disks';
import { syncFolder } from '@lockholm/base/files/durable-file';
import type { Command } from 'commander';
import { commandLine } from '../../client/command-line.ts';
import { parseOrderArgument } from '../../client/id-arguments.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import { describeOrder, stateText, tallyText } from './show.ts';

const POLL_MS = 100;
const POLL_MOST_MS = 2000;

/**
 * Shows progress until the archive is complete. Rejects if the order is not approved, or its job is failing.
 */
export async function waitForArchive(data: string, id: string) {
  const line = progressLine();
  try {
    for (let pause = POLL_MS; ; pause = Math.min(pause * 1.5, POLL_MOST_MS)) {
      const order = await describeOrder(data, id);
      if (order.Archive !== undefined) return order.Archive;
      const state = `Order ${id} is ${stateText(order)}`;
      if (order.State !== 'approved') throw new Failure(`${state}. It has no archive.`);
      if (order.Failure) throw new Failure(`${state}. The server retries, and needs no new approval.`);
      line.show(state);
      await wait(pause);
    }
  } finally {
    line.end();
  }
}

/**
 * Waits for the archive, and moves it from the server to the folder that contains the approval request file,
 * `request`. If `request` is `-`, it only prints how to fetch the archive.
 */
export async function collectArchive(data: string, id: string, request: string): Promise<void> {
  const discard = commandLine({ data }, 'orders', 'discard', id);
  const byHand = `${commandLine({ data }, 'orders', 'export', id)} > order-${id}.tar.age && ${discard}`;
  const path = join(dirname(request), `order-${id}.tar.age`);
  try {
    const archive = await waitForArchive(data, id);
    print(`Order ${id} is produced. Items: ${tallyText(archive)}.`);
    if (request === '-') return print(`To get the archive: ${byHand}`);
    await saveArchive(data, id, path);
    print(`Give ${path} to the authority, and separately its SHA-256: ${archive.Sha256}`);
    if (isInMemory(path))
      return print(`A reboot erases that folder, so the server keeps its copy until: ${discard}`);
  } catch (error) {
    throw new Failure(
      `${messageOf(error)}\nThe request has run. To get its archive: ${byHand}`,
      undefined,
      error,
    );
  }
  await callOperator(data, 'DiscardOrderArchive', { OrderId: id });
}

/**
 * Saves the archive, and resolves only when the file is verified and durable, because the server's copy is
 * deleted next.
 */
async function saveArchive(data: string, id: string, path: string): Promise<void> {
  await using file = await open(path, 'wx');
  try {
    await writeFile(file, readArchive(data, id));
    await file.sync();
  } catch (error) {
    await rm(path);
    throw error;
  }
  await syncFolder(dirname(path));
}

/**
 * Yields the archive once it is complete. Throws after the last chunk if the hash differs from the hash that
 * was recorded when the archive was produced.
 */
export async function* readArchive(data: string, OrderId: string): AsyncGenerator<Buffer> {
  const { Sha256 } = await waitForArchive(data, OrderId);
  const hash = createHash('sha256');
  const line = progressLine();
  for (let Offset = 0; ; ) {
    const { Bytes } = await callOperator(data, 'ReadOrderArchive', { OrderId, Offset });
    if (Bytes === '') break;
    const chunk = Buffer.from(Bytes, 'base64');
    hash.update(chunk);
    Offset += chunk.length;
    line.show(`${readableSize(Offset)} exported`);
    yield chunk;
  }
  line.end();
  if (hash.digest('hex') !== Sha256)
    throw new Failure(
      'The archive has changed since it was produced. Do not hand it over: open the order again.',
    );
}

export function registerExport(orders: Command): void {
  const command = orders
    .command('export')
    .description('Write an order’s archive to standard output, if it is still on the server')
    .argument('<order>', 'the order ID', parseOrderArgument);
  addServerOptions(command).action(async (id, { data, json }) => {
    if (process.stdout.isTTY || json)
      throw new Failure(
        `The archive is binary. Use: ${commandLine({ data }, 'orders', 'export', id)} > FILE`,
        EXIT_USAGE,
      );
    for await (const chunk of readArchive(data, id))
      if (!process.stdout.write(chunk)) await once(process.stdout, 'drain');
  });
}

export function registerDiscard(orders: Command): void {
  const command = orders
    .command('discard')
    .description('Delete the server’s copy of an archive after it has been delivered')
    .argument('<order>', 'the order ID', parseOrderArgument);
  addServerOptions(command).action(async (OrderId, { data, json }) => {
    await callOperator(data, 'DiscardOrderArchive', { OrderId });
    if (json) printJson({ OrderId });
    else print(`The archive of order ${OrderId} is deleted. Its records remain.`);
  });
}
