/**
 * The operator operation that creates a root access key. On a server with custodians (the people who must
 * approve sensitive operations), it needs their approval. The key is then encrypted to the account's
 * *recipient*, a public key for the encryption tool age, so that the operator never sees it.
 */

import { accountId, displayName, isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { encryptToRecipient } from '@lockholm/base/crypto/age';
import { validationError } from '@lockholm/base/errors';
import { assertDefined, parseAccountId, rootArn } from '@lockholm/base/ids';
import { newRootAccessKey } from '@lockholm/platform/auth/access-keys';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { accessEnded, getTheft } from '@lockholm/platform/auth/theft';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { TrustedTime } from '@lockholm/platform/jobs/clock-guard';
import {
  findConfirmedRecipient,
  recipientAt,
  recipientTable,
} from '@lockholm/platform/service/custodians/recipients';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { effectsChanged } from '../custodians/gate.ts';
import type { OperatorParts } from '../parts.ts';
import { accessKeySecret, secretOf } from './access-key-secret.ts';
import { formatJoinFile, joinEffects, joinMemberNames, joinMembers } from './joining.ts';

/** Creates another root access key, to replace a lost one or to rotate one without downtime. */
export const createAccessKey = (parts: OperatorParts) =>
  operatorOperation({
    name: 'CreateAccessKey',
    input: structure({ AccountId: accountId, Name: displayName, ...joinMembers }, [
      'Name',
      ...joinMemberNames,
    ]),
    /**
     * With custodians, `EncryptedCredentials` replaces `AccessKey`. It is the encrypted *join file*, which
     * has the access key and the server's endpoint and CA.
     */
    output: structure(
      {
        AccessKey: accessKeySecret,
        AccountId: accountId,
        JoinFile: { type: 'string', sensitive: true },
        EncryptedCredentials: text,
      },
      ['JoinFile', 'AccessKey', 'AccountId', 'EncryptedCredentials'],
    ),
    readOnly: false,
    approval: {
      async describe({ AccountId, Name, ...join }) {
        const account = (await parts.rows.get(accountTable, AccountId))?.value;
        if (account === undefined) throw noSuchAccount(AccountId);
        const { stored, recipient } = await findRecipient(parts, AccountId);
        const named = Name === undefined ? '' : ` named ${JSON.stringify(Name)}`;
        const effects = [
          `Create a root access key${named} for account ${AccountId} (${JSON.stringify(account.name)}).`,
          `Encrypt it to the account's age recipient, ${recipient}.`,
          ...joinEffects(join),
        ];
        return { effects, accounts: [account.id], boundTo: [stored.version], recipient };
      },
    },
    audit: ['AccountId', 'Name', 'Endpoint'],
    async run({ AccountId, Name, ...join }, call) {
      const { rows, engine, clock } = parts;
      const id = assertDefined(parseAccountId(AccountId), 'account id');
      const account = await rows.get(accountTable, id);
      if (account === undefined) throw noSuchAccount(id);
      const made = await newRootAccessKey(engine, clock, id, Name);
      call.record.resources.push(rootArn(id));
      call.record.responseElements = { accountId: id, accessKeyId: made.accessKeyId };
      const change = joinChanges(accountTable.expect(account), made.change);
      const joinFile = () => formatJoinFile(parts, join, account.value, { root: made });
      if (call.approved === undefined) {
        const file = join.WithJoinFile && { JoinFile: await joinFile() };
        await call.commit(change);
        return { AccessKey: secretOf(made), ...file };
      }
      const { stored, recipient } = await findRecipient(parts, id);
      if (call.approved.recipient !== recipient) throw effectsChanged();
      const EncryptedCredentials = await encryptToRecipient(recipient, await joinFile());
      await call.commit(joinChanges(change, recipientTable.expect(stored)));
      return { AccountId, EncryptedCredentials };
    },
  });

async function findRecipient({ rows, clock, clockGuard }: OperatorParts, account: string) {
  const stored = await rows.get(recipientTable, account);
  const time = await clockGuard.trustedTime(clock.now());
  const { recipient, announced } = recipientAt(stored?.value, time);
  if (stored !== undefined && recipient !== undefined) {
    await requireConfirmedRecipient(rows, account, recipient, time);
    return { stored, recipient };
  }
  const advice = announced
    ? `The announced one applies from ${isoTime(announced.effective)}.`
    : 'Its owner sets one with lockholm account recipient, or a quorum with lockholm account announce-recipient.';
  throw validationError(`Account ${account} has no age recipient to encrypt the key to. ${advice}`);
}

/**
 * Rejects a recipient that the custodians have not confirmed, if the account has not been secured since a
 * compromise. An attacker who can act in the account can set its recipient, and would then receive the new
 * key.
 */
async function requireConfirmedRecipient(
  rows: Rows,
  id: string,
  recipient: string,
  time: TrustedTime,
): Promise<void> {
  const theft = await getTheft(rows);
  const account = (await rows.get(accountTable, id))?.value;
  if (theft === undefined || account === undefined || Number.isFinite(accessEnded(theft, account))) return;
  if ((await findConfirmedRecipient(rows, account.id, time)) !== recipient)
    throw validationError(
      `The attacker may have set the recipient of account ${id}, because custodians have not confirmed it. ` +
        'Its owner sets the confirmed one again with lockholm account recipient, or a quorum uses lockholm account announce-recipient.',
    );
}
