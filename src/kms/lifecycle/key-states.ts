/**
 * Determines which operations each key state allows, and the error for the others. This is the key-state
 * table of the KMS developer guide ("Key states of AWS KMS keys"), limited to the states that occur on this
 * server.
 */
import type { ServiceError } from '@lockholm/base/errors';
import { disabled, invalidState, keyUnavailable } from '../errors.ts';
import { isConnected } from '../model/cloudhsm-key-store.ts';
import { arnOf, isToBeDeleted, type KeyState, storeIdOf } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { importedState } from './imported-material.ts';

type Refusal = (arn: string) => ServiceError;
type StateRule = Readonly<Partial<Record<KeyState, Refusal>>>;

const pendingDeletion: Refusal = (arn) => invalidState(`${arn} is pending deletion.`);
const pendingReplicaDeletion: Refusal = (arn) => invalidState(`${arn} is pending replica deletion.`);
const pendingImport: Refusal = (arn) => invalidState(`${arn} is pending import.`);
const notPendingDeletion: Refusal = (arn) => invalidState(`${arn} is not pending deletion.`);

const stateRules = {
  /** Works in every state. */
  any: {},
  /** Uses of the key, and its rotation. */
  enabled: {
    Disabled: disabled,
    PendingDeletion: pendingDeletion,
    PendingReplicaDeletion: pendingReplicaDeletion,
    PendingImport: pendingImport,
    Unavailable: keyUnavailable,
  },
  /** Switching the key on and off. */
  enabledOrDisabled: {
    PendingDeletion: pendingDeletion,
    PendingReplicaDeletion: pendingReplicaDeletion,
    PendingImport: pendingImport,
  },
  /** Changes that are allowed even if the key is unusable, unless it is pending deletion. */
  notPendingDeletion: {
    PendingDeletion: pendingDeletion,
    PendingReplicaDeletion: pendingReplicaDeletion,
  },
  pendingDeletion: {
    Enabled: notPendingDeletion,
    Disabled: notPendingDeletion,
    PendingImport: notPendingDeletion,
    Unavailable: notPendingDeletion,
  },
} as const satisfies Readonly<Record<string, StateRule>>;

export type StateRuleName = keyof typeof stateRules;

/** A key with the state of its custom key store, on which the key's own state depends. */
export type KeyWithStore = Pick<StoredKey, 'value' | 'store'>;

/**
 * Returns the effective state at `time`, in milliseconds since the epoch. A key in a disconnected store is
 * Unavailable, unless it is pending deletion.
 */
export function stateOf({ value: key, store }: KeyWithStore, time: number): KeyState {
  const state = importedState(key, time);
  if (storeIdOf(key) === undefined || isToBeDeleted(key)) return state;
  return store !== undefined && isConnected(store) ? state : 'Unavailable';
}

/** Throws AWS's error if the rule refuses the key's state at `time`, in milliseconds since the epoch. */
export function requireState(key: KeyWithStore, rule: StateRuleName, time: number): void {
  const refusal = (stateRules[rule] as StateRule)[stateOf(key, time)];
  if (refusal !== undefined) throw refusal(arnOf(key.value));
}
