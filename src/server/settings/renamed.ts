/**
 * The names that some settings had in earlier releases. They still work as flags, environment variables and
 * keys of the configuration file.
 */
import { accountInArn } from '../../base/ids.ts';
import { namesOf, type SettingRow, type WrittenRow } from './row.ts';
import type { Settings } from './values.ts';

export interface Renaming {
  readonly former: ReturnType<typeof namesOf<string>>;
  readonly current: ReturnType<typeof namesOf<keyof Settings>>;
  /** Turns a value of the former setting into a value of the current setting. */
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

/** Returns how the setting with this current name was renamed, if it was. */
export const renamingOf = (key: string): Renaming | undefined =>
  renamings.find(({ current }) => current.key === key);

/** Returns a definition of the setting under its former name, or undefined if it was never renamed. */
export function formerRowOf(setting: SettingRow): WrittenRow | undefined {
  const former = renamingOf(setting.key)?.former;
  return former && { ...setting, ...former, description: `now ${setting.key}`, isFormer: true };
}
