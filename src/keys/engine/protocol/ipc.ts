/** The messages between supervisor and engine over the engine's IPC channel. They never contain key bytes. */

export const lanes = ['fast', 'slow'] as const;
/** `fast`: symmetric cryptography and token use. `slow`: generation and the domain state. */
export type Lane = (typeof lanes)[number];

/** The last argument of an engine that records the uses of keys (use-recorder.ts). */
export const RECORD_USES = '--record-uses';

/** A total of uses covers this long. */
export const MINUTE_MS = 60_000;

export interface RecordedKey {
  readonly name: string;
  readonly keySpec: string;
  readonly usage: string;
  readonly origin: string;
}

/** See docs/internals/formats/use-record.md. `count` is added to the total of the minute of `time`. */
export type UseEntry = { readonly key: RecordedKey; readonly time: number } & (
  | { readonly kind: 'created' }
  | { readonly kind: 'seen' }
  | { readonly kind: 'signature'; readonly digest: string }
  | { readonly kind: 'total'; readonly count: number }
);

/** It MUST resolve only when the entries are on disk. */
export type StoreUses = (entries: readonly UseEntry[]) => Promise<void>;

/**
 * `front` and `peer` carry the engine's end of a new socket pair. `ping` is answered with `pong`, and `flush`
 * with `flushed`. `stored` answers `uses`.
 */
export type ToEngine =
  | { readonly type: 'front' | 'peer' | 'ping' | 'flush' }
  | { readonly type: 'stored'; readonly id: number; readonly isStored: boolean };

/**
 * `ready`: everything is loaded and the sandbox is closed. `root-held`: this engine can unseal the other one.
 * `peer-lost`: the pair between the engines ended on this side. `flushed`: all its uses have been sent.
 */
export type FromEngine =
  | { readonly type: 'ready' | 'root-held' | 'peer-lost' | 'pong' | 'flushed' }
  | { readonly type: 'uses'; readonly id: number; readonly entries: readonly UseEntry[] };

/** The exit code of a child that must not be restarted. The supervisor then stops the server. */
export const FATAL_EXIT = 78;
