/**
 * `lockholm orders open`: records a legal order that was served on the operator, and optionally requests its
 * approval.
 */

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { messageOf } from '@lockholm/base/errors';
import type { OperatorInput } from '@lockholm/platform/service/operator/api';
import { type Command, InvalidArgumentError } from 'commander';
import { commandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { checkRequester, requestApproval, withOrderRequestOptions } from './request.ts';
import { showOrder } from './show.ts';

/** The values of `--ciphertext`. The server validates them. */
type Ciphertexts = NonNullable<OperatorInput<'OpenOrder'>['Ciphertexts']>;

export function registerOpen(orders: Command): void {
  const command = orders
    .command('open')
    .summary('Record a legal order')
    .description(
      'Record a legal order. With --key, this also requests approval. Nothing is decrypted at this step.',
    )
    .argument('[scope...]', 'the content that the order covers: s3://BUCKET/PREFIX, or the ARN of a resource')
    .requiredOption('--account <account>', 'the account whose content is demanded')
    .requiredOption('--authority <name>', 'the court or agency that issued the order')
    .requiredOption('--jurisdiction <jurisdiction>', 'the authority’s jurisdiction, such as US or DE')
    .requiredOption('--basis <text>', 'the legal basis')
    .requiredOption(
      '--document <file>',
      'the served document, or - for standard input; only its hash is stored',
      parsePath,
    )
    .requiredOption('--recipient <key>', 'the authority’s age public key, to which the archive is encrypted')
    .option(
      '--ciphertext <json>',
      'a KMS ciphertext to decrypt: the output of aws kms encrypt, plus any EncryptionContext; repeatable',
      addCiphertext,
    )
    .option('--notice-on <date>', 'do not notify the tenant until this date or time, in UTC');
  withOrderRequestOptions(command).action(async (Scope, options) => {
    const { key, by, request, reason } = options;
    const requester =
      (key ?? by ?? request ?? reason) === undefined ? undefined : await checkRequester(options);
    const { OrderId } = await callOperator(options.data, 'OpenOrder', {
      AccountId: options.account,
      Authority: options.authority,
      Jurisdiction: options.jurisdiction,
      Basis: options.basis,
      DocumentHash: await hashDocument(options.document),
      Recipient: options.recipient,
      Scope,
      Ciphertexts: options.ciphertext,
      NoticeDate: options.noticeOn,
    });
    const choices =
      `To request approval: ${commandLine({ data: options.data }, 'orders', 'request', OrderId)} --key SSH-KEY\n` +
      `To refuse:           ${commandLine({ data: options.data }, 'orders', 'reject', OrderId)} --reason TEXT`;
    if (requester === undefined) {
      await showOrder(OrderId, options);
      return printNotice(`\n${choices}`);
    }
    await requestApproval(OrderId, requester, options).catch((error: unknown) => {
      throw new Failure(`${messageOf(error)}\nThe order is recorded.\n${choices}`, undefined, error);
    });
  });
}

function addCiphertext(json: string, earlier: Ciphertexts = []): Ciphertexts {
  try {
    return [...earlier, JSON.parse(json)];
  } catch {
    throw new InvalidArgumentError('It must be a JSON object with KeyId and CiphertextBlob.');
  }
}

async function hashDocument(path: string): Promise<string> {
  const hash = createHash('sha256');
  let size = 0;
  for await (const chunk of path === '-' ? process.stdin : createReadStream(path)) {
    hash.update(chunk);
    size += chunk.length;
  }
  if (size === 0) throw new Failure('The document is empty.');
  return hash.digest('hex');
}
