/** A server with devices, and a shell in which its first account runs commands. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { lockholmFunction, runShell } from '../../support/documents.ts';
import type { TestServer } from '../../support/server.ts';
import { findModule, type TestToken } from '../../support/tokens.ts';
import { clientEnvironment } from '../../system/clients/environment.ts';

/** Returns the entry of a token in the file of devices. */
export const entryOf = ({ settings }: TestToken) => ({ ...settings, account: FIRST_ACCOUNT });

/**
 * A usable device of another account. The variable keeps the server from noticing that the token is shared.
 */
export const foreignEntry = ({ settings }: TestToken) => ({
  ...settings,
  environment: { ...settings.environment, TENANT: 'other' },
  account: '111122223333',
});

/** Puts OpenSC's logging module in front of a token, to count the PINs that it refuses. */
export function spyOn(token: TestToken) {
  const entry = entryOf(token);
  const log = `${token.pinFile}.spy`;
  const environment = { ...entry.environment, PKCS11SPY: entry.module, PKCS11SPY_OUTPUT: log };
  return {
    entry: { ...entry, module: findModule('pkcs11-spy.so'), environment },
    wrongPins: () => readFileSync(log, 'latin1').split('CKR_PIN_INCORRECT').length - 1,
  };
}

/** Returns a function that runs a script in a new home folder, and returns its output. */
export function shellIn(home: string, server: () => TestServer, files: Readonly<Record<string, string>>) {
  mkdirSync(home);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(home, name), content);
  return async (script: string, expected = 0): Promise<string> => {
    const env = { ...clientEnvironment(server()), HOME: home, LOCKHOLM_DATA: server().data };
    const { code, stdout } = await runShell(`exec 2>&1\n${lockholmFunction}\n${script}`, { cwd: home, env });
    assert.equal(code, expected, `${script}\n${stdout}`);
    return stdout;
  };
}

/** The labels of Lockholm's keys that `pkcs11-tool` lists as never extractable. */
export const keysIn = (token: TestToken): readonly string[] =>
  token
    .tool('--list-objects', '--type', 'secrkey')
    .split('Secret Key Object')
    .flatMap((key) => (key.includes('never extractable') ? (/lockholm-\S+/.exec(key) ?? []) : []));
