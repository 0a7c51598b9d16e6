/** The messages between supervisor and engine over the engine's IPC channel. They never contain key bytes. */

export const lanes = ['fast', 'slow'] as const;
/** `fast`: symmetric cryptography and token use. `slow`: generation and the domain state. */
export type Lane = (typeof lanes)[number];

/** `front` and `peer` carry the engine's end of a new socket pair. `ping` is answered with `pong`. */
export type ToEngine = { readonly type: 'front' } | { readonly type: 'peer' } | { readonly type: 'ping' };

/**
 * `ready`: everything is loaded and the sandbox is closed. `root-held`: this engine can unseal the other one.
 * `peer-lost`: the pair between the engines ended on this side.
 */
export type FromEngine =
  | { readonly type: 'ready' }
  | { readonly type: 'root-held' }
  | { readonly type: 'peer-lost' }
  | { readonly type: 'pong' };

/** The exit code of a child that must not be restarted. The supervisor then stops the server. */
export const FATAL_EXIT = 78;
