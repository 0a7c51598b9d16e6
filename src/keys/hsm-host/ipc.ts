/**
 * The messages between the host of the HSMs and the process that started it, over IPC. None carries key
 * bytes.
 */

/**
 * Messages to the host.
 * - `api-process`: carries the host's end of a new connection to a node of the server.
 * - `peer`: carries a connection to the HSM `hsmId` from the HSM `from` on another host.
 * - `secret`: carries a socket that contains the host secret, a key that is derived from the server's seal.
 *   Only the HSM may read from it.
 * - `no-secret`: the seal cannot be read.
 * - `ping`: answer with `pong`.
 * - `stop`: stop the HSMs, then exit with 0.
 */
export type ToHsmHost =
  | { readonly type: 'api-process' }
  | { readonly type: 'peer'; readonly hsmId: string; readonly from: string }
  | { readonly type: 'secret'; readonly hsmId: string }
  | { readonly type: 'no-secret'; readonly hsmId: string; readonly message: string }
  | { readonly type: 'ping' }
  | { readonly type: 'stop' };

/**
 * Messages from the host. `ready` means that it accepts connections. `secret-requested` requests an HSM's
 * host secret, which depends on its `family` (a cluster and the clusters restored from its backups).
 */
export type FromHsmHost =
  | { readonly type: 'ready' }
  | { readonly type: 'pong' }
  | { readonly type: 'secret-requested'; readonly hsmId: string; readonly family: string };
