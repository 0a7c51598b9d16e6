import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'node:test';
import { restoreBackup } from '../../src/operator/backup/restore.ts';
import { startEngines, type TestEngines } from '../support/engines.ts';
import { startNode, type TestNode, temporaryFolder } from './node.ts';

export const clock = { now: () => Date.now() };

export async function filesIn(folder: string): Promise<readonly string[]> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
}

export let folder: Awaited<ReturnType<typeof temporaryFolder>>;
export let engines: TestEngines;
let nodes: TestNode[];
export let node: TestNode;
export const path = (name: string): string => join(folder.path, name);
export const start = async (data: string, options: Parameters<typeof startNode>[2] = {}) => {
  const started = await startNode(path(data), engines, options);
  nodes.push(started);
  return started;
};

/** Call it inside `describe`. */
export function startNodeForEachTest(): void {
  beforeEach(async () => {
    folder = await temporaryFolder();
    engines = await startEngines({ domain: false });
    nodes = [];
    node = await start('data', { journal: { segmentBytes: 4096 } });
  });
  afterEach(async () => {
    await Promise.all(nodes.map((started) => started.stop()));
    await engines.stop();
    await folder.remove();
  });
}

/** Call it after a test has stopped its nodes itself. */
export function forgetNodes(): void {
  nodes = [];
}

/** As when the machine is lost: engines of the same seal, and nothing else. */
export const lose = async () => {
  await node.stop();
  nodes = [];
  await Promise.all([engines.killLane('fast'), engines.killLane('slow')]);
};
export const restore = (journal?: string) =>
  restoreBackup({
    backup: path('backup'),
    data: path('restored'),
    clock,
    ...(journal === undefined ? {} : { journal }),
  });

/** Continues with engines of another seal. */
export async function replaceEngines(): Promise<void> {
  await engines.stop();
  engines = await startEngines({ domain: false });
}
