/** The settings of a key host and of its servers: docs/deployment/key-host.md. */
import { join } from 'node:path';
import { listenAddress, networks, path } from './parsers.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

export const keyHostRows: readonly SettingRow[] = [
  row('keyHost', {
    takes: '<host:port>',
    description: 'the address of the key host; overrides the address in the machines setting',
    default: '',
    defaultText: 'none',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    // No approval is needed: like another seal, another key host cannot decrypt the data.
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
    isFormer: true,
  }),
  row('keyHostKey', {
    takes: '<file>',
    description: 'the file with the key host’s pre-shared key; overrides the file in the machines setting',
    default: (data) => join(data, 'key-host-key'),
    defaultText: '<data>/key-host-key',
    parse: path,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
    isFormer: true,
  }),
  row('keyHostAllow', {
    takes: '<networks>',
    description: 'on a key host: the addresses and networks from which servers may connect',
    default: '127.0.0.1,::1',
    parse: networks,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
    isFormer: true,
  }),
];

/** Returns what is wrong with these settings together. */
export function keyHostProblems({
  keyHost,
  data,
  seal,
  sealCommand,
  sealPkcs11,
}: Settings): readonly string[] {
  const namesSeal = seal !== join(data, 'seal') || sealCommand !== null || sealPkcs11 !== null;
  if (keyHost === null || !namesSeal) return [];
  return [
    'a key-host cannot be combined with seal, seal-command or seal-pkcs11: a seal that is unsealed here gives this ' +
      'machine the root key. To use another seal, start a second key host with it',
  ];
}
