/**
 * Deletes each file or folder of docs/reference/server.md that holds state, or puts back an older copy.
 * The operator then runs only the commands that Lockholm prints. Afterwards a client must be able to read all
 * data, both from that server and from a restore of its backup.
 *
 * Importing this module builds the site, so each test file has a site of its own.
 */
import assert from 'node:assert/strict';
import { existsSync, globSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { follow, printedCommand, runPrinted } from '../../support/printed-commands.ts';
import { awaitReported } from '../../support/problem-rule.ts';
import { buildSite, copyFiles } from './site.ts';

export const site = await buildSite();
after(() => site[Symbol.asyncDispose]());
export const { terminal, volumes } = site;
export const data = join(site.cwd, 'server/data');
const olderData = join(site.older, 'server/data');

/** Each kind of damage takes a pattern, relative to the data folder. */
export const damages = {
  deleted(pattern: string): void {
    const names = globSync(pattern, { cwd: data });
    assert.notDeepEqual(names, [], `nothing matches ${pattern}`);
    for (const name of names) rmSync(join(data, name), { recursive: true });
  },
  older(pattern: string): void {
    damages.deleted(pattern);
    for (const name of globSync(pattern, { cwd: olderData }))
      copyFiles(join(olderData, name), join(data, name));
  },
  /** Files that the older copy lacks stay. */
  overwritten: (name: string): void => copyFiles(join(olderData, name), data),
  emptied: (name: string): void => truncateSync(join(data, name)),
  'cut short': (name: string): void => truncateSync(join(data, name), 4096),
};

export async function refusal(): Promise<string> {
  const message = (await site.start()) ?? assert.fail('the server has started');
  assert.equal((await site.run('status --check')).code, 1);
  return message;
}

/** Some tests disconnect the recovery folder by renaming it. */
const recoveryFolder = () => (existsSync(join(site.cwd, 'safe')) ? 'safe' : 'safe-away');

const reporting = {
  heartbeat: site.heartbeat,
  operate: site.run,
  administer: (words: string) =>
    runPrinted(`lockholm ${words} --profile default`, {
      cwd: site.cwd,
      env: {
        AWS_SHARED_CREDENTIALS_FILE: `${recoveryFolder()}/credentials`,
        AWS_CA_BUNDLE: 'server/data/tls/ca.pem',
      },
    }),
};

/** Waits until `status --check`, `doctor` and the alerts all report this problem. */
export const reports = (kind: string) => awaitReported(reporting, ({ problems }) => problems.includes(kind));
/** Waits until they all report no problem, except that `recover` has kept the data that it replaced. */
export const reportsNothing = () =>
  awaitReported(reporting, ({ problems }) => problems.every((kind) => kind === 'ReplacedDataKept'));

export const starts = async (): Promise<void> => assert.equal(await site.start(), undefined);

async function scrubs(): Promise<void> {
  await starts();
  const scrub = await site.run('admin scrub');
  assert.equal(scrub.code, 0, scrub.output);
}

export async function restoresBackup(message: string): Promise<void> {
  await site.stop();
  await site.takeOver(await follow(message, 'backup restore', terminal));
}

/** Returns the status, after the server has had a chance to capture the damaged volumes. */
export async function statusOfLostVolumes(): Promise<string> {
  await starts();
  // A stop captures every volume that has changed.
  await starts();
  const [status, scrub] = [await site.run('status'), await site.run('admin scrub')];
  assert.deepEqual([status.code, scrub.code], [1, 1], status.output + scrub.output);
  assert.doesNotMatch(status.output, /KMS key/);
  await reports('VolumeDataLost');
  assert.equal(
    printedCommand(scrub.output, 'backup restore'),
    printedCommand(status.output, 'backup restore'),
  );
  return status.output;
}

async function rollsForward(): Promise<void> {
  assert.match(await refusal(), /is in recovery mode/);
  const shown = await follow((await site.run('status')).output, 'recover', terminal, 1);
  assert.match(shown, /repeat this command with --yes/);
  const { code, output } = await site.run('recover --yes');
  assert.equal(code, 0, output);
  assert.match(output, new RegExp(`${volumes.attached} is detached, and has its content of 2`));
}

/** What the operator does after the damage. */
const responses = {
  'nothing to do': starts,
  'the scrub repairs it': scrubs,
  'the start prints backup restore': async () => restoresBackup(await refusal()),
  'status prints backup restore': async () => restoresBackup(await statusOfLostVolumes()),
  'recover rolls forward': rollsForward,
  async 'the start prints admin ca restore'() {
    const command = printedCommand(await refusal(), 'ca restore');
    for (const check of ['serve --check', 'doctor']) {
      const { code, output } = await site.run(check);
      assert.ok(code !== 0 && output.includes(command), output);
    }
    await follow(command, 'ca restore', terminal);
    assert.equal((await site.run('serve --check')).code, 0);
    await starts();
  },
  async 'the start says to put the file back'() {
    assert.match(await refusal(), /There is no seal .* Put the file back/);
    copyFiles(join(site.cwd, 'safe/seal'), join(data, '../seal'));
    await starts();
  },
};

type Row = readonly [pattern: string, damage: keyof typeof damages, response: keyof typeof responses];

/** The rows, under the name of the test file that runs them. */
export const TABLE = {
  database: [
    ['lockholm.db*', 'deleted', 'the start prints backup restore'],
    ['lockholm.db*', 'older', 'recover rolls forward'],
    ['lockholm.db', 'emptied', 'the start prints backup restore'],
    ['lockholm.db', 'cut short', 'the start prints backup restore'],
  ],
  journal: [
    ['journal', 'deleted', 'the start prints backup restore'],
    ['journal', 'older', 'recover rolls forward'],
    ['node', 'deleted', 'the start prints backup restore'],
  ],
  objects: [
    ['objects', 'deleted', 'the scrub repairs it'],
    ['objects', 'older', 'the scrub repairs it'],
  ],
  volumes: [
    ['volumes', 'deleted', 'status prints backup restore'],
    ['volumes', 'older', 'status prints backup restore'],
    ['volumes', 'overwritten', 'status prints backup restore'],
    ['volume-captures', 'deleted', 'nothing to do'],
    ['volume-captures', 'older', 'nothing to do'],
  ],
  'volume-files': [
    ['volumes/*/slots-0', 'deleted', 'status prints backup restore'],
    ['volumes/*/slots-0', 'older', 'status prints backup restore'],
    [`volumes/*/${volumes.detached}.map`, 'deleted', 'status prints backup restore'],
    [`volumes/*/${volumes.detached}.map`, 'older', 'status prints backup restore'],
    [`volumes/*/${volumes.attached}.map`, 'older', 'status prints backup restore'],
    [`volumes/*/${site.snapshot}.map`, 'deleted', 'status prints backup restore'],
  ],
  'certificates-and-seal': [
    ['tls', 'deleted', 'the start prints admin ca restore'],
    ['tls', 'older', 'the start prints admin ca restore'],
    ['tls/ca.key', 'deleted', 'the start prints admin ca restore'],
    ['tls/ca.pem', 'deleted', 'nothing to do'],
    ['tls/ca.pem', 'older', 'nothing to do'],
    ['../seal/seal', 'deleted', 'the start says to put the file back'],
  ],
  recover: [['*', 'older', 'recover rolls forward']],
} satisfies Record<string, readonly Row[]>;

/** Loses the whole server, replaces it from its backup, and reads all data. */
export async function requireGoodBackup(inVolumes?: string): Promise<void> {
  await site.stop();
  for (const name of globSync('server/data*', { cwd: site.cwd }))
    rmSync(join(site.cwd, name), { recursive: true });
  const { code, output } = await site.run('init --restore safe --folder server');
  assert.equal(code, 0, output);
  await site.takeOver(output);
  await site.readAll(inVolumes);
}

/** Adds a test for each row of one file. */
export function testRows(file: keyof typeof TABLE): void {
  for (const [pattern, damage, response] of TABLE[file])
    test(`${pattern.replace(/-[0-9a-f]+\.map/, '-ID.map')} is ${damage}: ${response}`, async () => {
      await site.reset();
      damages[damage](pattern);
      await responses[response]();
      await site.readAll();
      const status = await site.run('status');
      assert.equal(status.code, 0, status.output);
      await reportsNothing();
      await requireGoodBackup();
    });
}
