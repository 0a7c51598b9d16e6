/**
 * `lockholm seal unseal`: submits a share holder's Shamir share to the server, after decrypting it with the
 * holder's age key if necessary.
 */

import { existsSync } from 'node:fs';
import { NOT_A_SHARE, SHARE_LINE } from '@lockholm/base/crypto/share-line';
import { findUntrustedPart } from '@lockholm/base/files/trusted-path';
import { missingShares, type SealState, SHARES_TO_KEY_HOST, waitingFor } from '@lockholm/keys/seal/state';
import { findOperatorSocket } from '@lockholm/operator/socket';
import type { Command } from 'commander';
import { readKeyText, readText } from '../../client/approval-files.ts';
import { callOperator } from '../../client/operator-client.ts';
import { personalKeyPath } from '../../client/personal-key.ts';
import { decryptShares, WITH_AGE } from '../../client/seal-shares.ts';
import { describeSeal } from '../../client/seal-state.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { slotText } from './show.ts';

export function registerUnseal(program: Command): void {
  const command = program
    .command('unseal')
    .summary('Submit your Shamir share to unseal the server')
    .description(
      'Submit your Shamir share to unseal the server. This also verifies a newly added quorum slot.',
    )
    .option(
      '--identity <file>',
      'your age private key (default: read a decrypted share from standard input, or else use the key created by login --new-key)',
      parsePath,
    );
  addServerOptions(command).action(async ({ data, json, identity }) => {
    const before = await describeSeal(data);
    if (before.KeyHost !== undefined) throw new Failure(SHARES_TO_KEY_HOST);
    await requireTrustedSocket(data);
    let state = before;
    for (const Share of await findShares(identity, before)) {
      // Send only what looks like a share. The server chose the ciphertext, and could have chosen another
      // secret that this age key decrypts.
      if (!SHARE_LINE.test(Share.trim())) throw new Failure(NOT_A_SHARE);
      state = await callOperator(data, 'Unseal', { Share });
      if (before.Sealed && !state.Sealed) break;
    }
    if (json) printJson(state);
    else if (state.Sealed) print(`The share is right. ${waitingFor(state)}`);
    else print(before.Sealed ? 'The server is unsealed, and is starting.' : proofText(state));
  });
}

/**
 * Throws a Failure if another user could have replaced the server's socket. The operator's staff can read the
 * encrypted shares, and could collect the decrypted shares through a socket of their own. Legitimate sockets
 * belong to root or to the server's user.
 */
async function requireTrustedSocket(data: string): Promise<void> {
  const socket = await findOperatorSocket(data);
  const part = socket === undefined ? data : findUntrustedPart(socket);
  if (part === undefined) return;
  throw new Failure(
    `No share was sent, because another user can change ${part}, and so could collect it. ` +
      "Use the staff's socket, or run this command as the server's user.",
  );
}

async function findShares(identity: string | undefined, state: SealState): Promise<readonly string[]> {
  const share = identity !== undefined || process.stdin.isTTY ? '' : (await readText('-')).trim();
  if (share !== '' && !share.startsWith('-----BEGIN AGE')) return [share];
  const path = identity ?? personalKeyPath();
  if (identity !== undefined || existsSync(path)) return decryptShares(path, await readKeyText(path), state);
  throw new Failure(`Name your key with --identity, or run: ${WITH_AGE}`, EXIT_USAGE);
}

const proofText = ({ Slots }: SealState): string =>
  [
    'The share is right. The server was open already.',
    ...Slots.filter(({ Kind }) => Kind === 'quorum').map(
      (slot) =>
        `${slotText(slot)}; ${slot.Proved ? 'verified' : `to verify it, it needs ${missingShares(slot)}`}`,
    ),
  ].join('\n');
