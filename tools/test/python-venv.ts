/**
 * Creates a Python virtual environment from a requirements file, and recreates it only when that file
 * changes:
 *   node tools/test/python-venv.ts <folder> <requirements file>
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Failure, main, run } from '../bootstrap/project.mjs';

export const ensureVenv = async (venv: string, requirementsFile: string) => {
  const stamp = `${venv}/.installed-requirements`;
  const wanted = createHash('sha256').update(readFileSync(requirementsFile)).digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  console.error(`Installing the Python packages of ${requirementsFile} ...`);
  rmSync(venv, { recursive: true, force: true });
  await makeVenv(venv);
  const install = ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', '--no-input'];
  const { code, output } = await run(`${venv}/bin/python`, [...install, '-r', requirementsFile], {
    capture: true,
  });
  if (code !== 0) throw new Failure(`pip could not install ${requirementsFile}:\n${output}`);
  writeFileSync(stamp, wanted);
};

/**
 * Debian's python3 comes without the packages that `python3 -m venv` needs; virtualenv from PyPI does not
 * need them.
 */
const makeVenv = async (venv: string) => {
  mkdirSync(dirname(venv), { recursive: true });
  const python = (args: readonly string[], env = {}) =>
    run('python3', args, { capture: true, env }).catch((error) => ({ code: 127, output: error.message }));
  const plain = await python(['-m', 'venv', venv]);
  if (plain.code === 0) return;
  rmSync(venv, { recursive: true, force: true });
  const target = `${venv}.virtualenv`;
  const pip = await python([
    '-m',
    'pip',
    'install',
    '--quiet',
    '--target',
    target,
    '--upgrade',
    'virtualenv',
  ]);
  if (pip.code === 0) {
    const virtual = await python(['-m', 'virtualenv', '--quiet', venv], { PYTHONPATH: target });
    if (virtual.code === 0) return;
  }
  throw new Failure(`Python programs are needed here, and no virtual environment could be made for them:
${plain.output.trim()}
On Debian or Ubuntu: apt-get install python3 python3-venv`);
};

if (import.meta.main) {
  const [folder, requirementsFile] = process.argv.slice(2);
  if (!folder || !requirementsFile) throw new Error('Give a folder and a requirements file.');
  await main(() => ensureVenv(folder, requirementsFile));
}
