import { anyCredentials, type Contender } from '../harness/contender.ts';
import { benchPath } from '../harness/paths.ts';

const PLAIN = 'plain-file-server.ts';

const server = (name: string, about: string, program: string, ...more: readonly string[]): Contender => ({
  name,
  about,
  install: async () => undefined,
  command: (port, folder) => ({
    program: process.execPath,
    args: [benchPath(program), String(port), folder, ...more],
  }),
  readyPath: '/',
  credentials: anyCredentials,
});

export const plainFiles = server(
  'plain-files',
  'node:http that keeps bodies as plain files; the yardstick',
  PLAIN,
);
export const plainSynced = server(
  'plain-synced',
  'the same, each file synced before its answer',
  PLAIN,
  'sync',
);
export const floor = server('floor', 'synced plain files, plus AES-GCM, MD5 and CRC-64', 'floor-server.ts');
