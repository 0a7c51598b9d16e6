/** The files and the service of an off-site backup machine. The service runs packaging/lockholm-pull.sh. */
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { Failure } from '../terminal/failure.ts';

/** The name of the user, of the service and of its timer. */
export const PULL = 'lockholm-pull';

/** The environment file of the service. For a repository in a bucket, the operator writes it by hand. */
export const PULL_CONFIG = '/etc/lockholm-pull.conf';

/**
 * The file with the variables that `init` has chosen. An earlier setup keeps pulling until `machine add
 * server` moves them to PULL_CONFIG.
 */
export const PENDING_CONFIG = `${PULL_CONFIG}.pending`;

export const SHOW_LOG = `journalctl --unit ${PULL}`;

export type Variables = Readonly<Record<string, string | undefined>>;

/** Returns the variables of an environment file, or undefined if it is missing: systemd.exec(5). */
export async function readVariables(path: string): Promise<Variables | undefined> {
  const text = await readFileIfExists(path);
  if (text === undefined) return undefined;
  const unquote = (value: string) => (/^["']/.test(value) ? value.slice(1, -1) : value);
  return Object.fromEntries(text.split('\n').map((line) => [nameIn(line), unquote(valueIn(line))]));
}

const nameIn = (line: string): string => line.slice(0, Math.max(line.indexOf('='), 0)).trim();
const valueIn = (line: string): string => line.slice(line.indexOf('=') + 1).trim();

/** Returns an environment file with these variables set, and its other lines unchanged. */
export function withVariables(text: string, variables: Variables): string {
  const kept = text.split('\n').filter((line) => line !== '' && !Object.hasOwn(variables, nameIn(line)));
  const lines = Object.entries(variables).map(([name, value = '']) => `${name}=${value}`);
  return `${[...kept, ...lines].join('\n')}\n`;
}

/** A *run*: the directory with the copy of the backup that one pull has created. */
export interface PullRun {
  readonly name: string;
  /** The end of the pull by this machine's clock, in milliseconds since the epoch. */
  readonly time: number;
  readonly isDamaged: boolean;
}

/** Returns the runs in a folder, oldest first. Throws if the folder cannot be read. */
export const listRuns = (folder: string): readonly PullRun[] =>
  readdirSync(folder)
    .toSorted()
    .flatMap((name) => {
      const [, year, month, day, hour, minute, second, damaged] =
        /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z(\.damaged)?$/.exec(name) ?? [];
      const time = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
      return year === undefined || Number.isNaN(time) ? [] : { name, time, isDamaged: damaged !== undefined };
    });

/** Runs a program of the system, and returns its output. Throws Failure if it is missing or fails. */
export function runTool(program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: 'utf8', cwd: '/' });
  if (status !== 0) throw new Failure(`${program} failed: ${error?.message ?? stderr.trim()}`);
  return stdout.trim();
}

/** Returns a property of a unit, or undefined if systemd does not answer. */
export function readUnitProperty(unit: string, name: string): string | undefined {
  const args = ['show', unit, `--property=${name}`, '--value'];
  const { status, stdout } = spawnSync('systemctl', args, { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/** Whether a program is installed and exits with 0 for this option. */
export const canRun = (program: string, option: string): boolean =>
  spawnSync(program, [option], { stdio: 'ignore' }).status === 0;
