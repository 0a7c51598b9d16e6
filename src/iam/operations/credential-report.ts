/**
 * Generates the CSV report of an account's credentials (IAM user guide, "Generate credential reports for your
 * AWS account"). AWS keeps a report for four hours. Here it is computed when it is read, so it is always
 * ready and current.
 */
import { rootArn } from '@lockholm/base/ids';
import type { AccessKey } from '@lockholm/platform/auth/access-keys';
import { entityArn } from '@lockholm/platform/auth/directory/entity';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { Iam } from '../dependencies.ts';
import { operation } from '../operation.ts';
import { wholeAccount } from '../requests/resolvers.ts';
import { keysOf } from './access-keys.ts';
import { requireAccount } from './account.ts';

const NONE = 'N/A';
const KEY_COLUMNS = ['active', 'last_rotated', 'last_used_date', 'last_used_region', 'last_used_service'];
const HEADER = [
  'user',
  'arn',
  'user_creation_time',
  ...['enabled', 'last_used', 'last_changed', 'next_rotation'].map((column) => `password_${column}`),
  'mfa_active',
  ...[1, 2].flatMap((n) => KEY_COLUMNS.map((column) => `access_key_${n}_${column}`)),
  ...[1, 2].flatMap((n) => [`cert_${n}_active`, `cert_${n}_last_rotated`]),
];
/** The columns for passwords, MFA and signing certificates, none of which can exist here. */
const ROOT_LOGIN = ['false', 'no_information', 'not_supported', 'not_supported', 'false'];
const USER_LOGIN = ['false', NONE, NONE, NONE, 'false'];
const CERTIFICATES = ['false', NONE, 'false', NONE];

export const generateCredentialReport = operation('GenerateCredentialReport', {
  on: wholeAccount,
  readOnly: true,
  run: () => ({
    State: 'COMPLETE',
  }),
});

export const getCredentialReport = operation('GetCredentialReport', {
  on: wholeAccount,
  readOnly: true,
  async run(_input, call, _found, iam) {
    const { value: account } = await requireAccount(iam, call.account);
    const root = ['<root_account>', rootArn(account.id), formatTime(account.created), ...ROOT_LOGIN];
    const lines = [HEADER.join(), await formatLine(root, await keysOf(undefined, call, iam), iam)];
    for await (const user of iam.directory.list(account.id, 'user')) {
      await call.budget.nextItem();
      const { value } = user;
      const identity = [value.name, entityArn('user', value), formatTime(value.created), ...USER_LOGIN];
      lines.push(await formatLine(identity, await keysOf(user, call, iam), iam));
    }
    return { Content: Buffer.from(lines.join('\n')), ReportFormat: 'text/csv', GeneratedTime: call.time };
  },
});

type Key = Stored<AccessKey>;

/**
 * Formats one line, which has room for two keys. An operator can give a root user more, so the oldest active
 * keys come first: they matter most to an audit.
 */
async function formatLine(identity: readonly string[], keys: readonly Key[], iam: Iam): Promise<string> {
  const [first, second] = keys.toSorted(
    (a, b) => Number(isActive(b)) - Number(isActive(a)) || a.value.created - b.value.created,
  );
  const fields = [identity, await keyFields(first, iam), await keyFields(second, iam), CERTIFICATES];
  return fields.flat().map(quoteField).join();
}

async function keyFields(key: Key | undefined, { lastUse }: Iam): Promise<readonly string[]> {
  if (key === undefined) return ['false', NONE, NONE, NONE, NONE];
  const use = await lastUse(key.id, key.value.created);
  const used = use === undefined ? [NONE, NONE, NONE] : [formatTime(use.time), use.region, use.service];
  return [String(isActive(key)), formatTime(key.value.created), ...used];
}

const isActive = ({ value }: Key): boolean => value.status === 'Active';
const formatTime = (time: number): string => `${new Date(time).toISOString().slice(0, 19)}+00:00`;

/**
 * Quotes a CSV field. Names and paths can contain commas, with which a user could otherwise forge its columns
 * (RFC 4180).
 */
const quoteField = (text: string): string => (/[",]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text);
