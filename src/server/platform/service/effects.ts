/**
 * Defines what each action gives its caller, for the custody report
 * (docs/internals/decisions/custody-reach.md).
 */
import type { OperationRow } from './operation.ts';

export type Effect =
  /** No way to read what is stored now. `readOnly` is no guide: Decrypt and AssumeRole have it. */
  | 'none'
  /** The data, or the use of the key's secret. */
  | 'reads'
  /** The permissions of the role or user that it names. */
  | 'becomes'
  /** Control of the resource that it names. */
  | 'resource'
  /** Control of the caller's whole account. Choose this when in doubt. */
  | 'account';

/** By action, without the service's prefix. */
export type Effects = Readonly<Record<string, Effect>>;

interface Declared {
  readonly actionPrefix: string;
  readonly effects: Effects;
  readonly operations: readonly Pick<OperationRow<unknown>, 'name' | 'actions'>[];
}

/** Returns the effects by full action name. An operation's action that has no entry counts as `account`. */
export const effectsByAction = (services: readonly Declared[]): ReadonlyMap<string, Effect> =>
  new Map(
    services.flatMap(({ actionPrefix, effects, operations }) => [
      ...operations
        .flatMap(({ name, actions = [`${actionPrefix}:${name}`] }) => actions)
        .map((action) => [action, 'account'] as const),
      ...Object.entries(effects).map(([name, effect]) => [`${actionPrefix}:${name}`, effect] as const),
    ]),
  );
