/**
 * File encryption with default options, beside age, which neither signs nor syncs its output, and beside
 * aws-encryption-cli, which writes the same format.
 */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { MIB } from '../../src/base/lru-cache.ts';
import { inVenv, skipWithout } from '../../test/support/programs.ts';
import { type Command, requireAvailable, runToEnd } from '../harness/child.ts';
import { serve } from '../harness/lockholm.ts';
import { newFolder } from '../harness/paths.ts';
import { makeKey } from '../harness/requests.ts';
import { on, perSize, type Row, type SetUp, shared } from '../table/row.ts';
import { commandWithOutput, seededBytes } from './common.ts';

type Direction = 'encrypt' | 'decrypt';
type Program = (direction: Direction, from: string, to: string) => Command;

const lockholm = shared(async ({ closing, program }): Promise<Program> => {
  const { target, command } = await serve(closing, program);
  const key = await makeKey(target);
  return (direction, from, to) => command('key', direction, key, from, '--output', to);
});

const age = shared(async (): Promise<Program> => {
  requireAvailable(skipWithout('age'));
  const key = join(newFolder(), 'key');
  await runToEnd({ program: 'age-keygen', args: ['--output', key] });
  return (direction, from, to) => ({
    program: 'age',
    args: [`--${direction}`, '--identity', key, '--output', to, from],
  });
});

const encryptionCli = shared(async ({ closing, program }): Promise<Program> => {
  requireAvailable(skipWithout('aws-encryption-cli'));
  const { target, command, process } = await serve(closing, program);
  const key = await makeKey(target);
  return (direction, from, to) => ({
    program: inVenv('aws-encryption-cli', 'aws-encryption-cli'),
    args: [
      `--${direction}`,
      '--input',
      from,
      '--output',
      to,
      '--wrapping-keys',
      `key=${key}`,
      '--suppress-metadata',
    ],
    env: { ...command().env, AWS_ENDPOINT_URL: process.endpoint },
  });
});

const plainFile = perSize(async (stage, mib) => {
  const file = join(newFolder(), 'plain');
  for (let index = 0; index < mib; index++) appendFileSync(file, seededBytes(stage, index, MIB));
  return file;
});

const encrypt = (programOf: SetUp<Program>): SetUp =>
  on(programOf, async (program, mib, stage) => {
    const plain = await plainFile(stage, mib);
    return commandWithOutput((output) => program('encrypt', plain, output));
  });

const decrypt = (programOf: SetUp<Program>): SetUp =>
  on(programOf, async (program, mib, stage) => {
    const [plain, encrypted] = [await plainFile(stage, mib), join(newFolder(), 'encrypted')];
    await runToEnd(program('encrypt', plain, encrypted));
    const work = commandWithOutput((output) => program('decrypt', encrypted, output));
    return {
      ...work,
      finish: () => runToEnd({ program: 'cmp', args: [plain, work.output] }).then(() => undefined),
    };
  });

const peers = [
  { name: 'age', suffix: '', program: age },
  { name: 'aws-encryption-cli', suffix: '-same-format', program: encryptionCli },
];

export const fileRows: readonly Row[] = Object.entries({ encrypt, decrypt }).flatMap(([direction, work]) =>
  peers.map(({ name, suffix, program }) => ({
    name: `file/${direction}${suffix}`,
    operation: `key ${direction}`,
    interface: 'CLI',
    input: { large: 200, unit: 'MiB', growsAnswer: true },
    ours: work(lockholm),
    peer: { name, setUp: work(program) },
  })),
);
