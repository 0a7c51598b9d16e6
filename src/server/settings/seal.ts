/**
 * Defines the settings of the seal, the file that protects the root key
 * (docs/deployment/seal-and-auto-unseal.md). A "slot" of the seal is one way to unseal it.
 *
 * Each `row` is one setting. `ifOutdated` classifies what an old value would do to a restore of the server.
 */

import { join } from 'node:path';
import { parseKeyUri } from '../../base/crypto/pkcs11-uri.ts';
import { optionalPath, type Parser, path } from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { row, type SettingRow } from './row.ts';

const optionalText: Parser<string | null> = (raw) => {
  if (typeof raw !== 'string') throw new NotAllowed('text');
  return raw === '' ? null : raw;
};

const optionalKeyUri: Parser<string | null> = (raw, folder) => {
  const uri = optionalText(raw, folder);
  if (uri !== null && parseKeyUri(uri) === undefined)
    throw new NotAllowed('a URI such as pkcs11:token=LABEL?module-path=/path/module.so&pin-source=/path/pin');
  return uri;
};

export const sealRows: readonly SettingRow[] = [
  row('seal', {
    takes: '<file>',
    description: 'the seal file, which protects the root key; keep it on a different disk from the data',
    default: (data) => join(data, 'seal'),
    defaultText: '<data>/seal',
    parse: path,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('sealCommand', {
    takes: '<command>',
    description:
      'a shell command that prints the unseal key, for auto-unseal; the seal must have a slot of the kind `command`',
    default: '',
    defaultText: 'none',
    parse: optionalText,
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('sealPkcs11', {
    takes: '<uri>',
    description:
      'the PKCS#11 URI of the token and key, for auto-unseal; the seal must have a slot of the kind `pkcs11`',
    default: '',
    defaultText: 'none',
    parse: optionalKeyUri,
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('recoveryFolder', {
    takes: '<folder>',
    description:
      'the recovery folder, which contains the copy of the seal that `lockholm doctor` checks; its disk does not need to stay connected',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
];
