/**
 * Builds the commands that the CLI suggests as next steps. It adds flags such as `--profile` and `--data`, so
 * that a suggested command reaches the same server with the same credentials as the current one.
 */
import { resolve } from 'node:path';
import { configFileOf, isFolderOfFlag } from '../program/program.ts';
import { quoteForShell } from '../terminal/output.ts';
import type { ProfileOptions } from './api-profile.ts';

/** The options with which the current command has selected its server and credentials. */
export type Target = Partial<ProfileOptions>;

/** Whether a command finds and trusts this folder without `--data`. `./data` is trusted less without it. */
function isImplied(data: string): boolean {
  const { LOCKHOLM_DATA } = process.env;
  return LOCKHOLM_DATA ? data === resolve(LOCKHOLM_DATA) : data === resolve('data') && !isFolderOfFlag(data);
}

/** Returns the flags that select the target's server and credentials, without those that have defaults. */
function serverFlags({ data, profile, endpointUrl, region }: Target): readonly string[] {
  const flags = {
    '--data': data === undefined || isImplied(data) ? undefined : data,
    '--profile': profile,
    '--endpoint-url': endpointUrl,
    '--region': region,
  };
  return Object.entries(flags).flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]));
}

/** Builds a `lockholm` command that calls the public APIs or the operator's socket. */
export const commandLine = (target: Target, ...words: readonly string[]): string =>
  ['lockholm', ...words, ...serverFlags(target)].map(quoteForShell).join(' ');

/**
 * Builds a `lockholm` command that reads the server's configuration, such as `serve` or `recover`. It names
 * the data folder, and the configuration file with which the current command has found that folder.
 */
export function configuredCommandLine(data: string, ...words: readonly string[]): string {
  const config = configFileOf(data);
  const flags = ['--data', data, ...(config === undefined ? [] : ['--config', config])];
  return ['lockholm', ...words, ...flags].map(quoteForShell).join(' ');
}

/** Matches the commands that call the public APIs, and so take `--profile`. */
const API_COMMAND =
  /^lockholm (?:key(?:-store)? \w+|policy (?:explain|remove-statement|who-can)|custody (?:ask|report)|account (?:secure|recipient)|xks \w+|machine remove)/;
/**
 * Matches the commands that use a profile which `lockholm login` has created from an operator's join file.
 * That profile has the server's address, so these commands need no flags.
 */
const WITH_JOINED_PROFILE = /^lockholm (?:login|account secure) .*--profile /;
const AWS_COMMAND = /^aws \w+ [\w-]+/;
/** Matches the commands that use the operator's socket, and so take only `--data`. */
const OPERATOR_COMMAND = /^lockholm (?:admin reload|status$|(?:admin |account (?=access-key))?[\w-]+ [\w-]+)/;

/**
 * Adds the target's flags to a command that is already quoted, before any `--`. Other text is returned
 * unchanged.
 */
export function withTarget(line: string, target: Target): string {
  const { data, ...remote } = target;
  const insert = (name: RegExp, flags: Target) =>
    line.replace(name, (words) => [words, ...serverFlags(flags).map(quoteForShell)].join(' '));
  if (WITH_JOINED_PROFILE.test(line)) return line;
  if (API_COMMAND.test(line)) return insert(API_COMMAND, target);
  if (!OPERATOR_COMMAND.test(line)) return insert(AWS_COMMAND, remote);
  // Unlike other operator commands, `hsm` commands are not referred to the operator. They log in to the HSMs
  // as the tenant's users, which the operator cannot do.
  if (line.startsWith('lockholm hsm ')) return data === undefined ? line : insert(/.+/, { data });
  if (remote.profile || remote.endpointUrl) return `Ask the operator to run: ${line}`;
  return data === undefined ? line : insert(OPERATOR_COMMAND, { data });
}
