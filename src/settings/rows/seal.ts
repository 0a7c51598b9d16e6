/**
 * Declares the settings of the seal, the file that protects the root key
 * (docs/deployment/seal-and-auto-unseal.md). A "slot" of the seal is one way to unseal it.
 */
import { dirname, join } from 'node:path';
import { parseKeyUri } from '@lockholm/base/crypto/pkcs11-uri';
import { type Parser, path } from '../parsers.ts';
import { NotAllowed } from '../problems.ts';
import { folder, setting, withPaths } from '../row.ts';

const optionalText: Parser<string | null> = (raw) => {
  if (typeof raw !== 'string') throw new NotAllowed('text');
  return raw === '' ? null : raw;
};

const optionalKeyUri: Parser<string | null> = (raw) => {
  const uri = optionalText(raw);
  if (uri !== null && parseKeyUri(uri) === undefined)
    throw new NotAllowed('a URI such as pkcs11:token=LABEL?module-path=/path/module.so&pin-source=/path/pin');
  return uri;
};

export const sealRows = {
  seal: withPaths({
    takes: '<file>',
    description: 'the seal file, which protects the root key; keep it on a different disk from the data',
    default: (data) => join(data, 'seal'),
    defaultText: '<data>/seal',
    parse: path,
    // Only the supervisor reads the file.
    access: 'none',
    // The seal's folder counts, because a changed seal is written beside the old file.
    monitored: (seal) => [{ id: 'seal', folder: dirname(seal) }],
    secret: 'collected',
    // The commands that write a seal also write its copy.
    recoveryFiles: 'none',
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  sealCommand: setting({
    takes: '<command>',
    description:
      'a shell command that prints the unseal key, for auto-unseal; the seal must have a slot of the kind `command`',
    default: '',
    defaultText: 'none',
    parse: optionalText,
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'fails' },
  }),
  sealPkcs11: setting({
    takes: '<uri>',
    description:
      'the PKCS#11 URI of the token and key, for auto-unseal; the seal must have a slot of the kind `pkcs11`',
    default: '',
    defaultText: 'none',
    parse: optionalKeyUri,
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'fails' },
  }),
  recoveryFolder: folder({
    description:
      'the recovery folder, in which the commands that change the seal save its copy; its disk does not need to stay connected',
    // The custody report checks whether the seal's copy is still on the machine.
    access: 'list',
    monitoredAs: null,
    secret: 'collected',
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
};
