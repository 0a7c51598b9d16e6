import { lockholmVersion } from '@lockholm/base/files/version';
import type { Command } from 'commander';

/**
 * Adds `--version`. Commander prints the version as soon as it reads the flag, so `--json` is taken from
 * `args`.
 */
export function addVersionFlag(program: Command, args: readonly string[]): Command {
  const versions = { lockholm: lockholmVersion(), node: process.versions.node };
  const text = args.includes('--json')
    ? JSON.stringify(versions, undefined, 2)
    : `lockholm ${versions.lockholm}, node ${versions.node}`;
  return program.version(text, '--version', 'show the versions of Lockholm and its Node; takes --json');
}
