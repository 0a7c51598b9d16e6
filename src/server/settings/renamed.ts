/** The names that some settings had in earlier releases. They still work as flags, variables and keys. */
import { accountInArn } from '../../base/ids.ts';
import { namesOf, type SettingRow, type WrittenRow } from './row.ts';
import type { Settings } from './values.ts';

export interface Renaming {
  readonly former: ReturnType<typeof namesOf<string>>;
  readonly current: ReturnType<typeof namesOf<keyof Settings>>;
  /** Turns a value of the former setting into one of the current setting. */
  readonly convert: (raw: unknown) => unknown;
}

const renamed = (former: string, current: keyof Settings, convert = (raw: unknown) => raw): Renaming => ({
  former: namesOf(former),
  current: namesOf(current),
  convert,
});

export const renamings: readonly Renaming[] = [
  renamed('journalBudget', 'auditBudget'),
  renamed('journalRetentionDays', 'auditRetentionDays'),
  renamed('consoleOidcIssuer', 'signIn'),
  renamed('consoleOidcClient', 'signInClient'),
  // The new setting takes only the account from the ARN of the role.
  renamed('consoleOidcRole', 'signInAccount', (arn) => accountInArn(String(arn))),
  renamed('loneSnapshots', 'onDemandBackups'),
];

/** Returns how the setting with this present key was renamed, if it was. */
export const renamingOf = (key: string): Renaming | undefined =>
  renamings.find(({ current }) => current.key === key);

/** Returns the row of a setting's former name, if it has one. */
export function formerRowOf(setting: SettingRow): WrittenRow | undefined {
  const former = renamingOf(setting.key)?.former;
  return former && { ...setting, ...former, description: `now ${setting.key}`, isFormer: true };
}
