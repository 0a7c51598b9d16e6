/**
 * Helpers that infer the TypeScript types of command-line options from the Commander calls that define them,
 * so that a misspelt flag is a type error.
 *
 * Each `.option()` returns the command with a type that has one more option, and `.action()` passes that type
 * to its callback. So the calls must form one chain. The callback's parameters must have no annotation,
 * because a type whose members are all optional would be accepted however they are spelt.
 */
import type { Command, OptionValues } from 'commander';

/** A function that adds options to a command, and keeps the types of those that it has already. */
export interface OptionGroup<Added, Rest extends unknown[] = []> {
  <Args extends unknown[], Options extends OptionValues, Inherited extends OptionValues>(
    command: Command<Args, Options, Inherited>,
    ...rest: Rest
  ): Command<Args, Options & Added, Inherited>;
  /** Exists only as a type, for `OptionsOf`. */
  readonly added?: Added;
}

/**
 * The type of the options of a group, or of the command that a function returns. If the options are passed to
 * a function that declares its own type, pass that type's keys as `_Needed`. The compiler then checks that
 * each key has a flag.
 */
export type OptionsOf<Source, _Needed extends keyof Inferred<Source> = never> = Inferred<Source>;

type Inferred<Source> = 'added' extends keyof Source
  ? NonNullable<Source['added']>
  : Source extends (...given: never[]) => { opts(): infer Options }
    ? Options
    : never;

/** Defines options that several commands share, or that a function in another file needs. */
export const optionGroup = <Added extends OptionValues, Rest extends unknown[]>(
  add: (command: Command, ...rest: Rest) => { opts(): Added },
) => add as unknown as OptionGroup<Added, Rest>;

/**
 * Adds option types without adding flags, for values that a hook sets or whose flags come from the
 * definitions of the server's settings.
 */
export const setElsewhere = <Values extends OptionValues>() =>
  ((command: Command) => command) as unknown as OptionGroup<Values>;

/** Returns a group that adds its options only if the condition holds. */
export const onlyIf = <Added>(condition: boolean, group: OptionGroup<Added>) =>
  ((command: Command) => (condition ? group(command) : command)) as unknown as OptionGroup<Partial<Added>>;

/** The same options, for a function whose callers also pass on values that may be undefined. */
export type OrUndefined<Options> = { readonly [Name in keyof Options]: Options[Name] | undefined };

/** Returns the keys of an object as the choices of a flag, whose value then has the type of those keys. */
export const namesOf = <Table extends object>(table: Table) => Object.keys(table) as (keyof Table & string)[];
