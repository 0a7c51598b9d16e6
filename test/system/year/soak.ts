/**
 * npm run soak -- year [--seed 1] [--days 400] [--nodes] [--disaster-days 20]: a year of service.
 *
 * This file prepares a folder with a copy of the build and the clock, and runs year.ts under that clock. It
 * needs Linux, `cc`, `age` and `tar`; with `--nodes` also `openssl` and PostgreSQL.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { lockholmMain } from '../../support/environment.ts';
import { root } from '../clients/environment.ts';
import { compileClock } from './clock.ts';

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-year-')));
// PostgreSQL runs as another user, and loads the clock too.
chmodSync(folder, 0o755);

// Another build in the clone must not change the program in the middle of the year.
const program = join(folder, 'program', 'dist');
cpSync(dirname(lockholmMain), program, { recursive: true });
for (const name of ['package.json', 'bin', 'packaging'])
  cpSync(join(root, name), join(program, '..', name), { recursive: true });
symlinkSync(join(root, 'node_modules'), join(program, '..', 'node_modules'));

const year = spawn(process.execPath, [join(import.meta.dirname, 'year.ts'), ...process.argv.slice(2)], {
  cwd: folder,
  env: { ...process.env, ...compileClock(program), TESTED_PROGRAM: join(program, 'main.js') },
  stdio: 'inherit',
});
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => year.kill(signal));
const [code] = await once(year, 'exit');
if (code === 1) console.error(`The machines and their output are kept in ${folder}.`);
else rmSync(folder, { recursive: true });
process.exitCode = code ?? 1;
