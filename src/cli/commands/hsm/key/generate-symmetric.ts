/** `lockholm hsm key generate-symmetric`: generates an AES or HMAC key inside the HSMs. */

import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { CKM } from '@lockholm/keys/pkcs11/constants';
import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { parseCount } from '../../../hsm-client/number.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { describeKey, keyAnswer } from './describe.ts';
import { addNewKeyOptions, newKeyFields, newKeyTemplate } from './new-key.ts';

const DEFAULT_LENGTH = 32;
const kinds = [
  { name: 'aes', mechanism: CKM.AES_KEY_GEN, what: 'an AES key', lengths: '16, 24 or 32' },
  {
    name: 'generic-secret',
    mechanism: CKM.GENERIC_SECRET_KEY_GEN,
    what: 'a key for HMAC',
    lengths: '16 to 1024',
  },
] as const;

const defineCommand = (group: Command, { name, what, lengths }: (typeof kinds)[number]) =>
  addLoginOptions(
    addNewKeyOptions(
      group
        .command(name)
        .summary(`Generate ${what} inside the HSMs`)
        .description(
          `Generate ${what} inside the HSMs. The command succeeds when every HSM of the cluster has the key.`,
        )
        .option('--key-length-bytes <bytes>', lengths, parseCount, DEFAULT_LENGTH),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerGenerateSymmetric(key: Command): void {
  const group = key.command('generate-symmetric').description('Generate a symmetric key inside the HSMs');
  for (const kind of kinds) {
    setAnswerAction(defineCommand(group, kind), (options) =>
      withUserSession(options, async ({ connection }) =>
        keyAnswer(await describeKey(connection, await generate(connection, kind.mechanism, options))),
      ),
    );
  }
}

/**
 * Generates the key, and returns its handle. A default AES-256 key uses the call `generateKey`, because only
 * that call can create a key for a custom key store or in a hardware HSM.
 */
async function generate(connection: HsmConnection, mechanism: number, options: Options): Promise<string> {
  const { keyLengthBytes: VALUE_LEN, attributes, usage, unwrapTemplate } = options;
  const hasDefaults = attributes === undefined && usage !== 'wrap' && unwrapTemplate === undefined;
  if (mechanism === CKM.AES_KEY_GEN && VALUE_LEN === DEFAULT_LENGTH && hasDefaults)
    return (await connection.call('generateKey', newKeyFields(options))).key.handle;
  return (
    await connection.call('generateSecret', { mechanism, template: newKeyTemplate(options, { VALUE_LEN }) })
  ).handle;
}
