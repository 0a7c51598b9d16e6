/** Reading a backup directory, beside restic with the same objects as files. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { skipWithout } from '../../test/support/programs.ts';
import { type Command, requireAvailable, runToEnd } from '../harness/child.ts';
import { deploy } from '../harness/deployment.ts';
import { newFolder } from '../harness/paths.ts';
import { ask, s3Message } from '../harness/requests.ts';
import { formatFigure } from '../harness/statistics.ts';
import { on, perSize, type Row, type Stage } from '../table/row.ts';
import {
  bytesIn,
  commandWithOutput,
  commandWork,
  fill,
  objectPath,
  putMessage,
  seededBytes,
} from './common.ts';

/** One object in ten has 1 MiB, and the others have 4 KiB. */
const sizeOf = (index: number): number => (index % 10 === 0 ? 1024 * 1024 : 4096);
const contentOf = (stage: Stage, index: number): Buffer => seededBytes(stage, index, sizeOf(index));

const lockholm = perSize(async (stage, objects) => {
  const server = await deploy(stage.closing, stage.program, { backup: 'directory' });
  await fill(server.target, objects, (index) =>
    putMessage(objectPath(stage, index), contentOf(stage, index)),
  );
  await server.waitForBackup();
  return { ...server, backedUpAt: new Date().toISOString() };
});

const restic = perSize(async (stage, objects) => {
  requireAvailable(skipWithout('restic'));
  const [cwd, repository] = [newFolder(), newFolder()];
  for (let index = 0; index < objects; index++) {
    const file = join(cwd, objectPath(stage, index));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, contentOf(stage, index));
  }
  const env = { RESTIC_PASSWORD: 'bench' };
  const command = (...args: string[]): Command => ({
    program: 'restic',
    args: ['--repo', repository, '--no-cache', ...args],
    env,
    cwd,
  });
  await runToEnd(command('init'));
  await runToEnd(command('backup', '.'));
  return command;
});

const restore = on(lockholm, ({ command, repository, seal }, objects) => ({
  ...commandWithOutput((output) =>
    command('backup', 'restore', repository, '--data', output, '--seal', seal),
  ),
  finish() {
    const content = Array.from({ length: objects }, (_, index) => sizeOf(index)).reduce((a, b) => a + b);
    return `the repository has ${formatFigure(bytesIn(repository) / content)} times the objects’ size`;
  },
}));

const retrieve = on(lockholm, ({ command, pids, target, config, backedUpAt }, _objects, stage) => {
  const path = objectPath(stage, 0);
  return {
    ...commandWork(
      command('backup', 'retrieve', `s3:/${path}`, '--at', backedUpAt, '--config', config),
      pids,
    ),
    prepare: () => ask(target, s3Message('DELETE', path)),
    finish: () => ask(target, s3Message('HEAD', path)).then(() => undefined),
  };
});

const input = { large: 1000, unit: 'objects', growsAnswer: true };

export const backupRows: readonly Row[] = [
  {
    name: 'backup/restore',
    operation: 'backup restore into a new data folder',
    interface: 'CLI',
    input,
    ours: restore,
    peer: {
      name: 'restic',
      setUp: on(restic, (command) =>
        commandWithOutput((output) => command('restore', 'latest', '--target', output)),
      ),
    },
  },
  {
    name: 'backup/verify',
    operation: 'backup verify',
    interface: 'CLI',
    input,
    ours: on(lockholm, ({ command, repository }) => commandWork(command('backup', 'verify', repository))),
    peer: { name: 'restic', setUp: on(restic, (command) => commandWork(command('check', '--read-data'))) },
  },
  {
    name: 'backup/retrieve',
    operation: 'backup retrieve of one deleted object',
    interface: 'CLI',
    input: { ...input, growsAnswer: false },
    ours: retrieve,
    peer: {
      name: 'restic',
      setUp: on(restic, (command, _objects, stage) =>
        commandWork(command('dump', 'latest', objectPath(stage, 0))),
      ),
    },
  },
];
