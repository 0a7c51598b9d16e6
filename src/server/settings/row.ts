/**
 * Defines `SettingRow`, which describes one setting: its names, default and parser, and how changes to it are
 * handled. table.ts lists all settings.
 */
import type { IfOutdated } from './outdated.ts';
import type { Parser } from './parsers.ts';
import type { Settings } from './values.ts';

export interface SettingRow {
  readonly name: keyof Settings;
  /** The name in YAML. `--key` is the flag. */
  readonly key: string;
  readonly env: string;
  /**
   * The placeholder for the flag's value in the help. Empty if it takes no value, absent if there is no flag.
   */
  readonly takes?: string;
  readonly description: string;
  /**
   * The default value, as a user would write it. If it depends on the data folder, it is a function of that
   * folder's path.
   */
  readonly default: string | ((data: string) => string);
  /** The default as the help describes it. */
  readonly defaultText: string;
  readonly parse: Parser<Settings[keyof Settings]>;
  /** Whether a running server applies a new value (reload.ts). */
  readonly reloads: boolean;
  /**
   * Whether a change could give access or erase evidence, so that it needs multi-party approval by the
   * custodians, if the server has any.
   */
  readonly needsApproval: boolean;
  /** Whether the value may contain a password, so that no message may repeat it. */
  readonly isSecret?: true;
  /**
   * Set if the setting `machines` or a new name has replaced this setting. It is still accepted, but the help
   * and the reference omit it.
   */
  readonly isFormer?: true;
  /**
   * Set if the server now determines the value by itself. An explicit value still applies, but the help omits
   * the setting.
   */
  readonly isObsolete?: true;
  /**
   * The name under which the database stores the setting's shared and approved values. A renamed setting
   * keeps this name, so that its approval stays in force and nodes of two releases use one value.
   */
  readonly storedKey: string;
  /** Whether all nodes of a high-availability cluster use one value (shared.ts). */
  readonly isShared: boolean;
  /** The consequence for a restore if the saved copy of the settings has an outdated value (outdated.ts). */
  readonly ifOutdated: IfOutdated<Settings[keyof Settings]>;
}

/** The description of a setting that users write. Every setting except `machines` is a `SettingRow` too. */
export type WrittenRow = Omit<SettingRow, 'name' | 'parse' | 'ifOutdated' | 'storedKey'> & {
  readonly name: string;
};

type RowFacts<N extends keyof Settings> = Pick<
  SettingRow,
  'takes' | 'default' | 'description' | 'isShared' | 'needsApproval' | 'isSecret' | 'isFormer' | 'isObsolete'
> & {
  readonly defaultText?: string;
  readonly reloads?: true;
  readonly storedKey?: string;
  readonly parse: Parser<Settings[N]>;
  readonly ifOutdated: IfOutdated<Settings[N]>;
};

/**
 * Returns a setting's names. For example, `drainTimeout` is `drain-timeout` in YAML, `--drain-timeout` and
 * `LOCKHOLM_DRAIN_TIMEOUT`.
 */
export function namesOf<N extends string>(name: N) {
  const key = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return { name, key, env: `LOCKHOLM_${key.toUpperCase().replaceAll('-', '_')}` };
}

export function row<N extends keyof Settings>(name: N, facts: RowFacts<N>): SettingRow {
  const names = namesOf(name);
  return { ...names, storedKey: names.key, defaultText: String(facts.default), reloads: false, ...facts };
}
