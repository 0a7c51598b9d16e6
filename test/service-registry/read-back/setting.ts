import type { Input } from './members.ts';

export interface Setting {
  /** The first request is also the base for the members that none has. `#` becomes a new number each time. */
  readonly writes: readonly Input[];
  /** Operations, separated by spaces. They get the members of the write and its response, and `by`. */
  readonly read: string;
  readonly by?: (written: Input) => Input;
  /** The members that are returned under another name. */
  readonly renamed?: Readonly<Record<string, string>>;
  /** The members that this read does not return, and why. */
  readonly unread?: Readonly<Record<string, string>>;
  /** The members that are refused. */
  readonly refused?: RegExp;
}

export const setting = (read: string, write: Input | Input[], more: Partial<Setting> = {}): Setting => ({
  read,
  writes: [write].flat(),
  ...more,
});
