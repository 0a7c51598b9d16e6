import type { Command } from 'commander';
import { lockholmVersion } from '../base/files/version.ts';
import { print, printJson } from './output.ts';

const versionLine = (): string => `lockholm ${lockholmVersion()}, node ${process.versions.node}`;

export const addVersionFlag = (program: Command): Command =>
  program.version(versionLine(), '--version', 'show the version of Lockholm and of its Node');

export function registerVersion(admin: Command): void {
  admin
    .command('version')
    .description('show the version of Lockholm and of the Node that runs it')
    .option('--json', 'print JSON')
    .action(({ json }) => {
      if (json) printJson({ lockholm: lockholmVersion(), node: process.versions.node });
      else print(versionLine());
    });
}
