/**
 * How a host starts an HSM, and the sockets that it passes over IPC. No message has key bytes.
 *
 * The command is `node <flags of the sandbox> src/keys/hsm/main.ts`, with working directory `/`, an empty
 * environment, and the descriptors below. They lead to the log of the HSM's changes, the two copies (slots)
 * of that log's header, its audit log, and the host secret. The host opens the files with O_RDWR | O_DSYNC
 * and mode 0600, and syncs their folder after it created them. The host secret is a file or pipe of 32 bytes,
 * derived from the server's seal: the HSM reads and closes it.
 */
export const descriptors = { log: 3, slotA: 4, slotB: 5, audit: 6, hostSecret: 7 } as const;
export const HOST_SECRET_SIZE = 32;

/**
 * The host's IPC messages to an HSM. Each carries a paused, unread socket.
 * - `host`: the link of host-messages.ts, sent once.
 * - `client`: a client's connection, on which the HSM terminates TLS.
 * - `broker`: a connection to the process that drives a hardware HSM (broker-messages.ts), which the HSM has
 *   requested.
 * - `peer`: a connection to `hsmId`, another HSM (member) of the cluster. If `server` is true, the recipient
 *   acts as the TLS server.
 */
export type ToHsm =
  | { readonly type: 'host' }
  | { readonly type: 'client' }
  | { readonly type: 'broker' }
  | { readonly type: 'peer'; readonly hsmId: string; readonly server: boolean };

/**
 * An HSM's IPC messages to its host.
 * - `ready`: all code is loaded and the sandbox is closed. The host then sends the link.
 * - `peer-lost`: requests a new socket to that member.
 */
export type FromHsm = { readonly type: 'ready' } | { readonly type: 'peer-lost'; readonly hsmId: string };
