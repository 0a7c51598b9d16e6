import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { lockholmMain } from '../../test/support/environment.ts';
import type { Contender } from '../harness/contender.ts';
import { projectPath } from '../harness/paths.ts';
import type { Credentials } from '../harness/requests.ts';

/** A setting of the AWS credentials file's first profile. */
const setting = (text: string, name: string): string => {
  const value = new RegExp(`^${name}\\s*=\\s*(\\S+)\\s*$`, 'm').exec(text)?.[1];
  if (value === undefined) throw new Error(`the credentials file has no ${name}`);
  return value;
};

/** Reads the root access key that the server created. */
export const credentialsIn = (folder: string): Credentials => {
  const text = readFileSync(join(folder, 'credentials'), 'utf8');
  return {
    accessKeyId: setting(text, 'aws_access_key_id'),
    secretAccessKey: setting(text, 'aws_secret_access_key'),
  };
};

/** Returns the main file of the bundle: the working tree's, or the one that `buildCommit` has made. */
export const programIn = (checkout: string): string =>
  checkout === projectPath() ? lockholmMain : join(checkout, 'dist', 'main.js');

export const lockholm: Contender = {
  name: 'lockholm',
  about: 'signatures verified, keys in a sandboxed process, audit log synced before each answer',
  install: async () => undefined,
  command: (port, folder, checkout) => ({
    program: process.execPath,
    args: [programIn(checkout), 'serve', '--data', folder, '--listen', `127.0.0.1:${port}`],
  }),
  readyPath: '/healthz',
  credentials: credentialsIn,
};

/** The server as the user of a clone starts it, which includes the check that its build is up to date. */
export const lockholmInClone: Contender = {
  ...lockholm,
  command: (port, folder, checkout) => ({
    program: join(checkout, 'bin', 'lockholm'),
    args: lockholm.command(port, folder, checkout).args.slice(1),
  }),
};

/** The server that docs/getting-started/testing.md recommends for tests. */
export const lockholmForTests: Contender = {
  ...lockholm,
  name: 'lockholm-dev',
  about: 'serve --dev --data :memory:',
  command(port, _folder, checkout) {
    const { program, args } = lockholm.command(port, ':memory:', checkout);
    return { program, args: [...args, '--dev'] };
  },
  credentials: () => ({ accessKeyId: 'test', secretAccessKey: 'test' }),
};

export const lockholmWithBackup: Contender = {
  ...lockholm,
  name: 'lockholm-backup',
  about: 'as lockholm, with a backup repository on the same disk',
  command(port, folder, checkout) {
    const repository = join(folder, 'repository');
    execFileSync(process.execPath, [programIn(checkout), 'backup', 'init', repository]);
    const { program, args } = lockholm.command(port, join(folder, 'data'), checkout);
    return { program, args: [...args, '--backup', repository] };
  },
  credentials: (folder) => credentialsIn(join(folder, 'data')),
};
