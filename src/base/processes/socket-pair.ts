/**
 * Creates pairs of connected sockets with socketpair(2), to be passed to child processes over IPC. Some carry
 * the root key. A listening socket would not be safe, because any process of the server's user could connect
 * to it first.
 */
import { Socket } from 'node:net';
import { loadFfi } from '../ffi.ts';

const AF_UNIX = 1;
const SOCK_STREAM = 1;
/** Only Linux has this flag. On macOS, Node starts children without the descriptors that it does not pass. */
const SOCK_CLOEXEC = process.platform === 'linux' ? 0o2000000 : 0;

const loadLibc = () =>
  loadFfi().dlopen(null, { socketpair: { arguments: ['i32', 'i32', 'i32', 'pointer'], return: 'i32' } });
let libc: ReturnType<typeof loadLibc> | undefined;
/** The kernel writes to this through a raw pointer, so it must never be collected or moved. */
const descriptors = new Int32Array(new ArrayBuffer(8));

/** Resolves with two connected sockets. Both are paused, so that no early data is lost. */
export async function makePair(): Promise<readonly [Socket, Socket]> {
  libc ??= loadLibc();
  const pointer = loadFfi().getRawPointer(descriptors);
  if (libc.functions.socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pointer) !== 0)
    throw new Error('socketpair failed, probably because too many files are open');
  const [near = -1, far = -1] = descriptors;
  return [openPaused(near), openPaused(far)];
}

/**
 * Wraps a descriptor in a paused socket. Without `pauseOnCreate`, which Node's own servers use, the socket
 * would start reading at once.
 */
function openPaused(fd: number): Socket {
  const options = { fd, readable: true, writable: true, pauseOnCreate: true };
  return new Socket(options);
}
