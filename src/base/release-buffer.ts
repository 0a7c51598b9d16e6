/**
 * Frees the memory of a view that spans its whole ArrayBuffer. The bytes MUST NOT be used afterwards. The
 * garbage collector underestimates such buffers, and would free them late and all at once.
 */
export function release({ buffer, byteLength }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === byteLength) buffer.transfer(0);
}
