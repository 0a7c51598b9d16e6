/**
 * Defines the settings of a key host (a separate machine that holds the seal and the root key) and of the
 * servers that use it. See docs/deployment/key-host.md.
 *
 * The setting `machines` has replaced these settings (`isFormer`), but they are still accepted. `ifOutdated`
 * is the effect of an old value on a restore.
 */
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
    // A change needs no multi-party approval, because a different key host cannot decrypt the data.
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

/** Returns an error message if a server has both a key host and a seal of its own. */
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
